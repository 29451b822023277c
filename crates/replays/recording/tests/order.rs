//! The order of a batch recording's entries, and of the members of a batch.

use model::Value;
use rawzip::{CompressionMethod, ZipArchiveWriter};
use recording::{BatchHead, BatchWriter, QueryReader};
use std::io::Write;
use std::path::Path;

/// Opens an archive with these entries.
fn open(dir: &Path, entries: &[String]) -> Vec<QueryReader> {
    let path = dir.join("a.brpl");
    let mut archive = ZipArchiveWriter::new(std::fs::File::create(&path).unwrap());
    for (index, text) in entries.iter().enumerate() {
        let name = index.to_string();
        let entry = archive.new_file(name.as_str()).compression_method(CompressionMethod::STORE);
        let (mut entry, config) = entry.start().unwrap();
        let mut data = config.wrap(&mut entry);
        data.write_all(text.as_bytes()).unwrap();
        let (_, descriptor) = data.finish().unwrap();
        entry.finish(descriptor).unwrap();
    }

    archive.finish().unwrap();
    QueryReader::open_all(path).unwrap()
}

#[test]
fn entries_are_reversed_unless_an_earlier_release_wrote_them() {
    for (members, expected) in [
        ("", ["b", "a", ""]),
        (r#""integers":true,"#, ["", "a", "b"]),
        (r#""integers":true,"reversed":true,"#, ["b", "a", ""]),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let batch =
            |name| format!(r#"{{"name":"{name}","tmax":"2020-01-01T00:00:00Z",{members}"points":[]}}"#);
        let queries = open(dir.path(), &[String::new(), batch("a"), batch("b")]);
        let name = |mut query: QueryReader| query.next_batch().unwrap().unwrap_or_default().name.to_string();
        assert_eq!(queries.into_iter().map(name).collect::<Vec<_>>(), expected, "{members}");
    }
}

#[test]
fn the_last_query_is_written_first() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("a.brpl");
    let mut writer = BatchWriter::create(&path, 2).unwrap();
    writer.queries()[1].write(&BatchHead::default(), []).unwrap();
    writer.finish().unwrap();
    let archive = rawzip::ZipArchive::from_slice(std::fs::read(path).unwrap()).unwrap();
    let has_text: Vec<bool> =
        archive.entries().map(|entry| entry.unwrap().uncompressed_size_hint() > 0).collect();
    assert_eq!(has_text, [true, false]);
}

#[test]
fn members_may_follow_the_points() {
    let dir = tempfile::tempdir().unwrap();
    let point = r#"{"fields":{"v":1},"time":"1970-01-01T00:00:01Z"}"#;
    let batch = format!(
        r#"{{"name":"m","points":[{point}, {point}],"tags":{{"a":"b"}},"tmax":"1970-01-01T00:00:02Z"}}"#
    );
    let mut query = open(dir.path(), &[batch.repeat(2)]).remove(0);

    for _ in 0..2 {
        let head = query.next_batch().unwrap().unwrap();
        assert_eq!((head.tags.get("a"), head.time), (Some("b"), Some(2_000_000_000)));
        let points: Vec<_> = std::iter::from_fn(|| query.next_point().unwrap()).collect();
        assert_eq!(points.len(), 2);
        assert_eq!((points[1].tags.get("a"), &points[1].fields[0].1), (Some("b"), &Value::Float(1.0)));
    }

    assert_eq!(query.next_batch().unwrap(), None);
}
