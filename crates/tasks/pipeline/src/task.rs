//! A task that is ready to run: the script's graph with every node built.

use crate::cadence::Cadence;
use crate::edge::EdgeKind;
use crate::fusion::{self, Half};
use crate::graph::Graph;
use crate::group::GroupBy;
use crate::health::Verdict;
use crate::lookback::Lookback;
use crate::memory::Limit;
use crate::node::needs::{Need, PastRuns, Sideload, Source, Target};
use crate::node::{AnyNode, Build, Demand, Server};
use crate::nodes::alert::{Alert, AlertRule};
use crate::nodes::autoscale::Autoscale;
use crate::nodes::query::Query;
use crate::nodes::window::Window;
use crate::partition::Placement;
use crate::stats::NodeStats;
use jiff::tz::TimeZone;
use lambda::RequiredTags;
use model::{Level, Name, Origin, Time};
use prometheus_rules::Rules;
use serde::{Deserialize, Serialize};
use std::any::Any;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

pub use crate::node::needs::{AlertTopics, InlineHandler};
pub use crate::restored::RestoredLevels;
pub use crate::rowwise::compile_lambda;

/// The reason why a task takes no more points in a shard.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Failure {
    pub why: String,
    /// The clock of the entry with which the task failed.
    pub since: Time,
    #[serde(default)]
    pub kind: FailureKind,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum FailureKind {
    /// The task was stopped deliberately, for example at its memory limit.
    #[default]
    Stopped,
    /// A node panicked, which is a bug in Farad.
    Panic,
}

impl Failure {
    pub fn stopped(why: String, since: Time) -> Failure {
        Failure { why, since, kind: FailureKind::Stopped }
    }

    pub(crate) fn panicked(message: &str, since: Time) -> Failure {
        Failure { why: format!("node panicked: {message}"), since, kind: FailureKind::Panic }
    }
}

/// A node that is ready to run.
pub struct Operator {
    pub node: Box<dyn AnyNode>,
    /// Indexes of the nodes that it reads from.
    pub parents: Vec<usize>,
    /// Grouping of the first input.
    pub by_in: GroupBy,
    /// Grouping of the output.
    pub by_out: GroupBy,
    pub stats: Arc<NodeStats>,
    /// Its errors are not logged.
    pub quiet: bool,
    /// Set for the two nodes of a fused pair. The pair itself counts the messages between them.
    pub half: Option<Half>,
}

/// A task that is ready to run in any number of shards.
pub struct Task {
    pub id: Name,
    /// The databases and retention policies that it reads.
    pub dbrps: Vec<(Name, Name)>,
    /// The graph, for DOT and statistics.
    pub graph: Graph,
    pub names: Vec<Name>,
    /// `None` is the source, which does nothing itself.
    pub operators: Vec<Option<Operator>>,
    pub source_stats: Arc<NodeStats>,
    /// The `from` nodes below the source.
    pub sources: Vec<Source>,
    /// For each source, if the task need not see points with other values of these tags.
    pub(crate) required_tags: Option<Vec<RequiredTags>>,
    /// As wide as its nodes allow, unless the run has [a narrower](Task::ordered_placement) or
    /// [a wider one](Task::divided_placement).
    pub placement: Placement,
    /// See [`Task::set_locality`].
    locality: Option<Name>,
    /// Nanoseconds that its groups live after their last point, if its script sets this. 0 means forever.
    pub group_ttl: Option<i64>,
    /// Time zone of its lambdas. `None` means that of the shard.
    pub zone: Option<TimeZone>,
    /// Memory limit in each shard, in bytes. `None` means the limit of the shard.
    pub memory_max: Option<u64>,
    /// HTTP endpoints: name and node.
    pub endpoints: Vec<(String, usize)>,
    pub alerts: Vec<AlertTopics>,
    /// Places in the server itself that its nodes write to.
    pub loopbacks: Vec<Target>,
    /// The queries of a batch task, in order: the node, and its query.
    pub queries: Vec<(Name, Box<dyn PastRuns>)>,
    /// For the task of a Prometheus rule group: the node that evaluates it, and its rules.
    pub rules: Option<(usize, Arc<Rules>)>,
    /// Sources that must be read when it starts.
    pub sideloads: Vec<Sideload>,
    /// Its nodes may make many points of one, so an entry goes through them in small pieces.
    pub multiplies: bool,
    /// Memory that it takes before it has state. 0 if nobody has measured it.
    pub bytes: usize,
    /// The first shard in which it failed, and why.
    failed: Mutex<Option<(u32, Failure)>>,
}

