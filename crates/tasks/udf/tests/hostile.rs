//! Agents that fail in every way. Each is an error that says why, and leaves no process behind.

use std::assert_matches;
use std::time::Duration;
use test_support::until;
use tokio::task::JoinSet;
use udf::{Agent, Data, End, Error, Function, Init};

/// The responses to the initial requests, of an agent that wants and provides a stream.
const START: &str = r"printf '\2\12\0\4\22\2\10\1';";
/// Variable by which the processes of a test are found.
const MARK: &str = "FARAD_TEST_AGENT";

fn function(script: &str, timeout: Duration, mark: &str) -> Function {
    Function {
        prog: "sh".into(),
        args: vec!["-c".into(), script.into()],
        env: [(MARK.to_owned(), mark.to_owned())].into(),
        timeout,
        ..Function::default()
    }
}

/// Feeds an agent until it fails.
async fn failure(function: &Function) -> Error {
    let (mut agent, input) = match Agent::start(function, &Init::default(), None).await {
        Ok(started) => started,
        Err(error) => return error,
    };

    let data = Data::End(End {
        name: "x".repeat(1000).into(),
        group: "".into(),
        time: 0,
        tags: Default::default(),
        by_name: false,
    });
    let sender = tokio::spawn(async move { while input.send(&data).await.is_ok() {} });

    let error = loop {
        match agent.next().await {
            Ok(Some(_)) => {}
            Ok(None) => panic!("it ended in order"),
            Err(error) => break error,
        }
    };
    assert_matches!(agent.next().await, Ok(None), "an error is reported once");

    sender.await.expect("nobody waits for an agent that has failed");
    error
}

/// Waits until no process has the mark, and none that has ended waits to be asked for its exit status.
async fn all_gone(mark: &str) {
    let mark = format!("{MARK}={mark}");
    let zombie = format!(") Z {} ", std::process::id());
    let is_left = |process: std::fs::DirEntry| {
        let read = |file| std::fs::read(process.path().join(file)).unwrap_or_default();
        let is_marked = read("environ").split(|byte| *byte == 0).any(|variable| variable == mark.as_bytes());
        is_marked || String::from_utf8_lossy(&read("stat")).contains(&zombie)
    };
    let has_leftovers = || std::fs::read_dir("/proc").expect("a list of processes").flatten().any(is_left);
    until("all processes to end", || !has_leftovers()).await;
}

#[tokio::test]
async fn every_failure_has_a_reason() {
    let short = Duration::from_millis(500);
    let middle = Duration::from_secs(5);
    let long = Duration::from_mins(1);
    let cases = [
        (
            "exits",
            long,
            "echo 'no module named x' >&2; exit 3",
            "exit status: 3; its last output was: no module named x",
        ),
        (
            "prints",
            long,
            "echo Loading the model; exec sleep 180",
            "it sent \"Loading the model\\n\", which is not a message",
        ),
        ("never ends a length", long, r"exec tr '\0' '\377' </dev/zero", "which is not a message"),
        (
            "sends an oversized message",
            long,
            r"printf '\200\200\200\200\4\212'; exec sleep 180",
            "a message of 1073741824 bytes, 4194304",
        ),
        (
            "sends a message with a bad end",
            long,
            r"printf '\4\12\4\0\0'; exec sleep 180",
            "which is not a message",
        ),
        ("sends nothing as a message", long, r"printf '\0\0'; exec sleep 180", "which is not a message"),
        (
            "sends the wrong response",
            long,
            r"printf '\2\22\0'; exec sleep 180",
            "a response that does not match",
        ),
        ("never responds", short, "cat >/dev/null; :", "did not respond within 500ms"),
        ("never reads", short, "exec sleep 180", "did not respond within 500ms"),
        ("stops reading", short, "START exec sleep 180", "did not respond within 500ms"),
        ("stops responding", short, "START cat >/dev/null; :", "did not respond within 500ms"),
        ("gives up", long, r"START printf '\5\62\3\12\1x'; exec sleep 180", "reported an error: x"),
        (
            "sends a batch in a stream",
            long,
            r"START printf '\3\202\1\0'; exec sleep 180",
            "it provides a stream",
        ),
        (
            "closes its input and keeps running",
            short,
            r"START exec <&-; while :; do printf '\3\212\1\0'; done",
            "did not respond within 500ms",
        ),
        ("ends by itself", long, "START exit 0", "exit status: 0"),
        ("leaves a process that holds its output", middle, "START sleep 180 & exit 4", "exit status: 4"),
        (
            "closes its output",
            middle,
            "START exec >&-; exec sleep 180",
            "it closed its output and kept running",
        ),
    ];

    let mut agents = JoinSet::new();
    for (name, timeout, script, expected) in cases {
        agents.spawn(async move {
            let error = failure(&function(&script.replace("START", START), timeout, name)).await;
            assert!(error.to_string().contains(expected), "an agent that {name}: {error}");
            all_gone(name).await;
        });
    }
    agents.join_all().await;
}

#[tokio::test]
async fn a_missing_program_is_named() {
    let missing =
        Function { prog: "/no/such/agent".into(), timeout: Duration::from_secs(1), ..Function::default() };
    let error = udf::info(&missing).await.expect_err("there is no such program");
    assert!(error.to_string().starts_with("cannot start /no/such/agent: No such file"), "{error}");
    assert!(!error.is_retryable());
}

#[tokio::test]
async fn an_agent_that_does_not_end_is_killed_with_its_children() {
    let mark = "does not end";
    let script = format!("{START} trap '' TERM; sleep 180 & sleep 180");
    let agent = function(&script, Duration::from_secs(5), mark);
    let (agent, input) = Agent::start(&agent, &Init::default(), None).await.expect("it starts");
    drop(input);
    let error = agent.stop().await.expect_err("it ignores the end of its input");
    assert_matches!(error, Error::Killed(_), "{error}");
    all_gone(mark).await;
}

#[tokio::test]
async fn a_flood_of_output_waits_until_it_is_read() {
    let mark = "floods";
    // The new line that `yes` writes is the name of the point.
    let script = format!("{START} exec yes \"$(printf '\\6\\212\\1\\3\\22\\1')\"");
    let agent = function(&script, Duration::from_mins(1), mark);
    let (mut agent, input) = Agent::start(&agent, &Init::default(), None).await.expect("it starts");
    for _ in 0..100_000 {
        assert!(agent.next().await.expect("points").is_some());
    }

    drop((agent, input));
    all_gone(mark).await;
}
