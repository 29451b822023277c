//! A task changes at one position in each shard's log, and the catalog determines which tasks run after a crash.

use catalog::{Command, Status};
use engine::{InfluxClusters, TaskChange};
use influx::{Cluster, Settings};
use pipeline::budget::Budget;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering::Relaxed};
use std::time::Duration;
use test_engine::Member;
use test_engine::fake_influxdb::FakeInfluxdb;
use test_engine::op::Op;
use test_support::until_async;

const COUNT: &str = "stream|from().measurement('m').groupBy('host')|stateCount(lambda: TRUE)|httpOut('n')";
const MAX: &str =
    "stream|from().measurement('m').groupBy('host')|eval(lambda: \"v\" * 2.0).as('w')|httpOut('n')";

/// Writes a point to each of eight hosts, which live on all four shards.
async fn write_all(member: &Member, at: i64) {
    let lines: String = (0..8).map(|host| format!("m,host=h{host} v=1 {at}\n")).collect();
    member.write(&lines).await;
}

/// The last column of each row, in the order of the hosts.
async fn column(member: &Member, task: &str) -> Vec<String> {
    let mut rows = member.rows(task, "n").await;
    rows.sort();
    let last =
        |row: &String| row.trim_end_matches(['}', ']']).rsplit(',').next().unwrap_or_default().to_owned();
    rows.iter().map(last).collect()
}

