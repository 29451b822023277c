//! Flux tasks: due runs are made once, also when members die, and end up in the history.

use catalog::{FluxRun, FluxStatus};
use config::Config;
use config::tables::Fluxtask;
use engine::{InfluxClusters, Options};
use influx::{Cluster, Credentials, Settings};
use jobs::{FluxChange, FluxError, FluxFilter, NewFluxTask};
use limits::MemoryBudget;
use std::assert_matches;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use test_engine::fake_influxdb::{FakeInfluxdb, State};
use test_engine::{Member, three, until};
use test_support::influxd::Influxd;
use test_support::until_async;

/// A member whose Flux tasks use the InfluxDB at a URL, with their history at another one or nowhere.
fn with(url: &str, history: Option<&str>) -> impl Fn(&mut Options) + use<> {
    let settings = |url: &str| Settings {
        urls: vec![url.to_owned()],
        credentials: Credentials::Token("of the server".to_owned()),
        ..Settings::default()
    };
    let tasks = settings(url);
    let history = history.map(settings);

    move |options| {
        let fluxtask = Fluxtask {
            enabled: true,
            task_run_influxdb: if history.is_some() { "history" } else { "none" }.to_owned(),
            task_run_bucket: "logs".to_owned(),
            secrets: BTreeMap::from([("KEY".to_owned(), "hush".to_owned())]),
            ..Fluxtask::default()
        };
        options.services.config = Arc::new(Config { fluxtask, ..Config::default() });
        options.influx = InfluxClusters::new("tasks".into());
        options.influx.add("tasks".into(), Cluster::new(tasks.clone()).expect("settings"), None);

        if let Some(history) = &history {
            let history = Settings { credentials: Credentials::None, ..history.clone() };
            options.influx.add("history".into(), Cluster::new(history).expect("settings"), None);
        }
    }
}

fn task(options: &str, script: &str) -> NewFluxTask {
    NewFluxTask {
        flux: format!("option task = {{name: \"a\", {options}}}\n{script}"),
        active: true,
        ..NewFluxTask::default()
    }
}

/// Waits until a run has ended.
async fn ended(member: &Member, task: u64, run: u64) -> FluxRun {
    until_async("the run to end", async || {
        let run = member.jobs.flux_run(task, run).await.expect("the run");
        if run.status.has_ended() { Ok(run) } else { Err(run) }
    })
    .await
}

