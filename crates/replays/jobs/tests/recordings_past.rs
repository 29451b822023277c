//! Recordings of what a running task has received, after checkpoints, restarts and changes of leaders.

use catalog::{JobStatus, Task};
use jobs::TrialData;
use jobs::{NewReplay, ReplayData};
use recording::StreamReader;
use std::path::Path;
use std::time::Duration;
use store::{Log, Options};
use test_engine::Member;
use test_support::until_async;
use timeline::Difference;

const HOUR: Duration = Duration::from_hours(1);

const BY_HOST: &str = "stream|from().measurement('cpu').groupBy('host')|alert().crit(lambda: TRUE)";

/// Routes the same points to one shard.
const ALL: &str = "stream|from().measurement('cpu')|count('v')";

const MEMORY: &str = "stream|from().measurement('mem').groupBy('host')|count('v')";

/// The lines of a recording, without database and policy.
fn recorded_lines(dir: &Path, id: &str) -> Vec<String> {
    let mut reader = StreamReader::open(dir.join(format!("replay/{id}.srpl"))).expect("it opens");
    let mut lines = Vec::new();
    while let Some(point) = reader.next_point().expect("it reads") {
        assert_eq!((point.database, point.retention_policy), ("db", "rp"));
        lines.push(String::from_utf8_lossy(point.line).into_owned());
    }
    lines
}