/// Without the task's own counters: eight times the same.
fn eight(value: &str) -> Vec<String> {
    vec![value.to_owned(); 8]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_written_point_reaches_the_endpoint() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;
    member.define("t", COUNT).await;
    member.write("m,host=a v=1 1\nm,host=b v=5i 2\nother v=1 3\n").await;

    assert_eq!(
        member.rows("t", "n").await,
        [
            r#"{"name":"m","tags":{"host":"a"},"columns":["time","state_count","v"],"values":[["1970-01-01T00:00:01Z",1,1]]}"#,
            r#"{"name":"m","tags":{"host":"b"},"columns":["time","state_count","v"],"values":[["1970-01-01T00:00:02Z",1,5]]}"#,
        ]
    );

    assert!(member.engine.endpoint("t", "other").await.is_none());
    assert!(member.engine.endpoint("other", "n").await.is_none());
    assert_eq!(
        member.engine.local_ingress().iter().map(|i| (i.measurement.as_str(), i.points)).collect::<Vec<_>>(),
        [("m", 2), ("other", 1)]
    );

    let refused = member.try_write("m,host=a v=1 4\nm,host=a v= 5\n").await.expect_err("a bad line");
    assert!(refused.to_string().contains("unable to parse"), "{refused}");
    assert_eq!(column(&member, "t").await, ["1", "5"], "all of a write or nothing");
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_script_takes_over_when_the_task_is_enabled_again() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;
    member.define("t", COUNT).await;
    write_all(&member, 1).await;
    member.apply(&Op::Redefine("t".into(), MAX.into())).await;
    write_all(&member, 2).await;
    assert!(member.rows("t", "n").await[0].contains("state_count"), "the old script keeps running");

    member.crash().await;
    let member = Member::open(dir.path()).await;
    assert!(member.rows("t", "n").await[0].contains("state_count"), "a crash changes nothing");

    member.apply(&Op::Enable("t".into(), false)).await;
    assert!(member.engine.endpoint("t", "n").await.is_none());

    write_all(&member, 3).await;
    member.apply(&Op::Enable("t".into(), true)).await;
    assert_eq!(member.rows("t", "n").await, [""; 0], "it starts with nothing");

    write_all(&member, 4).await;
    assert_eq!(column(&member, "t").await, eight("2"));
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_change_survives_a_crash_with_and_without_a_checkpoint() {
    for checkpoint in [false, true] {
        let dir = tempfile::tempdir().expect("a directory");
        let mut member = Member::open(dir.path()).await;
        let changes = [
            Op::Define("a".into(), COUNT.into()),
            Op::Define("b".into(), COUNT.into()),
            Op::Enable("a".into(), false),
            Op::Enable("a".into(), true),
            Op::Rename("b".into(), "c".into()),
            Op::Delete("a".into()),
            Op::Define("a".into(), MAX.into()),
        ];

        for (at, change) in changes.iter().enumerate() {
            write_all(&member, at as i64).await;
            member.apply(change).await;
            if checkpoint {
                member.checkpoint().await;
            }

            write_all(&member, at as i64).await;
            let before = member.seen().await;
            member.crash().await;
            member = Member::open(dir.path()).await;
            assert_eq!(member.seen().await, before, "{change:?}, checkpoint {checkpoint}");
        }

        // Written to twice a round: since it was defined, enabled, renamed.
        assert_eq!(column(&member, "c").await, eight("5").iter().map(|_| "1").collect::<Vec<_>>());
        assert_eq!(column(&member, "a").await, eight("2"));
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_task_keeps_the_memory_limit_of_the_server_where_it_was_started() {
    /// Each reading finds a kilobyte more.
    fn meter() -> i64 {
        static TAKEN: AtomicI64 = AtomicI64::new(0);
        TAKEN.fetch_add(1000, Relaxed)
    }

    let dir = tempfile::tempdir().expect("a directory");
    let mut tasks = BTreeMap::new();
    for (id, memory_max) in [("large", 1 << 40), ("small", 4)] {
        let member = Member::open_with(dir.path(), |options| {
            options.task_memory_max = memory_max;
            options.memory_meter = Some(meter);
        });
        let member = member.await;
        member.define(id, COUNT).await;
        write_all(&member, 1).await;
        tasks = member.seen().await.tasks;
        member.crash().await;
    }

    assert!(tasks["small"].contains("farad.task-memory-max"), "{tasks:?}");
    assert_eq!(tasks["large"], "Enabled \"\"");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tasks_for_which_there_is_no_memory_are_refused() {
    /// Each reading finds a megabyte more, so each task seems to take one.
    fn meter() -> i64 {
        static TAKEN: AtomicI64 = AtomicI64::new(0);
        TAKEN.fetch_add(1 << 20, Relaxed)
    }

    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open_with(dir.path(), |options| {
        options.memory = limits::MemoryPlan::new(16 << 20);
        options.task_memory_max = 1 << 40;
        options.memory_meter = Some(meter);
    });
    let member = member.await;
    member.define("t0", COUNT).await;

    let mut refused = None;
    for at in 1..5 {
        refused = refused.or(member.try_define(&format!("t{at}"), COUNT).await.err());
    }

    let refused = refused.expect("a quarter of the memory is full").to_string();
    assert!(refused.contains("the running tasks would take"), "{refused}");
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_largest_task_ends_when_all_together_take_too_much() {
    /// Each reading finds a megabyte more, so each state seems to take one.
    fn meter() -> i64 {
        static TAKEN: AtomicI64 = AtomicI64::new(0);
        TAKEN.fetch_add(1 << 20, Relaxed)
    }

    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open_with(dir.path(), |options| {
        options.shards = 1;
        options.workers = 1;
        options.task_memory_max = 1 << 40;
        options.memory_meter = Some(meter);
        options.memory_budget = Arc::new(Budget::new(60 << 20, || true, || ()));
    });
    let member = member.await;
    member.define("few", "stream|from().measurement('m')|stateCount(lambda: TRUE)|httpOut('n')").await;

    let many = "stream|from().measurement('m').groupBy('h')|stateCount(lambda: TRUE)|httpOut('n')";
    member.define("many", many).await;
    for at in 0..200 {
        member.write(&format!("m,h=h{} v=1 {at}\n", at % 40)).await;
    }

    let tasks = member.seen().await.tasks;
    assert!(tasks["many"].contains("the server was short of memory"), "{tasks:?}");
    assert_eq!(tasks["few"], "Enabled \"\"");
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn influxdb_responses_count_towards_the_shared_memory_budget() {
    /// Each reading finds a megabyte more, so each state seems to take one.
    fn meter() -> i64 {
        static TAKEN: AtomicI64 = AtomicI64::new(0);
        TAKEN.fetch_add(1 << 20, Relaxed)
    }

    let tables: String = (0..100).map(|at| format!(",,{at},1,h{at}\r\n")).collect();
    let head = "#datatype,string,long,double,string\r\n#group,false,false,false,true\r\n#default,_result,,,\r\n\
                ,result,table,_value,h\r\n";
    let influxdb = FakeInfluxdb::start();
    influxdb.state().responses = vec![(200, format!("{head}{tables}"))];

    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open_with(dir.path(), |options| {
        options.shards = 1;
        options.workers = 1;
        options.task_memory_max = 1 << 40;
        options.memory_meter = Some(meter);
        options.memory_budget = Arc::new(Budget::new(60 << 20, || true, || ()));
        let settings = Settings { urls: vec![influxdb.url.clone()], ..Settings::default() };
        options.influx = InfluxClusters::new("here".into());
        options.influx.add("here".into(), Cluster::new(settings).expect("settings"), None);
    });
    let member = member.await;
    member.define("t", "batch|queryFlux('x()').every(1s)|httpOut('n')").await;
    until_async("the task to fail", async || {
        member.seen().await.tasks["t"].contains("the server was short of memory")
    })
    .await;
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_crash_between_catalog_and_log_is_repaired() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;
    for id in ["stays", "stops", "goes"] {
        member.define(id, COUNT).await;
    }
    member.define("starts", COUNT).await;
    member.apply(&Op::Enable("starts".into(), false)).await;
    write_all(&member, 1).await;
    member.checkpoint().await;
    member.crash().await;

    // Change the catalog without the corresponding entries in the shards' logs.
    let patch = |status| catalog::TaskPatch { status: Some(status), ..catalog::TaskPatch::default() };
    let commands = [
        Command::UpdateTask { id: "starts".into(), patch: patch(Status::Enabled), now: 1 },
        Command::UpdateTask { id: "stops".into(), patch: patch(Status::Disabled), now: 1 },
        Command::DeleteTask { id: "goes".into() },
    ];
    test_engine::change_catalog(dir.path(), |_| commands.into());

    let member = Member::open(dir.path()).await;
    write_all(&member, 2).await;
    assert_eq!(member.rows("stays", "n").await.len(), 8);
    assert!(member.rows("stays", "n").await[0].contains(",2,1]"), "it kept its state");
    assert!(member.rows("starts", "n").await[0].contains(",1,1]"), "it starts with nothing");
    assert!(member.engine.task("stops").await.expect("it is defined").running.is_none());
    assert!(
        member.engine.task("goes").await.is_none() && member.engine.endpoint("goes", "n").await.is_none()
    );
    let before = member.seen().await;
    member.crash().await;
    let member = Member::open(dir.path()).await;
    assert_eq!(member.seen().await, before);
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rejected_request_changes_nothing() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;
    member.define("a", COUNT).await;
    member.define("b", COUNT).await;
    write_all(&member, 1).await;

    let before = member.seen().await;
    let change = |change: TaskChange| member.engine.update_task("a", change);
    let refusals = [
        change(TaskChange { id: Some("b".into()), ..TaskChange::default() }).await.map(drop),
        change(TaskChange { id: Some("a b".into()), ..TaskChange::default() }).await.map(drop),
        change(TaskChange { script: Some("stream|frm()".into()), ..TaskChange::default() }).await.map(drop),
        member.engine.update_task("c", TaskChange::default()).await.map(drop),
        member.try_define("a", COUNT).await,
        member.try_define("d", "stream|from(").await,
        member.try_define("", "").await,
    ];
    let messages: Vec<String> = refusals.map(|refusal| refusal.expect_err("refused").to_string()).into();
    assert_eq!(messages[0], "task b already exists");
    assert!(messages[1].starts_with("task ID must contain only letters"), "{}", messages[1]);
    assert!(messages[2].starts_with("invalid TICKscript: line"), "{}", messages[2]);
    assert_eq!(messages[3..5], ["no task exists", "task a already exists"]);
    assert_eq!(member.seen().await, before);

    member.engine.delete_task("never").await.expect("deleting what is not there is no error");
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_task_that_does_not_start_is_kept_with_its_error() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;
    let twice = "var s = stream|from().measurement('m')\ns|httpOut('x')\ns|httpOut('x')";
    let error = member.try_define("t", twice).await.expect_err("two endpoints of one name").to_string();
    let task = member.engine.task("t").await.expect("it is kept");
    assert_eq!((task.task.error.as_str(), task.running.is_none()), (error.as_str(), true));

    member.crash().await;
    let member = Member::open(dir.path()).await;
    assert_eq!(member.engine.task("t").await.expect("it is kept").task.error, error);

    member.apply(&Op::Redefine("t".into(), COUNT.into())).await;
    assert_eq!(member.engine.task("t").await.expect("it is kept").task.error, "", "it starts now");

    write_all(&member, 1).await;
    assert_eq!(member.rows("t", "n").await.len(), 8);
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn databases_with_other_shapes_share_nothing() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;
    for db in ["a", "b"] {
        let new = engine::NewTask {
            id: db.into(),
            script: format!("dbrp \"{db}\".\"rp\"\nstream|from()|httpOut('n')"),
            status: Status::Enabled,
            ..engine::NewTask::default()
        };
        member.engine.create_task(new).await.expect("defined");
    }

    for at in 0..4 {
        for (db, body) in
            [("a", format!("x,k=1 p=1,q=2 {at}\n")), ("b", format!("y,l=2 r=\"s\",p=true {at}\n"))]
        {
            let mut write = member.engine.write(db, "rp", line::Precision::Second);
            write.feed(body.as_bytes());
            write.finish().await.expect("written");
        }
    }

    assert_eq!(
        member.rows("a", "n").await,
        [
            r#"{"name":"x","tags":{"k":"1"},"columns":["time","p","q"],"values":[["1970-01-01T00:00:03Z",1,2]]}"#
        ]
    );

    assert_eq!(
        member.rows("b", "n").await,
        [
            r#"{"name":"y","tags":{"l":"2"},"columns":["time","p","r"],"values":[["1970-01-01T00:00:03Z",true,"s"]]}"#
        ]
    );
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hours_are_those_of_the_zone_where_the_task_was_started() {
    let dir = tempfile::tempdir().expect("a directory");
    let at =
        async |zone: &str| Member::open_with(dir.path(), |options| options.time_zone = zone.to_owned()).await;
    let script = "stream|from().where(lambda: hour(\"time\") == 5)|eval(lambda: minute(\"time\"), lambda: day(\"time\")).as('m', 'w')|httpOut('n')";
    let shown = |m: i64, w: i64| format!(r#""values":[["1970-01-01T00:00:00Z",{m},{w}]]"#);
    let member = at("Asia/Kolkata").await;
    member.define("t", script).await;
    member.write("m v=1 0\nm v=2 18000\n").await;

    let rows = member.rows("t", "n").await;
    assert!(rows[0].contains(&shown(30, 1)), "{rows:?}");

    // A replay, or another member, must read the same.
    member.crash().await;
    let member = at("America/New_York").await;
    let rows = member.rows("t", "n").await;
    assert!(rows[0].contains(&shown(30, 1)), "{rows:?}");

    // Two tasks with one filter, in two zones: 5 o'clock in New York is 10 o'clock UTC.
    member.define("later", script).await;
    member.write("m v=1 0\nm v=2 36000\n").await;

    let later = member.rows("later", "n").await;
    assert!(later[0].contains(r#"["1970-01-01T10:00:00Z",0,1]"#), "{later:?}");

    let rows = member.rows("t", "n").await;
    assert!(rows[0].contains(&shown(30, 1)), "{rows:?}");
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn points_far_ahead_of_the_clock_reach_no_task() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;
    let windows = "stream|from().measurement('m')|window().period(10s).every(10s)|count('v')|httpOut('n')";
    member.define("t", windows).await;

    let now = engine::clock::wall() / 1_000_000_000;
    let year = now + 365 * 24 * 3600;
    member.write(&format!("m v=1 {now}\nm v=2,w=3 {year}\nm v=4 {}\n", now + 1)).await;
    member.write(&format!("m v=5 {year}\n")).await;
    member.write(&format!("m v=6 {}\n", now + 11)).await;

    let rows = member.rows("t", "n").await;
    assert!(rows[0].ends_with(",2]]}"), "the window continues: {rows:?}");

    let unread = || member.engine.stats().unread;
    assert_eq!(unread(), [("db".into(), engine::unread::Reason::FarAhead, 2)]);

    // Old points are welcome.
    member.write("m v=7 1\n").await;
    assert_eq!(unread()[0].2, 2);

    member.stop().await;
    let member = Member::open_with(dir.path(), |options| options.future_limit = Duration::ZERO).await;
    member.write(&format!("m v=8 {year}\n")).await;
    assert!(member.engine.stats().unread.is_empty(), "without a limit all are taken");
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn points_without_a_policy_reach_the_readers_of_autogen_once() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;
    let write = async |rp: &str, value: u32| {
        let mut write = member.engine.write("db", rp, line::Precision::Second);
        write.feed(format!("m v={value} 1\n").as_bytes());
        write.finish().await.expect("it is accepted");
    };
    // The router then knows the database before it knows the tasks.
    write("", 5000).await;

    let cases: [(&str, &[&str], &str, u32); 5] = [
        ("autogen", &["autogen"], "", 11),
        ("empty", &[""], "", 1),
        ("both", &["autogen", ""], "", 11),
        ("other", &["other"], "", 100),
        ("filtered", &["autogen", "other"], ".retentionPolicy('autogen')", 11),
    ];
    for (id, policies, filter, _) in cases {
        let dbrps: String = policies.iter().map(|rp| format!("dbrp \"db\".\"{rp}\"\n")).collect();
        let script = format!("{dbrps}stream|from(){filter}|cumulativeSum('v').as('sum')|httpOut('sum')");
        let task =
            engine::NewTask { id: id.to_owned(), script, status: Status::Enabled, ..Default::default() };
        member.engine.create_task(task).await.expect("it is valid");
    }

    for (rp, value) in [("other", 100), ("autogen", 10), ("", 1)] {
        write(rp, value).await;
    }
    for (id, .., sum) in cases {
        let rows = member.rows(id, "sum").await;
        assert!(rows.len() == 1 && rows[0].ends_with(&format!(",{sum}]]}}")), "{id}: {rows:?}");
    }
    assert!(member.engine.stats().unread.is_empty());
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn points_that_miss_their_tasks_for_want_of_a_policy_are_counted() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;
    let write = async |db: &str, rp: &str| {
        let mut write = member.engine.write(db, rp, line::Precision::Second);
        write.feed(b"m v=1 1\nm v=2 2\n");
        write.finish().await.map(drop).expect("it is taken");
    };
    write("db", "").await;
    assert!(member.engine.stats().unread.is_empty(), "there are no tasks to miss");
    member.define("t", COUNT).await;
    for (db, rp) in [("db", ""), ("db", ""), ("db", "rp"), ("db", "other"), ("another", "")] {
        write(db, rp).await;
    }
    assert_eq!(member.engine.stats().unread, [("db".into(), engine::unread::Reason::NoRetentionPolicy, 4)]);
    member.stop().await;

    // The default is another one than the tasks read.
    for (default, expected) in [("rp", 0), ("autogen", 2)] {
        let dir = tempfile::tempdir().expect("a directory");
        let set = |options: &mut engine::Options| options.default_retention_policy = default.to_owned();
        let member = Member::open_with(dir.path(), set).await;
        member.define("t", COUNT).await;

        for rp in ["", "other"] {
            let mut write = member.engine.write("db", rp, line::Precision::Second);
            write.feed(b"m v=1 1\nm v=2 2\n");
            write.finish().await.expect("it is taken");
        }

        let unread: u64 = member.engine.stats().unread.iter().map(|(.., points)| points).sum();
        assert_eq!(unread, expected, "{default}");
        member.stop().await;
    }
}