impl Graph {
    /// About how long its slowest alert needs to fire after a start: the window and the pending period.
    pub fn time_to_fire(&self) -> std::time::Duration {
        let mut window = 0;
        let mut pending = 0;
        for (node, parents) in self.nodes.iter().zip(cadences(self)) {
            window = window.max(node.downcast::<Window>().map_or(0, |node| node.period));
            window = window.max(node.downcast::<Query>().map_or(0, |node| node.period));
            if let Some(alert) = node.downcast::<Alert>() {
                window = window.max(Cadence::of(&parents).latency());
                pending = pending.max(alert.pending_period());
            }
        }

        std::time::Duration::from_nanos(window as u64 + pending as u64)
    }
}

impl Task {
    /// Builds a task for `shards` shards. An error is what Kapacitor calls a failure to start: the
    /// task is kept with the error, but does not execute.
    pub fn build(
        id: Name,
        dbrps: Vec<(Name, Name)>,
        mut graph: Graph,
        server: &Server,
        shards: usize,
    ) -> Result<Task, String> {
        let names: Vec<Name> = graph.names().into_iter().map(Name::from).collect();
        check_edges(&graph, &names)?;
        graph.nodes.shrink_to_fit();

        let inputs = groupings(&graph);
        let placement = placement(&id, &graph, &inputs.of_parents, &[]);
        let cadences = cadences(&graph);
        let lookbacks = lookbacks(&graph);
        let mut operators = Vec::with_capacity(graph.nodes.len());
        let mut needs = Vec::new();
        let mut below_stats = vec![false; graph.nodes.len()];

        for (at, node) in graph.nodes.iter().enumerate() {
            let Some(&first) = node.parents.first() else {
                operators.push(None);
                continue;
            };

            below_stats[at] = graph.nodes[first].is_tap() || below_stats[first];
            let cx = Build {
                task: &id,
                name: &names[at],
                edge: graph.nodes[first].provides,
                parents: &inputs.of_parents[at],
                cadences: &cadences[at],
                lookback: &lookbacks[at],
                below_source: node.parents == [0],
                below_stats: below_stats[at],
                demand: &demand(&graph, at),
                server,
                dbrps: &dbrps,
            };

            let of_parent = operators[first].as_ref().map(|operator: &Operator| &operator.stats);
            let fused = of_parent.and_then(|stats| fusion::build(&graph, at, &cx, stats));
            operators.push(Some(Operator {
                half: fused.as_ref().and_then(|_| fusion::half(&graph, at)),
                node: fused.map_or_else(|| node.definition.build(&cx), Ok)?,
                parents: node.parents.clone(),
                by_in: inputs.of_parents[at][0].clone(),
                by_out: inputs.of_output[at].clone(),
                stats: Arc::new(NodeStats {
                    // `groupBy` counts the groups of its output.
                    ungrouped: node.kind.name != "groupBy"
                        && inputs.of_parents[at].iter().all(|by| *by == GroupBy::default()),
                    ..NodeStats::new(node.kind.counters.len(), shards)
                }),
                quiet: node.quiet,
            }));
            needs.extend(node.definition.need(&cx, at)?.map(|need| (at, need)));
        }

        let mut task = Task {
            source_stats: Arc::new(NodeStats::new(0, shards)),
            sources: Vec::new(),
            required_tags: None,
            locality: None,
            group_ttl: None,
            zone: None,
            memory_max: None,
            endpoints: Vec::new(),
            alerts: Vec::new(),
            loopbacks: Vec::new(),
            queries: Vec::new(),
            rules: None,
            sideloads: Vec::new(),
            multiplies: (0..graph.nodes.len()).any(|at| multiplies(&graph, at)),
            bytes: 0,
            failed: Mutex::default(),
            id,
            dbrps,
            graph,
            names,
            operators,
            placement,
        };

        for (at, need) in needs {
            task.add_need(at, need)?;
        }

        task.required_tags = required_tags(&task);
        Ok(task)
    }

