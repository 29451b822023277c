//! A small server that observes one task in any number of shards, without log, threads or clock. It routes
//! and numbers series as the engine does, and passes entries through the codec, as the log would.

use crate::observed::{Moment, NodeErrors, Observation, endpoint_json};
use crate::routes::{DBRP, Routes};
use crate::store::Store;
use crate::{agent, influx};
use alerting::Alerting;
use jiff::tz::TimeZone;
use line::{Builder, Limits, Parser, Precision, SeriesIndex};
use model::codec::{self, Decoder};
use model::{Entry, Event, Level, Name, SourceRun, Time};
use pipeline::checkpoint::SavedTask;
use pipeline::compile::{CompiledScript, compile_with};
use pipeline::endpoint::EndpointRow;
use pipeline::memory::Limit;
use pipeline::node::{Call, Log, NodeResponse, Request};
use pipeline::nodes::autoscale;
use pipeline::nodes::deadman;
use pipeline::nodes::http_post::{Endpoint, encode_response};
use pipeline::nodes::sideload::Content;
use pipeline::reload::{kept_nodes, kept_placement};
use pipeline::task::{AlertTopics, RestoredLevels};
use pipeline::{Effects, Shard, Task};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use tick::Mode;

/// Wall clock at the start. Only ticks move it, so that the results do not depend on the number of writes.
pub const CLOCK: Time = 1_700_000_000_000_000_000;

pub const TASK: &str = "T";

/// Maximum number of ticks in one move of the clock.
const TICKS_MAX: usize = 100_000;

