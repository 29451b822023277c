//! Golden bytes of the column codec and of the values that other formats contain.

use crate::codec::{decode, encode};
use crate::{
    Column, Data, Entry, Event, EventState, Kind, Mask, Origin, Row, Series, SourceRun, TagSet, Value,
};
use std::sync::Arc;
use test_support::golden::{self, Samples};

/// Series that the log has defined before the entries here.
const KNOWN_SERIES: u32 = 100_000;

#[test]
fn formats_are_unchanged() {
    golden::check("model", |samples| {
        samples.postcard::<Value>("value");
        samples.postcard::<Kind>("kind of value");
        samples.postcard::<Column>("column");
        samples.postcard::<Row>("row");
        samples.postcard::<Event>("event");
        samples.postcard::<EventState>("event state");
        samples.require_types("model", &[]);
        samples.bytes("tag set", TagSet::new([("host", "a"), ("long", &"x".repeat(130))]).as_bytes());

        samples.constants("entry constants", "base/model/src/codec.rs");
        samples.constants("column constants", "base/model/src/codec/column.rs");
        samples.constants("packing constants", "base/model/src/codec/pack.rs");
        entries(samples);
    });
}

fn entries(samples: &mut Samples) {
    let mut declare = |name: &str, entry: Entry| {
        let encoded = |entry: &Entry| {
            let mut bytes = Vec::new();
            encode(entry, &mut bytes);
            bytes
        };
        samples.example(&format!("entry with {name}"), &entry, encoded, |bytes| decode(bytes, KNOWN_SERIES));
    };

    let series = |name| Series { origin: origin(name), tags: TagSet::new([("host", name)]) };
    declare(
        "new series",
        Entry { new_series: vec![series("mem"), series("cpu")], ..entry([0, 1, 2], vec![]) },
    );

    for (name, series) in [
        ("8-bit", [7, 9, 8]),
        ("16-bit", [900, 7, 8]),
        ("32-bit", [90_000, 7, 8]),
        ("stepped", [7, 207, 407]),
    ] {
        declare(&format!("{name} series numbers"), entry(series, vec![]));
    }

    let named = vec![crate::NamedWrite { name: 77, ordinals: 1..3 }];
    declare("named writes", Entry { named, ..entry([0, 1, 2], vec![]) });
    let mut strings = crate::Strings::default();
    for text in ["a", "", "é"] {
        strings.push(text);
    }

    for (name, data) in [
        ("floats", Data::Float(vec![1.5, -2.0, f64::INFINITY])),
        ("repeated floats", Data::Float(vec![1.5; 3])),
        ("8-bit integers", Data::Int(vec![-1, 0, 200])),
        ("16-bit integers", Data::Int(vec![-1, 0, 300])),
        ("32-bit integers", Data::Int(vec![-1, 0, 70_000])),
        ("64-bit integers", Data::Int(vec![-1, 0, 1 << 40])),
        ("booleans", Data::Bool(vec![true, false, false])),
        ("strings", Data::Str(strings)),
    ] {
        declare(name, entry([0, 1, 2], vec![Column { data, mask: Mask::all(3) }]));
    }

    let gap = Column { data: Data::Int(vec![1, 2, 0]), mask: Mask::from_words(vec![0b011], 3) };
    declare("a missing value", entry([0, 1, 2], vec![gap]));
    let long = Column { data: Data::Int(vec![5; 70]), mask: Mask::all(70) };
    declare("repeated integers", entry([0; 70], vec![long]));

    for value in golden::values::<Value>() {
        let name = format!("{value:?}");
        let data = Data::Mixed(vec![value, Value::Bool(false), Value::Bool(true)]);
        let variant = name.split('(').next().unwrap();
        declare(&format!("a mixed {variant}"), entry([0, 1, 2], vec![Column { data, mask: Mask::all(3) }]));
    }
}

fn origin(name: &str) -> Arc<Origin> {
    Arc::new(Origin { db: "db".into(), rp: "rp".into(), name: name.into() })
}

fn entry<const ROWS: usize>(series: [u32; ROWS], columns: Vec<Column>) -> Entry {
    let run = SourceRun {
        origin: origin("cpu"),
        times: (1000..).take(ROWS).collect(),
        series: series.to_vec(),
        ordinals: (10..).take(ROWS).collect(),
        fields: columns.into_iter().map(|column| ("v".into(), column)).collect(),
    };

    Entry {
        clock: 2000,
        first_series: KNOWN_SERIES,
        new_series: Vec::new(),
        runs: vec![run],
        named: Vec::new(),
    }
}
