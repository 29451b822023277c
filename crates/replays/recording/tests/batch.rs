//! Batch recordings: round trips, and files that Kapacitor wrote.

use crate::files;
use model::{TagSet, Value};
use proptest::prelude::*;
use recording::{BatchHead, BatchPoint, BatchWriter, QueryReader};
use std::path::Path;

type Batch = (BatchHead, Vec<BatchPoint>);

fn read(path: &Path) -> Vec<Vec<Batch>> {
    QueryReader::open_all(path).unwrap().into_iter().map(read_query).collect()
}

fn read_query(mut query: QueryReader) -> Vec<Batch> {
    let mut batches = Vec::new();
    while let Some(head) = query.next_batch().unwrap() {
        let points = std::iter::from_fn(|| query.next_point().unwrap()).collect();
        batches.push((head, points));
    }
    batches
}

fn value() -> impl Strategy<Value = Value> {
    let float = any::<f64>().prop_filter("JSON has no other", |float| float.is_finite());
    prop_oneof![
        float.prop_map(Value::Float),
        (-1000i32..1000).prop_map(|whole| Value::Float(whole.into())),
        any::<i64>().prop_map(Value::Int),
        any::<bool>().prop_map(Value::Bool),
        ".{0,9}".prop_map(|text| Value::str(&text)),
        Just(Value::Null),
    ]
}

fn tags() -> impl Strategy<Value = TagSet> {
    prop::collection::btree_map(".{1,4}", ".{0,4}", 1..3).prop_map(TagSet::new)
}

fn point() -> impl Strategy<Value = BatchPoint> {
    let fields = prop::collection::btree_map(".{0,4}", value(), 0..4);
    (any::<i64>(), tags(), fields).prop_map(|(time, tags, fields)| {
        let fields = fields.into_iter().map(|(name, value)| (name.into(), value)).collect();
        BatchPoint { time, tags, fields }
    })
}

fn batch() -> impl Strategy<Value = Batch> {
    let head = (".{0,5}", tags(), any::<bool>(), any::<Option<i64>>())
        .prop_map(|(name, tags, by_name, time)| BatchHead { name: name.into(), tags, by_name, time });
    (head, prop::collection::vec(point(), 0..5))
}

proptest! {
    #[test]
    fn batches_round_trip(queries in prop::collection::vec(prop::collection::vec(batch(), 0..4), 0..4)) {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a.brpl");
        let mut writer = BatchWriter::create(&path, queries.len()).unwrap();
        // The queries take turns.
        for turn in 0..4 {
            for (query, batches) in writer.queries().iter_mut().zip(&queries) {
                if let Some((head, points)) = batches.get(turn) {
                    query.write(head, points.clone()).unwrap();
                }
            }
        }
        prop_assert!(!path.exists());
        let summary = writer.finish().unwrap();
        let points: usize = queries.iter().flatten().map(|(_, points)| points.len()).sum();
        prop_assert_eq!(summary.points, points as u64);
        prop_assert_eq!(summary.bytes, path.metadata().unwrap().len());
        prop_assert_eq!(read(&path), queries);
    }
}

fn point_at(time: i64, tags: &TagSet, fields: &[(&str, Value)]) -> BatchPoint {
    let fields = fields.iter().map(|(name, value)| ((*name).into(), value.clone())).collect();
    BatchPoint { time, tags: tags.clone(), fields }
}

/// Kapacitor writes floats without a fraction as if they were integers.
#[test]
fn reads_what_others_wrote() {
    let directory = tempfile::tempdir().unwrap();
    let [host_a, host_b] = ["a", "b"].map(|host| TagSet::new([("host", host)]));
    let second = 1_000_000_000;
    let start = 1_444_000_000 * second;
    let head =
        |tags: &TagSet, by_name, time| BatchHead { name: "cpu".into(), tags: tags.clone(), by_name, time };
    let end = Some(start + 200 * second);
    let usage = [
        point_at(start, &host_a, &[("state", Value::str("[{\"ok\": 1}]")), ("usage", Value::Float(3.0))]),
        point_at(start + second / 2, &host_a, &[("usage", Value::Float(0.1))]),
    ];

    let up = point_at(start, &TagSet::empty(), &[("up", Value::Bool(true))]);
    assert_eq!(
        read(&files::write("batches.brpl", directory.path())),
        [
            vec![],
            vec![(head(&TagSet::empty(), false, None), vec![up])],
            vec![(head(&host_a, true, end), usage.to_vec()), (head(&host_b, false, end), vec![])],
        ]
    );
}

#[test]
fn next_batch_skips_points() {
    let directory = tempfile::tempdir().unwrap();
    let path = files::write("batches.brpl", directory.path());
    let mut query = QueryReader::open_all(path).unwrap().remove(2);
    assert!(query.next_batch().unwrap().is_some());
    assert!(query.next_point().unwrap().is_some());
    assert_eq!(query.next_batch().unwrap().unwrap().tags.get("host"), Some("b"));
    assert_eq!(query.next_point().unwrap(), None);
    assert_eq!(query.next_batch().unwrap(), None);
    assert_eq!(query.progress(), 1.0);
}
