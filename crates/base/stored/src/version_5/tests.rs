//! Compares the translation with postcard itself, for a type that has changed since.

use super::Layouts;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const LAYOUTS: &str = r#"{
"Record": {"struct": {"name": "string", "numbers": {"tuple": ["byte", "unsigned", "signed", "f32", "f64", "bool"]},
    "bytes": "bytes", "sources": {"map": [{"tuple": ["string", "signed"]}, {"list": "Source"}]}, "next": {"option": "Record"}}},
"Source": {"enum": {"Retired": null, "Clock": null, "Task": {"struct": {"id": "string"}}, "Done": "unit"}}
}"#;

mod released {
    use super::*;

    #[derive(Serialize)]
    pub struct Record {
        pub name: String,
        pub numbers: (u8, u32, i64, f32, f64, bool),
        pub bytes: Vec<u8>,
        pub sources: BTreeMap<(String, i32), Vec<Source>>,
        pub next: Option<Box<Record>>,
    }

    #[derive(Serialize)]
    pub enum Source {
        Retired,
        Clock,
        Task { id: String },
        Done(()),
    }

    pub fn record(sources: Vec<Source>) -> Vec<u8> {
        let numbers = (200, u32::MAX, i64::MIN, -0.5, f64::INFINITY, true);
        let last =
            Record { name: String::new(), numbers, bytes: Vec::new(), sources: BTreeMap::new(), next: None };
        let sources = BTreeMap::from([(("k".to_owned(), -1), sources)]);
        let first =
            Record { name: "é".into(), numbers, bytes: vec![0, 255], sources, next: Some(last.into()) };
        postcard::to_vec(&first).unwrap()
    }
}

/// Has its fields in another order, and a new one.
#[derive(Debug, Serialize, Deserialize)]
struct Record {
    #[serde(default)]
    owner: String,
    next: Option<Box<Record>>,
    sources: BTreeMap<(String, i32), Vec<Source>>,
    bytes: Vec<u8>,
    numbers: (u8, u32, i64, f32, f64, bool),
    name: String,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
enum Source {
    Schedule,
    Done(()),
    Task { id: String },
    Clock,
}

fn released_bytes() -> Vec<u8> {
    use released::Source::*;
    released::record(vec![Clock, Task { id: "t".into() }, Done(())])
}

#[test]
fn a_changed_type_reads_and_writes_the_released_bytes() {
    let layouts = Layouts::parse(LAYOUTS);
    let followed = [released_bytes(), vec![7]].concat();
    let mut input = &followed[..];
    let record: Record = layouts.take("Record", &mut input).unwrap();

    assert_eq!(input, [7]);
    assert_eq!((&*record.owner, &*record.name, &*record.bytes), ("", "é", &[0, 255][..]));
    assert_eq!(record.numbers, (200, u32::MAX, i64::MIN, -0.5, f64::INFINITY, true));
    let sources = [Source::Clock, Source::Task { id: "t".into() }, Source::Done(())];
    assert_eq!(record.sources[&("k".to_owned(), -1)], sources);

    let owned = Record { owner: "team".into(), ..record };
    assert_eq!(layouts.encode("Record", &owned), Some(released_bytes()));
}

#[test]
fn what_one_side_lacks_is_not_translated() {
    let layouts = Layouts::parse(LAYOUTS);
    assert_eq!(layouts.encode("Source", &Source::Schedule), None);
    assert_eq!(layouts.encode("Schedule", &Source::Clock), None);

    let retired = released::record(vec![released::Source::Retired]);
    let error = layouts.take::<Record>("Record", &mut &retired[..]).unwrap_err();
    assert!(error.to_string().contains("Retired"), "{error}");
}

#[test]
fn truncated_bytes_are_errors() {
    let layouts = Layouts::parse(LAYOUTS);
    let bytes = released_bytes();
    for length in 0..bytes.len() {
        assert!(layouts.upgrade("Record", &mut &bytes[..length]).is_err(), "{length}");
    }
}
