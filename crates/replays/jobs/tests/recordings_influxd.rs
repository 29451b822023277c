//! Recordings of query results from a real InfluxDB, and their replays.

use catalog::{JobStatus, TaskKind};
use engine::{InfluxClusters, NewTask};
use flate2::Compression;
use flate2::write::GzEncoder;
use influx::{Cluster, Settings, Write};
use jobs::{NewReplay, Outcome, ReplayData};
use model::units::MINUTE;
use recording::StreamWriter;
use replay::EffectKind;
use std::assert_matches;
use std::collections::BTreeMap;
use std::io::Write as _;
use std::path::Path;
use test_engine::Member;
use test_support::influxd::Influxd;

const IDLE: &str = "dbrp \"d\".\"autogen\"
    batch|query('SELECT mean(idle) FROM \"d\".\"autogen\".\"cpu\"').period(1m).every(1m).groupBy('host')
    |alert().crit(lambda: \"mean\" < 70).id('{{ .Group }}')";

fn cluster(url: &str) -> Cluster {
    Cluster::new(Settings { urls: vec![url.to_owned()], ..Settings::default() }).expect("settings")
}

/// A host that works in the odd minutes, and one that is always idle.
async fn fill(url: &str, begin: i64) {
    let cluster = cluster(url);
    cluster.create_database("d", "").await.expect("a database");
    let mut lines = GzEncoder::new(Vec::new(), Compression::fast());
    for minute in 0..6 {
        let time = begin + minute * MINUTE + 1;
        writeln!(lines, "cpu,host=a idle={} {time}", if minute % 2 == 1 { 10 } else { 90 }).expect("written");
        writeln!(lines, "cpu,host=b idle=99 {time}").expect("written");
    }

    let to = Write { database: "d", retention_policy: "", consistency: "", precision: "n" };
    cluster.write(to, lines.finish().expect("written").into()).await.expect("InfluxDB takes it");
}

/// A member whose default InfluxDB is at that address.
async fn open(dir: &Path, url: &str) -> Member {
    Member::open_with(dir, |options| {
        options.influx = InfluxClusters::new("here".into());
        options.influx.add("here".into(), cluster(url), None);
    })
    .await
}

async fn replay(member: &Member, task: &str, data: ReplayData, executes: bool) -> Outcome {
    let new = NewReplay {
        id: String::new(),
        task: task.into(),
        data,
        recording_time: true,
        real_clock: false,
        executes,
    };
    let id = member.jobs.replay(new).await.expect("it begins").replay.id.clone();
    let view = member.replayed(&id).await;
    view.outcome().unwrap_or_else(|| panic!("{view:?}"))
}

/// Levels and ids of the alerts of a replay.
async fn alerts(member: &Member, task: &str, data: ReplayData) -> Vec<String> {
    let outcome = replay(member, task, data, false).await;
    outcome.report.effects.iter().map(|effect| format!("{} {}", effect.level, effect.id)).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn batches_and_queries_are_recorded_and_replayed() {
    let Some(mut influxd) = Influxd::start() else { return };
    let begin = engine::clock::wall() / MINUTE * MINUTE - 20 * MINUTE;
    fill(&influxd.url, begin).await;
    let dir = tempfile::tempdir().expect("a directory");
    let member = open(dir.path(), &influxd.url).await;
    let stream = "dbrp \"d\".\"autogen\"
        stream|from().measurement('cpu').groupBy('host')|alert().crit(lambda: \"idle\" < 70).id('{{ .Group }}')";
    for (id, script) in [("b", IDLE), ("s", stream)] {
        let new = NewTask { id: id.into(), script: script.into(), ..NewTask::default() };
        member.engine.create_task(new).await.expect("a task");
    }
    let expected = ["CRITICAL host=a", "OK host=a", "CRITICAL host=a", "OK host=a", "CRITICAL host=a"]
        .map(str::to_owned);

    let start = begin;
    let stop = begin + 6 * MINUTE;
    member.jobs.record_batches("batch".into(), "b", start, stop).await.expect("it begins");
    let view = member.recorded("batch").await;
    assert_eq!((view.recording.status, view.error.as_str()), (JobStatus::Finished, ""));
    assert_eq!(alerts(&member, "b", ReplayData::Recording("batch".into())).await, expected);
    assert_eq!(alerts(&member, "b", ReplayData::Past { start, stop }).await, expected);

    let query = "SELECT idle FROM \"d\".\"autogen\".\"cpu\" GROUP BY *".to_owned();
    let started = member.jobs.record_query("query".into(), query.clone(), String::new(), TaskKind::Stream);
    started.await.expect("it begins");
    let view = member.recorded("query").await;
    assert_eq!((view.recording.status, view.error.as_str()), (JobStatus::Finished, ""));
    assert_eq!(alerts(&member, "s", ReplayData::Recording("query".into())).await, expected);
    let data = ReplayData::Query { text: query, cluster: "here".into() };
    assert_eq!(alerts(&member, "s", data).await, expected);
    let live = dir.path().join("replay/.live");
    assert_eq!(std::fs::read_dir(live).expect("a directory").count(), 0, "nothing is left of live replays");

    // An InfluxDB that is gone fails the recording, which leaves no file.
    influxd.stop();
    member.jobs.record_batches("late".into(), "b", start, stop).await.expect("it begins");
    let view = member.recorded("late").await;
    assert!(view.recording.status == JobStatus::Failed && view.error.contains("InfluxDB"), "{view:?}");
    assert!(!dir.path().join("replay/late.brpl").exists());
}

/// Times and values of a field in InfluxDB; nothing if there is no such measurement.
async fn stored(url: &str, query: &str) -> Vec<(i64, model::Value)> {
    let mut response = cluster(url).query(query, "out").await.expect("InfluxDB responds");
    let Some(series) = response.next().await.expect("it reads") else { return Vec::new() };
    let column = &series.fields[0].1;
    series.times.iter().enumerate().map(|(row, time)| (*time, column.get(row).expect("a value"))).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replay_writes_only_if_it_is_to_execute() {
    let Some(mut influxd) = Influxd::start() else { return };
    cluster(&influxd.url).create_database("out", "").await.expect("a database");
    let dir = tempfile::tempdir().expect("a directory");
    std::fs::create_dir(dir.path().join("replay")).expect("a directory");
    let mut writer = StreamWriter::create(dir.path().join("replay/r.srpl")).expect("a file");
    for time in 1..=3 {
        writer.write("db", "rp", format!("m v={time} {time}000000000").as_bytes()).expect("a point");
    }
    writer.finish().expect("it is written");
    let member = open(dir.path(), &influxd.url).await;
    let script = "dbrp \"db\".\"rp\"
        var data = stream|from().measurement('m')
        data|influxDBOut().database('out').retentionPolicy('autogen').measurement('copy').buffer(1)
        data|kapacitorLoopback().database('back').retentionPolicy('rp').measurement('back')";
    let new = NewTask { id: "t".into(), script: script.into(), ..NewTask::default() };
    member.engine.create_task(new).await.expect("a task");
    member
        .define(
            "live",
            "dbrp \"back\".\"rp\"\nstream|from().measurement('back')|stateCount(lambda: TRUE)|httpOut('n')",
        )
        .await;

    let recording = || ReplayData::Recording("r".into());
    let counts = BTreeMap::from([(EffectKind::InfluxDb, 3), (EffectKind::Loopback, 3)]);
    let shown = replay(&member, "t", recording(), false).await.report;
    assert_eq!((&shown.counts, shown.failures.len()), (&counts, 0));
    let copies = "SELECT v FROM out.autogen.copy";
    assert_eq!(stored(&influxd.url, copies).await, []);
    member.engine.settle().await;
    assert!(member.rows("live", "n").await.is_empty());

    let sent = replay(&member, "t", recording(), true).await.report;
    assert_eq!((&sent.counts, sent.failures.len()), (&counts, 0), "{:?}", sent.failures);
    let expected = [1, 2, 3].map(|time: i64| (time * 1_000_000_000, model::Value::Float(time as f64)));
    assert_eq!(stored(&influxd.url, copies).await, expected);
    member.engine.settle().await;
    let rows = member.rows("live", "n").await;
    assert!(rows.len() == 1 && rows[0].contains("\"1970-01-01T00:00:03Z\",3,3]"), "{rows:?}");

    // A failed write is reported, and the replay continues.
    influxd.stop();
    let failed = replay(&member, "t", recording(), true).await.report;
    assert_eq!(failed.counts[&EffectKind::InfluxDb], 3);
    let failures: Vec<_> = failed.failures.iter().collect();
    assert_matches!(&failures[..], [(why, 3)] if why.starts_with("influxdb_out"), "{failures:?}");
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stream_recording_of_a_query_keeps_the_types_of_the_fields() {
    let Some(influxd) = Influxd::start() else { return };
    let cluster = cluster(&influxd.url);
    cluster.create_database("d", "").await.expect("a database");

    let mut lines = GzEncoder::new(Vec::new(), Compression::fast());
    writeln!(lines, "m,host=a n=5i,big=9007199254740993i,f=2 1").expect("written");
    let to = Write { database: "d", retention_policy: "", consistency: "", precision: "n" };
    cluster.write(to, lines.finish().expect("written").into()).await.expect("InfluxDB accepts it");

    let dir = tempfile::tempdir().expect("a directory");
    let member = open(dir.path(), &influxd.url).await;
    for (id, fields, expected) in [
        ("all", "*", "m,host=a big=9007199254740993i,f=2.0,n=5i 1"),
        ("functions", "max(n), mean(n), count(f)", "m,host=a count=1i,max=5i,mean=5.0 0"),
    ] {
        let query = format!("SELECT {fields} FROM d.autogen.m GROUP BY *");
        member.jobs.record_query(id.into(), query, String::new(), TaskKind::Stream).await.expect("it begins");
        assert_eq!(member.recorded(id).await.error, "");
        let file = std::fs::File::open(dir.path().join(format!("replay/{id}.srpl"))).expect("the file");
        let text = std::io::read_to_string(flate2::read::MultiGzDecoder::new(file)).expect("gzip");
        assert_eq!(text, format!("d\nautogen\n{expected}\n"));
    }
    member.stop().await;
}
