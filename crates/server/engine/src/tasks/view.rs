//! A task as the API shows it: its definition, status, graph and statistics.

use crate::engine::Engine;
use alert_types::{Change, LostDelivery};
use catalog::Status;
use member::host::queries::GetTaskStats;
use member::membership::Responses;
use member::task_stats::TaskStats;
use pipeline::edge::EdgeKind;
use pipeline::graph::{DotView, GraphStats};
use pipeline::nodes::udf::data::Functions;
use pipeline::reasons::Reason;
use pipeline::stats::NodeStats;
use pipeline::task::{Failure, FailureKind, Task};
use shard::definition::Definition;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};

/// Lost alerts that a task shows.
const LOST_MAX: usize = 10;

/// A task as it is now.
pub struct TaskView {
    /// As the catalog has it.
    pub task: Arc<catalog::Task>,
    /// The task that runs, which may have an older script.
    pub running: Option<Arc<Task>>,
    /// Points a second over the last seconds.
    pub throughput: f64,
    /// Members that did not report their statistics in time.
    pub missing: Vec<String>,
    /// The user-defined functions that scripts can use here.
    pub functions: Functions,
    /// The task's latest undelivered alerts. Empty in lists of tasks.
    pub lost: Vec<(Change, LostDelivery)>,
    /// The statistics of its nodes over all members. With `None`, the local ones of `running` apply.
    gathered: Option<Vec<NodeStats>>,
    /// The first shard in which it failed, and why.
    failed: Option<(u32, Failure)>,
    /// The first node that fails on every point.
    failing_node: Option<usize>,
    /// Built on demand, for a task that does not run.
    built: OnceLock<Option<Arc<Task>>>,
}

/// The statistics of one node, by Kapacitor's names, all of them integers.
pub type NodeCounters = BTreeMap<&'static str, u64>;

/// The statistics of tasks by id, and the members that did not respond.
type AllStats = (BTreeMap<String, TaskStats>, Vec<String>);

/// The definition of a task, without this server's settings.
pub(super) fn definition(task: &catalog::Task, functions: Functions) -> Definition {
    Definition {
        id: task.id.clone(),
        dbrps: task.dbrps.iter().map(|dbrp| (dbrp.db.clone(), dbrp.rp.clone())).collect(),
        script: task.script.clone(),
        vars: task.vars.clone(),
        deadman: Default::default(),
        time_zone: String::new(),
        memory_max: None,
        functions,
        locality: None,
        placement: None,
        keeps_watched: false,
    }
}

impl TaskView {
    /// A task in a replay, with its statistics there.
    pub fn of_replay(task: Arc<catalog::Task>, running: Arc<Task>, stats: TaskStats) -> TaskView {
        TaskView {
            task,
            throughput: 0.0,
            missing: Vec::new(),
            functions: Functions::new(),
            lost: Vec::new(),
            failed: stats.failed.clone(),
            failing_node: stats.failing_node(&running),
            gathered: Some(stats.into_stats(running.names.len())),
            running: Some(running),
            built: OnceLock::new(),
        }
    }

    /// The task that runs, or the one that would. `None` if it cannot be built.
    pub fn built(&self) -> Option<&Arc<Task>> {
        let build = || {
            let built = definition(&self.task, self.functions.clone()).build(&pipeline::Server::default(), 1);
            let mut task = Arc::into_inner(built.ok()?)?;
            task.placement = task.divided_placement();
            Some(Arc::new(task))
        };
        self.running.as_ref().or_else(|| self.built.get_or_init(build).as_ref())
    }

    /// Whether the task is running and has not failed.
    pub fn executing(&self) -> bool {
        self.running.is_some() && self.failed.is_none()
    }

    /// Whether the task is running, but one of its nodes fails on every point.
    pub fn is_failing(&self) -> bool {
        self.failing_node.is_some()
    }

    pub(super) fn failing_node(&self) -> Option<usize> {
        self.failing_node
    }

    fn failing_reason(&self) -> Option<String> {
        let running = self.running.as_ref()?;
        let node = self.failing_node?;
        self.stats(running, node).failing_reason(&running.names[node])
    }

