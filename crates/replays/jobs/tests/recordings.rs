//! Recordings and replays on one member, and what goes wrong with them.

use catalog::{JobStatus, TaskKind};
use engine::{NewTask, TaskError};
use jobs::TrialData;
use jobs::{NewReplay, ReplayData};
use pipeline::nodes::http_post::Endpoint;
use recording::{StreamReader, StreamWriter};
use std::path::Path;
use std::time::Duration;
use test_engine::{LIMIT, Member, lines};
use timeline::Difference;

const ALERT: &str =
    "stream|from().measurement('cpu')|alert().crit(lambda: \"v\" > 90).log('$DIR/alerts.log')";

/// Nanoseconds from now.
fn soon(after: Duration) -> i64 {
    engine::clock::wall() + after.as_nanos() as i64
}

/// Defines a task that does not run.
async fn define(member: &Member, id: &str, script: &str) {
    let script = format!("dbrp \"db\".\"rp\"\n{script}");
    let new = NewTask { id: id.to_owned(), script, ..NewTask::default() };
    member.engine.create_task(new).await.expect("a task");
}

async fn open(dir: &Path) -> Member {
    let member = Member::open(dir).await;
    define(&member, "t", &ALERT.replace("$DIR", &dir.display().to_string())).await;
    member
}

fn replay(id: &str, recording: &str) -> NewReplay {
    NewReplay {
        id: id.to_owned(),
        task: "t".to_owned(),
        data: ReplayData::Recording(recording.to_owned()),
        recording_time: true,
        real_clock: false,
        executes: false,
    }
}

