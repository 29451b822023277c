//! Replays of tasks with user-defined functions, whose agents are separate processes.

use catalog::JobStatus;
use engine::NewTask;
use jobs::ReplayView;
use jobs::{NewReplay, Outcome, ReplayData};
use recording::StreamWriter;
use std::path::Path;
use std::time::Duration;
use test_engine::agent::{function, kill, runs};
use test_engine::{LIMIT, Member, lines, until};
use test_support::has_python;
use test_support::until_async;

const SCRIPT: &str = "stream|from()@number()
    |alert().crit(lambda: TRUE).message('{{ index .Fields \"number\" }} {{ index .Fields \"pid\" }}')";

/// Reads all input and never responds.
const SILENCE: &str = "exec 3>&1; exec cat > /dev/null";

/// Responds to the first requests, and continues with `then`.
fn shell(then: &str, timeout: Duration) -> udf::Function {
    let script = format!(r"printf '\2\12\0\4\22\2\10\1'; {then}");
    let args = vec!["-c".into(), script];
    udf::Function { prog: "sh".into(), args, timeout, ..udf::Function::default() }
}

/// A member with a recording `r` of so many points, one each second.
async fn open(dir: &Path, points: i64) -> Member {
    let replay_dir = dir.join("replay");
    std::fs::create_dir_all(&replay_dir).expect("a directory");
    let mut writer = StreamWriter::create(replay_dir.join("r.srpl")).expect("a file");
    for time in 1..=points {
        writer.write("db", "rp", format!("m v={time} {time}000000000").as_bytes()).expect("a point");
    }

    writer.finish().expect("it is written");
    // A client that only asks for the options sends three bytes.
    let silent = format!("[ $(head -c 4 | wc -c) = 4 ] && echo $$ >> {}/pids; {SILENCE}", dir.display());
    Member::open_with(dir, |options| {
        let socket = dir.join("agent.sock").display().to_string();
        let long = Duration::from_secs(20);
        for (name, function) in [
            ("number", function("number", long)),
            ("behind", udf::Function { socket, timeout: long, ..udf::Function::default() }),
            ("hang", shell(SILENCE, Duration::from_secs(1))),
            ("die", shell("echo no more >&2; exit 3", long)),
            ("silent", shell(&silent, 9 * long)),
        ] {
            options.functions.insert(name.into(), function);
        }
    })
    .await
}

/// Defines a task that does not run.
async fn define(member: &Member, id: &str, script: &str) {
    let script = format!("dbrp \"db\".\"rp\"\n{script}");
    let new = NewTask { id: id.to_owned(), script, ..NewTask::default() };
    member.engine.create_task(new).await.unwrap_or_else(|error| panic!("task {id}: {error}"));
}

async fn begin(member: &Member, task: &str) {
    let new = NewReplay {
        id: task.to_owned(),
        task: task.to_owned(),
        data: ReplayData::Recording("r".to_owned()),
        recording_time: true,
        real_clock: false,
        executes: false,
    };
    member.jobs.replay(new).await.expect("it begins");
}

async fn replay(member: &Member, task: &str) -> ReplayView {
    begin(member, task).await;
    member.replayed(task).await
}

/// The numbers that an agent has added to its points, and its process.
fn numbered(outcome: &Outcome) -> (Vec<i64>, i64) {
    let split = |text: &str| {
        let (number, pid) = text.split_once(' ').expect("two numbers");
        (number.parse::<i64>().expect("a number"), pid.parse::<i64>().expect("a process"))
    };
    let all: Vec<(i64, i64)> = outcome.report.effects.iter().map(|effect| split(&effect.text)).collect();
    (all.iter().map(|(number, _)| *number).collect(), all.last().expect("a point").1)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replay_has_separate_agents() {
    if !has_python() {
        return;
    }
    let dir = tempfile::tempdir().expect("a directory");
    let member = open(dir.path(), 300).await;
    let rows = "|httpOut('n')";
    member.define("t", &format!("{SCRIPT}{rows}")).await;
    let live = async || {
        member.engine.settle().await;
        let row = member.rows("t", "n").await.pop().unwrap_or_default();
        let row: serde_json::Value = serde_json::from_str(&row).unwrap_or_default();
        let at = |name: &str| row["columns"].as_array()?.iter().position(|column| column == name);
        Some([row["values"][0][at("number")?].as_i64()?, row["values"][0][at("pid")?].as_i64()?])
    };
    let wait_for = async |number: i64| {
        until_async("the agent to respond", async || live().await.filter(|[got, _]| *got == number)).await[1]
    };
    member.write("m v=1 1\nm v=2 2").await;
    let own = wait_for(2).await;

    let view = replay(&member, "t").await;
    let outcome = view.outcome().unwrap_or_else(|| panic!("{view:?}"));
    let (numbers, pid) = numbered(&outcome);
    assert_eq!(numbers, (1..=300).collect::<Vec<_>>());
    assert_ne!(pid, own);
    assert_eq!((outcome.nodes["number2"]["errors"], outcome.nodes["alert3"]["crits_triggered"]), (0, 300));
    until("the agent to end", || !runs(pid)).await;

    // The live task's agent has seen nothing of that, nor has its snapshot.
    member.write("m v=3 3").await;
    assert_eq!(wait_for(3).await, own);
    kill(own);
    member.write("m v=4 4").await;
    assert_ne!(wait_for(4).await, own);
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replay_connects_to_a_socket() {
    if !has_python() {
        return;
    }

    let dir = tempfile::tempdir().expect("a directory");
    let socket = dir.path().join("agent.sock");
    let command = function("number", Duration::ZERO);
    let mut agent = std::process::Command::new(&command.prog);
    let mut agent = agent.args(&command.args).arg(&socket).spawn().expect("python3 runs");
    until("the agent to listen", || socket.exists()).await;

    let member = open(dir.path(), 10).await;
    define(&member, "t", &SCRIPT.replace("number()", "behind()")).await;
    for _ in 0..2 {
        let view = replay(&member, "t").await;
        let (numbers, pid) = numbered(&view.outcome().unwrap_or_else(|| panic!("{view:?}")));
        assert_eq!((numbers, pid), ((1..=10).collect(), i64::from(agent.id())));
        member.jobs.delete_replay("t").await.expect("it has ended");
    }

    member.stop().await;
    agent.kill().expect("it runs");
    agent.wait().expect("it ends");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn agents_that_fail_end_their_replay() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = open(dir.path(), 10).await;
    for (agent, expected) in [
        ("hang", "the task failed: node hang2: the agent did not respond within 1s"),
        ("die", "the task failed: node die2: the agent ended: exit status: 3; its last output was: no more"),
    ] {
        define(&member, agent, &format!("stream|from()@{agent}()|log()")).await;
        let view = replay(&member, agent).await;
        assert_eq!(view.replay.status, JobStatus::Failed);
        assert!(view.error.starts_with(expected), "{view:?}");
    }
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_agent_outlives_its_replay() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = open(dir.path(), 10).await;
    define(&member, "silent", "stream|from()@silent()|log()").await;

    let log = dir.path().join("pids");
    let pid = || lines(&log).last().and_then(|pid| pid.parse().ok()).unwrap_or_default();
    let mut last = 0;
    for deleted in [true, false] {
        begin(&member, "silent").await;
        until("the agent to start", || pid() != last).await;
        last = pid();
        assert!(runs(last));
        if deleted {
            member.jobs.delete_replay("silent").await.expect("it runs");
            until("the agent to end", || !runs(last)).await;
        }
    }

    tokio::time::timeout(LIMIT, member.stop()).await.expect("it stops");
    until("the agent to end", || !runs(last)).await;
}
