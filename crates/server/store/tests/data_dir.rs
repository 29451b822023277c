//! The data directory: lock, layout version, what it accepts and what it refuses.

use std::assert_matches;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use store::{DataDir, Error, Log, Options, State};

#[test]
fn an_empty_or_missing_directory_is_initialized() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("a/b");
    let data = DataDir::open(&path).unwrap();
    assert_eq!(data.path(), path);
    assert_eq!(data.log_dir(), path.join("log"));
    assert_eq!(data.state_dir(), path.join("state"));
    assert_eq!(fs::read_to_string(path.join("FORMAT")).unwrap(), "farad 5\n");
    drop(data);
    DataDir::open(&path).unwrap();
}

#[test]
fn data_is_for_its_owner_only() {
    let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("data");
    let open = || {
        let data = DataDir::open(&path).unwrap();
        data.read_or_create("server.id", "id").unwrap();
        let (log, _) = Log::open(data.log_dir(), Options::default()).unwrap();
        drop((log, State::open(data.state_dir()).unwrap()));
        data
    };
    let data = open();
    for directory in [path.clone(), data.log_dir(), data.state_dir()] {
        assert_eq!(mode(&directory), 0o700, "{}", directory.display());
    }
    let segments = fs::read_dir(data.log_dir()).unwrap().map(|entry| entry.unwrap().path());
    let files: Vec<PathBuf> =
        segments.chain(["LOCK", "FORMAT", "server.id"].map(|name| path.join(name))).collect();
    assert!(files.len() > 3);
    for file in files {
        assert_eq!(mode(&file), 0o600, "{}", file.display());
    }
    drop(data);

    // Directories of earlier versions are closed to other users at the next start. The data directory itself may
    // be shared on purpose.
    for directory in [path.clone(), path.join("log"), path.join("state")] {
        fs::set_permissions(directory, Permissions::from_mode(0o755)).unwrap();
    }
    let data = open();
    assert_eq!(
        [path.clone(), data.log_dir(), data.state_dir()].map(|path| mode(&path)),
        [0o755, 0o700, 0o700]
    );
}

#[test]
fn a_second_opening_names_the_process_that_holds_the_lock() {
    let dir = tempfile::tempdir().unwrap();
    let data = DataDir::open(dir.path()).unwrap();
    let refused = DataDir::open(dir.path()).unwrap_err();
    assert_matches!(refused, Error::Locked { pid: Some(pid), .. } if pid == std::process::id());
    let text = refused.to_string();
    assert!(text.contains(&format!("process {}", std::process::id())), "{text}");
    assert!(text.contains("stop that process"), "{text}");
    drop(data);
    DataDir::open(dir.path()).unwrap();
}

#[test]
fn an_unknown_format_is_refused_and_nothing_is_written() {
    let dir = tempfile::tempdir().unwrap();
    for (content, version) in [("farad 99\n", Some(99)), ("farad 0", Some(0)), ("other 1", None), ("", None)]
    {
        fs::write(dir.path().join("FORMAT"), content).unwrap();
        match DataDir::open(dir.path()) {
            Err(Error::UnknownFormat { found, .. }) => assert_eq!(found, version),
            other => panic!("{content:?}: {other:?}"),
        }
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }
}

#[test]
fn a_restore_that_was_interrupted_must_be_repeated() {
    let dir = tempfile::tempdir().unwrap();
    let data = DataDir::open(dir.path()).unwrap();
    assert!(data.begin_restore().unwrap());
    fs::create_dir(data.state_dir()).unwrap();
    fs::write(data.state_dir().join("half"), "").unwrap();
    drop(data);
    let refused = DataDir::open(dir.path()).unwrap_err().to_string();
    assert!(refused.contains("run kapacitord restore again, or remove"), "{refused}");

    let data = DataDir::open_to_restore(dir.path()).unwrap();
    assert!(data.begin_restore().unwrap());
    assert!(!data.state_dir().exists());
    fs::create_dir(data.state_dir()).unwrap();
    fs::write(data.state_dir().join("whole"), "").unwrap();
    data.end_restore().unwrap();
    drop(data);
    let data = DataDir::open(dir.path()).unwrap();
    assert!(!data.begin_restore().unwrap(), "it is in use");
    assert!(data.state_dir().join("whole").exists());
}

