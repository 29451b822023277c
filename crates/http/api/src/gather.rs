//! The statistics of a member in Kapacitor's form: objects with a name, tags and values.

use engine::inputs::InputView;
use engine::status::{ClusterStatus, MemberStatus, Role, State};
use engine::task_stats::Ingress;
use engine::{Engine, TaskView};
use inputs::{Lines, Series};
use pipeline::Task;
use serde_json::{Map, Value, json};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::atomic::Ordering::Relaxed;
use uuid::Uuid;

/// The mean time that a node takes for a message, in nanoseconds.
const EXEC_TIME: &str = "avg_exec_time_ns";

pub struct Stat {
    name: &'static str,
    tags: Vec<(&'static str, String)>,
    values: Map<String, Value>,
}

impl Stat {
    pub fn new(name: &'static str, tags: impl IntoIterator<Item = (&'static str, String)>) -> Stat {
        Stat { name, tags: tags.into_iter().collect(), values: Map::new() }
    }

    pub fn with(mut self, name: &str, value: impl Into<Value>) -> Stat {
        self.values.insert(name.to_owned(), value.into());
        self
    }

    /// A UUID that stays the same as long as name and tags do.
    pub fn key(&self) -> String {
        let half = |salt: u8| {
            let mut hasher = DefaultHasher::new();
            (salt, self.name, &self.tags).hash(&mut hasher);
            hasher.finish()
        };
        Uuid::from_u64_pair(half(0), half(1)).to_string()
    }

    /// Its tags and those of the member.
    fn all_tags<'s>(&'s self, server: &'s pipeline::Server) -> impl Iterator<Item = (&'static str, &'s str)> {
        let own = [
            ("cluster_id", &*server.cluster_id),
            ("server_id", &*server.server_id),
            ("host", &*server.hostname),
        ];
        self.tags.iter().map(|(key, value)| (*key, &**value)).chain(own)
    }

    /// The form in `/debug/vars`, where a node's mean time is a string.
    pub fn json(mut self, server: &pipeline::Server) -> Value {
        if let Some(time) = self.values.get_mut(EXEC_TIME) {
            *time = gofmt::duration(time.as_i64().unwrap_or(i64::MAX)).into();
        }
        let tags: Map<String, Value> =
            self.all_tags(server).map(|(key, value)| (key.to_owned(), json!(value))).collect();
        json!({"name": self.name, "tags": tags, "values": self.values})
    }

    /// Writes it as a point.
    pub fn write(
        &self,
        server: &pipeline::Server,
        time: i64,
        lines: &mut Lines<'_>,
    ) -> Result<(), inputs::Error> {
        let mut series = Series::new(self.name);
        for (key, value) in self.all_tags(server) {
            series.tag(key, value)?;
        }

        let number = |value: &Value| {
            let float = || value.as_f64().map(inputs::Value::Float);
            value.as_i64().map(inputs::Value::Int).or_else(float)
        };
        let fields = self.values.iter().filter_map(|(name, value)| Some((&**name, number(value)?)));
        lines.point(&mut series, &fields.collect::<Vec<_>>(), Some(time))
    }
}

pub fn all(engine: &Engine, inputs: &[InputView], tasks: &[TaskView], accepted: Vec<Ingress>) -> Vec<Stat> {
    let mut stats = ingress(accepted);
    for (name, topic) in engine.catalog().topics() {
        stats.push(Stat::new("topics", [("id", name.to_string())]).with("collected", topic.collected()));
    }

    for view in tasks {
        let Some(task) = &view.running else { continue };
        edges(&mut stats, view, task);
        nodes(&mut stats, view, task);
    }

    stats.extend(inputs.iter().map(input));
    stats.extend(cluster(&engine.local_status()));
    stats
}

