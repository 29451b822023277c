//! InfluxQL queries.

use crate::cluster::Request;
use crate::results::{Results, Table};
use crate::series::Decode;
use crate::{Answer, Cluster, Error, Series, rows};
use memchr::{memchr, memchr_iter};
use model::TagSet;
use serde_json::value::RawValue;
use std::collections::VecDeque;

/// Rows in one part of a series.
const PART_ROWS: &str = "10000";
/// Bytes of one line of the answer, which holds one part of a series.
const LINE_BYTES_MAX: usize = 64 << 20;

/// Memory that a value takes when it is read, beside its text, about.
const VALUE_BYTES: usize = 16;
/// The same for each quote of a name or a text. A name may become a column.
const QUOTE_BYTES: usize = 100;
/// The same for a series.
const SERIES_BYTES: usize = 200;

impl Cluster {
    /// Runs one SELECT. `database` may be empty if the statement names it.
    pub async fn query(&self, statement: &str, database: &str) -> Result<Answer, Error> {
        let parameters = [
            ("q", statement),
            ("db", database),
            ("epoch", "ns"),
            ("chunked", "true"),
            ("chunk_size", PART_ROWS),
        ];
        let request = Request { streamed: true, ..Request::post("/query", &parameters) };
        Ok(Answer::new(self.send(&request).await?, Lines::new()))
    }
}

/// Reads an answer whose lines hold the parts of the series.
struct Lines {
    /// The beginning of a line whose end has not arrived.
    line: Vec<u8>,
    /// The end has arrived. The line is read once there is room for what is in it.
    complete: bool,
    /// Memory that reading the line takes, beside its text.
    expected_bytes: usize,
    /// Held back until the next one shows whether it goes on with the same series: InfluxDB 3.x does not say.
    last: Option<Series>,
    /// More lines must follow.
    partial: bool,
}

impl Lines {
    fn new() -> Lines {
        Lines { line: Vec::new(), complete: false, expected_bytes: 0, last: None, partial: true }
    }

    fn read_line(&mut self, series: &mut VecDeque<Series>) -> Result<(), Error> {
        (self.complete, self.expected_bytes) = (false, 0);
        if self.line.trim_ascii().is_empty() {
            return Ok(());
        }
        let results = Results::read(&self.line)?;
        self.partial = results.is_partial();
        for table in results.into_tables() {
            let next = of_table(table).map_err(Error::Answer)?;
            if let Some(mut last) = self.last.take() {
                last.partial = last.name == next.name && last.tags == next.tags;
                series.push_back(last);
            }
            self.last = Some(next);
        }
        self.line.clear();
        Ok(())
    }
}

impl Decode for Lines {
    fn feed(&mut self, bytes: &mut &[u8], series: &mut VecDeque<Series>) -> Result<(), Error> {
        if self.complete {
            return self.read_line(series);
        }
        let end = memchr(b'\n', bytes);
        let (text, rest) = bytes.split_at(end.unwrap_or(bytes.len()));
        if self.line.len() + text.len() > LINE_BYTES_MAX {
            let limit = LINE_BYTES_MAX >> 20;
            let advice = "query fewer fields or a shorter time";
            return Err(Error::Answer(format!("one part has more than {limit} MB; {advice}")));
        }
        self.line.extend_from_slice(text);
        self.expected_bytes += bytes_to_read(text);
        self.complete = end.is_some();
        *bytes = &rest[usize::from(self.complete)..];
        Ok(())
    }

    fn bytes(&self) -> usize {
        self.line.capacity() + self.expected_bytes + self.last.as_ref().map_or(0, Series::bytes)
    }

    fn finish(&mut self, series: &mut VecDeque<Series>) -> Result<(), Error> {
        self.read_line(series)?;
        if self.partial {
            return Err(Error::Answer("it ends in the middle".to_owned()));
        }
        series.extend(self.last.take());
        Ok(())
    }
}

/// Memory that reading a part of a line takes, beside its text, about.
fn bytes_to_read(text: &[u8]) -> usize {
    let count = |byte| memchr_iter(byte, text).count();
    count(b',') * VALUE_BYTES + count(b'"') * QUOTE_BYTES + count(b'{') * SERIES_BYTES
}

