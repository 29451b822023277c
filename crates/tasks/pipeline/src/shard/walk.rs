//! Runs the nodes of a task: over the points of an entry, or in a walk through the graph if no
//! points came but the clock moved, a response arrived, or the task ends.
//!
//! A walk passes marks through the graph in portions, like the pieces of an entry. When all agents
//! fall silent simultaneously, barriers close the windows of all groups, and copies of all that they hold
//! would be too much.

use super::backfill::{Admission, Admissions};
use super::{RunningTask, Shard, Stopwatch, merge_repeated_errors};
use crate::edge::{Flow, Mark, Message};
use crate::fusion::Half;
use crate::group::GroupTable;
use crate::memory::{Allowance, Points};
use crate::node::{Cx, Effects, NodeResponse, Timeliness, Turn};
use crate::nodes::stats::count_recent;
use crate::observation::Observation;
use crate::pieces::Pace;
use crate::task::{Operator, Task};
use lambda::Env;
use model::{Identity, Name, SeriesTable, Time};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::Ordering::Relaxed;

/// The context in which nodes run.
pub(crate) struct Stage<'a> {
    pub series: &'a SeriesTable,
    pub spaces: &'a mut [GroupTable],
    pub shard: u32,
    pub now: Time,
    pub env: &'a Env,
    pub identity: &'a mut Identity,
    pub effects: &'a mut Effects,
    /// Set if this entry is timed.
    pub stopwatch: Option<Stopwatch>,
    /// The messages have new points, so their groups are not idle.
    pub touches: bool,
    pub timeliness: Timeliness,
    pub observation: Option<&'a Observation>,
    /// Memory that the task may still take.
    pub allowance: Allowance,
    /// Points that nodes have emitted.
    pub points: Points,
}

/// Marks in the first portion of a walk below a window that keeps its points.
const MARKS_FIRST: usize = 1;

