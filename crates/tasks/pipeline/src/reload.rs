//! Replaces the script of a running task. A node keeps its state if its definition and all of its inputs are
//! unchanged.

use crate::fusion::{Half, half};
use crate::graph::{Graph, GraphNode};
use crate::node::Effects;
use crate::nodes::alert::{Alert, continue_clocks};
use crate::nodes::join;
use crate::partition::Placement;
use crate::shard::{RunningTask, Shard};
use crate::task::{RestoredLevels, Task, demand};
use model::{Name, Time};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::mem::take;
use std::sync::Arc;

/// For each node of `new`, the node of `old` whose state it takes over. All others start from scratch.
///
/// Nodes are compared by what they do, so the layout of the script, the names of its variables and the numbers
/// of its nodes do not matter. The order of a node's properties does. Nodes that do the same keep their order.
pub fn kept_nodes(old: &Task, new: &Task) -> Vec<Option<usize>> {
    if old.placement == new.placement { unchanged_nodes(old, new) } else { vec![None; new.names.len()] }
}

/// The placement that `new` must take over so that no state is lost. `None` if there is no state to keep.
pub fn kept_placement(old: &Task, new: &Task) -> Option<Placement> {
    let mut nodes = new.graph.nodes.iter().zip(unchanged_nodes(old, new));
    let keeps_state = nodes.any(|(node, from)| from.is_some() && node.definition.is_stateful());
    let stays_whole = matches!(old.placement, Placement::Whole(_)) && old.placement == new.placement;
    (keeps_state && (stays_whole || old.group_placement() == new.group_placement()))
        .then(|| old.placement.clone())
}

/// [`kept_nodes`] for tasks with the same placement.
fn unchanged_nodes(old: &Task, new: &Task) -> Vec<Option<usize>> {
    if !is_fed_alike(old, new) {
        return vec![None; new.names.len()];
    }

    let mut classes = Classes::default();
    let mut waiting: BTreeMap<_, VecDeque<usize>> = BTreeMap::new();
    for (node, class) in classes.of(&old.graph).into_iter().enumerate() {
        waiting.entry((class, public_name(old, node))).or_default().push_back(node);
    }

    let kept = |(node, class)| {
        let from = waiting.get_mut(&(class, public_name(new, node)))?.pop_front()?;
        // With its first handler an alert gets a topic, which may remember alerts that have ended since.
        (has_handlers(old, from) || !has_handlers(new, node)).then_some(from)
    };
    let mut kept: Vec<Option<usize>> = classes.of(&new.graph).into_iter().enumerate().map(kept).collect();
    reset_joined_windows(&new.graph, &mut kept);
    kept
}

/// The alerts whose pending periods and expiry continue although they start from scratch, because only arguments above them were edited.
fn continued_alerts(old: &Task, new: &Task, kept: &[Option<usize>]) -> Vec<usize> {
    let shape = |task: &Task| -> Vec<_> {
        task.graph.nodes.iter().map(|node| (node.kind.name, node.parents.clone())).collect()
    };
    if old.placement != new.placement || !is_fed_alike(old, new) || shape(old) != shape(new) {
        return Vec::new();
    }

    let grouping =
        |task: &Task, node: usize| task.operators[node].as_ref().map(|operator| operator.by_in.clone());
    let rule_key = |node: &GraphNode| Some(node.downcast::<Alert>()?.rule.as_ref()?.key);
    let is_continued = |&node: &usize| {
        let before = &old.graph.nodes[node];
        let now = &new.graph.nodes[node];
        let has_clocks = now
            .downcast::<Alert>()
            .is_some_and(|alert| alert.pending_period() > 0 || alert.resolve_on_expiry);

        // A Prometheus rule changes its topic when it leaves shadow mode.
        let is_same =
            before.calls == now.calls || rule_key(before).is_some_and(|key| Some(key) == rule_key(now));
        has_clocks && is_same && grouping(old, node) == grouping(new, node)
    };

    let is_reset = |node: &usize| kept[*node].is_none() && !kept.contains(&Some(*node));
    (0..kept.len()).filter(is_continued).filter(is_reset).collect()
}

/// Resets the windows above a join together. The batches of a window that started later than the others would never
/// have matching times, and the join would emit nothing again.
fn reset_joined_windows(graph: &Graph, kept: &mut [Option<usize>]) {
    let joins = graph.nodes.iter().filter(|node| std::ptr::eq(node.kind, &join::KIND));
    let joined: Vec<Vec<usize>> = joins.map(|join| rhythms_above(graph, &join.parents)).collect();

    // A window may be above several joins.
    while let Some(out_of_step) = joined.iter().find(|above| {
        let kept = above.iter().filter(|at| kept[**at].is_some()).count();
        (1..above.len()).contains(&kept)
    }) {
        for &at in out_of_step {
            kept[at] = None;
            if half(graph, at) == Some(Half::Window) {
                kept[graph.nodes[at].children[0]] = None;
            }
        }
    }
}

