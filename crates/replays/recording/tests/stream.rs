//! Stream recordings: round trips, and files that Kapacitor wrote.

use crate::files;
use proptest::prelude::*;
use recording::{Error, StreamReader, StreamWriter};
use std::assert_matches;
use std::path::Path;

type Point = (String, String, Vec<u8>);

fn read(path: &Path) -> Vec<Point> {
    let mut reader = StreamReader::open(path).unwrap();
    let mut points = Vec::new();
    while let Some(point) = reader.next_point().unwrap() {
        points.push((point.database.to_owned(), point.retention_policy.to_owned(), point.line.to_vec()));
    }
    assert_eq!(reader.progress(), 1.0);
    points
}

fn line() -> impl Strategy<Value = String> {
    let escaped = |text: String| text.replace('\\', r"\\").replace('"', r#"\""#);
    ("[a-z]{1,5}(,[a-z]=[a-z\"\\\\ü]{1,3}x)?", ".{0,20}(\r?\n.{0,5}){0,3}", any::<i64>())
        .prop_map(move |(key, text, time)| format!("{key} n=1i,text=\"{}\" {time}", escaped(text)))
}

proptest! {
    #[test]
    fn points_round_trip(points in prop::collection::vec(("[^\r\n]{0,9}", "[a-z]{0,3}", line()), 0..20)) {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a.srpl");
        let mut writer = StreamWriter::create(&path).unwrap();
        for (database, retention_policy, line) in &points {
            writer.write(database, retention_policy, line.as_bytes()).unwrap();
        }
        prop_assert!(!path.exists());
        let summary = writer.finish().unwrap();
        prop_assert_eq!(summary.points, points.len() as u64);
        prop_assert_eq!(summary.bytes, path.metadata().unwrap().len());
        let written: Vec<Point> = points.into_iter().map(|(db, rp, line)| (db, rp, line.into_bytes())).collect();
        prop_assert_eq!(read(&path), written);
    }
}

#[test]
fn reads_what_others_wrote() {
    let directory = tempfile::tempdir().unwrap();
    let points = read(&files::write("points.srpl", directory.path()));
    let points: Vec<(&str, &str, &str)> =
        points.iter().map(|(db, rp, line)| (&**db, &**rp, std::str::from_utf8(line).unwrap())).collect();

    assert_eq!(
        points,
        [
            ("telegraf", "autogen", "cpu,host=a usage=1.5,n=3i 1444000000000000000"),
            ("telegraf", "", "log,host=a text=\"one\ntwo \\\"three\\\"\n\nfour\" 1444000000000000001"),
            ("other", "autogen", "cpu usage=2 1444000001000000000"),
            ("other", "autogen", "mem free=1i 1444000002000000000"),
        ]
    );
}

#[test]
fn refuses_points_that_would_not_round_trip() {
    let directory = tempfile::tempdir().unwrap();
    let mut writer = StreamWriter::create(directory.path().join("a.srpl")).unwrap();
    for (database, line) in [
        ("a\nb", "cpu n=1 1"),
        ("db", "cpu n=1 1\n"),
        ("db", "cpu n=1 1\ncpu n=2 2"),
        ("db", "cpu text=\"open 1"),
        ("db", "cpu n=1 1\\"),
        ("db", &format!("cpu text=\"{}\" 1", "x".repeat(32 << 20))),
    ] {
        let refused = writer.write(database, "", line.as_bytes());
        assert_matches!(refused, Err(Error::BadPoint { .. }), "{database:?} {line:.30?}");
    }

    assert_eq!(writer.finish().unwrap().points, 0);
}