fn of_table(table: Table<'_>) -> Result<Series, String> {
    let (times, fields) = rows::read(table.values.map_or("[]", RawValue::get), table.columns)?;
    let tags = TagSet::new(table.tags.unwrap_or_default());
    Ok(Series { name: table.name, tags, times, fields, partial: false })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::tests::decode;
    use proptest::prelude::*;

    const ANSWER: &str = r#"{"results":[{"statement_id":0,"series":[{"name":"cpu","tags":{"host":"a"},"columns":["time","v","s"],"values":[[1,1.5,"x"],[2,null,"\"ü\\\n"]],"partial":true}],"partial":true}]}
{"results":[{"statement_id":0,"series":[{"name":"cpu","tags":{"host":"a"},"columns":["time","v","s"],"values":[[3,9007199254740993,true]]}],"partial":true}]}
{"results":[{"statement_id":0,"series":[{"name":"cpu","tags":{"host":"b"},"columns":["v","time"],"values":[[0.30000000000000004,1600000000000000001]]}]}]}
"#;
    const SERIES: &str = r#"cpu {"host": "a"} partial
1 v=Float(1.5) s=Str("x")
2 s=Str("\"ü\\\n")
cpu {"host": "a"}
3 v=Float(9007199254740992.0) s=Bool(true)
cpu {"host": "b"}
1600000000000000001 v=Float(0.30000000000000004)"#;

    #[test]
    fn answers() {
        for (answer, expected) in [
            (ANSWER, Ok(SERIES)),
            (r#"{"results":[{"statement_id":0}]}"#, Ok("")),
            (
                // InfluxDB 3.x ends lines with \r\n and never says that a series goes on.
                "{\"results\":[{\"series\":[{\"name\":\"m\",\"columns\":[\"time\"],\"values\":[[1]]}]}]}\r\n\
                 {\"results\":[{\"series\":[{\"name\":\"m\",\"columns\":[\"time\"],\"values\":[ [ 2 ] ]}]}]}\r\n",
                Ok("m {} partial\n1\nm {}\n2"),
            ),
            ("", Err("it ends in the middle")),
            (&ANSWER[..ANSWER.len() - 2], Err("EOF while parsing an object")),
            (&ANSWER[..ANSWER.find('\n').unwrap_or(0) + 1], Err("it ends in the middle")),
            (r#"{"results":[{"error":"timeout"}]}"#, Err("cannot execute the query: timeout")),
            (r#"{"error":"not authorized"}"#, Err("cannot execute the query: not authorized")),
            ("<html>502</html>", Err("expected value at line 1 column 1, in \"<html>502</html>\"")),
            (r#"{"results":[{"series":[{"columns":["a"],"values":[[1]]}]}]}"#, Err("no column \"time\"")),
            (r#"{"results":[{"series":[{"columns":["time"],"values":[["x"]]}]}]}"#, Err("not a number")),
            (
                r#"{"results":[{"series":[{"columns":["time"],"values":[[1.5]]}]}]}"#,
                Err("1.5 cannot be used"),
            ),
            (r#"{"results":[{"series":[{"columns":["time"],"values":[[1,2]]}]}]}"#, Err("not rows")),
            (r#"{"results":[{"series":[{"columns":["time"],"values":{}}]}]}"#, Err("not rows")),
            (r#"{"results":[{"series":[{"columns":["time"],"values":[1]}]}]}"#, Err("not rows")),
            (
                r#"{"results":[{"series":[{"columns":["time","a"],"values":[[1]]}]}]}"#,
                Err("no value for \"a\""),
            ),
            (r#"{"results":[{"series":[{"columns":["time","a"],"values":[[1,[]]]}]}]}"#, Err("is a list")),
        ] {
            match (decode(Lines::new(), answer.as_bytes(), &[]), expected) {
                (Ok(series), Ok(expected)) => assert_eq!(series, expected, "{answer}"),
                (Err(error), Err(expected)) => {
                    assert!(error.to_string().contains(expected), "{answer}: {error}")
                }
                (result, _) => panic!("{answer}: {result:?}"),
            }
        }
    }

    #[test]
    fn a_line_has_a_limit() {
        let mut lines = Lines::new();
        let piece = vec![b'x'; 1 << 20];
        let failed =
            (0..=LINE_BYTES_MAX >> 20).find_map(|_| lines.feed(&mut &piece[..], &mut VecDeque::new()).err());
        assert!(failed.expect("an error").to_string().contains("one part has more than 64 MB"));
    }

    #[test]
    fn what_a_line_becomes_counts_before_it_is_read() {
        // The name of a column takes far more memory than its text.
        let (columns, values) = (",\"\"".repeat(10_000), ",1".repeat(10_000));
        let text = format!(
            r#"{{"results":[{{"series":[{{"columns":["time"{columns}],"values":[[1{values}]]}}]}}]}}{}"#,
            '\n'
        );
        let (mut lines, mut left, mut series) = (Lines::new(), text.as_bytes(), VecDeque::new());
        lines.feed(&mut left, &mut series).expect("it has an end");
        assert!(left.is_empty() && lines.last.is_none(), "it waits for room");
        let expected = lines.bytes();
        lines.feed(&mut left, &mut series).expect("valid");
        let read = lines.last.as_ref().map_or(0, Series::bytes);
        assert!(read > 10 * text.len() && expected > read, "{} {expected} {read}", text.len());
    }

    proptest! {
        #[test]
        fn it_does_not_matter_where_the_answer_is_cut(cuts: Vec<usize>) {
            prop_assert_eq!(decode(Lines::new(), ANSWER.as_bytes(), &cuts), Ok(SERIES.to_owned()));
        }

        /// serde_json has accepted the text when rows are read.
        #[test]
        fn any_json_is_read_or_refused(text in "[\\[\\]{},:\"a1.e\\-tfn \\\\ü]{0,30}") {
            let line = format!(r#"{{"results":[{{"series":[{{"columns":["time","a"],"values":{text}}}]}}]}}"#);
            let _ = decode(Lines::new(), line.as_bytes(), &[]);
        }
    }
}