/// The reason why a task runs when no points came.
#[derive(Clone, Copy)]
pub(super) enum Cause<'a> {
    Tick,
    /// The node that made the call, and the response.
    Response(usize, &'a NodeResponse),
    /// For each space, the groups whose TTL has expired.
    Expire(&'a [Vec<u32>]),
    /// For some nodes, the groups whose series have all ended.
    Ended(&'a BTreeMap<usize, Vec<u32>>),
    /// For each node, whether it ends.
    Finish(&'a [bool]),
}

/// The progress of a walk.
struct Walk<'a> {
    cause: Cause<'a>,
    /// In marks.
    pace: Pace,
    /// Output of each node that its children have not got yet.
    waiting: Vec<Vec<Flow>>,
    /// The nodes before this one have been called for the cause.
    called: usize,
}

impl RunningTask {
    /// Time of the next tick that a node of the task needs.
    pub(crate) fn due(&self) -> Time {
        if self.failed.is_some() {
            return Time::MAX;
        }
        self.timed.iter().map(|&node| self.due_of(node)).min().unwrap_or(Time::MAX)
    }

    pub(super) fn due_of(&self, node: usize) -> Time {
        self.states[node].as_ref().map_or(Time::MAX, |states| states.due())
    }
}

/// The number of points in a message. An empty batch has none.
fn rows(message: &Message) -> u64 {
    match message {
        Message::Batches(batches) => batches.iter().map(|batch| batch.rows.len() as u64).sum(),
        _ => message.count(),
    }
}

impl Stage<'_> {
    /// Runs the graph once. `messages` has the points of the `from` nodes.
    pub(super) fn run(
        &mut self,
        running: &mut RunningTask,
        task: &Task,
        admissions: &Admissions,
        mut messages: Vec<Message>,
    ) {
        for (node, operator) in task.operators.iter().enumerate() {
            let Some(operator) = operator else { continue };
            let mut inputs: Vec<Message> = if operator.parents == [0] {
                vec![std::mem::take(&mut messages[node])]
            } else {
                let mut inputs = Vec::with_capacity(operator.parents.len());
                for (at, &parent) in operator.parents.iter().enumerate() {
                    let is_read_again = operator.parents[at + 1..].contains(&parent);
                    let is_last_read = !is_read_again && is_last_child(task, parent, node);
                    inputs.push(take(&mut messages, parent, is_last_read));
                }
                inputs
            };

            match admissions.of(node) {
                Admission::Points => messages[node] = self.feed(running, node, operator, &mut inputs),
                Admission::Recent(interval) => {
                    let states = running.states[node].as_deref_mut().expect("an operator has states");
                    count_recent(states, &inputs[0], interval, self.identity.index);
                }
                Admission::Nothing => {}
            }
        }
    }

    /// Runs a node on its input, and counts what goes in and out.
    pub fn feed(
        &mut self,
        running: &mut RunningTask,
        node: usize,
        operator: &Operator,
        inputs: &mut [Message],
    ) -> Message {
        let received: u64 = inputs.iter().map(Message::count).sum();
        if received == 0 {
            return Message::None;
        }

        let stats = &*operator.stats;
        if operator.half != Some(Half::Function) {
            if running.arrivals.is_empty() || operator.parents != [0] {
                stats.collected.add(received);
            }

            if running.task.graph.nodes[node].kind.grouped {
                let seen = &mut running.seen[node];
                for input in inputs.iter() {
                    seen.add_message(input);
                }
                stats.groups[self.shard as usize].store(seen.count(), Relaxed);
            }
        }

        let stopwatch = self.stopwatch;
        let start = stopwatch.map(|clock| clock());
        let points: u64 = inputs.iter().map(rows).sum();
        let (mut cx, states) = self.cx(running, node, operator);
        let message = operator.node.feed(&mut cx, states, inputs);

        // A fused function learns only at the end of a window whether its points were usable.
        let points = if operator.half == Some(Half::Function) { cx.errors + message.count() } else { points };
        stats.health.record(points, cx.errors, cx.now);
        if let (Some(clock), Some(start)) = (stopwatch, start) {
            stats.exec_ns.fetch_add(clock().saturating_sub(start), Relaxed);
            stats.exec_count.fetch_add(received, Relaxed);
        }

        if operator.half != Some(Half::Window) {
            stats.emitted.add(message.count());
            stats.recent.note(&message, self.series, self.now);
        }

        if let Some(summary) = running.summary(node) {
            summary.note_output(&message, self.now);
        }
        if self.touches {
            self.touch(running, node, operator, &message);
        }

        self.charge(&running.task.names[node], message.points());
        message
    }

    /// Unwinds the task if it has taken too much memory or made too many points.
    fn charge(&mut self, node: &Name, points: u64) {
        self.allowance.expect(0, node);
        self.points.add(points, node);
    }

    /// Records that groups are not idle, at the nodes where points first get into these groups.
    fn touch(&mut self, running: &RunningTask, node: usize, operator: &Operator, message: &Message) {
        let (space_in, space_out) = running.spaces[node];
        if space_in == space_out && operator.parents != [0] {
            return;
        }

        let Some(idle) = &mut self.spaces[space_out].idle else { return };
        match message {
            Message::None => {}
            Message::Stream(run) => idle.touch(&run.groups, run.groups_end),
            Message::Batches(batches) => {
                for batch in batches.iter() {
                    idle.touch(&[batch.group], batch.group + 1);
                }
            }
        }
    }

    fn turn(
        &mut self,
        running: &mut RunningTask,
        node: usize,
        operator: &Operator,
        turn: Turn<'_>,
    ) -> Vec<Flow> {
        let is_query_response = operator.parents == [0] && matches!(turn, Turn::Response(_));
        let (mut cx, states) = self.cx(running, node, operator);
        let flows = operator.node.turn(&mut cx, states, turn);
        operator.stats.health.record(is_query_response.into(), cx.errors, cx.now);

        let data = || flows.iter().filter_map(Flow::data);
        let messages = data().map(Message::count).sum();
        let points = data().map(Message::points).sum();
        self.charge(&running.task.names[node], points);

        if operator.half != Some(Half::Window) {
            operator.stats.emitted.add(messages);
            for message in data() {
                operator.stats.recent.note(message, self.series, self.now);
            }
        }

        if let Some(summary) = running.summary(node) {
            for message in data() {
                summary.note_output(message, self.now);
            }
        }

        if self.touches {
            for message in data() {
                self.touch(running, node, operator, message);
            }
        }

        if operator.parents == [0] && !running.task.graph.nodes[node].is_tap() {
            // The input of a batch task arrives as query responses, so it is counted for the source here.
            running.count_arrived(
                self.spaces,
                (messages, points),
                self.identity.index,
                &Admissions::default(),
            );
        }

        if running.task.graph.nodes[node].kind.grouped {
            operator.stats.groups[self.shard as usize].store(running.seen[node].count(), Relaxed);
        }
        flows
    }

    /// Runs the graph once from its source to its sinks. The output of a node reaches its children, up to a
    /// portion of marks. Returns the output of each node, and true if some of it waits for another round.
    fn round(
        &mut self,
        running: &mut RunningTask,
        task: &Task,
        walk: &mut Walk<'_>,
    ) -> (Vec<Vec<Flow>>, bool) {
        let mut sent: Vec<Vec<Flow>> = Vec::with_capacity(task.operators.len());
        let mut more = false;
        for (node, operator) in task.operators.iter().enumerate() {
            let mut out = std::mem::take(&mut walk.waiting[node]);
            if let Some(operator) = operator {
                self.receive(running, node, operator, &sent, &mut out);
                // Only after all output of the nodes above.
                if !more && node >= walk.called {
                    out.extend(self.call(running, node, operator, walk.cause));
                    walk.called = node + 1;
                }
            }

            walk.waiting[node] = cut_behind(&mut out, walk.pace.next());
            more |= !walk.waiting[node].is_empty();
            sent.push(out);
        }
        (sent, more)
    }

    /// Runs a node on the output of its parents, and adds its own to `out`. The parents take turns,
    /// so that all data that they still have of a group comes before the first one ends it.
    fn receive(
        &mut self,
        running: &mut RunningTask,
        node: usize,
        operator: &Operator,
        sent: &[Vec<Flow>],
        out: &mut Vec<Flow>,
    ) {
        let longest = operator.parents.iter().map(|&parent| sent[parent].len()).max().unwrap_or_default();
        for at in 0..longest {
            for (input, &parent) in operator.parents.iter().enumerate() {
                match sent[parent].get(at).cloned() {
                    Some(Flow::Marks(marks)) => {
                        out.extend(self.turn(running, node, operator, Turn::Mark(input, marks)));
                    }
                    Some(Flow::Data(message)) => {
                        let mut inputs = vec![Message::None; operator.parents.len()];
                        inputs[input] = message;
                        out.push(self.feed(running, node, operator, &mut inputs).into());
                    }
                    None => {}
                }
            }
        }
    }

    /// Calls a node for the cause of the walk, if it is concerned.
    fn call(
        &mut self,
        running: &mut RunningTask,
        node: usize,
        operator: &Operator,
        cause: Cause<'_>,
    ) -> Vec<Flow> {
        let turn = match cause {
            Cause::Tick if running.timed.contains(&node) && running.due_of(node) <= self.now => Turn::Tick,
            Cause::Response(caller, response) if caller == node => Turn::Response(response),
            Cause::Expire(groups) => Turn::Expire(&groups[running.spaces[node].0]),
            Cause::Ended(groups) if groups.contains_key(&node) => Turn::Expire(&groups[&node]),
            Cause::Finish(ends) if ends[node] => Turn::Finish,
            _ => return Vec::new(),
        };
        self.turn(running, node, operator, turn)
    }

    fn cx<'s>(
        &'s mut self,
        running: &'s mut RunningTask,
        node: usize,
        operator: &'s Operator,
    ) -> (Cx<'s>, &'s mut dyn crate::state::AnyStates) {
        let (space_in, space_out) = running.spaces[node];
        let cx = Cx {
            series: self.series,
            spaces: self.spaces,
            space_in,
            space_out,
            now: self.now,
            env: self.env,
            identity: self.identity,
            stats: &operator.stats,
            task: &running.task.id,
            placement: &running.task.placement,
            name: &running.task.names[node],
            effects: self.effects,
            restored: &running.restored,
            seen: &mut running.seen[node],
            traces: running.traces[node].as_deref_mut(),
            readings: running.summaries.get_mut(node).and_then(|summary| summary.as_mut()?.readings()),
            budget: running.budget.as_ref(),
            quiet: operator.quiet,
            allowance: self.allowance,
            points: &self.points,
            errors: 0,
            timeliness: self.timeliness,
            observation: self.observation,
        };
        (cx, &mut **running.states[node].as_mut().expect("an operator has states"))
    }
}

