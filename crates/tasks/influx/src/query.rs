//! InfluxQL queries.

use crate::cluster::Request;
use crate::results::{Results, Table};
use crate::series::Decode;
use crate::{Cluster, Error, QueryResponse, Series, rows};
use memchr::{memchr, memchr_iter, memchr2, memchr3};
use model::TagSet;
use serde_json::value::RawValue;
use std::collections::VecDeque;

/// Rows in one part of a series.
const PART_ROWS: &str = "10000";
/// Bytes of one JSON document of the response, which holds one part of a series.
const CHUNK_BYTES_MAX: usize = 64 << 20;

/// Approximate memory of a decoded value, excluding its text.
const VALUE_BYTES: usize = 16;
/// The same for each quote of a name or a string. A name may become a column.
const QUOTE_BYTES: usize = 100;
/// The same for a series.
const SERIES_BYTES: usize = 200;

impl Cluster {
    /// Runs one SELECT. `database` may be empty if the statement names it.
    pub async fn query(&self, statement: &str, database: &str) -> Result<QueryResponse, Error> {
        self.select(statement, database, Chunks::default()).await
    }

    /// Like [`Self::query`], but whole numbers become integers and keep all their digits. JSON does not distinguish them
    /// from floats without a fraction, so the caller must know the types.
    pub async fn query_exact(&self, statement: &str, database: &str) -> Result<QueryResponse, Error> {
        self.select(statement, database, Chunks { integers: true, ..Chunks::default() }).await
    }

    async fn select(&self, statement: &str, database: &str, chunks: Chunks) -> Result<QueryResponse, Error> {
        let parameters = [
            ("q", statement),
            ("db", database),
            ("epoch", "ns"),
            ("chunked", "true"),
            ("chunk_size", PART_ROWS),
        ];
        let request = Request { streamed: true, ..Request::post("/query", &parameters) };
        Ok(QueryResponse::new(self.send(&request).await?, chunks))
    }
}

/// Reads a chunked response: a sequence of JSON documents, each with a part of the series. InfluxDB 3.7 and later send
/// nothing between the documents, and no document at all for a query without rows.
#[derive(Default)]
struct Chunks {
    /// The beginning of a document whose end has not arrived.
    text: Vec<u8>,
    scanner: ObjectScanner,
    /// The end has arrived. The document is read once there is memory for its content.
    complete: bool,
    /// Memory that reading the document takes, beside its text.
    expected_bytes: usize,
    /// Held back until the next part shows whether the series continues, which InfluxDB 3.x does not indicate.
    last: Option<Series>,
    /// More documents must follow.
    partial: bool,
    /// Whole numbers are read as integers.
    integers: bool,
}

impl Chunks {
    fn read_chunk(&mut self, series: &mut VecDeque<Series>) -> Result<(), Error> {
        self.complete = false;
        self.expected_bytes = 0;
        if self.text.is_empty() {
            return Ok(());
        }

        let results = Results::read(&self.text)?;
        self.partial = results.is_partial();
        for table in results.into_tables() {
            let next = of_table(table, self.integers).map_err(Error::InvalidResponse)?;
            if let Some(mut last) = self.last.take() {
                last.partial = last.name == next.name && last.tags == next.tags;
                series.push_back(last);
            }
            self.last = Some(next);
        }

        self.text.clear();
        Ok(())
    }
}

impl Decode for Chunks {
    fn feed(&mut self, bytes: &mut &[u8], series: &mut VecDeque<Series>) -> Result<(), Error> {
        if self.complete {
            return self.read_chunk(series);
        }
        if self.text.is_empty() {
            *bytes = bytes.trim_ascii_start();
        }

        let end = match self.text.first().or(bytes.first()) {
            Some(b'{') => self.scanner.end(bytes),
            // Not from InfluxDB. Its first line is enough for the error.
            _ => memchr(b'\n', bytes),
        };
        let (text, rest) = bytes.split_at(end.unwrap_or(bytes.len()));

        if self.text.len() + text.len() > CHUNK_BYTES_MAX {
            let limit = CHUNK_BYTES_MAX >> 20;
            let advice = "query fewer fields or a shorter time";
            return Err(Error::InvalidResponse(format!("one part has more than {limit} MB; {advice}")));
        }

        self.text.extend_from_slice(text);
        self.expected_bytes += bytes_to_read(text);
        self.complete = end.is_some();
        *bytes = rest;
        Ok(())
    }

    fn bytes(&self) -> usize {
        self.text.capacity() + self.expected_bytes + self.last.as_ref().map_or(0, Series::bytes)
    }

    fn finish(&mut self, series: &mut VecDeque<Series>) -> Result<(), Error> {
        self.read_chunk(series)?;
        if self.partial {
            return Err(Error::InvalidResponse("it ends in the middle".to_owned()));
        }
        series.extend(self.last.take());
        Ok(())
    }
}

/// Finds the end of a JSON object that arrives in pieces, without validating it.
#[derive(Default)]
struct ObjectScanner {
    depth: usize,
    in_string: bool,
    /// The previous byte was a backslash in a string.
    escaped: bool,
}

impl ObjectScanner {
    /// The position after the closing brace, if it is in `bytes`. The first piece must begin with the opening brace.
    fn end(&mut self, bytes: &[u8]) -> Option<usize> {
        let mut at = 0;
        while at < bytes.len() {
            if std::mem::take(&mut self.escaped) {
                at += 1;
                continue;
            }

            at += if self.in_string {
                memchr2(b'"', b'\\', &bytes[at..])?
            } else {
                memchr3(b'"', b'{', b'}', &bytes[at..])?
            };

            match bytes[at] {
                b'"' => self.in_string = !self.in_string,
                b'\\' => self.escaped = true,
                b'{' => self.depth += 1,
                _ => self.depth -= 1,
            }

            at += 1;
            if self.depth == 0 {
                return Some(at);
            }
        }
        None
    }
}

