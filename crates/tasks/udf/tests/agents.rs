//! Agents that do their work, as processes and behind a socket.

use bytes::Bytes;
use model::{Kind, Name, TagSet, Value};
use std::assert_matches;
use std::time::Duration;
use udf::{Agent, Begin, Data, EdgeKind, End, Error, Function, Init, Input, Output, Point, info};

/// Long enough for every machine.
const TIMEOUT: Duration = Duration::from_mins(1);

/// An agent of `agent.py`. `None` if there is no Python, so the test is skipped.
fn function(arguments: &[&str]) -> Option<Function> {
    if !test_support::has_python() {
        return None;
    }

    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/agent.py");
    Some(Function {
        prog: "python3".into(),
        args: ["-B", script].iter().chain(arguments).map(|argument| argument.to_string()).collect(),
        timeout: TIMEOUT,
        ..Function::default()
    })
}

fn point(time: i64) -> Data {
    let fields = [
        ("busy", Value::Bool(true)),
        ("idle", Value::Float(-0.5)),
        ("state", Value::str("ok, \"fine\"\n")),
        ("threads", Value::Int(i64::MIN)),
    ];

    Data::Point(Point {
        time,
        name: "cpu".into(),
        database: "telegraf".into(),
        retention_policy: "autogen".into(),
        group: "host=a".into(),
        dimensions: vec!["host".into()],
        by_name: false,
        tags: TagSet::new([("host", "a"), ("zone", "é")]),
        fields: fields.map(|(name, value)| (Name::from(name), value)).into(),
    })
}

fn batch(time: i64, points: i64) -> Vec<Data> {
    let name: Name = "cpu".into();
    let group: Name = "cpu\nhost=a".into();
    let tags = TagSet::new([("host", "a")]);
    let begin =
        Begin { name: name.clone(), group: group.clone(), tags: tags.clone(), size: points, by_name: true };
    let end = End { name, group, time, tags, by_name: true };
    [Data::Begin(begin)].into_iter().chain((0..points).map(point)).chain([Data::End(end)]).collect()
}

async fn send(input: &Input, data: &[Data]) {
    for data in data {
        input.send(data).await.expect("the agent takes input");
    }
}

/// The output up to the end.
async fn rest(agent: &mut Agent) -> Vec<Output> {
    let mut outputs = Vec::new();
    while let Some(output) = agent.next().await.expect("the agent works") {
        outputs.push(output);
    }
    outputs
}

#[tokio::test]
async fn an_agent_reports_its_info() {
    let Some(mirror) = function(&["mirror"]) else { return };
    let Some(count) = function(&["count"]) else { return };
    let mirror = info(&mirror).await.expect("it responds");
    assert_eq!((mirror.wants, mirror.provides), (EdgeKind::Stream, EdgeKind::Stream));
    let options = [("every", vec![Kind::Int, Kind::Duration]), ("field", vec![Kind::Str])];
    assert_eq!(mirror.options, options.map(|(name, types)| (name.to_owned(), types)).into());
    let count = info(&count).await.expect("it responds");
    assert_eq!((count.wants, count.provides), (EdgeKind::Batch, EdgeKind::Batch));
}

#[tokio::test]
async fn an_agent_learns_what_it_is_started_for() {
    let Some(mirror) = function(&["mirror"]) else { return };
    let arguments =
        vec![Value::Int(-3), Value::Duration(1_000), Value::Float(0.5), Value::Bool(true), Value::str("x")];
    let init = Init {
        task: "t".into(),
        node: "mirror2".into(),
        options: vec![("all".into(), arguments), ("none".into(), vec![])],
    };
    let refused = Agent::start(&mirror, &init, None).await.map(|_| ());
    let Err(Error::Refused(why)) = refused else { panic!("{refused:?}") };
    let minus_three = u64::MAX - 2;
    assert_eq!(why, format!("t mirror2 all int:{minus_three} duration:1000 double:0.5 bool:1 string:x none"));
}

#[tokio::test]
async fn a_stream_comes_back_in_order() {
    const POINTS: i64 = 50_000;

    let Some(mirror) = function(&["mirror"]) else { return };
    let (mut agent, input) = Agent::start(&mirror, &Init::default(), None).await.expect("it starts");
    assert_eq!(agent.info().provides, EdgeKind::Stream);

    // Far more than the pipes and the queue hold.
    let sender = tokio::spawn(async move { send(&input, &(0..POINTS).map(point).collect::<Vec<_>>()).await });
    let outputs = rest(&mut agent).await;
    sender.await.expect("everything is sent");

    let Some((Output::Data(Data::Point(early)), rest)) = outputs.split_first() else { panic!("no output") };
    assert_eq!(&*early.name, "early");
    assert_eq!(rest.len() as i64, POINTS);

    for (time, output) in (0..).zip(rest) {
        assert_eq!(*output, Output::Data(point(time)));
    }
}