impl Shard {
    /// Time at which the shard needs a tick, by the clock of its entries. The tick may come a
    /// little later. `Time::MAX` means never.
    pub fn due(&self) -> Time {
        self.due
    }

    pub(crate) fn next_due(&self) -> Time {
        self.tasks
            .timed()
            .map(|at| self.tasks.due(at))
            .fold(self.sweep.min(self.stopped_tasks_due()), Time::min)
    }

    /// Applies a clock tick, an entry of the log with the current time. With `idle` it also ends
    /// the groups that have been idle for that many nanoseconds.
    pub fn tick(&mut self, index: u64, clock: Time, idle: Option<i64>, effects: &mut Effects) {
        let mut identity = Identity { shard: self.number, index, sequence: 0 };
        let due: Vec<usize> = self.tasks.timed().filter(|at| self.tasks.due(*at) <= clock).collect();
        for at in due {
            self.discount_failing_queries(at, clock);
            self.withhold_counts(at, clock);
            self.walk(at, Cause::Tick, clock, &mut identity, effects);
        }
        if let Some(observation) = &mut self.observation {
            observation.withheld.clear();
        }

        if let Some(idle) = idle {
            self.end_longer_idle(clock, idle);
        }
        if self.sweep <= clock {
            for at in self.tasks.timed().collect::<Vec<_>>() {
                self.discount_failing_queries(at, clock);
            }
            self.sweep(clock, &mut identity, effects);
        }

        self.expire_stopped_tasks(clock);
        self.due = self.next_due();
    }

