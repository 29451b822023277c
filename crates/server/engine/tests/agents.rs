//! Tests user-defined functions with real agents, which are processes of `python3`.

use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use test_engine::agent::{function, kill, runs};
use test_engine::{Member, lines, until};
use test_support::has_python;
use test_support::until_async;

const SCRIPT: &str = "stream|from()@number()|stateCount(lambda: TRUE)|httpOut('n')";

async fn open(dir: &Path) -> Member {
    Member::open_with(dir, |options| {
        for kind in ["number", "forget"] {
            options.functions.insert(kind.into(), function(kind, Duration::from_secs(20)));
        }

        // They respond to the first requests. Then one falls silent, and the other prints text.
        for (name, then) in [("hang", ""), ("talk", "echo Loading the model;")] {
            let script = format!(r"printf '\2\12\0\4\22\2\10\1'; {then} exec sleep 60");
            let function = udf::Function {
                prog: "sh".into(),
                args: vec!["-c".into(), script],
                timeout: Duration::from_secs(1),
                ..udf::Function::default()
            };
            options.functions.insert(name.into(), function);
        }
    })
    .await
}

/// The agent's last output point: its number, the agent's process ID, and the count so far.
async fn last(member: &Member, task: &str) -> Option<[i64; 3]> {
    member.engine.settle().await;
    let (shown, _) = member.engine.endpoint(task, "n").await?;
    let row = shown.into_iter().flatten().next()?;
    let value = |name: &str| {
        let at = row.columns.iter().position(|column| **column == *name)?;
        match row.values[0][at] {
            Some(model::Value::Int(value)) => Some(value),
            _ => None,
        }
    };
    Some([value("number")?, value("pid")?, value("state_count")?])
}

/// Waits until the agent has emitted `number` points, each once. Returns its process ID.
async fn has_numbered(member: &Member, task: &str, number: i64) -> i64 {
    until_async(&format!("{number} points"), async || {
        let [got, pid, count] = last(member, task).await.ok_or(0)?;
        assert_eq!(got, count, "each point comes once");
        if got == number { Ok(pid) } else { Err(got) }
    })
    .await
}

async fn write(member: &Member, points: std::ops::Range<i64>) {
    for at in points {
        member.write(&format!("m,host=h{at} v={at} {at}\n")).await;
    }
}