/// The messages are for authors of cases and nodes.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("write {write} is refused: {why}")]
    Input {
        /// Counted from 1.
        write: u64,
        why: String,
    },
    #[error(transparent)]
    Directive(#[from] crate::steps::DirectiveError),
    #[error("no call of {node} waits for a response")]
    NoCall { node: String },
    #[error("the response to {node} cannot be read: {why}")]
    Response { node: String, why: String },
    #[error("the source of {node} cannot be read: {why}")]
    Source { node: String, why: String },
    #[error("an edited script is refused: {0}")]
    Script(String),
    /// A bug of a node.
    #[error("a node wants more than {TICKS_MAX} ticks up to {after} ns after the start")]
    Ticks { after: Time },
    #[error("an entry cannot be read back: {0}")]
    Codec(#[from] codec::CodecError),
    #[error("a checkpoint does not load: {0}")]
    Checkpoint(#[from] pipeline::checkpoint::Error),
    /// A bug of a node.
    #[error("the task failed in entry {entry}: {why}")]
    Failed {
        /// Counted from 1. Writes, ticks and responses count.
        entry: u64,
        why: String,
    },
}

/// Compiles a script as the server does, with all alert handlers and some user-defined functions.
pub fn compile(script: &str) -> Result<CompiledScript, String> {
    let describe = |diagnostic: tick::Diagnostic| diagnostic.one_line(script);
    let program = tick::parse(script).map_err(describe)?;
    let deadman = deadman::Settings::default();
    let handlers = handler::inline_kinds();
    let task_type = tick::task_type(&program).map_err(describe)?;
    let vars = BTreeMap::new();
    let functions = agent::functions();
    compile_with(&program, task_type, &vars, Mode::Task, &deadman, &handlers, &functions).map_err(describe)
}

/// Builds the task of a script. The error is the text that a user would see.
pub fn build(script: &str, shards: u32) -> Result<Arc<Task>, String> {
    build_new(TASK, script, shards, None)
}

fn build_new(id: &str, script: &str, shards: u32, locality: Option<&Name>) -> Result<Arc<Task>, String> {
    let mut task = build_with(id, script, shards, locality)?;
    task.placement = task.ordered_placement();
    Ok(Arc::new(task))
}

/// Builds the task that replaces `old`.
fn build_successor(old: &Task, script: &str, shards: u32) -> Result<Arc<Task>, String> {
    let mut task = build_with(&old.id, script, shards, old.locality())?;
    task.placement = kept_placement(old, &task).unwrap_or_else(|| task.ordered_placement());
    Ok(Arc::new(task))
}

fn build_with(id: &str, script: &str, shards: u32, locality: Option<&Name>) -> Result<Task, String> {
    let compiled = compile(script)?;
    let facts = pipeline::Server {
        hostname: "host".into(),
        cluster_id: "cluster".into(),
        server_id: "server".into(),
        task_master: "main".into(),
        endpoints: endpoints(),
        ..pipeline::Server::default()
    };

    let dbrps = vec![(DBRP.0.into(), DBRP.1.into())];
    let mut task = Task::build(id.into(), dbrps, compiled.graph, &facts, shards as usize)?;
    task.set_locality(locality.cloned());
    Ok(task)
}

/// The `[[httppost]]` endpoints of the configuration: `plain`, and `shaped` with all settings.
fn endpoints() -> BTreeMap<String, Endpoint> {
    let plain = Endpoint { url: "http://plain/".into(), ..Endpoint::default() };
    let shaped = Endpoint {
        url: "http://{{.Tags.h}}/{{.Name}}".into(),
        headers: BTreeMap::from([("X-From".into(), "conf".into())]),
        username: "user".into(),
        password: "word".into(),
        row_template: Some("{{.Name}} {{range .Values}}{{.time}}={{.v}};{{end}}".into()),
    };
    BTreeMap::from([("plain".into(), plain), ("shaped".into(), shaped)])
}

pub struct Server {
    script: String,
    task: Arc<Task>,
    shards: Vec<ShardSlot>,
    routes: Routes,
    index: SeriesIndex,
    builder: Builder,
    writes: u64,
    /// Number of the last entry.
    entry: u64,
    clock: Time,
    /// Ordinal of the next point. Counts on from write to write, as if they were one.
    ordinal: u32,
    topics: Alerting,
    seen: Results,
    memory: Option<Limit>,
}

/// A shard, the decoder of its entries and its checkpoint.
struct ShardSlot {
    shard: Shard,
    decoder: Decoder,
    store: Store,
}

/// The results so far.
#[derive(Default)]
struct Results {
    events: Vec<String>,
    logs: Vec<String>,
    calls: Vec<String>,
    writes: Vec<String>,
    moments: Vec<Moment>,
    kept: Vec<String>,
    /// Calls that wait for a response, in order.
    pending_calls: Vec<Call>,
    /// The bodies of the endpoints when the task ended.
    last_shown: Option<Vec<(String, String)>>,
    first_errors: HashMap<Name, String>,
    /// Errors, messages in and messages out of each node, from before the last load.
    before: Vec<[u64; 3]>,
}

impl Server {
    /// Starts the task of a script. The error is the text that a user would see.
    pub fn start(script: &str, shards: u32) -> Result<Server, String> {
        Server::start_bounded(script, shards, None)
    }

    /// Like [`Self::start`], with a memory limit for the task in each shard.
    pub fn start_bounded(script: &str, shards: u32, memory: Option<Limit>) -> Result<Server, String> {
        Ok(Server::start_task(script, build(script, shards)?, shards, memory))
    }

    /// Like [`Self::start`], with a tag that the placement prefers.
    pub fn start_local(script: &str, shards: u32, locality: Option<&str>) -> Result<Server, String> {
        let task = build_new(TASK, script, shards, locality.map(Name::from).as_ref())?;
        Ok(Server::start_task(script, task, shards, None))
    }

    fn start_task(script: &str, task: Arc<Task>, shards: u32, memory: Option<Limit>) -> Server {
        let start_shard = |number| {
            let mut shard = empty(number, shards).with_memory(memory);
            shard.start(task.clone(), script.as_bytes().into(), RestoredLevels::default());
            ShardSlot { shard, decoder: Decoder::new(), store: Store::default() }
        };

        Server {
            script: script.to_owned(),
            shards: (0..shards).map(start_shard).collect(),
            routes: Routes::new(task.clone(), shards),
            index: SeriesIndex::default(),
            builder: Builder::new(),
            writes: 0,
            entry: 0,
            clock: CLOCK,
            ordinal: 0,
            topics: Alerting::default(),
            seen: Results { before: vec![[0; 3]; task.names.len()], ..Results::default() },
            task,
            memory,
        }
    }

    pub fn task(&self) -> &Arc<Task> {
        &self.task
    }

    /// Takes one write, which becomes one entry for each shard that it has points for. Due ticks run first.
    pub fn write(&mut self, text: &[u8]) -> Result<(), Error> {
        self.run_due(self.clock)?;
        let clock = self.clock;
        self.writes += 1;

        let mut parser = Parser::new(Precision::Nano, clock, Limits::default());
        parser.feed(text, &mut self.index, &mut self.routes, &mut self.builder);
        parser
            .finish(&mut self.index, &mut self.routes, &mut self.builder)
            .map_err(|error| Error::Input { write: self.writes, why: error.to_string() })?;
        self.entry += 1;

        let first = self.ordinal;
        for (lane, mut runs) in self.builder.take() {
            for ordinal in runs.iter_mut().flat_map(|run| &mut run.ordinals) {
                *ordinal += first;
                self.ordinal = self.ordinal.max(*ordinal + 1);
            }
            self.apply(lane as usize, clock, runs)?;
        }
        Ok(())
    }

    fn apply(&mut self, at: usize, clock: Time, runs: Vec<SourceRun>) -> Result<(), Error> {
        let directory = &mut self.routes.directories[at];
        let new_series = std::mem::take(&mut directory.unlogged);
        let first_series = directory.logged;
        directory.logged += new_series.len() as u32;

        let mut bytes = Vec::new();
        codec::encode(&Entry { clock, first_series, new_series, runs, named: Vec::new() }, &mut bytes);
        let slot = &mut self.shards[at];
        let entry = slot.decoder.decode(&bytes, slot.shard.series().len())?;
        let mut effects = Effects::default();
        slot.shard.apply(self.entry, entry, &mut effects);
        self.take(at, effects)
    }

    /// Frees the series of the router and of all shards.
    pub fn free_series(&mut self) {
        self.index.clear();
        self.routes.directories.fill_with(Default::default);
        for slot in self.shards.iter_mut() {
            slot.shard.free_series();
        }
    }

    /// Moves the clock to `after` nanoseconds after the start. Shards get the ticks that are due on
    /// the way, in order of time.
    pub fn tick(&mut self, after: Time) -> Result<(), Error> {
        let to = CLOCK.saturating_add(after);
        self.run_due(to)?;
        self.clock = self.clock.max(to);
        Ok(())
    }

    fn run_due(&mut self, to: Time) -> Result<(), Error> {
        for _ in 0..TICKS_MAX {
            let due = self.shards.iter().map(|slot| slot.shard.due()).min().unwrap_or(Time::MAX);
            if due > to {
                return Ok(());
            }

            self.clock = self.clock.max(due);
            let clock = self.clock;
            self.moment(|shard, entry, effects| {
                if shard.due() <= clock {
                    shard.tick(entry, clock, None, effects);
                }
            })?;
        }

        Err(Error::Ticks { after: to - CLOCK })
    }

    pub fn stop(&mut self) -> Result<(), Error> {
        self.run_due(self.clock)?;
        self.seen.last_shown = Some(self.endpoints());
        let clock = self.clock;
        self.moment(|shard, entry, effects| shard.finish(entry, clock, TASK, effects))
    }

    /// Responds to the oldest pending call of a node.
    pub fn respond(&mut self, node: &str, status: u16, body: &[u8]) -> Result<(), Error> {
        self.run_due(self.clock)?;
        let call = self.seen.pending_calls.iter().position(|call| *call.node == *node);
        let call = call.ok_or_else(|| Error::NoCall { node: node.to_owned() })?;
        let pending = &self.seen.pending_calls[call];
        let unreadable = |why| Error::Response { node: node.to_owned(), why };

        let (last, bytes) = match &pending.request {
            Request::Post { .. } => (true, encode_response(status, body)),
            Request::Influx { what, .. } => {
                influx::encode_response(what, status, body).map_err(unreadable)?
            }
            Request::Agent { .. } => agent::encode_response(body).map_err(unreadable)?,
            Request::Rules(_) => return Err(unreadable("cases have no rule groups".to_owned())),
            Request::Census => return Err(unreadable("cases divide no deadman".to_owned())),
            Request::Scale { .. } => {
                let text = String::from_utf8_lossy(body).into_owned();
                (true, autoscale::encode_response(&text.parse().map_err(|_| text)))
            }
        };
        let call = if last { self.seen.pending_calls.remove(call) } else { pending.clone() };
        let id = (call.identity.index, call.identity.sequence);
        let response = NodeResponse { task: call.task, node: call.node, call: id, last, bytes };

        self.entry += 1;
        let at = call.identity.shard as usize;
        let mut effects = Effects::default();
        self.shards[at].shard.apply_response(self.entry, self.clock, &response, &mut effects);
        self.take(at, effects)
    }

    /// Gives a sideload node new content of its source: a JSON object of places with values.
    pub fn source(&mut self, node: &str, json: &str) -> Result<(), Error> {
        self.run_due(self.clock)?;
        let wrong = |why: String| Error::Source { node: node.to_owned(), why };
        let sideload = self.task.sideloads.iter().find(|sideload| *sideload.node == *node);
        let sideload = sideload.ok_or_else(|| wrong("it is no sideload node".into()))?;
        let content = Content::of_places(json.as_bytes(), &sideload.keys).map_err(wrong)?;
        let task = TASK.into();
        let node = sideload.node.clone();
        let response = NodeResponse { task, node, call: (0, 0), last: true, bytes: content.encode() };
        let clock = self.clock;
        self.moment(|shard, entry, effects| shard.apply_response(entry, clock, &response, effects))
    }

    /// Runs something in every shard at the same time.
    fn moment(&mut self, mut run: impl FnMut(&mut Shard, u64, &mut Effects)) -> Result<(), Error> {
        self.entry += 1;
        let before = self.seen.lens();
        for at in 0..self.shards.len() {
            let mut effects = Effects::default();
            run(&mut self.shards[at].shard, self.entry, &mut effects);
            self.take(at, effects)?;
        }

        let after = self.seen.lens();
        if after != before {
            let range = |list: usize| before[list]..after[list];
            let events = range(0);
            let logs = range(1);
            let calls = range(2);
            let writes = range(3);
            self.seen.moments.push(Moment { events, logs, calls, writes });
        }
        Ok(())
    }

    fn take(&mut self, at: usize, mut effects: Effects) -> Result<(), Error> {
        if let Some((_, failure)) = self.shards[at].shard.failures().next() {
            return Err(Error::Failed { entry: self.entry, why: failure.why.clone() });
        }

        effects.events.retain(|event| *event.task == *TASK);
        effects.logs.retain(|log| *log.task == *TASK);
        effects.calls.retain(|call| *call.task == *TASK);
        effects.writes.retain(|write| *write.task == *TASK);

        for event in &effects.events {
            self.seen.events.extend(event_json(&mut self.topics, event, self.clock));
        }

        for log in effects.logs {
            let message = log.text();
            let Log { level, node, points, .. } = log;
            if points > 0 {
                self.seen.first_errors.entry(node).or_insert(message);
            } else {
                self.seen.logs.push(format!("{node} {level:?} {message}"));
            }
        }

        for call in effects.calls {
            self.seen.calls.extend(call_lines(&call));
            if call.answered {
                self.seen.pending_calls.push(call);
            }
        }

        for write in effects.writes {
            let lines = String::from_utf8_lossy(&write.lines).into_owned();
            let named = |line| format!("{} {} {} {line}", write.node, write.db, write.rp);
            self.seen.writes.extend(lines.lines().map(named));
        }
        Ok(())
    }

    /// Continues the task with another script.
    pub fn edit(&mut self, script: &str) -> Result<(), Error> {
        self.run_due(self.clock)?;
        let task = build_successor(&self.task, script, self.shards()).map_err(Error::Script)?;
        let kept = kept_nodes(&self.task, &task);
        let line = |(name, from): (&Name, &Option<usize>)| match from {
            Some(from) => format!("{name} was {}", self.task.names[*from]),
            None => format!("{name} is new"),
        };
        self.seen.kept.extend(task.names.iter().zip(&kept).map(line));

        let before = |from: &Option<usize>| from.map_or([0; 3], |from| self.seen.before[from]);
        self.seen.before = kept.iter().map(before).collect();
        self.script = script.to_owned();
        self.replace(task)
    }

    /// Stops the task and starts it with empty state.
    pub fn start_again(&mut self) {
        for slot in &mut self.shards {
            slot.shard.start(self.task.clone(), self.script.as_bytes().into(), RestoredLevels::default());
        }
    }

    /// Starts or edits another task in the same shards. Its results are not observed.
    pub fn set_neighbor(&mut self, id: &str, script: &str) -> Result<(), Error> {
        let built = match self.routes.neighbors.get(id) {
            Some(old) => build_successor(old, script, self.shards()),
            None => build_new(id, script, self.shards(), self.task.locality()),
        };
        let task = built.map_err(Error::Script)?;
        let clock = self.clock;

        self.index.clear();
        self.routes.neighbors.insert(id.into(), task.clone());
        self.moment(|shard, entry, effects| {
            shard.reload(
                (entry, clock),
                task.clone(),
                script.as_bytes().into(),
                RestoredLevels::default(),
                effects,
            );
        })
    }

    /// Starts the task again with the same script, which must not change anything. A task that was stopped stays
    /// stopped.
    pub fn reload(&mut self) -> Result<(), Error> {
        if self.seen.last_shown.is_some() {
            return Ok(());
        }
        let task = build_successor(&self.task, &self.script, self.shards()).expect("it was built before");
        self.replace(task)
    }

    fn replace(&mut self, task: Arc<Task>) -> Result<(), Error> {
        let clock = self.clock;
        let restored = self.restored(&task);
        let definition: Arc<[u8]> = self.script.as_bytes().into();
        self.moment(|shard, entry, effects| {
            shard.reload((entry, clock), task.clone(), definition.clone(), restored.clone(), effects);
        })?;
        self.index.clear();
        self.routes.task = task.clone();
        self.task = task;
        Ok(())
    }

    /// The levels that the alerts of a task find in their topics.
    fn restored(&self, task: &Task) -> RestoredLevels {
        let of_alert = |alert: &AlertTopics| {
            let topics = [&alert.named, &alert.anonymous].into_iter().flatten();
            let events =
                topics.filter_map(|name| self.topics.topics.get(name)).flat_map(|t| t.events(Level::Info));
            let events = events.map(|state| (state.id.clone(), (state.level, state.time)));
            (alert.node.clone(), events.collect())
        };
        RestoredLevels(task.alerts.iter().map(of_alert).collect())
    }

    /// Moves the state to another number of shards, unless a call is unanswered or the case counts on one shard's buffer.
    pub fn reshard(&mut self, count: u32) -> Result<(), Error> {
        self.run_due(self.clock)?;
        if !self.seen.pending_calls.is_empty() || self.script.contains(".buffer(") {
            return Ok(());
        }

        let mut moved: Vec<Shard> = (0..count).map(|number| empty(number, count)).collect();
        for slot in self.shards.drain(..) {
            assert!(slot.shard.move_into(&mut moved, self.clock).is_empty(), "all shards have the same run");
        }

        let with_store = |shard| ShardSlot { shard, decoder: Decoder::new(), store: Store::default() };
        self.shards.extend(moved.into_iter().map(with_store));
        self.routes.directories.resize_with(count as usize, Default::default);
        self.free_series();
        self.restart()
    }

    pub fn shards(&self) -> u32 {
        self.shards.len() as u32
    }

    /// Builds the task again, and continues from a checkpoint.
    pub fn restart(&mut self) -> Result<(), Error> {
        self.seen.before = node_counts(&self.task, &self.seen.before);
        self.task = build_successor(&self.task, &self.script, self.shards()).expect("it was built before");
        self.routes.task = self.task.clone();
        self.save_and_load()
    }

    /// Saves every shard and replaces it by a new one that loads the checkpoint.
    pub fn save_and_load(&mut self) -> Result<(), Error> {
        let count = self.shards();
        for (number, slot) in self.shards.iter_mut().enumerate() {
            slot.shard.save(&mut slot.store);
            slot.shard = empty(number as u32, count).with_memory(self.memory);
            let mut again = |saved: &SavedTask| {
                if let Some(neighbor) = self.routes.neighbors.get(&saved.id) {
                    return Some(neighbor.clone());
                }
                assert_eq!(
                    *saved.definition,
                    *self.script.as_bytes(),
                    "a checkpoint keeps a definition as it is"
                );
                Some(self.task.clone())
            };
            slot.shard.load(&slot.store, &mut again)?;
        }
        Ok(())
    }

    /// The results so far.
    pub fn observe(&self) -> Observation {
        let counts = node_counts(&self.task, &self.seen.before);
        let named = || self.task.names.iter().zip(&counts);
        let failing =
            named().filter(|(_, [errors, ..])| *errors > 0).map(|(name, [errors, ..])| NodeErrors {
                node: name.to_string(),
                count: *errors,
                first: self.seen.first_errors.get(name).cloned().unwrap_or_default(),
            });

        Observation {
            error: None,
            outputs: self.seen.last_shown.clone().unwrap_or_else(|| self.endpoints()),
            events: self.seen.events.clone(),
            logs: self.seen.logs.clone(),
            calls: self.seen.calls.clone(),
            writes: self.seen.writes.clone(),
            kept: self.seen.kept.clone(),
            errors: failing.collect(),
            traffic: named()
                .map(|(name, [_, collected, emitted])| (name.to_string(), *collected, *emitted))
                .collect(),
            alert_nodes: self.task.alerts.len(),
            moments: self.seen.moments.clone(),
        }
    }

    fn endpoints(&self) -> Vec<(String, String)> {
        let endpoints = self.task.endpoints.iter();
        endpoints.map(|(name, node)| (name.clone(), self.endpoint(*node))).collect()
    }

    fn endpoint(&self, node: usize) -> String {
        let shown = self.shards.iter().filter_map(|slot| slot.shard.show(TASK, node));
        let mut shown: Vec<EndpointRow> = shown.flatten().collect();
        // Groups that ticks made in one moment have no order among shards.
        shown.sort_by_cached_key(|shown| (shown.since, endpoint_json(std::slice::from_ref(&shown.row))));
        let rows: Vec<_> = shown.into_iter().map(|shown| shown.row).collect();
        endpoint_json(&rows)
    }
}

fn empty(number: u32, shards: u32) -> Shard {
    Shard::new(number, shards, TimeZone::UTC, None)
}

impl Results {
    fn lens(&self) -> [usize; 4] {
        [self.events.len(), self.logs.len(), self.calls.len(), self.writes.len()]
    }
}

/// A call as lines: node, method, URL, headers, body, or the request to InfluxDB.
fn call_lines(call: &Call) -> Vec<String> {
    let named = |lines: Vec<String>| lines.into_iter().map(|line| format!("{} {line}", call.node)).collect();
    let (url, headers, basic, body) = match &call.request {
        Request::Post { url, headers, basic, body, .. } => (url, headers, basic, body),
        Request::Influx { cluster, what } => return named(influx::lines(cluster, what)),
        Request::Agent { function, what } => return named(agent::lines(function, what)),
        Request::Rules(request) => return named(vec![format!("{request:?}")]),
        Request::Census => return named(vec!["census".to_owned()]),
        Request::Scale { resource, change } => {
            let to = format!("{}/{resource}", resource.platform.section());
            let change = change.as_ref();
            return named(vec![match change {
                Some((old, new)) => format!("scale {to} {old} -> {new}"),
                None => format!("count {to}"),
            }]);
        }
    };
    let mut with: Vec<String> = headers.iter().map(|(name, value)| format!("{name}: {value}")).collect();
    with.extend(basic.iter().map(|(user, password)| format!("Basic {user}:{password}")));

    let with = if with.is_empty() { String::new() } else { format!(" [{}]", with.join(", ")) };
    let body = String::from_utf8_lossy(body);
    vec![format!("{} POST {url}{with} {}", call.node, body.trim_end()).trim_end().to_owned()]
}

/// The JSON that a handler of the event's first topic would get. `None` if the event is inhibited
/// or is no alert.
fn event_json(topics: &mut Alerting, event: &Event, now: Time) -> Option<String> {
    if let Some(topic) = event.topics.first().filter(|topic| topics.handlers(topic).is_empty()) {
        topics.open_topic(
            topic,
            vec![alert_types::Handler::load(alert_types::HandlerSpec::new(
                "observer",
                "log",
                Default::default(),
            ))],
        );
    }

    let mut published = topics.publish(
        alerting::Order::Shard,
        &[Arc::new(event.clone())],
        alerting::ApplyContext { now, limits: Default::default() },
    );
    topics.delivered(&Vec::from_iter(published.deliveries.iter().map(|delivery| delivery.id)), 0, now);

    let decision = published.decisions.remove(0);
    if !matches!(decision.reason, alerting::Disposition::Accepted | alerting::Disposition::NoTopic) {
        return None;
    }

    // The observer gets no change to the level that it already has.
    let undelivered = if decision.topics.is_empty() { event.previous_level } else { event.state.level };
    let previous = published.deliveries.first().map_or(undelivered, |delivery| delivery.previous_level);
    Some(String::from_utf8(alert_types::event_json(event, previous)).expect("the JSON writer writes text"))
}

fn node_counts(task: &Task, before: &[[u64; 3]]) -> Vec<[u64; 3]> {
    let of_node = |(node, before): (usize, &[u64; 3])| {
        let stats = task.stats(node);
        let now = [stats.errors.load(Relaxed), stats.collected.get(), stats.emitted.get()];
        [0, 1, 2].map(|i| before[i] + now[i])
    };
    before.iter().enumerate().map(of_node).collect()
}