/// A write for four hosts, and the lines that a recording has of it.
fn write(at: i64) -> (String, Vec<String>) {
    let hosts = ["a", "b", "c", "d"];
    let write = hosts.map(|host| format!("cpu,host={host} v={at}i {at}\nmem,host={host} v=1i {at}\n"));
    (write.concat(), hosts.map(|host| format!("cpu,host={host} v={at}i {at}000000000")).into())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_past_outlives_checkpoints_and_restarts() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;
    for (id, script) in [("hosts", BY_HOST), ("all", ALL), ("memory", MEMORY)] {
        member.define(id, script).await;
    }
    let mut expected = Vec::new();
    for at in 1..=20 {
        let (lines, recorded) = write(at);
        member.write(&lines).await;
        expected.extend(recorded);
    }
    member.checkpoint().await;
    member.stop().await;
    let kept = Options { purged_bytes_max: u64::MAX, ..Options::default() };
    let purged = Log::open(dir.path().join("log"), kept).expect("the log").0;
    let is_purged = |shard: u64| purged.bounds(shard + 1).purged > Some(0);
    assert!((0..4).any(is_purged), "the log is as long as before");
    drop(purged);

    // A crash has left what was only recorded to try a script.
    let temporary = dir.path().join("replay/.live");
    std::fs::create_dir_all(&temporary).expect("a directory");
    std::fs::write(temporary.join("left.srpl"), "").expect("a file");
    let member = Member::open(dir.path()).await;
    let (lines, recorded) = write(21);
    member.write(&lines).await;
    expected.extend(recorded);
    for (id, task) in [("r1", "hosts"), ("r2", "all")] {
        member.jobs.record_past(id.into(), task, HOUR).await.expect("it begins");
        let view = member.recorded(id).await;
        assert_eq!(view.recording.status, JobStatus::Finished, "{view:?}");
        assert!(view.error.starts_with("it goes back "), "{view:?}");
        assert_eq!(recorded_lines(dir.path(), id), expected, "{task}");
    }

    assert!(!temporary.exists(), "it stays for ever");
    let changed = format!("dbrp \"db\".\"rp\"\n{}", BY_HOST.replace("TRUE", "FALSE"));
    let tried = member.try_script("hosts", &changed, &TrialData::Last(HOUR)).await;
    let tried = tried.expect("it runs");
    assert_eq!(tried.counts, [(Difference::Disappears, 4)].into());
    assert!(tried.remark.starts_with("it goes back "), "{}", tried.remark);
    // A script that is not stored gets the points that others read, each once.
    let new =
        Task { id: "new".into(), ..Task::clone(member.engine.catalog().task("hosts").expect("a task")) };
    let try_new =
        async |script: &str| member.jobs.try_script("ann", &new, None, script, &TrialData::Last(HOUR)).await;
    let script = "stream|from().groupByMeasurement()|alert().id('{{ .Name }}').crit(lambda: count() == 84)";
    let alerts = try_new(script).await.expect("it runs").alerts;
    let alerts: Vec<_> =
        alerts.iter().map(|alert| (&*alert.id, alert.new.as_ref().map(|new| new.to))).collect();
    assert_eq!(alerts, [("cpu", Some(None)), ("mem", Some(None))]);
    let error = try_new("stream|from().measurement('disk')|log()").await.expect_err("nobody reads it");
    assert!(error.to_string().contains("none reads \"db\".\"rp\".\"disk\""), "{error}");
    assert_eq!(member.jobs.recordings().await.len(), 2, "nobody sees what it recorded");
    assert_eq!(std::fs::read_dir(&temporary).expect("a directory").count(), 0);

    let new = NewReplay {
        id: "p".into(),
        task: "hosts".into(),
        data: ReplayData::Recording("r1".into()),
        recording_time: true,
        real_clock: false,
        executes: false,
    };
    member.jobs.replay(new).await.expect("it begins");
    let outcome = member.replayed("p").await.outcome().expect("it has ended");
    assert_eq!(outcome.nodes["stream0"]["collected"], expected.len() as u64);
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_writes_come_in_pieces() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;
    member.define("t", BY_HOST).await;

    let text = "x".repeat(10_000);
    for write in 0..3 {
        let line = |at| format!("cpu,host=a text=\"{text}\" {}\n", write * 250 + at);
        member.write(&(1..=250).map(line).collect::<String>()).await;
    }

    member.jobs.record_past("r".into(), "t", HOUR).await.expect("it begins");
    assert_eq!(member.recorded("r").await.recording.status, JobStatus::Finished);

    let expected: Vec<String> =
        (1..=750).map(|at| format!("cpu,host=a text=\"{text}\" {at}000000000")).collect();
    assert!(recorded_lines(dir.path(), "r") == expected);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_past_of_all_shards_begins_when_one_has_freed_its_series() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;
    member.define("t", BY_HOST).await;
    member.write(&(0..40).map(|host| format!("cpu,host=old{host} v=1 1\n")).collect::<String>()).await;
    member.engine.host.free_series(0).await;

    let (lines, expected) = write(2);
    member.write(&lines).await;
    member.jobs.record_past("r".into(), "t", HOUR).await.expect("it begins");

    let view = member.recorded("r").await;
    assert!(view.error.starts_with("it goes back "), "{view:?}");
    assert_eq!(recorded_lines(dir.path(), "r"), expected);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn missing_data_is_reported() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;
    member.define("t", BY_HOST).await;
    member.write("cpu v=1 1").await;
    member.jobs.record_past("old".into(), "t", Duration::from_nanos(1)).await.expect("it begins");
    let view = member.recorded("old").await;
    assert_eq!(view.recording.status, JobStatus::Finished);
    assert!(view.error.starts_with("it is empty"), "{view:?}");

    member.engine.delete_task("t").await.expect("it is there");
    let error = member.jobs.record_past("r".into(), "t", HOUR).await.expect_err("no task").to_string();
    assert_eq!(error, "no task exists");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn new_leaders_have_the_past_of_a_cluster() {
    let dirs = [(); 3].map(|()| tempfile::tempdir().expect("a directory"));
    let mut members = test_engine::three(&dirs, |_| {}).await;
    members[0].define("hosts", BY_HOST).await;
    members[0].define("all", ALL).await;

    let mut expected = Vec::new();
    for at in 1..=30 {
        let (lines, recorded) = write(at);
        members[at as usize % 3].write(&lines).await;
        expected.extend(recorded);
        if at == 20 {
            futures::future::join_all(members.iter().map(Member::checkpoint)).await;
        }
    }

    // Others lead its shards from now on.
    members.remove(0).stop().await;
    let jobs = &members[0].jobs;
    until_async("the recording to start", async || jobs.record_past("r".into(), "hosts", HOUR).await).await;

    let view = members[0].recorded("r").await;
    assert_eq!(view.recording.status, JobStatus::Finished, "{view:?}");
    assert_eq!(recorded_lines(dirs[1].path(), "r"), expected);
}