/// The nearest nodes at or above `nodes` whose batch times depend on when they started.
fn rhythms_above(graph: &Graph, nodes: &[usize]) -> Vec<usize> {
    let mut found = BTreeSet::new();
    let mut waiting = nodes.to_vec();
    while let Some(at) = waiting.pop() {
        let node = &graph.nodes[at];
        if node.definition.has_own_rhythm() {
            found.insert(at);
        } else {
            waiting.extend(&node.parents);
        }
    }

    found.into_iter().collect()
}

/// The name of a node, if others refer to its state by the name.
fn public_name(task: &Task, node: usize) -> Option<&Name> {
    task.graph.nodes[node].definition.is_known_by_name().then(|| &task.names[node])
}

/// True for an alert with inline handlers, and so with an anonymous topic.
fn has_handlers(task: &Task, node: usize) -> bool {
    task.alerts.iter().any(|alert| alert.anonymous.is_some() && *alert.node == *task.names[node])
}

/// True if both tasks get the same points, have the same groups, and read the clock alike.
fn is_fed_alike(old: &Task, new: &Task) -> bool {
    let dbrps = |task: &Task| task.dbrps.iter().cloned().collect::<BTreeSet<_>>();
    old.group_ttl == new.group_ttl && old.zone == new.zone && dbrps(old) == dbrps(new)
}

/// Everything that decides what a node does and how its state looks.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Traits<'g> {
    kind: &'static str,
    calls: &'g str,
    /// A user-defined function may give another type of edge than before.
    provides: &'static str,
    below: String,
    /// The classes of the nodes whose output it gets, in order.
    parents: Vec<usize>,
}

/// Numbers for nodes. Nodes with the same traits share one.
#[derive(Default)]
struct Classes<'g>(BTreeMap<Traits<'g>, usize>);

impl<'g> Classes<'g> {
    /// The class of each node.
    fn of(&mut self, graph: &'g Graph) -> Vec<usize> {
        let mut classes: Vec<usize> = Vec::with_capacity(graph.nodes.len());
        let mut outputs: Vec<usize> = Vec::with_capacity(graph.nodes.len());
        for (at, node) in graph.nodes.iter().enumerate() {
            // A `stats` node counts what one certain node sends.
            let inputs = if node.is_tap() { &classes } else { &outputs };
            let parents: Vec<usize> = node.parents.iter().map(|&parent| inputs[parent]).collect();
            let passed = if node.definition.is_transparent() { parents.first().copied() } else { None };
            let kind = node.kind.name;
            let provides = node.provides.name();
            let below = wanted_below(graph, at);
            let traits = Traits { kind, calls: &node.calls, provides, below, parents };

            let next = self.0.len();
            let class = *self.0.entry(traits).or_insert(next);
            classes.push(class);
            outputs.push(passed.unwrap_or(class));
        }
        classes
    }
}

/// The influence of the nodes below a window on its state: the function that does its work, or the part of each
/// point that it keeps for them.
fn wanted_below(graph: &Graph, at: usize) -> String {
    if half(graph, at) == Some(Half::Window) {
        let function = &graph.nodes[graph.nodes[at].children[0]];
        return function.calls.clone();
    }
    if graph.nodes[at].definition.keeps_points() { format!("{:?}", demand(graph, at)) } else { String::new() }
}

impl Shard {
    /// Applies an entry of the log that replaces a task. Like [`Self::start`], but the nodes in [`kept_nodes`]
    /// take over the state of the task that runs under the same id. Its other nodes emit what they still hold.
    /// If no task runs under the id, or it has failed, all nodes start from scratch.
    pub fn reload(
        &mut self,
        (index, clock): (u64, Time),
        task: Arc<Task>,
        definition: Arc<[u8]>,
        restored: RestoredLevels,
        effects: &mut Effects,
    ) {
        let Some(at) = self.position(&task.id) else { return self.start(task, definition, restored) };
        let kept = kept_nodes(&self.tasks[at].task, &task);

        // Finishing the nodes allocates their states.
        let has_state = self.tasks[at].is_allocated();
        let mut ends = vec![true; self.tasks[at].task.operators.len()];
        for &from in kept.iter().flatten() {
            ends[from] = false;
        }

        self.finish_nodes(at, &ends, (index, clock), effects);
        if self.tasks[at].failed.is_some() {
            return self.start(task, definition, restored);
        }

        // It is released only after the new one has started, so that the groups keep their numbers.
        let mut old = self.tasks.remove(at);
        self.start(task, definition, restored);

        let at = self.position(&old.task.id).expect("the task was just started");
        let new = &mut self.tasks[at];
        let continued = continued_alerts(&old.task, &new.task, &kept);
        if has_state {
            for &node in &continued {
                if let (Some(old), Some(new)) = (&old.states[node], &mut new.allocate().states[node]) {
                    continue_clocks(&**old, &mut **new);
                }
            }
        }

        if has_state {
            new.take_summaries(&mut old, |node| kept[node].is_some() || continued.contains(&node));
        }

        for (node, from) in kept.into_iter().enumerate() {
            let Some(from) = from else { continue };
            if has_state {
                new.allocate().take_state(node, &mut old, from);
            }
            new.task.stats(node).take_over(old.task.stats(from), self.number);
            // An alert knows its groups better than its topics do.
            new.restored.take_over(&new.task.names[node], &mut old.restored, &old.task.names[from]);
        }

        new.account = take(&mut old.account).unmeasured();
        self.saved.task_changed(&new.task.id);
        self.release(old);
        self.due = self.due.min(self.tasks[at].due());
    }
}

