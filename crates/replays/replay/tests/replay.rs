//! Tasks over recordings: the results, the clock, and what is sent.

use alert_types::Delivery;
use alerting::Alerting;
use jiff::tz::TimeZone;
use model::units::SECOND;
use model::{Name, Time, Value};
use pipeline::compile::compile_with;
use pipeline::edge::EdgeKind;
use pipeline::node::{Call, Log, NodeResponse, Request, ToAgent, Write};
use pipeline::nodes::deadman;
use pipeline::nodes::udf::data::{Data, Functions, Info};
use pipeline::nodes::udf::response::{End, Part};
use pipeline::task::{RestoredLevels, Task};
use pipeline::{Server, Shard};
use recording::{BatchHead, BatchPoint, BatchWriter, QueryReader, StreamReader, StreamWriter};
use replay::{EffectKind, Error, Player, Recorder, Report, Times, World, play_batches, play_stream};
use std::assert_matches;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

/// Records the requests that it gets.
#[derive(Default)]
struct FakeWorld {
    clocks: Vec<Time>,
    requests: Vec<String>,
    /// Ends the replay when the clock has moved so often.
    patience: Option<usize>,
    agents: BTreeMap<Name, Agent>,
    /// Most bytes of input that an agent had left.
    input_max: usize,
}

/// Sends back each point, and at its end the last one with the number of all.
struct Agent {
    start: Call,
    input: Vec<Data>,
    input_bytes: usize,
    count: i64,
    last: Option<Data>,
}

impl Agent {
    fn respond(&mut self, output: &[Data]) -> NodeResponse {
        let mut part = Part::only(End::Taken(0));
        let Call { identity, task, node, .. } = &self.start;
        part.end = End::Taken(self.input.len() as u64);
        for data in output.iter() {
            data.encode(&mut part.output);
        }
        self.input.clear();
        let call = (identity.index, identity.sequence);
        NodeResponse { task: task.clone(), node: node.clone(), call, last: false, bytes: part.encode() }
    }
}

impl World for FakeWorld {
    fn wait_until(&mut self, clock: Time) -> bool {
        self.clocks.push(clock);
        self.patience.is_none_or(|patience| self.clocks.len() <= patience)
    }

    fn progress(&mut self, done: f64) {
        assert!((0.0..=1.0).contains(&done), "{done}");
    }

    fn log(&mut self, line: &Log) {
        self.requests.push(format!("log {}", line.message));
    }

    fn deliver(&mut self, delivery: Delivery) -> Result<(), String> {
        self.requests.push(format!("{} {}", delivery.handler.kind, delivery.event.state.message));
        Ok(())
    }

    fn call(&mut self, _call: &Call) -> (Vec<u8>, Result<(), String>) {
        self.requests.push("call".to_owned());
        (pipeline::nodes::http_post::encode_response(503, &[]), Err("nobody is there".to_owned()))
    }

    fn write(&mut self, write: &Write) -> Result<(), String> {
        self.requests.push(format!("write {}", write.db));
        Ok(())
    }

    fn call_agent(&mut self, call: Call) {
        let node = call.node.clone();
        match &call.request {
            Request::Agent { what: ToAgent::Start { .. }, .. } => {
                let agent = Agent { start: call, input: Vec::new(), input_bytes: 0, count: 0, last: None };
                assert!(self.agents.insert(node, agent).is_none(), "it is started once");
            }
            Request::Agent { what: ToAgent::Input(data), .. } => {
                let agent = self.agents.get_mut(&node).expect("input comes before the end");
                agent.input.extend(Data::decode_all(data).expect("it reads"));
                agent.input_bytes += data.len();
                self.input_max = self.input_max.max(agent.input_bytes);
            }
            _ => {}
        }
    }

    fn agent_responses(&mut self, input_max: usize) -> Vec<NodeResponse> {
        let busy = self.agents.values_mut().filter(|agent| agent.input_bytes > input_max);
        busy.map(|agent| {
            let output = agent.input.clone();
            agent.input_bytes = 0;
            agent.count += output.len() as i64;
            agent.last = output.last().cloned();
            agent.respond(&output)
        })
        .collect()
    }

    fn end_agent(&mut self, node: &str) -> Option<NodeResponse> {
        let mut agent = self.agents.remove(node)?;
        assert!(agent.input.is_empty(), "it has taken everything");
        let mut last = agent.last.take();
        if let Some(Data::Point(point)) = &mut last {
            point.fields.insert("count".into(), Value::Int(agent.count));
        }
        Some(agent.respond(last.as_slice()))
    }
}

