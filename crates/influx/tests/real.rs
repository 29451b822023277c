//! The client against a real InfluxDB 1.x.

use crate::support::{cluster, gzip, response, serve};
use influx::{Cluster, Error, Series, Wanted, Write};
use model::{TagSet, Value};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Child, Command};
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// InfluxDB starts within a second.
const START_TIME_MAX: Duration = Duration::from_secs(60);

/// An `influxd` with ports and a folder of its own, which ends with the test.
struct Influxd {
    process: Child,
    url: String,
    _folder: TempDir,
}

impl Drop for Influxd {
    fn drop(&mut self) {
        // It may have ended by itself.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// `None` if there is no `influxd` and this machine may do without.
#[expect(clippy::print_stderr, reason = "a test that is skipped says so")]
fn program() -> Option<PathBuf> {
    let named = std::env::var_os("FARAD_INFLUXD").map(PathBuf::from);
    let path = std::env::var_os("PATH").unwrap_or_default();
    let found = named
        .or_else(|| std::env::split_paths(&path).map(|dir| dir.join("influxd")).find(|file| file.is_file()));
    if found.is_none() {
        let missing =
            "there is no influxd: install it (apt-get install influxdb), or set FARAD_INFLUXD to its path";
        assert!(std::env::var("FARAD_REQUIRE_FAULTS").as_deref() != Ok("1"), "{missing}");
        eprintln!("skipped: {missing}");
    }
    found
}

async fn start() -> Option<Influxd> {
    let program = program()?;
    let folder = tempfile::tempdir().expect("a folder");
    let dir = folder.path().display();
    let config = folder.path().join("influxdb.conf");
    let text = format!(
        "reporting-disabled = true\nbind-address = \"127.0.0.1:0\"\n\
         [meta]\ndir = \"{dir}/meta\"\n[data]\ndir = \"{dir}/data\"\nwal-dir = \"{dir}/wal\"\n\
         [monitor]\nstore-enabled = false\n[http]\nbind-address = \"127.0.0.1:0\"\nlog-enabled = false\n"
    );
    fs::write(&config, text).expect("the configuration is written");
    let log = folder.path().join("log");
    let output = File::create(&log).expect("a log");
    let process = Command::new(program)
        .arg("-config")
        .arg(&config)
        .stdout(output.try_clone().expect("the log again"))
        .stderr(output)
        .spawn()
        .expect("influxd starts");
    let mut influxd = Influxd { process, url: String::new(), _folder: folder };
    let started = Instant::now();
    loop {
        let text = fs::read_to_string(&log).expect("a log");
        let line = text.lines().find(|line| line.contains("Listening on HTTP"));
        let address = line.and_then(|line| line.split("addr=").nth(1)?.split(' ').next());
        if let Some(address) = address {
            influxd.url = format!("http://{address}");
            return Some(influxd);
        }
        assert!(started.elapsed() < START_TIME_MAX, "influxd does not start:\n{text}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

async fn select(cluster: &Cluster, statement: &str) -> Result<Vec<Series>, Error> {
    let mut answer = cluster.query(statement, "d").await?;
    let mut parts = Vec::new();
    while let Some(part) = answer.next().await? {
        parts.push(part);
    }
    Ok(parts)
}

#[tokio::test]
async fn points_come_back_as_they_were_written() {
    let Some(influxd) = start().await else { return };
    let cluster = cluster(&[&influxd.url]);
    assert_eq!(cluster.ping().await.expect("a version").major(), Some(1));
    cluster.create_database("d", "").await.expect("a database");
    let lines: String =
        (0..25_000).map(|n| format!("cpu,host=a v={n},s=\"\\\"{n}\\\\\",b=true,i={n}i {n}\n")).collect();
    let to = Write { database: "d", ..Write::default() };
    cluster.write(to, gzip(&lines)).await.expect("written");
    cluster.write(Write { precision: "s", ..to }, gzip("cpu,host=b v=0.1 1")).await.expect("written");

    let parts = select(&cluster, "SELECT * FROM cpu GROUP BY host").await.expect("an answer");
    let shape: Vec<_> = parts.iter().map(|part| (part.times.len(), part.partial)).collect();
    assert_eq!(shape, [(10_000, true), (10_000, true), (5_000, false), (1, false)]);
    assert!(parts.iter().flat_map(|part| &part.times).copied().eq((0..25_000).chain([1_000_000_000])));
    assert_eq!(parts[2].tags, TagSet::new([("host", "a")]));
    let row: Vec<_> =
        parts[2].fields.iter().map(|(name, column)| (name.as_str(), column.get(4_999))).collect();
    let (number, text) = (Some(Value::Float(24_999.0)), Some(Value::str("\"24999\\")));
    assert_eq!(row, [("b", Some(Value::Bool(true))), ("i", number.clone()), ("s", text), ("v", number)]);
    assert_eq!(parts[3].fields[0].1.get(0), None);
    assert_eq!(select(&cluster, "SELECT * FROM nothing").await, Ok(vec![]));
}

#[tokio::test]
async fn refusals_are_understood() {
    let Some(influxd) = start().await else { return };
    let cluster = cluster(&[&influxd.url]);
    let name = "a \"b\" 'c'";
    cluster.create_database(name, "r p").await.expect("a database");
    let to = Write { database: name, retention_policy: "r p", ..Write::default() };
    cluster.write(to, gzip("m v=1 1")).await.expect("written");
    let conflict = cluster.write(to, gzip("m v=\"x\" 1\nn v=1 1\nm v=2 2")).await;
    assert!(matches!(conflict, Err(Error::Refused { status: 400, dropped: Some(1), .. })), "{conflict:?}");
    for (to, expected) in [
        (Write { database: "none", ..to }, "database not found"),
        (Write { retention_policy: "none", ..to }, "retention policy not found"),
    ] {
        let error = cluster.write(to, gzip("m v=1 1")).await.expect_err("nowhere to write to");
        assert!(error.to_string().contains(expected) && !error.is_temporary(), "{error}");
    }
    for (statement, expected) in
        [("SELECT", "error parsing query"), ("SELECT v FROM none.a.m", "database not found")]
    {
        let error = select(&cluster, statement).await.expect_err("an error");
        assert!(error.to_string().contains(expected) && !error.is_temporary(), "{error}");
    }
}

async fn subscribe(cluster: &Cluster, wanted: &Wanted<'_>) -> usize {
    let existing = cluster.subscriptions().await.expect("an answer").expect("it is a 1.x");
    let changes = influx::changes(&existing, wanted);
    cluster.change_subscriptions(&changes).await.expect("they are made");
    changes.total
}

#[tokio::test]
async fn subscriptions_bring_points() {
    let Some(influxd) = start().await else { return };
    let (url, log) = serve(&response("204 No Content", "", "", 0), false).await;
    let cluster = cluster(&[&influxd.url]);
    for database in ["d", "e \"1\"", "secret"] {
        cluster.create_database(database, "").await.expect("a database");
    }
    let excluded = BTreeMap::from([("secret".to_owned(), vec!["autogen".to_owned()])]);
    let wanted = Wanted {
        name: "kapacitor-1",
        obsolete: &[],
        included: &BTreeMap::new(),
        excluded: &excluded,
        destinations: &|_, _| vec![url.clone()],
    };
    // The second time nothing is left to do.
    for _ in 0..2 {
        assert_eq!(subscribe(&cluster, &wanted).await, 2);
    }
    let started = Instant::now();
    while log.lock().expect("no panic").is_empty() {
        assert!(started.elapsed() < START_TIME_MAX, "no point arrives");
        // InfluxDB learns of a subscription a moment later.
        cluster.write(Write { database: "d", ..Write::default() }, gzip("cpu v=1 1")).await.expect("written");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert!(log.lock().expect("no panic")[0].head.contains("/write?"));
    let none = Wanted { destinations: &|_, _| Vec::new(), ..wanted };
    assert_eq!(subscribe(&cluster, &none).await, 0);
}
