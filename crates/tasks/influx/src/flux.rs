//! Flux queries, whose responses are annotated CSV.

use crate::cluster::Request;
use crate::records::Records;
use crate::series::Decode;
use crate::table::Tables;
use crate::{Cluster, Error, QueryResponse, Series};
use reqwest::header::{ACCEPT, CONTENT_TYPE};
use serde_json::json;
use std::collections::VecDeque;

/// A Flux query. The organisation has a name or an ID; InfluxDB 1.x has none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Flux<'a> {
    pub query: &'a str,
    pub org: &'a str,
    pub org_id: &'a str,
    /// What `now()` returns, in nanoseconds since the Unix epoch. Rows without a time get this one.
    pub now: i64,
}

impl Cluster {
    /// Runs a Flux query. Each table becomes a series: its group key the tags, its other columns the fields.
    pub async fn flux(&self, flux: Flux<'_>) -> Result<QueryResponse, Error> {
        let now = jiff::Timestamp::from_nanosecond(flux.now.into()).expect("all 64 bits are in range");
        let body = json!({
            "type": "flux",
            "query": flux.query,
            "now": now.to_string(),
            "dialect": { "header": true, "delimiter": ",", "annotations": ["datatype", "group", "default"] },
        });

        let parameters = [("org", flux.org), ("orgID", flux.org_id)];
        let request = Request {
            headers: &[(CONTENT_TYPE, "application/json"), (ACCEPT, "application/csv")],
            body: body.to_string().into(),
            streamed: true,
            ..Request::post("/api/v2/query", &parameters)
        };
        Ok(QueryResponse::new(self.send(&request).await?, Csv::new(flux.now)))
    }
}

struct Csv {
    records: Records,
    tables: Tables,
}

impl Csv {
    fn new(now: i64) -> Csv {
        Csv { records: Records::new(), tables: Tables::new(now) }
    }

    /// Stops at the end of a series, because the memory that the rest takes may be far more than its text.
    fn read(&mut self, bytes: &mut &[u8], series: &mut VecDeque<Series>) -> Result<(), Error> {
        while let Some(cells) = self.records.next(bytes).map_err(Error::InvalidResponse)? {
            self.tables.record(&cells, series)?;
            // Without bytes, the next record would be the last.
            if bytes.is_empty() || !series.is_empty() {
                break;
            }
        }
        Ok(())
    }
}

impl Decode for Csv {
    fn feed(&mut self, bytes: &mut &[u8], series: &mut VecDeque<Series>) -> Result<(), Error> {
        if bytes.is_empty() { Ok(()) } else { self.read(bytes, series) }
    }

    fn finish(&mut self, series: &mut VecDeque<Series>) -> Result<(), Error> {
        self.read(&mut &[][..], series)?;
        self.tables.finish(series);
        Ok(())
    }

    fn bytes(&self) -> usize {
        self.records.bytes() + self.tables.bytes()
    }