    /// Makes the placement [prefer](Placement::preferring) a tag. Must be called before the task runs.
    pub fn set_locality(&mut self, tag: Option<Name>) {
        if let Some(tag) = &tag {
            self.placement = self.placement.clone().preferring(tag);
        }
        self.locality = tag;
    }

    pub fn locality(&self) -> Option<&Name> {
        self.locality.as_ref()
    }

    /// The widest placement that keeps each group in one shard.
    pub(crate) fn group_placement(&self) -> Placement {
        let groupings = groupings(&self.graph);
        let deadmen = self.graph.deadmen().map(|(node, _)| node);
        let divided: Vec<usize> =
            deadmen.filter(|node| is_divisible(&self.graph, &groupings, *node)).collect();

        // A node may compile its lambdas to find out whether it has state.
        tick::re2::sharing(|| placement(&self.id, &self.graph, &groupings.of_parents, &divided))
    }

    /// Like [`Self::ordered_placement`], but a deadman does not confine the task to one shard. That needs cluster version 5, and
    /// a server that responds to [`Request::Census`](crate::node::Request::Census).
    pub fn divided_placement(&self) -> Placement {
        if self.graph.deadmen().next().is_none() {
            return self.ordered_placement();
        }
        self.ordered(self.group_placement())
    }

    /// The placement, narrowed so that groups with the same alert ID share a shard. Events of different shards reach a topic in
    /// any order.
    pub fn ordered_placement(&self) -> Placement {
        self.ordered(self.placement.clone())
    }

    fn ordered(&self, mut placement: Placement) -> Placement {
        for topics in self.alerts.iter().filter(|topics| topics.anonymous.is_some() || topics.named.is_some())
        {
            let Some(at) = self.names.iter().position(|name| **name == *topics.node) else { continue };
            let definition: &dyn Any = &*self.graph.nodes[at].definition;
            if let (Some(alert), Some(operator)) = (definition.downcast_ref::<Alert>(), &self.operators[at]) {
                placement =
                    placement.narrow(&alert.id_tags(&self.id, &operator.by_in), &[]).or_whole(&self.id);
            }
        }

        match &self.locality {
            Some(tag) => placement.preferring(tag),
            None => placement,
        }
    }

    /// The longest lookback of its alerts, and the nanoseconds by which the script can delay one of them.
    pub fn alert_lookback(&self) -> (Lookback, i64) {
        let inputs = lookbacks(&self.graph).into_iter().zip(cadences(&self.graph));
        let mut longest = Lookback::default();
        let mut delay: i64 = 0;
        for (node, (lookback, parents)) in self.graph.nodes.iter().zip(inputs) {
            if node.downcast::<Alert>().is_some() {
                longest = longest.merged(&lookback);
                delay = delay.max(Cadence::of(&parents).latency());
            }
        }
        (longest, delay)
    }

    /// Whether it must learn of gaps in observed time, in a shard with these default lifetimes of groups. That includes a
    /// pending period and what autoscale nodes leave to their next run, although they need no ticks.
    pub fn has_timers(&self, lifetimes: crate::Lifetimes) -> bool {
        let is_timed = |operator: &Operator| AnyNode::states(&*operator.node).due() < Time::MAX;
        let mut alerts = self.graph.nodes.iter().filter_map(|node| node.downcast::<Alert>());
        lifetimes.ttl_of(self.group_ttl) > 0
            || self.operators.iter().flatten().any(is_timed)
            || self.graph.nodes.iter().any(|node| node.downcast::<Autoscale>().is_some())
            || alerts.any(|alert| alert.pending_period() > 0)
    }