fn view(member: &Member, task: &str) -> engine::TaskView {
    let views = member.engine.local_task_views();
    views.into_iter().find(|view| *view.task.id == *task).expect("there is such a task")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_agent_resumes_where_its_output_ends_whatever_crashes() {
    if !has_python() {
        return;
    }

    let dir = tempfile::tempdir().expect("a directory");
    let mut member = open(dir.path()).await;
    member.define("t", SCRIPT).await;
    for round in 0..6 {
        write(&member, round * 50..round * 50 + 50).await;
        if round % 2 == 0 {
            member.checkpoint().await;
        }
        if round % 3 == 0 {
            has_numbered(&member, "t", round * 50 + 50).await;
        }

        if round == 4 {
            member.stop().await;
        } else {
            member.crash().await;
        }
        member = open(dir.path()).await;
    }

    let pid = has_numbered(&member, "t", 300).await;
    // An agent that dies costs nothing either.
    kill(pid);
    write(&member, 300..350).await;

    let next = has_numbered(&member, "t", 350).await;
    assert_ne!(pid, next);

    member.engine.reload_task("t", false).await.expect("it is reloaded");
    write(&member, 350..360).await;
    assert_eq!(has_numbered(&member, "t", 360).await, next, "the agent stays");

    member.engine.delete_task("t").await.expect("it is deleted");
    until("the agent to end", || !runs(next)).await;
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn agents_that_hang_or_talk_nonsense_fail_their_task_and_no_other() {
    if !has_python() {
        return;
    }

    let dir = tempfile::tempdir().expect("a directory");
    let member = open(dir.path()).await;
    member.define("t", SCRIPT).await;
    for (agent, expected) in [
        ("talk", "node talk2: the agent violated the protocol: it sent \"Loading the model"),
        ("hang", "node hang2: the agent did not respond within 1s"),
    ] {
        member.define(agent, &format!("stream|from()@{agent}()|log()")).await;
        write(&member, 0..5).await;
        until("the task to fail", || !view(&member, agent).executing()).await;
        let why = view(&member, agent).error();
        assert!(why.starts_with(expected), "{why}");
    }

    write(&member, 10..20).await;
    has_numbered(&member, "t", 20).await;
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_agent_without_snapshots_starts_from_scratch() {
    if !has_python() {
        return;
    }

    let dir = tempfile::tempdir().expect("a directory");
    let member = open(dir.path()).await;
    member.define("t", &SCRIPT.replace("number", "forget")).await;
    write(&member, 0..10).await;
    has_numbered(&member, "t", 10).await;
    member.crash().await;

    let member = open(dir.path()).await;
    write(&member, 10..15).await;
    until_async("the numbering to start again", async || match last(&member, "t").await {
        Some([5, _, 15]) => Ok(()),
        other => Err(other),
    })
    .await;
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_agent_that_keeps_a_batch_open_gets_further_input() {
    if !has_python() {
        return;
    }

    let dir = tempfile::tempdir().expect("a directory");
    let log = dir.path().join("log");
    let member = Member::open_with(&dir.path().join("data"), |options| {
        let mut pairs = function("pairs", Duration::from_secs(20));
        pairs.env.insert("PAIRS_LOG".into(), log.display().to_string());
        options.functions.insert("pairs".into(), pairs);
    })
    .await;
    member.define("t", "stream|from()@pairs()|httpOut('n')").await;
    write(&member, 0..1).await;
    until("the server to ask for the state in the middle of the batch", || !lines(&log).is_empty()).await;
    write(&member, 1..2).await;

    let shown = until_async("the batch", async || match &member.rows("t", "n").await[..] {
        [shown] => Some(shown.clone()),
        _ => None,
    })
    .await;

    assert!(
        shown.contains("[\"1970-01-01T00:00:00Z\",") && shown.contains("[\"1970-01-01T00:00:01Z\","),
        "{shown}"
    );
    assert_eq!(lines(&log).len(), 1, "nobody asks again before there is anything new");
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_agent_that_was_down_is_queried_when_a_task_needs_it() {
    if !has_python() {
        return;
    }
    let dir = tempfile::tempdir().expect("a directory");
    let socket = dir.path().join("agent.sock").to_str().expect("a path in UTF-8").to_owned();
    let data = dir.path().join("data");
    std::fs::create_dir(&data).expect("a directory");
    let behind_socket =
        |timeout| udf::Function { socket: socket.clone(), timeout, ..udf::Function::default() };
    let member = Member::open_with(&data, |options| {
        options.functions.insert("number".into(), behind_socket(Duration::from_secs(2)));
    })
    .await;
    let error = member.try_define("t", SCRIPT).await.expect_err("nobody listens");
    let why = error.to_string();
    assert!(why.contains("its agent cannot be asked") && why.contains(&socket), "{why}");

    let listen = || {
        let _ = std::fs::remove_file(&socket);
        let function = function("number", Duration::ZERO);
        let mut command = std::process::Command::new(&function.prog);
        command.args(&function.args).arg(&socket).spawn().expect("python3 runs")
    };
    let mut agent = listen();
    until("the agent to listen", || Path::new(&socket).exists()).await;
    member.define("t", SCRIPT).await;
    write(&member, 0..10).await;
    has_numbered(&member, "t", 10).await;
    // The points stay queued however long the agent is down.
    agent.kill().expect("it runs");
    agent.wait().expect("it ends");
    write(&member, 10..20).await;
    let errors = || {
        let view = view(&member, "t");
        view.running.as_ref().map_or(0, |running| running.stats(2).errors.load(Relaxed))
    };
    until("many attempts to reach it", || errors() >= 5).await;
    let mut agent = listen();
    has_numbered(&member, "t", 20).await;
    member.stop().await;
    agent.kill().expect("it runs");
    agent.wait().expect("it ends");
}

/// Changing an agent does not require a restart of the server.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_options_are_those_of_the_agent_as_it_is_now() {
    if !has_python() {
        return;
    }

    let dir = tempfile::tempdir().expect("a directory");
    let program = dir.path().join("agent.sh");
    let become_agent = |kind: &str| {
        let args = function(kind, Duration::ZERO).args.join(" ");
        std::fs::write(&program, format!("exec python3 {args}")).expect("written");
    };
    become_agent("number");

    let data = dir.path().join("data");
    std::fs::create_dir(&data).expect("a directory");
    let member = Member::open_with(&data, |options| {
        let args = vec![program.display().to_string()];
        let timeout = Duration::from_secs(20);
        let changing = udf::Function { prog: "sh".into(), args, timeout, ..udf::Function::default() };
        options.functions.insert("changing".into(), changing);
    })
    .await;

    let script = "stream|from()@changing().field('v').size(3)|httpOut('n')";
    let error = member.try_define("t", script).await.expect_err("it has no options").to_string();
    assert!(error.contains("field"), "{error}");

    become_agent("average");
    until_async("the new options", async || member.try_define("t", script).await).await;
    member.stop().await;
}