/// The membership statistics of Kapacitor Enterprise, and Farad's own. `None` for a standalone server.
fn cluster(status: &ClusterStatus) -> Option<Stat> {
    if status.state == State::Standalone {
        return None;
    }

    let gossip = status.gossip.clone().unwrap_or_default();
    let refused: u64 = gossip.rejected.values().sum();
    let members = |wanted: MemberStatus| status.members.iter().filter(|m| m.status == wanted).count();
    let leads = status.shards.iter().filter(|shard| shard.group.role == Role::Leader).count();

    let stat = Stat::new("cluster", [])
        .with("dropped_member_events", refused)
        // Only membership is gossiped, so there are no user events to drop.
        .with("dropped_user_events", 0)
        .with("control_leader", i32::from(status.control.role == Role::Leader))
        .with("control_term", status.control.term)
        .with("control_applied_index", status.control.applied)
        .with("members_alive", members(MemberStatus::Alive))
        .with("members_down", members(MemberStatus::Down))
        .with("shards_led", leads)
        .with("gossip_packets_in", gossip.packets_in)
        .with("gossip_packets_out", gossip.packets_out);

    let refused = status.rpc.iter().flat_map(|rpc| rpc.rejected.values()).sum::<u64>();
    Some(stat.with("rpc_rejected", refused))
}

fn ingress(accepted: Vec<Ingress>) -> Vec<Stat> {
    let mut total = 0;
    let mut stats = Vec::new();
    for ingress in accepted {
        total += ingress.points;
        let tags = [
            ("task_master", "main".to_owned()),
            ("database", ingress.db),
            ("retention_policy", ingress.rp),
            ("measurement", ingress.measurement),
        ];
        stats.push(Stat::new("ingress", tags).with("points_received", ingress.points));
    }

    stats.push(edge("task_master:main", "write_points", "stream", "stream", total));
    stats
}

/// Counters of an input beside `/write`, with the names that Kapacitor has for `udp`.
fn input(input: &InputView) -> Stat {
    let [overflowed, dropped, unreadable, unwritten, without_memory, infinite] =
        input.lost.map(|(_, count)| count);
    let tags = [("bind", input.address.clone()), ("protocol", input.protocol.to_owned())];
    Stat::new(input.kind, tags)
        .with("points_rx", input.points)
        .with("points_parse_fail", unreadable + infinite)
        .with("tx_fail", overflowed + dropped + unwritten + without_memory)
}

/// Edges do not queue: every message is emitted as soon as it is collected.
fn edge(task: &str, parent: &str, child: &str, kind: &str, messages: u64) -> Stat {
    let tags = [("task", task), ("parent", parent), ("child", child), ("type", kind)];
    let tags = tags.map(|(key, value)| (key, value.to_owned()));
    Stat::new("edges", tags).with("collected", messages).with("emitted", messages)
}

fn edges(stats: &mut Vec<Stat>, view: &TaskView, task: &Task) {
    let graph = &task.graph;
    if let (Some(source), Some(name)) = (graph.nodes.first(), task.names.first()) {
        let collected = view.stats(task, 0).collected.get();
        stats.push(edge(&task.id, source.provides.name(), name, source.provides.name(), collected));
    }

    for (number, node) in graph.nodes.iter().enumerate() {
        let messages = view.stats(task, number).emitted.get();
        for &child in &node.children {
            stats.push(edge(
                &task.id,
                &task.names[number],
                &task.names[child],
                node.provides.name(),
                messages,
            ));
        }
    }
}

fn nodes(stats: &mut Vec<Stat>, view: &TaskView, task: &Task) {
    for (number, node) in task.graph.nodes.iter().enumerate() {
        let counted = view.stats(task, number);
        let tags = [
            ("task", task.id.to_string()),
            ("node", task.names[number].to_string()),
            ("type", node.provides.name().to_owned()),
            ("kind", node.stem().to_owned()),
        ];

        let mut stat = Stat::new("nodes", tags)
            .with(EXEC_TIME, counted.avg_exec_ns())
            .with("errors", counted.errors.load(Relaxed))
            .with("working_cardinality", counted.working_cardinality());

        for (name, counter) in node.kind.counters.iter().zip(&counted.counters) {
            stat = stat.with(name, counter.load(Relaxed));
        }
        stats.push(stat);
    }
}