impl RunningTask {
    /// Continues with a node where the node `from` of another task has stopped.
    fn take_state(&mut self, node: usize, old: &mut RunningTask, from: usize) {
        self.states[node] = old.states[from].take();
        if let Some(states) = &mut self.states[node] {
            states.transfer();
        }

        self.seen[node] = take(&mut old.seen[from]);
        if let (Some(new), Some(old)) = (&mut self.traces[node], &mut old.traces[from])
            && new.title == old.title
        {
            std::mem::swap(new, old);
            new.save_all();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compile::compile_with;
    use crate::edge::EdgeKind;
    use crate::node::Server;
    use crate::nodes::deadman;
    use crate::nodes::udf::data::{Functions, Info};

    /// A task with a user-defined function that provides such an edge.
    fn task(provides: EdgeKind) -> Task {
        build("stream|from()@f()|httpOut('n')", provides)
    }

    fn build(script: &str, provides: EdgeKind) -> Task {
        let program = tick::parse(script).expect("a script");
        let kind = tick::task_type(&program).expect("a type");
        let info = Info { wants: EdgeKind::Stream, provides, options: BTreeMap::new() };
        let functions = Functions::from([("f".to_owned(), Ok(info))]);
        let vars = BTreeMap::new();
        let settings = deadman::Settings::default();
        let compiled = compile_with(&program, kind, &vars, tick::Mode::Task, &settings, &[], &functions);
        let graph = compiled.expect("it compiles").graph;
        Task::build("t".into(), Vec::new(), graph, &Server::default(), 1).expect("it builds")
    }

    #[test]
    fn an_agent_with_another_edge_is_reset() {
        let old = task(EdgeKind::Stream);
        let all = [0, 1, 2, 3].map(Some);
        assert_eq!(kept_nodes(&old, &task(EdgeKind::Stream)), all);
        assert_eq!(kept_nodes(&old, &task(EdgeKind::Batch)), [Some(0), Some(1), None, None]);
    }

    #[test]
    fn a_task_without_points_has_no_state_after_a_reload() {
        let task =
            || Arc::new(build("stream|from()|stateCount(lambda: TRUE)|httpOut('n')", EdgeKind::Stream));
        let mut shard = Shard::new(0, 1, jiff::tz::TimeZone::UTC, None);
        shard.start(task(), Arc::default(), RestoredLevels::default());
        shard.reload((1, 0), task(), Arc::default(), RestoredLevels::default(), &mut Effects::default());
        assert!(!shard.tasks[shard.position("t").expect("it runs")].is_allocated());
    }

    #[test]
    fn joined_windows_are_reset_together() {
        let kept = |window: &str, changed: &str| {
            let script = |field: &str| {
                let branch = |name, function| format!("var {name} = s|window(){window}|{function}.as('v')\n");
                let branches = [branch("a", format!("mean('{field}')")), branch("b", "mean('y')".to_owned())];
                let joined = "a|join(b).as('a','b')|httpOut('n')";
                build(&format!("var s = stream|from()\n{}{joined}", branches.concat()), EdgeKind::Stream)
            };
            let kept = kept_nodes(&script("x"), &script(changed));
            kept.iter().map(Option::is_some).collect::<Vec<_>>()
        };

        // stream0, from1, window2, mean3, window4, mean5, join7, http_out8
        let free = ".period(10s).every(10s)";
        assert_eq!(kept(free, "x"), [true; 8]);
        assert_eq!(kept(free, "z"), [true, true, false, false, false, false, false, false]);

        let aligned = ".period(10s).every(10s).align()";
        assert_eq!(kept(aligned, "z"), [true, true, false, false, true, true, false, false]);
    }
}