fn last_message(run: &FluxRun) -> &str {
    run.log.last().map_or("", |log| &log.message)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_task_runs_on_its_schedule_until_it_is_inactive() {
    let influxdb = FakeInfluxdb::start();
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open_with(dir.path(), with(&influxdb.url, None)).await;
    let (task, _) = member.jobs.create_flux_task(task("every: 1s", "x()")).await.expect("a task");
    until("three runs", || influxdb.times().len() >= 3).await;
    let inactive = FluxChange { active: Some(false), ..FluxChange::default() };
    let (changed, runs) = member.jobs.update_flux_task(task.id, inactive).await.expect("a change");
    assert!(!changed.active);
    // A run that the crash interrupts would be repeated.
    for run in runs.open() {
        ended(&member, task.id, run.id).await;
    }
    let times = influxdb.times();
    assert!(times.array_windows().all(|[before, after]| *after == before + 1), "{times:?}");
    let first = influxdb.state().queries[0].clone();
    assert_eq!((first.query, &*first.authorization), (task.flux.clone(), "Token of the server"));

    // Runs missed during downtime are caught up. Those missed while the task was inactive are not.
    member.crash().await;
    tokio::time::sleep(Duration::from_millis(1100)).await;
    let member = Member::open_with(dir.path(), with(&influxdb.url, None)).await;
    let (_, runs) = member.jobs.flux_task(task.id).await.expect("the task");
    assert_eq!(runs.last().map(|run| run.status), Some(FluxStatus::Success));
    let before = influxdb.times().len();
    let active = FluxChange { active: Some(true), ..FluxChange::default() };
    let (_, runs) = member.jobs.update_flux_task(task.id, active).await.expect("a change");
    until("another run", || influxdb.times().len() > before).await;
    assert_eq!(influxdb.times()[before], runs.scheduled / 1_000_000_000 + 1);
    member.jobs.delete_flux_task(task.id).await.expect("deleted");
    assert_matches!(member.jobs.flux_task(task.id).await, Err(FluxError::NoTask));
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn runs_fail_are_tried_again_and_are_canceled() {
    let influxdb = FakeInfluxdb::start();
    let named = FakeInfluxdb::start();
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open_with(dir.path(), with(&influxdb.url, None)).await;
    let jobs = &member.jobs;
    let script = format!(
        "k = secrets.get(key: \"KEY\")\nfrom(bucket: \"b\", host: \"{}\", token: k, org: \"o\")",
        named.url
    );
    let new = NewFluxTask { active: false, ..task("every: 1h, retry: 2", &script) };
    let (task, _) = jobs.create_flux_task(new).await.expect("a task");

    // A refusal is final, and secrets are redacted.
    named.state().responses = vec![(400, r#"{"code":"invalid","message":"hush: no bucket"}"#.into())];
    let run = jobs.run_flux_task(task.id, 1_800_000_000_000_000_000).await.expect("a run");
    let run = ended(&member, task.id, run.id).await;
    assert_eq!((run.status, run.log.len()), (FluxStatus::Failed, 3), "{run:?}");
    assert!(last_message(&run).contains("400: (hidden): no bucket"), "{run:?}");
    let query = named.state().queries[0].clone();
    assert_eq!(
        (&*query.path, &*query.authorization, query.now),
        ("/api/v2/query?org=o", "Token hush", 1_800_000_000)
    );
    assert!(query.query.ends_with("from(bucket: \"b\")"), "{query:?}");
    assert_eq!(influxdb.times().len(), 0);

    // Another attempt may help when InfluxDB is overloaded.
    named.state().responses = vec![(503, String::new())];
    let run = jobs.retry_flux_run(task.id, run.id).await.expect("a run");
    let run = ended(&member, task.id, run.id).await;
    assert_eq!((run.status, run.scheduled_for), (FluxStatus::Success, 1_800_000_000_000_000_000));
    assert!(run.log[1].message.starts_with("Attempt 1 of 2 failed: "), "{run:?}");

    // A canceled run ends immediately, and lets the next one begin.
    named.state().silent = true;
    let stuck = jobs.run_flux_task(task.id, 1).await.expect("a run");
    until("the query", || named.times().len() == 4).await;
    let next = jobs.run_flux_task(task.id, 2_000_000_000).await.expect("a run");
    named.state().silent = false;
    jobs.cancel_flux_run(task.id, stuck.id).await.expect("canceled");
    assert_eq!(ended(&member, task.id, stuck.id).await.status, FluxStatus::Canceled);
    assert_eq!(ended(&member, task.id, next.id).await.status, FluxStatus::Success);
    assert_matches!(jobs.cancel_flux_run(task.id, stuck.id).await, Err(FluxError::NoRun));
    let filter = FluxFilter { limit: 10, after_time: Some(1_000_000_000), ..FluxFilter::default() };
    let (runs, missing) = jobs.flux_runs(task.id, &filter).await.expect("runs");
    assert_eq!((runs.len(), missing), (3, None));
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_endless_response_fails_its_run_and_no_other() {
    let influxdb = FakeInfluxdb::start();
    for (memory, why) in [(1 << 30, "one row has more than 16 MB"), (8 << 20, "no memory for the response")] {
        let dir = tempfile::tempdir().expect("a directory");
        let with_memory = |options: &mut Options| {
            with(&influxdb.url, None)(options);
            options.influx.response_budget = MemoryBudget::new(memory);
        };
        let member = Member::open_with(dir.path(), with_memory).await;
        let new = NewFluxTask { active: false, ..task("every: 1h", "x()") };
        let (task, _) = member.jobs.create_flux_task(new).await.expect("a task");

        for (endless, status) in [(true, FluxStatus::Failed), (false, FluxStatus::Success)] {
            influxdb.state().endless = endless;
            let run = member.jobs.run_flux_task(task.id, 0).await.expect("a run");
            let run = ended(&member, task.id, run.id).await;
            assert_eq!(run.status, status, "{run:?}");
            assert_eq!(last_message(&run).contains(why), endless, "{run:?}");
        }
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_influxdb_that_hangs_stops_no_tasks_of_others() {
    let influxdb = FakeInfluxdb::start();
    let hanging = FakeInfluxdb::start();
    hanging.state().silent = true;

    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open_with(dir.path(), with(&influxdb.url, None)).await;
    let script = format!("from(bucket: \"b\", host: \"{}\", token: \"t\")", hanging.url);
    for _ in 0..60 {
        member.jobs.create_flux_task(task("every: 1s", &script)).await.expect("a task");
    }

    until("the places of one InfluxDB to be taken", || hanging.times().len() == 50).await;
    member.jobs.create_flux_task(task("every: 1s", "x()")).await.expect("a task");
    until("runs of the other one", || influxdb.times().len() >= 3).await;
    assert_eq!(hanging.times().len(), 50);
    member.crash().await;
}

/// A table as InfluxDB returns it, with a tag that is in the group key and one that is not.
const RESULT: &str = "\
#datatype,string,long,dateTime:RFC3339,dateTime:RFC3339,double,string,string,string,string\r
#group,false,false,true,false,false,true,true,true,false\r
#default,_result,,,,,,,,\r
,result,table,_stop,_time,_value,_field,_measurement,host,dc\r
,,0,1970-01-01T00:01:00Z,1970-01-01T00:00:01Z,1.5,idle,cpu,a b,eu\r
,,0,1970-01-01T00:01:00Z,1970-01-01T00:00:02Z,,idle,cpu,a b,eu\r
";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn results_are_written_for_an_influxdb_that_cannot() {
    let influxdb = FakeInfluxdb::start();
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open_with(dir.path(), with(&influxdb.url, None)).await;
    let script = "from(bucket: \"a/b\") |> mean() |> to(bucket: \"hourly/autogen\")";
    let new = NewFluxTask { active: false, ..task("every: 1h", script) };
    let (task, _) = member.jobs.create_flux_task(new).await.expect("a task");

    for (version, ending, writes) in [
        ("1.8.10", "|> mean() ", vec!["cpu,dc=eu,host=a\\ b idle=1.5 1000000000\n"]),
        ("1.11.8", "to(bucket: \"hourly/autogen\")", vec![]),
        ("v2.7.1", "to(bucket: \"hourly/autogen\")", vec![]),
    ] {
        let responses = vec![(200, RESULT.to_owned())];
        *influxdb.state() = State { version: version.to_owned(), responses, ..State::default() };
        let run = member.jobs.run_flux_task(task.id, 0).await.expect("a run");
        let run = ended(&member, task.id, run.id).await;
        assert_eq!(run.status, FluxStatus::Success, "{run:?}");

        let state = influxdb.state();
        assert!(state.queries[0].query.ends_with(ending), "{version}: {:?}", state.queries);

        let expected = writes
            .into_iter()
            .map(|lines| ("/write?db=hourly&rp=autogen&precision=ns".to_owned(), lines.to_owned()));
        assert_eq!(state.writes, expected.collect::<Vec<_>>(), "{version}");
    }
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn older_runs_are_read_back_from_a_real_influxdb() {
    let Some(history) = Influxd::start() else { return };
    let influxdb = FakeInfluxdb::start();
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open_with(dir.path(), with(&influxdb.url, Some(&history.url))).await;
    let jobs = &member.jobs;
    let new = NewFluxTask { active: false, ..task("every: 1h, concurrency: 5", "x(a: \"b\\\\\")") };
    let (task, _) = jobs.create_flux_task(new).await.expect("a task");

    let mut runs = Vec::new();
    for at in 1..=25 {
        let run = jobs.run_flux_task(task.id, at * 1_000_000_000).await.expect("a run");
        runs.push(ended(&member, task.id, run.id).await);
    }

    let (_, known) = jobs.flux_task(task.id).await.expect("the task");
    assert_eq!(known.runs.len(), 20, "the members remember the latest");

    let written = || history.rows("SELECT runID FROM logs..runs").len();
    until("all runs to be written", || written() >= 25).await;
    let filter = FluxFilter { limit: 100, ..FluxFilter::default() };
    let (found, missing) = jobs.flux_runs(task.id, &filter).await.expect("runs");
    assert_eq!((found.len(), missing), (25, None));

    let oldest = FluxRun { member: None, ..runs[0].clone() };
    assert_eq!(found.last(), Some(&oldest));
    assert_eq!(jobs.flux_run(task.id, oldest.id).await.expect("the run"), oldest);
    assert_matches!(jobs.flux_run(task.id, 1).await, Err(FluxError::NoRun));
    member.stop().await;
}

/// A run in the history, as InfluxDB 2 returns it.
const HISTORY: &str = "\
#datatype,string,long,dateTime:RFC3339,string,string,string,string,string,string,string,string\r
#group,false,false,false,false,false,false,false,false,false,false,false\r
#default,_result,,,,,,,,,,\r
,result,table,_time,finishedAt,logs,requestedAt,runID,scheduledFor,startedAt,status,taskID\r
,,0,2026-12-24T18:00:01Z,2026-12-24T18:00:02Z,\"[{\"\"time\"\":\"\"2026-12-24T18:00:01Z\"\",\"\"message\"\":\"\"a\"\"}]\",\
0001-01-01T00:00:00Z,00000000000000ff,2026-12-24T18:00:00Z,2026-12-24T18:00:01Z,success,0000000000000001\r
";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_history_can_be_a_bucket_of_an_organisation() {
    let influxdb = FakeInfluxdb::start();
    let history = FakeInfluxdb::start();
    let dir = tempfile::tempdir().expect("a directory");
    let in_org = |options: &mut Options| {
        with(&influxdb.url, Some(&history.url))(options);
        let mut config = Config::clone(&options.services.config);
        config.fluxtask.task_run_org = "o".to_owned();
        options.services.config = Arc::new(config);
    };
    let member = Member::open_with(dir.path(), in_org).await;
    let new = NewFluxTask { active: false, ..task("every: 1h", "x()") };
    let (task, _) = member.jobs.create_flux_task(new).await.expect("a task");
    // The bucket is missing, and is made.
    let missing = r#"{"code":"not found","message":"bucket \"logs\" not found"}"#;
    let responses = [(404, missing), (200, r#"{"orgs":[{"id":"07"}]}"#), (201, "{}")];
    history.state().others = responses.map(|(status, body)| (status, body.to_owned())).into();
    let run = member.jobs.run_flux_task(task.id, 0).await.expect("a run");
    ended(&member, task.id, run.id).await;
    until("the run to be written", || history.state().writes.len() == 4).await;
    let writes = history.state().writes.clone();
    let paths: Vec<&str> = writes.iter().map(|(path, _)| &**path).collect();
    let write = "/api/v2/write?bucket=logs&org=o&precision=ns";
    assert_eq!(paths, [write, "/api/v2/orgs?org=o", "/api/v2/buckets", write]);
    assert_eq!(writes[2].1, r#"{"orgID":"07","name":"logs","retentionRules":[]}"#);
    let line = format!("runs,status=success,taskID={:016x} runID=\"{:016x}\",startedAt=\"", task.id, run.id);
    assert!(writes[3].1.starts_with(&line), "{}", writes[3].1);

    history.state().responses = vec![(200, HISTORY.to_owned()); 2];
    let filter = FluxFilter { limit: 10, ..FluxFilter::default() };
    let (runs, missing) = member.jobs.flux_runs(task.id, &filter).await.expect("runs");
    assert_eq!((runs.iter().map(|run| run.id).collect::<Vec<_>>(), missing), (vec![255, run.id], None));
    let old = member.jobs.flux_run(task.id, 255).await.expect("the run");
    assert_eq!((old.status, old.requested, last_message(&old)), (FluxStatus::Success, None, "a"));
    let request = history.state().queries[1].clone();
    assert_eq!(request.path, "/api/v2/query?org=o");
    assert!(request.query.contains("r.runID == \"00000000000000ff\""), "{request:?}");
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_run_is_made_by_one_member_and_others_take_over() {
    let influxdb = FakeInfluxdb::start();
    let dirs = [(); 3].map(|()| tempfile::tempdir().expect("a directory"));
    let mut members = three(&dirs, with(&influxdb.url, None)).await;
    let mut tasks = Vec::new();
    for number in 0..6 {
        let (task, _) = members[0]
            .jobs
            .create_flux_task(task("every: 1s", &format!("x{number}()")))
            .await
            .expect("a task");
        tasks.push(task);
    }

    // The times that each task has queried, in seconds.
    let times = |number: usize| -> Vec<i64> {
        let state = influxdb.state();
        let own = state.queries.iter().filter(|query| query.query.ends_with(&format!("x{number}()")));
        own.map(|query| query.now).collect()
    };
    let all_have = |count: usize| (0..6).all(|number| times(number).len() >= count);
    until("runs of all tasks", || all_have(3)).await;

    for number in 0..6 {
        let times = times(number);
        assert!(
            times.array_windows().all(|[before, after]| *after == before + 1),
            "task {number}: {times:?}"
        );
    }

    // One of the three had some of the tasks.
    members.remove(0).crash().await;
    let before: Vec<usize> = (0..6).map(|number| times(number).len()).collect();
    let have_continued = || (0..6).all(|number| times(number).len() >= before[number] + 4);
    until("all tasks to continue", || {
        have_continued().then_some(()).ok_or_else(|| (&before, (0..6).map(times).collect::<Vec<_>>()))
    })
    .await;

    for number in 0..6 {
        let mut times = times(number);
        let made = times.len();
        times.sort_unstable();
        times.dedup();
        assert!(made - times.len() <= 1, "only the run that was interrupted is made again");
        assert!(
            times.array_windows().all(|[before, after]| *after == before + 1),
            "task {number}: {times:?}"
        );
    }

    for member in members {
        member.crash().await;
    }
}