    /// Applies an entry of the log with the response to a call. It is ignored if the task or the node is gone.
    pub fn apply_response(
        &mut self,
        index: u64,
        clock: Time,
        response: &NodeResponse,
        effects: &mut Effects,
    ) {
        let Some(at) = self.position(&response.task) else { return };
        let running = &self.tasks[at];
        let named = running.task.names.iter().position(|name| *name == response.node);
        if running.failed.is_some() {
            return;
        }
        let Some(node) = named else { return };
        let mut identity = Identity { shard: self.number, index, sequence: 0 };
        self.discount_failing_queries(at, clock);
        self.walk(at, Cause::Response(node, response), clock, &mut identity, effects);
        self.update_rule_alerts(at);

        // A batch task gets all its points this way.
        self.keep_budget(clock);
    }

    /// Ends a task. Its nodes first emit what they still hold.
    pub fn finish(&mut self, index: u64, clock: Time, id: &str, effects: &mut Effects) {
        self.drain(index, clock, id, 0..usize::MAX, effects);
        self.stop(id);
    }

    /// Makes nodes of a task emit what they still hold, because no more data comes. Responses still reach them. Those
    /// above must have done so before.
    pub fn drain(&mut self, index: u64, clock: Time, id: &str, nodes: Range<usize>, effects: &mut Effects) {
        if let Some(at) = self.position(id) {
            let ends: Vec<bool> =
                (0..self.tasks[at].task.operators.len()).map(|node| nodes.contains(&node)).collect();
            self.finish_nodes(at, &ends, (index, clock), effects);
        }
    }