/// The points of a file.
fn points(path: &Path) -> Vec<String> {
    let mut reader = StreamReader::open(path).expect("it opens");
    let mut points = Vec::new();
    while let Some(point) = reader.next_point().expect("it reads") {
        let line = String::from_utf8_lossy(point.line);
        points.push(format!("{}.{} {line}", point.database, point.retention_policy));
    }
    points
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn written_points_can_be_replayed() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = open(dir.path()).await;
    // A recording ends by the wall clock. This is ample for two writes on a busy machine.
    let stop = soon(Duration::from_secs(3));
    let view = member.jobs.record_stream("r".into(), "t", stop).await.expect("it begins");
    assert_eq!(view.recording.status, JobStatus::Running);
    member.write("mem v=1 1\ncpu,host=a v=95,text=\"two\nlines\" 2\ncpu,host=b v=1i 3").await;
    member.write("cpu,host=a v=5 4").await;
    let view = member.recorded("r").await;
    assert_eq!((view.recording.status, view.error.as_str()), (JobStatus::Finished, ""));
    let file = dir.path().join("replay/r.srpl");
    assert_eq!(
        points(&file),
        [
            "db.rp cpu,host=a v=95.0,text=\"two\nlines\" 2000000000",
            "db.rp cpu,host=b v=1i 3000000000",
            "db.rp cpu,host=a v=5.0 4000000000"
        ]
    );
    assert_eq!(view.progress.bytes, std::fs::metadata(&file).expect("a file").len());

    member.jobs.replay(replay("p", "r")).await.expect("it begins");
    let view = member.replayed("p").await;
    let outcome = view.outcome().expect("it has ended");
    let effects: Vec<&str> = outcome.report.effects.iter().map(|effect| effect.text.as_str()).collect();
    assert_eq!(effects, ["cpu:nil is CRITICAL", "cpu:nil is OK"], "{view:?}");
    assert_eq!((outcome.nodes["stream0"]["collected"], outcome.nodes["alert2"]["crits_triggered"]), (3, 1));
    assert_eq!(lines(&dir.path().join("alerts.log")).len(), 2);
    // Topics of live tasks are as they were.
    assert_eq!(member.engine.catalog().topics().count(), 0);

    // The catalog and the file outlive the process.
    member.stop().await;
    let member = Member::open(dir.path()).await;
    assert_eq!(member.recorded("r").await.recording.status, JobStatus::Finished);
    assert!(member.replayed("p").await.outcome().is_some());
    member.jobs.delete_recording("r").await.expect("it is there");
    assert!(!file.exists() && member.jobs.recording("r").await.is_none());
    member.jobs.delete_recording("r").await.expect("a missing one is no error");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replay_hides_the_path_of_an_endpoint() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open_with(dir.path(), |options| {
        let endpoint = Endpoint { url: "http://127.0.0.1:1/s3cret".into(), ..Endpoint::default() };
        options.server.endpoints.insert("chat".into(), endpoint);
    })
    .await;
    define(&member, "t", "stream|from()|httpPost().endpoint('chat')|httpPost('http://127.0.0.1:1/own')")
        .await;
    member.jobs.record_stream("r".into(), "t", soon(Duration::from_secs(3))).await.expect("it begins");
    member.write("cpu v=1 1").await;
    member.recorded("r").await;

    member.jobs.replay(replay("p", "r")).await.expect("it begins");
    let view = member.replayed("p").await;
    let outcome = view.outcome().expect("it has ended");
    let urls: Vec<&String> = outcome.report.effects.iter().flat_map(|effect| &effect.to).collect();
    assert_eq!(urls, ["http://127.0.0.1:1/(hidden)", "http://127.0.0.1:1/own"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_recording_ends_without_data() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = open(dir.path()).await;
    member.jobs.record_stream("r".into(), "t", soon(Duration::ZERO)).await.expect("it begins");
    assert_eq!(member.recorded("r").await.recording.status, JobStatus::Finished);
    member.jobs.replay(replay("p", "r")).await.expect("it begins");
    let view = member.replayed("p").await;
    assert_eq!((view.replay.status, view.error.as_str()), (JobStatus::Finished, ""));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_crash_leaves_no_half_recording() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = open(dir.path()).await;
    member.jobs.record_stream("r".into(), "t", soon(LIMIT * 9)).await.expect("it begins");
    member.write("cpu v=1 1").await;
    member.crash().await;

    let member = Member::open(dir.path()).await;
    let view = member.recorded("r").await;
    assert_eq!(view.recording.status, JobStatus::Failed);
    assert!(view.error.contains("the server stopped before it was done"), "{view:?}");

    let left = std::fs::read_dir(dir.path().join("replay")).expect("a directory").count();
    assert_eq!(left, 0, "the file is gone");

    let error = member.jobs.replay(replay("p", "r")).await.expect_err("it has no data").to_string();
    assert!(error.starts_with("recording r failed and has no data"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn running_jobs_can_be_deleted() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = open(dir.path()).await;
    member.jobs.record_stream("r".into(), "t", soon(LIMIT * 9)).await.expect("it begins");
    member.write("cpu v=1 1").await;
    member.jobs.delete_recording("r").await.expect("it runs");
    assert!(member.jobs.recording("r").await.is_none());
    let replay_dir = dir.path().join("replay");
    test_engine::until("the file to go", || {
        std::fs::read_dir(&replay_dir).expect("a directory").count() == 0
    })
    .await;

    // Files that people put there are found, and a replay continues without its recording.
    member.stop().await;
    let mut writer = StreamWriter::create(replay_dir.join("copied.srpl")).expect("a file");
    for time in [1, 3_600_000_000_000_i64] {
        writer.write("db", "rp", format!("cpu v=95 {time}").as_bytes()).expect("a point");
    }
    writer.finish().expect("it is written");
    let member = Member::open(dir.path()).await;
    assert_eq!(member.recorded("copied").await.recording.kind, TaskKind::Stream);
    let slow = NewReplay { real_clock: true, ..replay("slow", "copied") };
    member.jobs.replay(slow).await.expect("it begins");
    member.jobs.delete_recording("copied").await.expect("it is there");
    assert_eq!(member.jobs.replay_view("slow").await.expect("it runs").replay.status, JobStatus::Running);
    let shown =
        async |task: &str| member.jobs.replayed_task(task, "slow").await.expect("the member responds");
    assert!(shown("t").await.expect("it runs").executing());
    assert!(shown("other").await.is_none());
    member.jobs.delete_replay("slow").await.expect("it runs");
    assert!(member.jobs.replay_view("slow").await.is_none());
    // An hour between two points holds nothing up.
    tokio::time::timeout(LIMIT, member.stop()).await.expect("it stops");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn errors_name_the_remedy() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = open(dir.path()).await;
    define(&member, "b", "batch|query('SELECT v FROM db.rp.cpu').period(1m).every(1m)|log()").await;
    let replay_dir = dir.path().join("replay");
    std::fs::create_dir_all(&replay_dir).expect("a directory");
    std::fs::write(replay_dir.join("half.srpl"), b"\x1f\x8b\x08").expect("written");
    let jobs = &member.jobs;
    let text = |error: TaskError| error.to_string();
    let record = async |task: &str| {
        jobs.record_stream("r".into(), task, soon(Duration::ZERO)).await.map(drop).map_err(text)
    };
    assert_eq!(record("none").await, Err("no task exists".into()));
    let error = record("b").await.expect_err("a batch task");
    assert!(error.contains("kapacitor record batch"), "{error}");
    let error = jobs.record_batches("r".into(), "t", 1, 2).await.map(drop).map_err(text);
    assert!(error.expect_err("a stream task").contains("kapacitor record stream"));
    let error = jobs.record_batches("r".into(), "b", 2, 2).await.map(drop).map_err(text);
    assert_eq!(error, Err("the recording must stop after it starts".into()));
    let error = jobs.record_query("r".into(), "SELECT v FROM cpu".into(), String::new(), TaskKind::Stream);
    let error = error.await.map(drop).map_err(text).expect_err("no database");
    assert!(error.contains("name one of each in the query"), "{error}");

    // There is no InfluxDB, and a century has too many minutes.
    let now = engine::clock::wall();
    for (id, start, why) in
        [("no", now - 120_000_000_000, "no InfluxDB is configured"), ("long", 0, "choose a shorter one")]
    {
        jobs.record_batches(id.into(), "b", start, now).await.expect("it begins");
        let view = member.recorded(id).await;
        assert!(view.recording.status == JobStatus::Failed && view.error.contains(why), "{view:?}");
    }
    let error = jobs.replay(replay("p", "none")).await.map(drop).map_err(text);
    assert_eq!(error, Err("recording not found: no recording exists".into()));
    member.stop().await;

    let member = Member::open(dir.path()).await;
    member.jobs.replay(replay("p", "half")).await.expect("it begins");
    let view = member.replayed("p").await;
    assert!(view.replay.status == JobStatus::Failed && view.error.contains("ends too early"), "{view:?}");
    let error = member.jobs.replay(NewReplay { task: "b".into(), ..replay("q", "half") }).await;
    let error = error.map(drop).map_err(text).expect_err("another type");
    assert!(error.contains("half is a stream recording and b a batch task"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn disk_space_has_a_limit() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open_with(dir.path(), |options| options.recordings_bytes_max = 2_000).await;
    define(&member, "t", "stream|from()").await;
    member.jobs.record_stream("r".into(), "t", soon(LIMIT * 9)).await.expect("it begins");

    let noise =
        |n: u64| (0..2000).map(|i| (i * n * 2_654_435_761 % 1_000_003).to_string()).collect::<String>();
    for n in 1..40 {
        member.write(&format!("m text=\"{}\" {n}", noise(n))).await;
    }

    let view = member.recorded("r").await;
    assert!(view.recording.status == JobStatus::Failed && view.error.contains("size-max"), "{view:?}");

    // Clients do not notice.
    member.write("m v=1 100").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_script_is_tried_before_it_is_saved() {
    let dir = tempfile::tempdir().expect("a directory");
    std::fs::create_dir(dir.path().join("replay")).expect("a directory");
    let mut writer = StreamWriter::create(dir.path().join("replay/year.srpl")).expect("a file");
    for line in ["a v=95 1", "b v=85 2", "a v=1 3000000000", "b v=1 31000000000000000"] {
        writer.write("db", "rp", format!("cpu,host={line}").as_bytes()).expect("a point");
    }
    writer.finish().expect("it is written");
    let member = Member::open(dir.path()).await;
    let log = dir.path().join("alerts.log");
    let script = |limit: i64| {
        let log = log.display();
        format!(
            "dbrp \"db\".\"rp\"\nvar rows = stream|from().measurement('cpu').groupBy('host')
                rows|alert().id('{{{{ index .Tags \"host\" }}}}').crit(lambda: \"v\" > {limit}).log('{log}').topic('x')"
        )
    };
    let new = NewTask { id: "t".into(), script: script(90), ..NewTask::default() };
    member.engine.create_task(new).await.expect("a task");
    member.recorded("year").await;
    let recording = TrialData::Recording("year".into());
    let changed = script(80);
    let compared = member.try_script("t", &changed, &recording).await.expect("it runs");
    assert_eq!(compared.counts, [(Difference::Appears, 1), (Difference::Same, 1)].into());
    assert_eq!(compared.alerts.iter().map(|alert| &*alert.id).collect::<Vec<_>>(), ["b", "a"]);

    // Nothing is left of it.
    assert!(!log.exists(), "a notification was sent");
    assert_eq!(member.engine.catalog().topics().count(), 0);
    assert!(member.jobs.replays().await.is_empty());
    assert_eq!(member.engine.catalog().task("t").expect("a task").script, script(90));

    for (script, data, part) in [
        ("stream|form()".to_owned(), recording.clone(), "line 1 char 8"),
        (
            "batch|query('SELECT v FROM db.rp.cpu').period(1s).every(1s)".to_owned(),
            recording.clone(),
            "batch task",
        ),
        (script(80), TrialData::Recording("none".into()), "no recording exists"),
        (script(80), TrialData::Last(Duration::from_mins(10)), "enable"),
    ] {
        let error = member.try_script("t", &script, &data).await.expect_err("it cannot run");
        assert!(error.to_string().contains(part), "{error}");
    }

    // This one ticks for a year. It ends when nobody waits for it: else the test would not end.
    let endless = format!("{changed}\nrows|barrier().period(1ms)|log()");
    for _ in 0..5 {
        let tried = member.try_script("t", &endless, &recording);
        assert!(tokio::time::timeout(Duration::from_millis(100), tried).await.is_err(), "it is too short");
    }
    let both = async {
        tokio::select! {
            result = member.try_script("t", &endless, &recording) => result,
            other = member.try_script("t", &endless, &recording) => other,
        }
    };
    let refused = tokio::time::timeout(LIMIT, both).await.expect("both run").expect_err("they are endless");
    assert!(refused.to_string().starts_with("you already have a trial running"), "{refused}");
    let again = member.try_script("t", &changed, &recording);
    assert_eq!(tokio::time::timeout(LIMIT, again).await.expect("in time").expect("it runs"), compared);
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replayed_batch_task_may_name_databases_that_it_cannot_read() {
    let dir = tempfile::tempdir().expect("a directory");
    std::fs::create_dir(dir.path().join("replay")).expect("a directory");
    let mut writer = recording::BatchWriter::create(dir.path().join("replay/r.brpl"), 1).expect("a file");
    let point = recording::BatchPoint {
        time: 1,
        tags: model::TagSet::empty(),
        fields: vec![("v".into(), model::Value::Float(1.0))],
    };
    writer.queries()[0].write(&recording::BatchHead::default(), [point]).expect("written");
    writer.finish().expect("written");

    let member = Member::open(dir.path()).await;
    let script = "dbrp \"db\".\"rp\"\nbatch|query('SELECT v FROM prod.rp.m').period(1m).every(1m)|alert().crit(lambda: TRUE)";
    let new = NewTask { id: "b".into(), script: script.into(), ..Default::default() };
    member.engine.create_task(new).await.expect("it is disabled");
    member.recorded("r").await;
    member.jobs.replay(NewReplay { task: "b".into(), ..replay("p", "r") }).await.expect("it begins");

    let view = member.replayed("p").await;
    assert_eq!(view.outcome().map(|outcome| outcome.report.effects.len()), Some(1), "{view:?}");
    member.stop().await;
}