    /// Whether one of its timers concludes something from the absence of points.
    pub fn judges_absence(&self, lifetimes: crate::Lifetimes) -> bool {
        lifetimes.ttl_of(self.group_ttl) > 0
            || self.graph.deadmen().next().is_some()
            || self.graph.nodes.iter().any(|node| node.downcast::<crate::nodes::barrier::Barrier>().is_some())
    }

    /// The memory limit of the task in a shard with the limit `of_shard`.
    pub(crate) fn memory(&self, of_shard: Option<Limit>) -> Option<Limit> {
        of_shard.map(|limit| Limit { bytes: self.memory_max.unwrap_or(limit.bytes), ..limit })
    }

    /// Records the need of the node `at`. Fails if it conflicts with that of another node.
    fn add_need(&mut self, at: usize, need: Need) -> Result<(), String> {
        match need {
            Need::Points { source, group_ttl } => {
                self.group_ttl = agreed_ttl(self.group_ttl, group_ttl)?;
                self.sources.push(source);
            }
            Need::Endpoint(endpoint) => {
                if self.endpoints.iter().any(|(name, _)| *name == endpoint) {
                    return Err(format!(
                        "two httpOut nodes of task {} share the endpoint {endpoint:?}: give each its own",
                        self.id
                    ));
                }
                self.endpoints.push((endpoint, at));
            }
            Need::Topics(topics) => self.alerts.push(topics),
            Need::Loopback(target) => self.loopbacks.push(target),
            Need::Query(runs) => self.queries.push((self.names[at].clone(), runs)),
            Need::Sideload(sideload) => self.sideloads.push(sideload),
            Need::Rules(rules) => {
                if self.rules.replace((at, rules)).is_some() {
                    return Err("a task can have only one rule group".to_owned());
                }
                // The node ends its groups itself.
                self.group_ttl = Some(0);
            }
        }
        Ok(())
    }

    pub fn rule_group(&self) -> Option<&Arc<Rules>> {
        self.rules.as_ref().map(|(_, rules)| rules)
    }

    /// The Prometheus rule that an alert node stands for.
    pub fn alert_rule(&self, node: &str) -> Option<&AlertRule> {
        let at = self.names.iter().position(|name| **name == *node)?;
        self.graph.nodes[at].downcast::<Alert>()?.rule.as_ref()
    }

    /// True if the task may need points of that origin.
    pub fn reads(&self, origin: &Origin) -> bool {
        self.in_dbrps(origin) && self.sources.iter().any(|source| source.matches(origin))
    }

    /// The databases and retention policies of the writes that can reach the task. Beside its own, these are the empty
    /// policies that its own [cover](model::policy_covers).
    pub fn inputs(&self) -> BTreeSet<(Name, Name)> {
        let covering = self.dbrps.iter().filter(|(_, rp)| model::policy_covers(rp, ""));
        let without_policy = covering.map(|(db, _)| (db.clone(), Name::from("")));
        self.dbrps.iter().cloned().chain(without_policy).collect()
    }

    /// The databases, retention policies and measurements that a stream task reads. No measurement means all.
    pub fn selections(&self) -> impl Iterator<Item = (&Name, &Name, Option<&Name>)> {
        let sources = |(db, rp)| self.sources.iter().filter(move |source| source.reads_from(db, rp));
        self.dbrps.iter().flat_map(move |(db, rp)| {
            sources((db, rp)).map(move |source| (db, rp, source.measurement.as_ref()))
        })
    }

    /// True if the groups of a node's output have a measurement each.
    pub fn groups_by_name(&self, node: &str) -> bool {
        let at = self.names.iter().position(|name| **name == *node);
        at.and_then(|at| self.operators[at].as_ref()).is_some_and(|operator| operator.by_out.by_name)
    }

