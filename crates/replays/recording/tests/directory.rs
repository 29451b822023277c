//! The directory of recordings, with files that do not belong there.

use recording::{Error, Kind, RecordingDirectory};
use std::assert_matches;
use std::fs;

#[test]
fn lists_finds_and_removes() {
    let place = tempfile::tempdir().unwrap();
    let directory = RecordingDirectory::open(place.path().join("replay")).unwrap();
    directory.record_stream("größe 1.2").unwrap().finish().unwrap();
    directory.record_batches("b", 2).unwrap().finish().unwrap();
    drop(directory.record_stream("abandoned").unwrap());
    let running = directory.record_stream("running").unwrap();
    let path = place.path().join("replay");
    fs::create_dir(path.join("directory.srpl")).unwrap();
    for other in [".hidden.srpl", "notes.txt", ".srpl", "srpl"] {
        fs::write(path.join(other), "").unwrap();
    }

    let mut found: Vec<_> =
        directory.list().unwrap().into_iter().map(|r| (r.id, r.kind, r.bytes > 0)).collect();
    found.sort_by(|a, b| a.0.cmp(&b.0));
    assert_eq!(found, [("b".to_owned(), Kind::Batch, true), ("größe 1.2".to_owned(), Kind::Stream, true)]);
    assert_eq!(directory.find("b").unwrap().path, path.join("b.brpl"));

    assert_matches!(directory.record_stream("b"), Err(Error::Exists { .. }));
    directory.remove("b").unwrap();
    assert_matches!(directory.find("b"), Err(Error::NotFound { .. }));
    assert_matches!(directory.remove("running"), Err(Error::NotFound { .. }));
    running.finish().unwrap();
    directory.remove("running").unwrap();
}

#[test]
fn lists_the_newest_first() {
    let place = tempfile::tempdir().unwrap();
    let directory = RecordingDirectory::open(place.path()).unwrap();
    for (id, hours) in [("a", 2), ("b", 3), ("c", 1)] {
        directory.record_stream(id).unwrap().finish().unwrap();
        let file = fs::File::open(directory.find(id).unwrap().path).unwrap();
        file.set_modified(std::time::UNIX_EPOCH + std::time::Duration::from_secs(hours * 3600)).unwrap();
    }
    let ids: Vec<String> = directory.list().unwrap().into_iter().map(|recording| recording.id).collect();
    assert_eq!(ids, ["b", "a", "c"]);
}

#[test]
fn refuses_names_that_lead_elsewhere() {
    let place = tempfile::tempdir().unwrap();
    let directory = RecordingDirectory::open(place.path().join("replay")).unwrap();
    fs::write(place.path().join("a.srpl"), "").unwrap();
    for id in ["", "..", "../a", "/a", "x/../../a", "a\0", &"x".repeat(251)] {
        assert_matches!(directory.find(id), Err(Error::BadId { .. }), "{id}");
        assert_matches!(directory.remove(id), Err(Error::BadId { .. }), "{id}");
        assert_matches!(directory.record_stream(id), Err(Error::BadId { .. }), "{id}");
    }
}

#[test]
fn one_name_for_two_recordings() {
    let place = tempfile::tempdir().unwrap();
    let directory = RecordingDirectory::open(place.path()).unwrap();
    for name in ["a.srpl", "a.brpl"] {
        fs::write(place.path().join(name), "").unwrap();
    }
    assert_eq!(directory.list().unwrap().len(), 2);
    assert_matches!(directory.find("a"), Err(Error::Ambiguous { .. }));
}

#[test]
fn never_replaces_a_recording() {
    let place = tempfile::tempdir().unwrap();
    let directory = RecordingDirectory::open(place.path()).unwrap();
    let [first, second] = [(); 2].map(|()| directory.record_stream("a").unwrap());
    first.finish().unwrap();
    assert_matches!(second.finish(), Err(Error::Exists { .. }));
    assert_eq!(fs::read_dir(place.path()).unwrap().count(), 1);
}

#[test]
fn removes_what_a_crash_left() {
    let place = tempfile::tempdir().unwrap();
    let leftover = place.path().join(".recording-abc123.partial");
    fs::write(&leftover, "half").unwrap();
    let directory = RecordingDirectory::open(place.path()).unwrap();
    assert!(!leftover.exists());

    // Another process may open the directory while this one records.
    let running = directory.record_stream("a").unwrap();
    RecordingDirectory::open(place.path()).unwrap();
    running.finish().unwrap();
}
