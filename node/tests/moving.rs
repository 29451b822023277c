//! Moves from Kapacitor to the real server, and from there to another one with a backup.

use crate::support::{Server, Site, client, lines, until};
use std::fs;
use std::io::Write;
use std::path::Path;
use std::process::Command;
use test_support::kapacitor_db as writer;

/// Runs `kapacitorctl`, and returns its exit code and its output.
pub fn kapacitorctl(site: &Site, arguments: &[&str]) -> (i32, String) {
    let url = format!("http://127.0.0.1:{}", site.port());
    let mut command = Command::new(client().with_file_name("kapacitorctl"));
    let output = command.args(["-url", &url]).args(arguments).output().expect("kapacitorctl starts");

    let text = String::from_utf8([output.stdout, output.stderr].concat()).expect("UTF-8");
    (output.status.code().expect("kapacitorctl was not killed"), text)
}

#[test]
fn imported_alerts_keep_their_state() {
    for new in [false, true] {
        let site = Site::new();
        let server = site.start();
        let database = site.path("kapacitor.db");
        let log = site.path("alerts.log");
        let bytes = writer::example(new, 2, log.to_str().expect("a text"));
        fs::write(&database, &bytes).expect("written");
        let import = || kapacitorctl(&site, &["import", database.to_str().expect("a text")]);
        let (code, out) = import();
        assert_eq!((code, out.matches(" taken").count()), (0, 7), "{out}");
        assert_eq!(fs::read(&database).expect("it is still there"), bytes);
        let (code, out) = import();
        assert_eq!((code, out.matches(" known ").count()), (0, 6), "{out}");

        // It was CRITICAL before, so the first event is its recovery.
        server.request("POST", "/write?db=d&rp=r", "m,host=a v=20");
        server.request("POST", "/write?db=d&rp=r", "m,host=a v=2");
        until("the recovery", || !lines(&log).is_empty());
        let events = lines(&log);
        let event: serde_json::Value = serde_json::from_str(&events[0]).expect("JSON");
        assert_eq!((&event["level"], &event["previousLevel"]), (&"OK".into(), &"CRITICAL".into()));
        assert_eq!(events.len(), 1);
        server.terminate();
    }
}

/// Runs `kapacitord restore`. The error is its message.
fn restore(site: &Site, backup: &Path) -> Result<String, String> {
    let mut command = Command::new(env!("CARGO_BIN_EXE_kapacitord"));
    command.args(["restore", "-config"]).arg(site.path("kapacitor.conf")).arg(backup);
    let output = command.env_clear().output().expect("kapacitord starts");
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).expect("a text");
    if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
}

/// Kills `kapacitord restore` when it has read half of a backup.
fn interrupt_restore(site: &Site, backup: &[u8]) {
    let pipe = site.path("pipe");
    assert!(Command::new("mkfifo").arg(&pipe).status().expect("mkfifo runs").success());
    let mut restoring = site.command(&["restore"]).arg(&pipe).spawn().expect("kapacitord starts");
    let mut writer = fs::OpenOptions::new().write(true).open(&pipe).expect("it reads");
    writer.write_all(&backup[..backup.len() / 2]).expect("written");
    until("the restore to begin", || site.data().join("restoring").exists());
    restoring.kill().expect("it runs");
    restoring.wait().expect("it ends");
}

/// The last count of each host.
fn counts(server: &Server) -> Vec<i64> {
    let shown: serde_json::Value = serde_json::from_str(&server.endpoint("t", "x")).expect("JSON");
    let rows = shown["series"].as_array().cloned().unwrap_or_default();
    let count = |row: &serde_json::Value| {
        let columns = row["columns"].as_array()?;
        let at = columns.iter().position(|column| column == "state_count")?;
        row["values"][0][at].as_i64()
    };
    rows.iter().filter_map(count).collect()
}

#[test]
fn a_backup_becomes_another_server() {
    let site = Site::new();
    let server = site.start();
    let script = "stream|from().measurement('m').groupBy('host')|stateCount(lambda: TRUE)|httpOut('x')";
    let task = serde_json::json!({
        "id": "t", "script": script, "status": "enabled", "dbrps": [{"db": "d", "rp": "r"}],
    });
    assert_eq!(server.request("POST", "/kapacitor/v1/tasks", &task.to_string()).status, 200);
    let hosts = ["a", "b", "c", "d", "e", "f", "g", "h"];
    let write = |server: &Server, time: u32| {
        let points: Vec<String> = hosts.iter().map(|host| format!("m,host={host} v=1 {time}")).collect();
        server.write("d", "r", &points.join("\n"));
    };
    for time in 1..4 {
        write(&server, time);
    }
    let backup = site.path("farad.backup");
    site.kapacitor(&["backup", backup.to_str().expect("a text")]);
    write(&server, 4);

    let other = Site::new();
    let bytes = fs::read(&backup).expect("a backup");
    let damaged = other.path("damaged");
    for (bytes, expected) in [
        (&bytes[..bytes.len() - 1], "not complete"),
        (&bytes[..bytes.len() / 2], "not complete"),
        (
            &[&bytes[..bytes.len() / 2], &[bytes[bytes.len() / 2] ^ 1], &bytes[bytes.len() / 2 + 1..]]
                .concat(),
            "the backup is",
        ),
        (&[&bytes[..], &bytes[20..]].concat(), "damaged"),
        (b"farad", "not a Farad backup"),
    ] {
        fs::write(&damaged, bytes).expect("written");
        let error = restore(&other, &damaged).expect_err(expected);
        assert!(error.contains(expected), "{expected}: {error}");
    }
    interrupt_restore(&other, &bytes);
    let refused = other.fails(&["run"], &[]);
    assert!(!refused.success && refused.stderr.contains("run kapacitord restore again"), "{refused:?}");
    let restored = restore(&other, &backup).expect("it is whole");
    assert!(restored.starts_with("Restored the backup into "), "{restored}");
    let error = restore(&other, &backup).expect_err("it is in use now");
    assert!(error.contains("restore into an empty one"), "{error}");

    let restored = other.start();
    // The points of the fourth second came after the backup.
    write(&restored, 5);
    until("the counts", || counts(&restored) == [4; 8]);
    restored.terminate();
    // What was restored is there after a restart.
    let restarted = other.start();
    write(&restarted, 6);
    until("the counts", || counts(&restarted) == [5; 8]);

    for shards in [1, 19] {
        let resharded = Site::new();
        resharded.configure(&format!("[cluster]\nshards = {shards}\n"));
        restore(&resharded, &backup).expect("it is whole");
        for count in [4, 5] {
            let server = resharded.start();
            write(&server, count + 1);
            until("the counts", || counts(&server) == [i64::from(count); 8]);
            server.kill();
        }
    }
}