#[test]
fn other_files_may_share_the_directory() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("thesis.tex"), "text").unwrap();
    fs::write(dir.path().join("kapacitord.log"), "").unwrap();
    fs::create_dir(dir.path().join("log")).unwrap();
    drop(DataDir::open(dir.path()).unwrap());
    fs::write(dir.path().join("later.txt"), "").unwrap();
    DataDir::open(dir.path()).unwrap();
    assert_eq!(fs::read_to_string(dir.path().join("thesis.tex")).unwrap(), "text");
}

#[test]
fn a_text_log_stays_in_place_when_the_data_is_replaced() {
    let dir = tempfile::tempdir().unwrap();
    let data = DataDir::open(dir.path()).unwrap();
    for directory in [data.log_dir(), data.isolation_dir().join("log")] {
        fs::create_dir_all(directory).unwrap();
    }
    for name in ["kapacitor.log", "0000000001.seg"] {
        fs::write(data.log_dir().join(name), "").unwrap();
    }

    data.replace_at_next_open().unwrap();
    drop(data);
    let log = DataDir::open(dir.path()).unwrap().log_dir();
    assert!(log.join("kapacitor.log").exists() && !log.join("0000000001.seg").exists());
}

#[test]
fn a_directory_with_a_conflicting_name_is_refused_and_unchanged() {
    let file = |path: &Path| fs::write(path, "").unwrap();
    let directory = |path: &Path| {
        fs::create_dir(path).unwrap();
        fs::write(path.join("notes.txt"), "").unwrap();
    };

    for (name, make) in
        [("log", directory as fn(&Path)), ("state", directory), ("set-aside", directory), ("snapshots", file)]
    {
        let dir = tempfile::tempdir().unwrap();
        make(&dir.path().join(name));
        let refused = DataDir::open(dir.path()).unwrap_err();
        assert_matches!(&refused, Error::NotOurs { entry, .. } if entry == name, "{refused}");
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }
}

#[test]
fn a_file_in_place_of_the_directory_is_an_error() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("file");
    fs::write(&path, "").unwrap();
    assert_matches!(DataDir::open(&path), Err(Error::Io { .. }));
}

#[test]
fn kapacitors_directory_is_taken_over_with_its_identity() {
    let dir = tempfile::tempdir().unwrap();
    let id = "5ecc33a0-7b5f-44a6-a8f0-5b0a4c1d2e3f";
    fs::write(dir.path().join("cluster.id"), id).unwrap();
    fs::write(dir.path().join("kapacitor.db"), "bolt").unwrap();
    fs::create_dir(dir.path().join("replay")).unwrap();
    fs::create_dir(dir.path().join("tasks")).unwrap();
    fs::create_dir(dir.path().join("lost+found")).unwrap();

    let data = DataDir::open(dir.path()).unwrap();
    assert_eq!(data.read_or_create("cluster.id", "new").unwrap(), id);
    assert_eq!(data.read_or_create("server.id", "new").unwrap(), "new");
    assert_eq!(data.read_or_create("server.id", "newer").unwrap(), "new");
    assert_eq!(fs::read_to_string(dir.path().join("kapacitor.db")).unwrap(), "bolt");
}

#[test]
fn a_blank_identity_file_counts_as_missing() {
    let dir = tempfile::tempdir().unwrap();
    let data = DataDir::open(dir.path()).unwrap();
    fs::write(dir.path().join("server.id"), " \n").unwrap();
    assert_eq!(data.read_or_create("server.id", "made").unwrap(), "made");
    fs::write(dir.path().join("server.id"), "kept\n").unwrap();
    assert_eq!(data.read_or_create("server.id", "made").unwrap(), "kept");
}

#[test]
fn only_plain_names_are_read_or_created() {
    let dir = tempfile::tempdir().unwrap();
    let data = DataDir::open(dir.path()).unwrap();
    for name in ["", "..", "a/b", "/etc/hostname", "."] {
        assert!(data.read_or_create(name, "x").is_err(), "{name:?}");
    }
}