/// Approximate memory for decoding a part of a document, excluding its text.
fn bytes_to_read(text: &[u8]) -> usize {
    let count = |byte| memchr_iter(byte, text).count();
    count(b',') * VALUE_BYTES + count(b'"') * QUOTE_BYTES + count(b'{') * SERIES_BYTES
}

fn of_table(table: Table<'_>, integers: bool) -> Result<Series, String> {
    let (times, fields) = rows::read(table.values.map_or("[]", RawValue::get), table.columns, integers)?;
    let tags = TagSet::new(table.tags.unwrap_or_default());
    Ok(Series { name: table.name, tags, times, fields, partial: false })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::tests::decode;
    use proptest::prelude::*;

    const RESPONSE: &str = r#"{"results":[{"statement_id":0,"series":[{"name":"cpu","tags":{"host":"a"},"columns":["time","v","s"],"values":[[1,1.5,"x"],[2,null,"\"ü\\\n"]],"partial":true}],"partial":true}]}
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
    fn responses() {
        for (response, expected) in [
            (RESPONSE, Ok(SERIES)),
            (r#"{"results":[{"statement_id":0}]}"#, Ok("")),
            (
                // InfluxDB 3.x ends lines with \r\n and never marks a series as partial.
                "{\"results\":[{\"series\":[{\"name\":\"m\",\"columns\":[\"time\"],\"values\":[[1]]}]}]}\r\n\
                 {\"results\":[{\"series\":[{\"name\":\"m\",\"columns\":[\"time\"],\"values\":[ [ 2 ] ]}]}]}\r\n",
                Ok("m {} partial\n1\nm {}\n2"),
            ),
            // InfluxDB 3.7 and later: no separators, and no bytes without rows.
            (&RESPONSE.replace('\n', ""), Ok(SERIES)),
            ("", Ok("")),
            (
                r#"{"results":[{"series":[{"name":"}\"{\\","columns":["time"],"values":[[1]]}]}]}{"results":[]}"#,
                Ok("}\"{\\ {}\n1"),
            ),
            ("{\n  \"results\": [\n    {\"statement_id\": 0}\n  ]\n}\n", Ok("")),
            (
                // Some compatible servers ignore `epoch=ns`.
                r#"{"results":[{"series":[{"name":"m","columns":["time"],"values":[["1970-01-01T00:00:01.5Z"],["1970-01-01T01:00:02+01:00"]]}]}]}"#,
                Ok("m {}\n1500000000\n2000000000"),
            ),
            (
                r#"{"results":[{"series":[{"columns":["time"],"values":[["9000-01-01T00:00:00Z"]]}]}]}"#,
                Err("is out of range"),
            ),
            (&RESPONSE[..RESPONSE.len() - 2], Err("EOF while parsing an object")),
            (&RESPONSE[..RESPONSE.find('\n').unwrap_or(0) + 1], Err("it ends in the middle")),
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
            match (decode(Chunks::default(), response.as_bytes(), &[]), expected) {
                (Ok(series), Ok(expected)) => assert_eq!(series, expected, "{response}"),
                (Err(error), Err(expected)) => {
                    assert!(error.to_string().contains(expected), "{response}: {error}")
                }
                (result, _) => panic!("{response}: {result:?}"),
            }
        }
    }

    #[test]
    fn a_line_has_a_limit() {
        let mut lines = Chunks::default();
        let piece = vec![b'x'; 1 << 20];
        let failed =
            (0..=CHUNK_BYTES_MAX >> 20).find_map(|_| lines.feed(&mut &piece[..], &mut VecDeque::new()).err());
        assert!(failed.expect("an error").to_string().contains("one part has more than 64 MB"));
    }

    #[test]
    fn the_decoded_size_of_a_line_counts_before_it_is_read() {
        // The name of a column takes far more memory than its text.
        let columns = ",\"\"".repeat(10_000);
        let values = ",1".repeat(10_000);
        let text = format!(
            r#"{{"results":[{{"series":[{{"columns":["time"{columns}],"values":[[1{values}]]}}]}}]}}"#
        );
        let mut lines = Chunks::default();
        let mut left = text.as_bytes();

        let mut series = VecDeque::new();
        lines.feed(&mut left, &mut series).expect("it has an end");
        assert!(left.is_empty() && lines.last.is_none(), "it waits for memory");

        let expected = lines.bytes();
        lines.feed(&mut left, &mut series).expect("valid");
        let read = lines.last.as_ref().map_or(0, Series::bytes);
        assert!(read > 10 * text.len() && expected > read, "{} {expected} {read}", text.len());
    }

    proptest! {
        #[test]
        fn it_does_not_matter_where_the_response_is_split(cuts: Vec<usize>) {
            prop_assert_eq!(decode(Chunks::default(), RESPONSE.as_bytes(), &cuts), Ok(SERIES.to_owned()));
            let unseparated = RESPONSE.replace('\n', "");
            prop_assert_eq!(decode(Chunks::default(), unseparated.as_bytes(), &cuts), Ok(SERIES.to_owned()));
        }

        /// serde_json has accepted the text when rows are read.
        #[test]
        fn any_json_is_read_or_refused(text in "[\\[\\]{},:\"a1.e\\-tfn \\\\ü]{0,30}") {
            let line = format!(r#"{{"results":[{{"series":[{{"columns":["time","a"],"values":{text}}}]}}]}}"#);
            let _ = decode(Chunks::default(), line.as_bytes(), &[]);
        }
    }
}