    fn drop_rows(&mut self) {
        self.tables.drops_rows = true;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::tests::decode;
    use proptest::prelude::*;

    /// Two tables, one with other columns, one without times, and one of every type.
    const RESPONSE: &str = "\
#datatype,string,long,dateTime:RFC3339,dateTime:RFC3339,dateTime:RFC3339,double,string,string,string\r
#group,false,false,true,true,false,false,true,true,true\r
#default,_result,,,,,,,,\r
,result,table,_start,_stop,_time,_value,_field,_measurement,host\r
,,0,1970-01-01T00:00:00Z,1970-01-01T00:01:00Z,1970-01-01T00:00:01Z,1.5,v,cpu,a\r
,,0,1970-01-01T00:00:00Z,1970-01-01T00:01:00Z,1970-01-01T00:00:02.000000003Z,,v,cpu,a\r
,,1,1970-01-01T00:00:00Z,1970-01-01T00:01:00Z,1970-01-01T00:00:01Z,2,v,cpu,\"b,\"\"\n\"\r
\r
#datatype,string,long,dateTime:RFC3339,double,string\r
#group,false,false,true,false,true\r
#default,mean,,,,\r
,result,table,_stop,_value,host\r
,,0,1970-01-01T00:01:00Z,1.75,a\r
\r
#datatype,string,long,long,unsignedLong,unsignedLong,boolean,string,dateTime:RFC3339Nano,duration,base64Binary\r
#group,false,false,false,false,false,false,false,false,false,false\r
#default,all,,7,,,,,,,\r
,result,table,int,small,large,bool,text,when,long,bytes\r
,,0,-1,1,18446744073709551615,true,,1970-01-01T00:00:00.5Z,1h30m,AQID\r
,,0,,,,false,x,,,\r
";
    const SERIES: &str = r#"cpu {"_field": "v", "host": "a"}
1000000000 _value=Float(1.5)
2000000003
cpu {"_field": "v", "host": "b,\"\n"}
1000000000 _value=Float(2.0)
 {"host": "a"}
60000000000 _value=Float(1.75)
 {}
42 int=Int(-1) small=Int(1) large=Float(1.8446744073709552e19) bool=Bool(true) text=Str("") when=Time(500000000) long=Duration(5400000000000) bytes=Str("AQID")
42 int=Int(7) bool=Bool(false) text=Str("x") bytes=Str("")"#;

    /// One table with a column `a` of type `kind` and a row.
    fn table(kind: &str, row: &str) -> String {
        format!("#datatype,string,long,{kind}\n#group,false,false,false\n#default,,,\n,result,table,a\n{row}")
    }

    #[test]
    fn responses() {
        let error = "#datatype,string,string\r\n#group,true,true\r\n#default,,\r\n,error,reference\r\n,out of memory,\r\n";
        for (response, expected) in [
            (RESPONSE.to_owned(), Ok(SERIES)),
            ("\r\n".to_owned(), Ok("")),
            (table("long", ""), Ok("")),
            (table("long", ",,0,5"), Ok(" {}\n42 a=Int(5)")),
            (format!("{RESPONSE}\r\n{error}"), Err("cannot execute the query: out of memory")),
            (table("long", ",,0,x"), Err("\"x\" is not a number in column \"a\"")),
            (table("long", ",,0"), Err("a row has 3 cells below 4 headers")),
            (table("dateTime:RFC3339", ",,0,now"), Err("\"now\" is not a time")),
            (table("dateTime:RFC3339", ",,0,9999-01-01T00:00:00Z"), Err("out of range")),
            (table("duration", ",,0,1x"), Err("not a duration")),
            (table("decimal", ""), Err("the type \"decimal\" is unknown")),
            (",result,table,a\n".to_owned(), Err("no annotations for the header \",result,table,a\"")),
            ("404 page not found\n".to_owned(), Err("no annotations for the header")),
        ] {
            match (decode(Csv::new(42), response.as_bytes(), &[]), expected) {
                (Ok(series), Ok(expected)) => assert_eq!(series, expected, "{response}"),
                (Err(error), Err(expected)) => {
                    assert!(error.to_string().contains(expected), "{response}: {error}")
                }
                (result, _) => panic!("{response}: {result:?}"),
            }
        }
    }

    #[test]
    fn long_tables_come_in_parts() {
        let mut csv = Csv::new(0);
        let mut series = VecDeque::new();
        csv.feed(&mut table("long", "").as_bytes(), &mut series).expect("valid");
        for row in 0..25_000 {
            csv.feed(&mut format!(",,{},{row}\n", row / 20_000).as_bytes(), &mut series).expect("valid");
        }
        csv.finish(&mut series).expect("valid");
        let parts: Vec<_> = series.iter().map(|part| (part.times.len(), part.partial)).collect();
        assert_eq!(parts, [(10_000, true), (10_000, false), (5_000, false)]);
    }

    #[test]
    fn a_row_has_a_limit() {
        for byte in *b"x," {
            let mut csv = Csv::new(0);
            let mut bytes = 0;
            let error = (0..100).find_map(|_| {
                bytes = csv.bytes();
                csv.feed(&mut &vec![byte; 1 << 20][..], &mut VecDeque::new()).err()
            });
            assert!(error.expect("an error").to_string().contains("one row has more than 16 MB"));
            assert!(bytes < 18 << 20, "{bytes}");
        }
    }

    /// Each row has a string of a megabyte, which occurs only once in the response.
    #[test]
    fn short_rows_with_long_defaults_count_in_full() {
        let long = "x".repeat(1 << 20);
        let header = format!(
            "#datatype,string,long,string\n#group,false,false,false\n#default,,,{long}\n,result,table,a\n"
        );
        let text = header + &",,0,\n".repeat(1000);
        let mut csv = Csv::new(0);
        let mut left = text.as_bytes();
        let mut rows = 0;
        while !left.is_empty() {
            let mut series = VecDeque::new();
            csv.feed(&mut left, &mut series).expect("valid");
            assert!(csv.bytes() < 10 << 20, "{}", csv.bytes());
            rows += series.iter().map(|part| part.times.len()).sum::<usize>();
        }
        assert!((990..1000).contains(&rows), "{rows}");

        let mut csv = Csv::new(0);
        let mut left = text.as_bytes();
        let mut series = VecDeque::new();
        csv.drop_rows();
        csv.feed(&mut left, &mut series).expect("valid");
        csv.finish(&mut series).expect("valid");
        assert!(left.is_empty() && series.is_empty() && csv.bytes() < 6 << 20, "{}", csv.bytes());
    }

    proptest! {
        #[test]
        fn it_does_not_matter_where_the_response_is_split(cuts: Vec<usize>) {
            prop_assert_eq!(decode(Csv::new(42), RESPONSE.as_bytes(), &cuts), Ok(SERIES.to_owned()));
        }

        #[test]
        fn any_text_is_read_or_refused(text: Vec<u8>, row in "[,\"0a\n#]{0,20}") {
            let _ = decode(Csv::new(0), &text, &[]);
            let _ = decode(Csv::new(0), table("long", &row).as_bytes(), &[]);
        }
    }
}