    /// Why it does not start, why and since when it accepts no more points, or why it fails on every point.
    pub fn error(&self) -> String {
        let Some((shard, failure)) = &self.failed else {
            let stored = Some(self.task.error.clone()).filter(|error| !error.is_empty());
            return stored.or_else(|| self.failing_reason()).unwrap_or_default();
        };
        let since = jiff::Timestamp::from_nanosecond(failure.since.into()).unwrap_or_default();
        let report = match failure.kind {
            FailureKind::Panic => "this is a bug in Farad, please report it; ",
            FailureKind::Stopped => "",
        };
        format!(
            "{} (shard {shard}, since {since}); {report}disable and enable the task to resume",
            failure.why
        )
    }

    /// The graph in DOT: with statistics when it runs.
    pub fn dot(&self, view: DotView) -> String {
        if let Some(running) = &self.running {
            let stats = DotStats { view: self, task: running };
            return running.graph.running_dot(&self.task.id, &stats, view);
        }
        match shard::definition::compile_script(&self.task.script, &self.task.vars, &self.functions) {
            Ok((_, compiled)) => compiled.graph.dot(&self.task.id),
            Err(_) => String::new(),
        }
    }

    /// The statistics of a node, when it runs.
    pub fn stats<'a>(&'a self, running: &'a Task, node: usize) -> &'a NodeStats {
        let gathered = self.gathered.as_ref().and_then(|gathered| gathered.get(node));
        gathered.unwrap_or_else(|| running.stats(node))
    }

    /// The statistics of every node by its name, when it runs.
    pub fn node_stats(&self) -> Option<BTreeMap<String, NodeCounters>> {
        let task = self.running.as_ref()?;
        Some(node_counters_of(task, |node| self.stats(task, node)))
    }

    /// For each node of a running task that could not use some points, the reasons.
    pub fn reasons(&self) -> Vec<(String, Vec<Reason>)> {
        let Some(task) = &self.running else { return Vec::new() };
        let of_node = |node: usize| -> (String, Vec<Reason>) {
            (task.names[node].to_string(), self.stats(task, node).reasons().iter().cloned().collect())
        };
        (0..task.names.len()).map(of_node).filter(|(_, reasons)| !reasons.is_empty()).collect()
    }
}

/// The statistics of every node by its name.
pub fn node_counters_of<'s>(
    task: &Task,
    stats: impl Fn(usize) -> &'s NodeStats,
) -> BTreeMap<String, NodeCounters> {
    let of_node = |node: usize| {
        let own = stats(node);
        let mut counters = node_counters(task, node, own);
        // Kapacitor hands each `from` all points of the task, also those that it does not want.
        let below_source = task.operators[node].as_ref().is_some_and(|operator| operator.parents == [0]);
        let stats_in = if below_source { stats(0) } else { own };
        counters.insert("collected", stats_in.collected.get());
        let children = task.graph.nodes[node].children.len() as u64;
        counters.insert("emitted", own.emitted.get() * children);
        (task.names[node].to_string(), counters)
    };
    (0..task.names.len()).map(of_node).collect()
}

/// The statistics that both the DOT graph and the statistics show.
fn node_counters(task: &Task, node: usize, stats: &NodeStats) -> NodeCounters {
    let mut counters = NodeCounters::from([
        ("avg_exec_time_ns", stats.avg_exec_ns()),
        ("errors", stats.errors.load(Relaxed)),
        ("working_cardinality", stats.working_cardinality()),
    ]);
    let own = task.graph.nodes[node].kind.counters.iter().zip(&stats.counters);
    counters.extend(own.map(|(name, counter)| (*name, counter.load(Relaxed))));
    counters
}

struct DotStats<'a> {
    view: &'a TaskView,
    task: &'a Task,
}