fn task(script: &str) -> Arc<Task> {
    let program = tick::parse(script).expect("a script");
    let kind = tick::task_type(&program).expect("a type");
    let settings = deadman::Settings::default();
    let handlers = handler::inline_kinds();
    let echo = Info { wants: EdgeKind::Stream, provides: EdgeKind::Stream, options: BTreeMap::new() };
    let functions = Functions::from([("echo".to_owned(), Ok(echo))]);
    let compiled =
        compile_with(&program, kind, &BTreeMap::new(), tick::Mode::Task, &settings, &handlers, &functions);

    let server = Server { task_master: "r1".into(), ..Server::default() };
    let dbrps = vec![("db".into(), "rp".into())];
    let graph = compiled.expect("it compiles").graph;
    Arc::new(Task::build("t".into(), dbrps, graph, &server, 1).expect("it builds"))
}

fn player(task: &Arc<Task>, world: FakeWorld, executes: bool, times: Times) -> Player<FakeWorld> {
    let mut shard = Shard::new(0, 1, TimeZone::UTC, None);
    shard.start(task.clone(), Arc::default(), RestoredLevels::default());
    let mut topics = Alerting::default();
    for alert in &task.alerts {
        let handlers = alert.handlers.iter().enumerate().map(|(number, handler)| {
            let id = format!("{}{number}", handler.kind);
            alert_types::Handler::load(alert_types::HandlerSpec::new(
                &id,
                handler.kind,
                handler.options.clone(),
            ))
        });

        if let Some(topic) = &alert.anonymous {
            topics.open_topic(&topic.as_str().into(), handlers.collect());
        }
    }

    Player::new(shard, task.clone(), Recorder::new(world, topics, executes), times)
}

fn record(path: &Path, lines: &[&str]) {
    let mut writer = StreamWriter::create(path).expect("a file");
    for line in lines {
        writer.write("db", "rp", line.as_bytes()).expect("a line");
    }
    writer.finish().expect("it is written");
}

fn messages(report: &Report, kind: EffectKind) -> Vec<&str> {
    report.effects.iter().filter(|effect| effect.kind == kind).map(|effect| effect.text.as_str()).collect()
}

fn replay(script: &str, lines: &[&str], executes: bool, times: Times) -> Recorder<FakeWorld> {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("a.srpl");
    record(&path, lines);
    let mut player = player(&task(script), FakeWorld::default(), executes, times);
    play_stream(StreamReader::open(&path).expect("it opens"), &mut player).expect("it plays");
    player.finish().expect("it ends")
}

const CPU: &str = "stream|from().measurement('cpu')|alert().crit(lambda: \"v\" > 90).stateChangesOnly()
    .log('/tmp/alerts.log').post('http://pager/')";

const POINTS: [&str; 4] = [
    "cpu,host=a v=1 1000000000",
    "mem v=99 2000000000",
    "cpu,host=a v=91 3000000000",
    "cpu,host=a v=5 4000000000",
];

#[test]
fn alerts_are_shown_and_only_logged() {
    let recorder = replay(CPU, &POINTS, false, Times::Recorded);
    assert_eq!(messages(&recorder.report, EffectKind::Alert), ["cpu:nil is CRITICAL", "cpu:nil is OK"]);
    assert_eq!(recorder.world.requests, ["log cpu:nil is CRITICAL", "log cpu:nil is OK"]);
    let first = &recorder.report.effects[0];
    assert_eq!((first.time, first.to.join(" ")), (3 * SECOND, "log post".to_owned()));
    assert_eq!((first.level.as_str(), first.id.as_str()), ("CRITICAL", "cpu:nil"));
}

#[test]
fn a_replay_that_executes_sends_everything() {
    let recorder = replay(CPU, &POINTS, true, Times::Recorded);
    let sent =
        ["log cpu:nil is CRITICAL", "post cpu:nil is CRITICAL", "log cpu:nil is OK", "post cpu:nil is OK"];
    assert_eq!(recorder.world.requests, sent);
}

#[test]
fn the_first_point_is_now() {
    let now = 1_000 * SECOND;
    let recorder = replay(CPU, &POINTS, false, Times::From(now));
    let times: Vec<Time> =
        recorder.report.effects.iter().map(|effect| (effect.time - now) / SECOND).collect();
    assert_eq!(times, [2, 3]);
    assert_eq!(recorder.world.clocks.first(), Some(&now));
}