    /// Ends nodes of a task, which first emit what they still hold.
    pub(crate) fn finish_nodes(
        &mut self,
        at: usize,
        ends: &[bool],
        (index, clock): (u64, Time),
        effects: &mut Effects,
    ) {
        if self.tasks[at].failed.is_none() {
            let mut identity = Identity { shard: self.number, index, sequence: 0 };
            self.walk(at, Cause::Finish(ends), clock, &mut identity, effects);
        }
    }

    pub(super) fn walk(
        &mut self,
        at: usize,
        cause: Cause<'_>,
        now: Time,
        identity: &mut Identity,
        effects: &mut Effects,
    ) {
        let mut deleted = Vec::new();
        let first = identity.sequence;
        self.guarded(at, now, effects, |shard, allowance, effects| {
            deleted = shard.walk_graph(at, cause, (now, allowance), identity, effects);
        });

        if self.tasks[at].failed.is_some() {
            // How far the task got depends on its memory. The identities of other tasks' events must not.
            identity.sequence = first;
        }

        if !deleted.is_empty() {
            self.release_deleted(deleted);
        }
    }

    /// Runs the graph until no output is pending. Returns the groups that marks have ended, with their spaces.
    fn walk_graph(
        &mut self,
        at: usize,
        cause: Cause<'_>,
        (now, allowance): (Time, Allowance),
        identity: &mut Identity,
        effects: &mut Effects,
    ) -> Vec<(usize, u32)> {
        let is_query_response = matches!(cause, Cause::Response(node, _) if self.tasks[at].is_query(node));
        let touches = is_query_response && self.observation.is_some();
        if touches {
            self.set_idle_clock(now);
        }

        let env = self.env(at, now);
        let running = &mut self.tasks[at];
        let task = running.task.clone();
        let mut stage = Stage {
            series: &self.series,
            spaces: &mut self.spaces,
            shard: self.number,
            now,
            env: &env,
            identity,
            effects,
            stopwatch: None,
            touches,
            observation: self.observation.as_ref(),
            timeliness: Timeliness::Live,
            allowance,
            points: Points::default(),
        };
        let first = stage.effects.logs.len();

        let mut walk = Walk {
            cause,
            pace: Pace::new(task.multiplies, MARKS_FIRST),
            waiting: vec![Vec::new(); task.operators.len()],
            called: 0,
        };

        let mut deleted = Vec::new();
        loop {
            let before = stage.points.count();
            let (sent, more) = stage.round(running, &task, &mut walk);
            for (node, flows) in sent.iter().enumerate() {
                let deletions =
                    flows.iter().flat_map(Flow::marks).filter(|mark| matches!(mark, Mark::Delete { .. }));
                deleted.extend(deletions.map(|mark| (running.spaces[node].1, mark.group())));
            }

            if !more {
                merge_repeated_errors(&mut stage.effects.logs, first);
                return deleted;
            }
            walk.pace.record_output(walk.pace.next(), stage.points.count() - before);
        }
    }
}

/// Splits off everything after the first `marks` marks.
fn cut_behind(flows: &mut Vec<Flow>, mut marks: usize) -> Vec<Flow> {
    for (at, flow) in flows.iter_mut().enumerate() {
        let Flow::Marks(of_flow) = flow else { continue };
        if of_flow.len() < marks {
            marks -= of_flow.len();
            continue;
        }
        let rest = of_flow.split_off(marks);
        let rest = (!rest.is_empty()).then_some(Flow::Marks(rest));
        return rest.into_iter().chain(flows.drain(at + 1..)).collect();
    }
    Vec::new()
}

fn is_last_child(task: &Task, parent: usize, child: usize) -> bool {
    task.graph.nodes[parent].last_reader() == Some(child)
}

/// The message of a parent. It is moved to the node that reads it last, and cloned for the others,
/// which is cheap.
fn take(messages: &mut [Message], parent: usize, last: bool) -> Message {
    if last { std::mem::take(&mut messages[parent]) } else { messages[parent].clone() }
}