impl GraphStats for DotStats<'_> {
    fn throughput(&self) -> String {
        let messages = match self.task.graph.nodes[0].provides {
            EdgeKind::Stream => "points",
            EdgeKind::Batch => "batches",
        };
        format!("{:.2} {messages}/s", self.view.throughput)
    }

    fn node(&self, node: usize) -> Vec<(&'static str, String)> {
        let text = |(name, value): (&'static str, u64)| match name {
            "avg_exec_time_ns" => (name, gofmt::duration(value as i64)),
            _ => (name, value.to_string()),
        };
        node_counters(self.task, node, self.view.stats(self.task, node)).into_iter().map(text).collect()
    }

    fn edge(&self, parent: usize, _child: usize) -> u64 {
        self.view.stats(self.task, parent).emitted.get()
    }
}

impl Engine {
    /// One task.
    pub async fn task(&self, id: &str) -> Option<TaskView> {
        let task = self.catalog().task(id).cloned()?;
        let mut stats = self.task_stats(&[id.to_owned()]).await;
        Some(TaskView { lost: self.lost_alerts(id), ..self.view(task, Some(&mut stats)) })
    }

    /// The latest alerts of a task that did not arrive.
    fn lost_alerts(&self, task: &str) -> Vec<(Change, LostDelivery)> {
        let catalog = self.catalog();
        let of_task = catalog.history().with_losses().filter(|(_, change, _)| *change.task == *task);
        let lost =
            of_task.flat_map(|(_, change, lost)| lost.iter().map(move |loss| (change.clone(), loss.clone())));
        lost.take(LOST_MAX).collect()
    }

    /// The task that runs here under an id, without its statistics on other members.
    pub fn running_task(&self, id: &str) -> Option<Arc<Task>> {
        self.host.router.task(id)
    }

    /// All tasks, in order of their ids.
    pub async fn task_views(&self) -> Vec<TaskView> {
        self.views(Some(self.task_stats(&[]).await))
    }

    /// All tasks, in order of their ids, with only this member's statistics.
    pub fn local_task_views(&self) -> Vec<TaskView> {
        self.views(None)
    }

    fn views(&self, mut stats: Option<AllStats>) -> Vec<TaskView> {
        let tasks: Vec<Arc<catalog::Task>> = self.catalog().tasks().cloned().collect();
        tasks.into_iter().map(|task| self.view(task, stats.as_mut())).collect()
    }

    /// Removes the task's statistics from `stats`.
    fn view(&self, task: Arc<catalog::Task>, stats: Option<&mut AllStats>) -> TaskView {
        let running = self.host.router.task(&task.id);
        let throughput = running.as_ref().map_or(0.0, |running| self.host.throughput.of(running));
        let failed = running.as_ref().and_then(|running| running.failure());
        let failing_node = running.as_ref().and_then(|running| running.failing_node());
        let functions = self.functions();
        let missing = Vec::new();
        let lost = Vec::new();
        let built = OnceLock::new();

        let mut view = TaskView {
            task,
            running,
            throughput,
            missing,
            functions,
            lost,
            gathered: None,
            failed,
            failing_node,
            built,
        };

        if let (Some(running), Some((stats, missing))) = (&view.running, stats) {
            view.missing.clone_from(missing);
            let stats = stats.remove(&*view.task.id).unwrap_or_default();
            view.throughput = stats.throughput;
            view.failed.clone_from(&stats.failed);
            view.failing_node = stats.failing_node(running);
            view.gathered = Some(stats.into_stats(running.names.len()));
        }
        view
    }

    /// The statistics of tasks over all members, of all tasks when none is named.
    async fn task_stats(&self, tasks: &[String]) -> AllStats {
        let mut all = self.host.task_stats(tasks).await;
        let Responses { received, missing } = self.membership.call_all(&GetTaskStats(tasks.to_vec())).await;
        for (_member, (of_member, _ingress)) in received {
            for (id, stats) in of_member {
                all.entry(id).or_default().add(&stats);
            }
        }
        (all, missing)
    }

    /// Number of tasks, and of those that are enabled.
    pub fn task_counts(&self) -> (usize, usize) {
        let catalog = self.catalog();
        let all = catalog.tasks().count();
        (all, catalog.tasks().filter(|task| task.status == Status::Enabled).count())
    }
}