#[tokio::test]
async fn the_state_of_an_agent_outlives_it() {
    let Some(mirror) = function(&["mirror"]) else { return };
    let Some(count) = function(&["count"]) else { return };
    let counted = |outputs: &[Output]| -> Vec<Value> {
        let points = outputs.iter().filter_map(|output| match output {
            Output::Data(Data::Point(point)) => Some(point.fields["count"].clone()),
            _ => None,
        });
        points.collect()
    };
    let (mut agent, input) = Agent::start(&count, &Init::default(), None).await.expect("it starts");
    send(&input, &batch(1, 3)).await;
    input.request_snapshot().await.expect("the agent takes input");
    send(&input, &batch(2, 4)).await;
    drop(input);
    let outputs = rest(&mut agent).await;
    assert_eq!(counted(&outputs), [Value::Int(3), Value::Int(7)]);
    // The ends of a batch come back as they were.
    let [Output::Data(begin), _, Output::Data(end), Output::Snapshot(snapshot), ..] = &outputs[..] else {
        panic!("{outputs:?}")
    };
    assert_eq!([begin, end], [&batch(1, 3)[0], &batch(1, 3)[4]]);
    assert_eq!(snapshot, "3");

    let (mut agent, input) =
        Agent::start(&count, &Init::default(), Some(snapshot.clone())).await.expect("it restores");
    send(&input, &batch(2, 4)).await;
    drop(input);
    assert_eq!(counted(&rest(&mut agent).await), [Value::Int(7)]);

    let refused = Agent::start(&mirror, &Init::default(), Some(Bytes::new())).await.map(|_| ());
    assert_matches!(&refused, Err(Error::NotRestored(why)) if why == "a mirror has no state");
}

/// The agent of `docs/manual/rules/user-defined-functions.md`, with something in place of Kapacitor's library.
#[tokio::test]
async fn the_example_of_the_manual_works() {
    let Some(mut function) = function(&[]) else { return };
    let manual = include_str!("../../../../docs/manual/rules/user-defined-functions.md");
    let begin = manual.find("    import json\n").expect("the example begins there");
    let lines = manual[begin..].lines().take_while(|line| line.is_empty() || line.starts_with("    "));
    let example: String = lines.map(|line| format!("{}\n", line.get(4..).unwrap_or_default())).collect();
    let directory = tempfile::tempdir().expect("a directory");
    let program = directory.path().join("moving_avg.py");
    std::fs::write(&program, example).expect("written");
    function.args = vec!["-B".into(), program.display().to_string()];
    let tests = concat!(env!("CARGO_MANIFEST_DIR"), "/tests");
    function.env.insert("PYTHONPATH".into(), format!("{tests}:{tests}/library"));

    let field = ("field".to_owned(), vec![Value::str("idle")]);
    let options = |size| vec![field.clone(), ("size".to_owned(), vec![Value::Int(size)])];
    let init = |size| Init { options: options(size), ..Init::default() };
    let refused = Agent::start(&function, &init(0), None).await.map(|_| ());
    assert_matches!(&refused, Err(Error::Refused(why)) if why.contains(".size("));

    let idle = |idle: f64| {
        let Data::Point(mut point) = point(1) else { unreachable!("it is a point") };
        point.fields.insert("idle".into(), Value::Float(idle));
        Data::Point(point)
    };
    let (mut agent, input) = Agent::start(&function, &init(2), None).await.expect("it starts");
    send(&input, &[idle(1.0), idle(3.0)]).await;
    input.request_snapshot().await.expect("the agent takes input");
    drop(input);
    let outputs = rest(&mut agent).await;
    let averages = |outputs: &[Output]| -> Vec<Value> {
        let points = outputs.iter().filter_map(|output| match output {
            Output::Data(Data::Point(point)) => Some(point.fields["avg"].clone()),
            _ => None,
        });
        points.collect()
    };
    assert_eq!(averages(&outputs), [1.0, 2.0].map(Value::Float));
    let Some(Output::Snapshot(snapshot)) = outputs.last() else { panic!("{outputs:?}") };
    let (mut agent, input) =
        Agent::start(&function, &init(2), Some(snapshot.clone())).await.expect("it restores");
    send(&input, &[idle(5.0)]).await;
    drop(input);
    assert_eq!(averages(&rest(&mut agent).await), [Value::Float(4.0)]);
}

#[tokio::test]
async fn an_agent_can_be_stopped_with_output_on_its_way() {
    let Some(mirror) = function(&["mirror"]) else { return };
    let (agent, input) = Agent::start(&mirror, &Init::default(), None).await.expect("it starts");
    send(&input, &(0..1000).map(point).collect::<Vec<_>>()).await;
    agent.stop().await.expect("it ends in order");
    assert!(input.send(&point(0)).await.is_err());
}

#[tokio::test]
async fn an_agent_behind_a_socket() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("agent.sock").to_str().expect("a path in UTF-8").to_owned();
    let Some(server) = function(&["count", &path]) else { return };
    let mut server =
        std::process::Command::new(&server.prog).args(&server.args).spawn().expect("python3 runs");
    // The agent is still starting.
    let socket = Function { socket: path.clone(), timeout: TIMEOUT, ..Function::default() };
    assert_eq!(info(&socket).await.expect("it responds").wants, EdgeKind::Batch);
    for _ in 0..2 {
        let (mut agent, input) = Agent::start(&socket, &Init::default(), None).await.expect("it starts");
        send(&input, &batch(1, 2)).await;
        drop(input);
        assert_eq!(rest(&mut agent).await.len(), 3);
    }
    let (mut agent, input) = Agent::start(&socket, &Init::default(), None).await.expect("it starts");
    server.kill().expect("it runs");
    server.wait().expect("it ends");
    let error = agent.next().await.expect_err("the connection is lost");
    assert!(error.is_retryable(), "{error}");
    drop(input);

    let nobody = Function { timeout: Duration::from_millis(50), ..socket };
    let error = info(&nobody).await.expect_err("nobody listens");
    assert!(error.is_retryable() && error.to_string().contains(&path), "{error}");
}