    /// The condition of a level in the alert that feeds a topic. `None` if there is none, or if several alerts
    /// feed it.
    pub fn condition(&self, topic: &str, level: Level) -> Option<String> {
        let mut feeding = self.nodes_feeding(topic);
        let at = feeding.next()?;
        if feeding.next().is_some() {
            return None;
        }
        self.graph.nodes[at].definition.condition(level)
    }

    /// The numbers of the alert nodes that publish to a topic.
    pub fn nodes_feeding(&self, topic: &str) -> impl Iterator<Item = usize> {
        let feeds = move |alert: &&AlertTopics| {
            [&alert.anonymous, &alert.named].into_iter().flatten().any(|name| name == topic)
        };
        self.alerts
            .iter()
            .filter(feeds)
            .filter_map(|alert| self.names.iter().position(|name| **name == *alert.node))
    }

    /// True if the task's databases and retention policies cover that origin.
    pub fn in_dbrps(&self, origin: &Origin) -> bool {
        self.dbrps.iter().any(|(db, rp)| *db == origin.db && model::policy_covers(rp, &origin.rp))
    }

    /// Records a failure in a shard. Only the first one is kept.
    pub(crate) fn fail(&self, shard: u32, failure: Failure) {
        self.lock_failed().get_or_insert((shard, failure));
    }

    /// Clears the failure in a shard, where the task starts again.
    pub(crate) fn start(&self, shard: u32) {
        self.lock_failed().take_if(|(failed_shard, _)| *failed_shard == shard);
    }

    /// The first shard in which it failed, and why.
    pub fn failure(&self) -> Option<(u32, Failure)> {
        self.lock_failed().clone()
    }

    /// The first node that fails on every point.
    pub fn failing_node(&self) -> Option<usize> {
        (0..self.names.len()).find(|node| self.stats(*node).verdict() == Verdict::Failing)
    }

    fn lock_failed(&self) -> MutexGuard<'_, Option<(u32, Failure)>> {
        // A panic with the lock held has replaced the whole value or nothing.
        self.failed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn stats(&self, node: usize) -> &Arc<NodeStats> {
        self.operators[node].as_ref().map_or(&self.source_stats, |operator| &operator.stats)
    }
}

/// A `stats` node below the source counts all points in its state, so it must see them. The source's own count is shared by
/// measurement, which fails if one `from` names a measurement that another one includes.
fn required_tags(task: &Task) -> Option<Vec<RequiredTags>> {
    let is_named = task.sources.first()?.measurement.is_some();
    let is_uniform = task.sources.iter().all(|source| source.measurement.is_some() == is_named);
    if !is_uniform || !task.graph.nodes[0].taps.is_empty() {
        return None;
    }
    task.sources.iter().map(|source| source.filter.as_ref()?.required_tags()).collect()
}

/// True for a window that keeps its points, because it sends a point on with each of its batches.
fn multiplies(graph: &Graph, at: usize) -> bool {
    graph.nodes[at].definition.keeps_points() && fusion::half(graph, at).is_none()
}

/// The lifetime of groups on which the `from` nodes of a task agree.
fn agreed_ttl(first: Option<i64>, second: Option<i64>) -> Result<Option<i64>, String> {
    match (first, second) {
        (Some(first), Some(second)) if first != second => {
            Err("the from nodes of a task must agree on groupTTL: its groups are those of all of them".into())
        }
        _ => Ok(second.or(first)),
    }
}

/// Groupings of the inputs and the output of each node.
struct Groupings {
    of_parents: Vec<Vec<GroupBy>>,
    of_output: Vec<GroupBy>,
}

fn groupings(graph: &Graph) -> Groupings {
    let mut found = Groupings { of_parents: Vec::new(), of_output: Vec::new() };
    for node in &graph.nodes {
        let parents: Vec<GroupBy> =
            node.parents.iter().map(|&parent| found.of_output[parent].clone()).collect();
        found.of_output.push(node.definition.group_by(&parents));
        found.of_parents.push(parents);
    }
    found
}