/// A deadman is quiet while data arrives, and fires when it would have fired live.
#[test]
fn timers_go_by_the_time_of_the_data() {
    let script = "stream|from().measurement('m')|deadman(0.0, 10s)";
    let lines: Vec<String> = [0, 1, 2, 40, 41].iter().map(|at| format!("m v=1 {at}000000000")).collect();
    let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
    let recorder = replay(script, &lines, false, Times::Recorded);
    let levels: Vec<(Time, &str)> =
        recorder.report.effects.iter().map(|effect| (effect.time / SECOND, effect.level.as_str())).collect();
    assert_eq!(levels.first(), Some(&(20, "CRITICAL")), "{levels:?}");
}

/// An agent's output has the time of its input, and its final output is not lost.
#[test]
fn agents_take_part() {
    let script = "stream|from().measurement('m')@echo()|deadman(0.0, 10s)";
    let lines: Vec<String> = [0, 1, 2, 40, 41].iter().map(|at| format!("m v=1 {at}000000000")).collect();
    let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
    let report = replay(script, &lines, false, Times::Recorded).report;
    let levels: Vec<(Time, &str)> =
        report.effects.iter().map(|effect| (effect.time / SECOND, effect.level.as_str())).collect();
    assert_eq!(levels.first(), Some(&(20, "CRITICAL")), "{levels:?}");

    // The union holds its last point until no more data comes.
    let script = "var data = stream|from().measurement('m')
        data|where(lambda: \"v\" < 40)|union(data|where(lambda: \"v\" >= 40))@echo()@echo()
            |alert().crit(lambda: TRUE).message('{{ index .Fields \"count\" }}')";
    let lines = ["m v=1 1000000000", "m v=41 1000000000", "m v=2 2000000000"];
    let report = replay(script, &lines, false, Times::Recorded).report;
    let none = "<no value>";
    assert_eq!(messages(&report, EffectKind::Alert), [none, none, none, "3", "4"]);
}

#[test]
fn agents_are_not_flooded() {
    let text = "x".repeat(10_000);
    let lines: Vec<String> = (0..500).map(|_| format!("m text=\"{text}\" 1")).collect();
    let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
    let recorder = replay("stream|from()@echo()|log()", &lines, false, Times::Recorded);
    assert_eq!(recorder.report.counts, BTreeMap::from([(EffectKind::Log, 501)]));
    assert!((100_000..200_000).contains(&recorder.world.input_max), "{}", recorder.world.input_max);
}

/// Even in a replay that executes, since its data does not reflect the cluster's present state.
#[test]
fn nothing_is_scaled() {
    let script = "stream|from().measurement('m')|k8sAutoscale().resourceName('app').increaseCooldown(10s)
        .replicas(lambda: int(\"v\"))|log()";
    let lines: Vec<String> = [2, 3, 4, 15].iter().map(|at| format!("m v={at} {at}000000000")).collect();
    let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
    for executes in [false, true] {
        let recorder = replay(script, &lines, executes, Times::Recorded);
        assert_eq!(messages(&recorder.report, EffectKind::Scale), ["1 -> 2", "2 -> 15"]);
        let requests = &recorder.world.requests;
        assert!(
            requests.len() == 2 && requests.iter().all(|requests| requests.starts_with("log ")),
            "{requests:?}"
        );
    }
}

#[test]
fn calls_get_responses() {
    let script = "stream|from().measurement('m')|httpPost('http://here/').codeField('code')
        |alert().crit(lambda: \"code\" >= 300).message('{{ index .Fields \"code\" }}')";
    let lines = ["m v=1 1000000000", "m v=2 2000000000"];
    let shown = replay(script, &lines, false, Times::Recorded);
    assert_eq!(shown.report.counts, BTreeMap::from([(EffectKind::Post, 2)]));
    assert!(shown.world.requests.is_empty() && shown.report.failures.is_empty());
    let sent = replay(script, &lines, true, Times::Recorded);
    assert_eq!(messages(&sent.report, EffectKind::Alert), ["503", "503"]);
    assert_eq!(sent.report.failures, BTreeMap::from([("http_post2: nobody is there".to_owned(), 2)]));
}

#[test]
fn points_for_influxdb_and_for_the_server_are_shown() {
    let script = "var data = stream|from().measurement('m')
        data|influxDBOut().database('out').retentionPolicy('a').measurement('n')
        data|kapacitorLoopback().database('back').retentionPolicy('b').measurement('n')
        data|log()";
    let recorder = replay(script, &["m,host=a v=1.5 1000000000"], false, Times::Recorded);
    let report = &recorder.report;
    assert_eq!(messages(report, EffectKind::InfluxDb), ["n,host=a v=1.5 1000000000"]);
    assert_eq!(messages(report, EffectKind::Loopback), ["n,host=a v=1.5 1000000000"]);
    assert_eq!(messages(report, EffectKind::Log).len(), 1);
}

#[test]
fn reports_are_bounded() {
    let lines: Vec<String> = (0..5000).map(|at| format!("m v={at} {at}")).collect();
    let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
    let recorder = replay("stream|from()|log()", &lines, false, Times::Recorded);
    let report = &recorder.report;
    assert_eq!(report.counts, BTreeMap::from([(EffectKind::Log, 5000)]));
    assert!((100..2000).contains(&report.effects.len()), "{}", report.effects.len());
}

#[test]
fn a_replay_can_be_stopped() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("a.srpl");
    record(&path, &POINTS);
    let world = FakeWorld { patience: Some(1), ..FakeWorld::default() };
    let mut player = player(&task(CPU), world, false, Times::Recorded);
    let played = play_stream(StreamReader::open(&path).expect("it opens"), &mut player);
    assert_matches!(played, Err(Error::Stopped));
}

#[test]
fn a_damaged_recording_reports_the_position() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("a.srpl");
    record(&path, &["cpu v=1 1", "cpu v= 2"]);

    let mut player = player(&task(CPU), FakeWorld::default(), false, Times::Recorded);
    let played = play_stream(StreamReader::open(&path).expect("it opens"), &mut player);
    let error = played.expect_err("a point without a value").to_string();
    assert!(
        error.starts_with("the recording has a point that cannot be read: unable to parse 'cpu v= 2'"),
        "{error}"
    );
}

const IDLE: &str =
    "var day = batch|query('SELECT mean(idle) FROM db.rp.cpu').period(10s).every(10s).groupBy('host')
    var week = batch|query('SELECT mean(idle) FROM db.rp.cpu').period(60s).every(60s).groupBy('host')
    day|alert().crit(lambda: \"mean\" < 70).id('day {{ .Group }}')
    week|alert().crit(lambda: \"mean\" < 70).id('week {{ .Group }}')";

/// Writes a batch with one point for each of the times.
fn batch(writer: &mut BatchWriter, query: usize, host: &str, end: Time, points: &[(Time, f64)]) {
    let tags = model::TagSet::new([("host", host)]);
    let head = BatchHead { name: "cpu".into(), tags: tags.clone(), by_name: false, time: Some(end * SECOND) };
    let points = points.iter().map(|(time, mean)| BatchPoint {
        time: time * SECOND,
        tags: tags.clone(),
        fields: vec![(Name::from("mean"), Value::Float(*mean))],
    });
    writer.queries()[query].write(&head, points).expect("a batch");
}

#[test]
fn batches_of_all_queries_come_in_the_order_of_their_times() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("a.brpl");
    let mut writer = BatchWriter::create(&path, 2).expect("a file");
    batch(&mut writer, 0, "a", 10, &[(0, 50.0)]);
    batch(&mut writer, 0, "a", 30, &[(20, 90.0)]);
    batch(&mut writer, 1, "b", 20, &[(0, 40.0)]);
    writer.finish().expect("it is written");

    let now = 5_000 * SECOND;
    let task = task(IDLE);
    let mut player = player(&task, FakeWorld::default(), false, Times::From(now));
    play_batches(QueryReader::open_all(&path).expect("it opens"), &mut player).expect("it plays");

    let recorder = player.finish().expect("it ends");
    let alerts: Vec<(&str, &str)> =
        recorder.report.effects.iter().map(|alert| (alert.id.as_str(), alert.level.as_str())).collect();
    assert_eq!(alerts, [("day host=a", "CRITICAL"), ("week host=b", "CRITICAL"), ("day host=a", "OK")]);

    // The first point is now, and the queries keep their distance.
    let clocks: Vec<Time> = recorder.world.clocks.iter().map(|clock| (clock - now) / SECOND).collect();
    assert_eq!(clocks.last(), Some(&30));

    // The task makes no queries itself.
    assert_eq!(recorder.report.counts.keys().collect::<Vec<_>>(), [&EffectKind::Alert]);
}

#[test]
fn a_task_with_other_queries_is_refused() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("a.brpl");
    BatchWriter::create(&path, 1).expect("a file").finish().expect("it is written");
    let mut player = player(&task(IDLE), FakeWorld::default(), false, Times::Recorded);
    let played = play_batches(QueryReader::open_all(&path).expect("it opens"), &mut player);
    assert_matches!(played, Err(Error::Queries { recorded: 1, wanted: 2 }));
}