/// For each node, the cadences of its parents.
fn cadences(graph: &Graph) -> Vec<Vec<Cadence>> {
    let mut of_parents = Vec::new();
    let mut of_output = Vec::new();
    for node in &graph.nodes {
        let parents: Vec<Cadence> = node.parents.iter().map(|&parent| of_output[parent]).collect();
        let edge = node.parents.first().map_or(node.provides, |&parent| graph.nodes[parent].provides);
        of_output.push(node.definition.cadence(&parents, edge));
        of_parents.push(parents);
    }
    of_parents
}

/// For each node, the lookback of its input.
fn lookbacks(graph: &Graph) -> Vec<Lookback> {
    let mut inputs = Vec::new();
    let mut outputs = Vec::<Lookback>::new();
    for node in &graph.nodes {
        let input =
            node.parents.iter().fold(Lookback::default(), |all, &parent| all.merged(&outputs[parent]));
        let edge = node.parents.first().map_or(node.provides, |&parent| graph.nodes[parent].provides);
        let mut output = input.clone();
        node.definition.extend_lookback(&mut output, edge);
        inputs.push(input);
        outputs.push(output);
    }
    inputs
}

/// The placement of a task, from how the inputs of its nodes are grouped (`inputs[node]` has one
/// grouping per parent). The `divided` nodes span groups, but can run in several shards.
fn placement(task: &Name, graph: &Graph, inputs: &[Vec<GroupBy>], divided: &[usize]) -> Placement {
    let mut changed: Vec<Vec<String>> = Vec::with_capacity(graph.nodes.len());
    let mut placement = Placement::AllBut(Vec::new());
    for (at, node) in graph.nodes.iter().enumerate() {
        let mut above: Vec<String> = node.parents.iter().flat_map(|&p| changed[p].clone()).collect();
        if node.definition.is_stateful() {
            for by in &inputs[at] {
                placement = placement.narrow(by, &above);
            }
        }

        if let Some(by) = node.definition.meets_by() {
            placement = placement.narrow(&by, &above);
        }

        let edge = node.parents.first().map(|&parent| graph.nodes[parent].provides);
        if edge.is_some_and(|edge| node.definition.spans_groups(edge)) && !divided.contains(&at) {
            placement = placement.narrow(&GroupBy::default(), &above);
        }

        above.extend(node.definition.changes_tags());
        changed.push(above);
    }
    placement.or_whole(task)
}

/// Whether a deadman can run in several shards. It ends its placeholder with a mark, which must reach the alerts below it. A node
/// that regroups would drop that mark, and a barrier could send one of its own.
fn is_divisible(graph: &Graph, groupings: &Groupings, deadman: usize) -> bool {
    let mut below = (deadman + 1..graph.nodes.len()).filter(|node| graph.above(*node).contains(&deadman));
    below.all(|node| {
        groupings.of_output[node] == groupings.of_output[deadman] && graph.nodes[node].kind.name != "barrier"
    })
}

/// The part of each point that the children of a node need. This is one field if all need the same.
pub(crate) fn demand(graph: &Graph, node: usize) -> Demand {
    let mut demands = graph.nodes[node].children.iter().map(|&c| graph.nodes[c].definition.demand());
    let first = demands.next().unwrap_or(Demand::All);
    if demands.all(|demand| demand == first) { first } else { Demand::All }
}

/// Nodes with several parents need the same kind of edge from each.
fn check_edges(graph: &Graph, names: &[Name]) -> Result<(), String> {
    for (at, node) in graph.nodes.iter().enumerate() {
        let Some(&first) = node.parents.first() else { continue };
        let wanted = graph.nodes[first].provides;
        for &parent in &node.parents[1..] {
            let given: EdgeKind = graph.nodes[parent].provides;
            if given != wanted {
                return Err(format!(
                    "cannot add child mismatched edges: {}:{} -> {}:{}",
                    names[parent],
                    given.name(),
                    names[at],
                    wanted.name()
                ));
            }
        }
    }
    Ok(())
}
