//! `|union()`: merges the points or batches of several parents into one stream, in the order of time.
//!
//! Data of a parent waits until every parent has reached its time. [`queues`] decides when it is sent on, and
//! [`stream`] and [`batch`] hold it until then. The times of *all* groups of a parent count, so all points of
//! the task must be in one shard. If each group were treated by itself, a group that only one parent has
//! would wait forever. If too much is waiting, the oldest is sent on early ([`Limit`]). Nothing waits for a
//! parent that has been silent for [`parent_timeout`] of the entries' clock.

mod batch;
mod queues;
mod stream;
#[cfg(test)]
mod tests;

use crate::args::{Args, Duration};
use crate::cadence::{Cadence, parent_timeout};
use crate::edge::{EdgeKind, Flow, Mark, Message};
use crate::group::{Group, GroupBy};
use crate::merge::limit::Limit;
use crate::merge::order::InOrder;
use crate::node::{AnyNode, Build, Cx, Definition, Kind, Node};
use crate::properties;
use crate::state::{GroupState, States};
use hashbrown::HashMap;
use model::{Name, Origin, OriginColumn, SeriesTable, Time};
use queues::{Let, Over, Queues, What};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::marker::PhantomData;
use std::sync::Arc;

pub static KIND: Kind = Kind {
    name: "union",
    stem: "union",
    go: "UnionNode",
    wants: None,
    provides: None,
    joins: true,
    grouped: false,
    create: |a: &Args<'_>| {
        a.exactly(0)?;
        Ok(Box::new(Union { idle_timeout: super::join::IDLE_TIMEOUT, ..Union::default() }))
    },
    properties: properties!(Union {
        "rename" => |d, a| d.rename = a.set()?,
        "idleTimeout" => |d, a| d.idle_timeout = a.set::<Duration>()?.0,
    }),
    counters: &[],
};

#[derive(Clone, Debug, Default)]
pub struct Union {
    rename: String,
    /// Nanoseconds to wait for a silent parent; 0 is forever.
    idle_timeout: i64,
    /// The most that may wait. It is not a property, but tests set it.
    limit: Limit,
}

impl Definition for Union {
    fn cadence(&self, parents: &[Cadence], _edge: EdgeKind) -> Cadence {
        Cadence::of(parents).delayed_up_to(parent_timeout(parents, self.idle_timeout, 0))
    }

    fn validate(&self, _parents: usize) -> Result<(), String> {
        super::join::check_idle_timeout(self.idle_timeout)
    }

    fn group_by(&self, parents: &[GroupBy]) -> GroupBy {
        super::join::most_specific(parents)
    }

    fn is_stateful(&self) -> bool {
        true
    }

    fn spans_groups(&self, _edge: EdgeKind) -> bool {
        true
    }

    fn build(&self, cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        let out = self.group_by(cx.parents);
        let rules = Rules {
            rename: (!self.rename.is_empty()).then(|| self.rename.as_str().into()),
            elsewhere: cx.parents.iter().map(|by| (*by != out).then(|| by.clone())).collect(),
        };
        Ok(match cx.edge {
            EdgeKind::Stream => Box::new(self.operator::<stream::Stream>(cx, rules)),
            EdgeKind::Batch => Box::new(self.operator::<batch::Batches>(cx, rules)),
        })
    }
}

/// Least memory that a point takes while it passes through the node.
const BYTES_A_POINT: usize = 128;

impl Union {
    fn operator<E>(&self, cx: &Build<'_>, rules: Rules) -> Operator<E> {
        let idle_timeout = parent_timeout(cx.cadences, self.idle_timeout, 0);
        Operator { rules, limit: self.limit, idle_timeout, edge: PhantomData }
    }
}

struct Rules {
    /// Measurement of the output. `None` keeps each point's own.
    rename: Option<Name>,
    /// For each parent its grouping, or `None` if it is that of the output.
    elsewhere: Vec<Option<GroupBy>>,
}

struct Operator<E> {
    rules: Rules,
    limit: Limit,
    /// Nanoseconds; 0 is forever.
    idle_timeout: i64,
    edge: PhantomData<E>,
}

/// The differences between a union of points and a union of batches.
trait Edge: Send + Sync + 'static {
    /// Waiting data of one parent.
    type Kept: GroupState;

    fn arrived(message: &Message) -> Arrived<'_>;

    /// Makes a message of what the queues released, which must not include marks. `ordinals` has one for each
    /// item.
    fn send(
        cx: &mut Cx<'_>,
        rules: &Rules,
        kept: &mut [Self::Kept],
        inputs: &mut [Message],
        lets: &[Let],
        ordinals: &[u32],
    ) -> Message;

    /// See [`Node::release_series`].
    fn release_series(kept: &mut Self::Kept, series: &SeriesTable);

    /// Number of waiting points that are not items in the queues, because they are in batches.
    fn inside(kept: &Self::Kept) -> usize;

    /// Weight of a parent's waiting point or batch against the limit.
    fn weight(kept: &Self::Kept, at: usize) -> usize;

    /// Keeps some points or batches of a message for a later entry.
    fn keep(cx: &Cx<'_>, space: usize, kept: &mut Self::Kept, input: &Message, rows: &[u32]);
}

/// Times and ordinals of the points or batches in a message.
#[derive(Default)]
struct Arrived<'a> {
    times: Cow<'a, [Time]>,
    ordinals: Cow<'a, [u32]>,
}

/// State of all groups. Stored as the state of group 0.
#[derive(Debug, Serialize, Deserialize)]
struct State<K> {
    queues: Queues,
    /// Waiting data of each parent.
    kept: Vec<K>,
    /// Marks that were released while points were fed. Only a walk can send them on.
    put_off: Vec<Over>,
}

impl<K> Default for State<K> {
    fn default() -> State<K> {
        State { queues: Queues::default(), kept: Vec::new(), put_off: Vec::new() }
    }
}

impl<E: Edge> Node for Operator<E> {
    type State = State<E::Kept>;

    const BY_GROUP: bool = false;

    /// For parents that become idle, and for the marks that are put off.
    const TIMED: bool = true;

    fn release_series(&self, states: &mut States<Self::State>, series: &SeriesTable) {
        for kept in self.state(states).kept.iter_mut() {
            E::release_series(kept, series);
        }
    }

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<Self::State>, inputs: &mut [Message]) -> Message {
        let state = self.state(states);
        let mut lets = Vec::new();
        self.shed(cx, state, &mut lets);
        self.update_idle(cx, state, |source| inputs[source].count() > 0, &mut lets);

        let mut ordinals = vec![0; lets.len()];
        {
            let arrived: Vec<Arrived<'_>> = inputs.iter().map(E::arrived).collect();
            let count = arrived.iter().map(|arrived| arrived.times.len()).sum();
            cx.expect_bytes(count * BYTES_A_POINT);
            lets.reserve(count);
            ordinals.reserve(count);

            for (source, at) in InOrder::new(arrived.iter().map(|arrived| &*arrived.ordinals)) {
                if state.queues.push(source, arrived[source].times[at], What::New(at as u32)) {
                    state.queues.release(false, &mut lets);
                    ordinals.resize(lets.len(), arrived[source].ordinals[at]);
                }
            }
        }

        let message = self.send_points(cx, state, inputs, lets, ordinals);
        for (source, input) in inputs.iter().enumerate() {
            let left = state.queues.settle(source);
            if !left.is_empty() {
                E::keep(cx, self.rules.space(cx, source), &mut state.kept[source], input, &left);
            }
        }

        let due = if state.put_off.is_empty() { state.queues.due(self.idle_timeout) } else { cx.now };
        states.wake_by(due);
        message
    }

    fn mark(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<Self::State>,
        input: usize,
        marks: Vec<Mark>,
    ) -> Vec<Flow> {
        let space = self.rules.space(cx, input);
        let state = self.state(states);
        let mut lets = Vec::new();
        self.shed(cx, state, &mut lets);
        self.update_idle(cx, state, |source| source == input, &mut lets);

        for mark in marks {
            let group = self.rules.renamed(cx.spaces[space].get(mark.group()));
            match mark {
                Mark::Barrier { time, .. } => {
                    let over = Over { group, barrier: Some(time) };
                    state.queues.push(input, time, What::Over(Box::new(over)));
                    state.queues.release(false, &mut lets);
                }
                Mark::Delete { .. } => {
                    state.queues.push_behind(input, Over { group, barrier: None }, &mut lets);
                }
            }
        }

        let due = state.queues.due(self.idle_timeout);
        let flows = self.flows(cx, state, lets);
        states.wake_by(due);
        flows
    }

    fn tick(&self, cx: &mut Cx<'_>, states: &mut States<Self::State>) -> Vec<Flow> {
        let state = self.state(states);
        let mut lets = Vec::new();
        self.update_idle(cx, state, |_| false, &mut lets);
        let due = state.queues.due(self.idle_timeout);
        let flows = self.flows(cx, state, lets);
        states.set_due(due);
        flows
    }

    fn finish(&self, cx: &mut Cx<'_>, states: &mut States<Self::State>) -> Vec<Flow> {
        let state = self.state(states);
        let mut lets = Vec::new();
        state.queues.release(true, &mut lets);
        self.flows(cx, state, lets)
    }
}

impl<E: Edge> Operator<E> {
    fn state<'s>(&self, states: &'s mut States<State<E::Kept>>) -> &'s mut State<E::Kept> {
        let sources = self.rules.elsewhere.len();
        let state = states.get(0);
        state.queues.ready(sources);
        state.kept.resize_with(sources, E::Kept::default);
        state
    }

    /// Records which parents have sent something. Releases what only waited for parents that are now idle.
    fn update_idle(
        &self,
        cx: &Cx<'_>,
        state: &mut State<E::Kept>,
        came: impl Fn(usize) -> bool,
        lets: &mut Vec<Let>,
    ) {
        if state.queues.update_idle(cx.now, self.idle_timeout, came) {
            state.queues.release(false, lets);
        }
    }

    /// Releases the oldest data if too much is waiting. The queues must not hold anything of the current
    /// entry.
    fn shed(&self, cx: &mut Cx<'_>, state: &mut State<E::Kept>, lets: &mut Vec<Let>) {
        let inside: usize = state.kept.iter().map(E::inside).sum();
        if let Some(excess) = self.limit.excess(state.queues.len() + inside) {
            let kept = &state.kept;
            let sent = state.queues.shed(excess, |source, at| E::weight(&kept[source], at), lets);
            self.limit.tell(cx, sent);
        }
    }

    /// Sends what the queues released while an entry is fed. Only data can be sent then, so marks are put
    /// off.
    fn send_points(
        &self,
        cx: &mut Cx<'_>,
        state: &mut State<E::Kept>,
        inputs: &mut [Message],
        mut lets: Vec<Let>,
        mut ordinals: Vec<u32>,
    ) -> Message {
        let mut over: Vec<(usize, Over)> = state.put_off.drain(..).map(|over| (0, over)).collect();
        if lets.iter().any(|one| matches!(one.what, What::Over(_))) {
            let mut data = Vec::with_capacity(lets.len());
            let mut kept = Vec::with_capacity(lets.len());
            for (one, ordinal) in lets.into_iter().zip(ordinals) {
                match one.what {
                    What::Over(mark) => over.push((data.len(), *mark)),
                    _ => {
                        data.push(one);
                        kept.push(ordinal);
                    }
                }
            }

            (lets, ordinals) = (data, kept);
        }

        let message = E::send(cx, &self.rules, &mut state.kept, inputs, &lets, &ordinals);
        state.put_off = still_over(cx, &message, over);
        message
    }

    /// Returns what the queues released in a walk, in order, after the marks that were put off.
    fn flows(&self, cx: &mut Cx<'_>, state: &mut State<E::Kept>, lets: Vec<Let>) -> Vec<Flow> {
        let mut flows = Vec::new();
        let mut marks = std::mem::take(&mut state.put_off);
        let mut data: Vec<Let> = Vec::new();
        let mut inputs = vec![Message::None; self.rules.elsewhere.len()];
        for one in lets {
            match one.what {
                What::Over(over) => {
                    self.flush(cx, state, &mut inputs, &mut data, &mut flows);
                    marks.push(*over);
                }
                _ => {
                    flows.extend(send_marks(cx, &mut marks));
                    data.push(one);
                }
            }
        }

        self.flush(cx, state, &mut inputs, &mut data, &mut flows);
        flows.extend(send_marks(cx, &mut marks));
        flows
    }

    fn flush(
        &self,
        cx: &mut Cx<'_>,
        state: &mut State<E::Kept>,
        inputs: &mut [Message],
        data: &mut Vec<Let>,
        flows: &mut Vec<Flow>,
    ) {
        if !data.is_empty() {
            let ordinals = vec![0; data.len()];
            flows.push(E::send(cx, &self.rules, &mut state.kept, inputs, data, &ordinals).into());
            data.clear();
        }
    }
}

fn send_marks(cx: &mut Cx<'_>, over: &mut Vec<Over>) -> Option<Flow> {
    let mark = |over: Over| {
        let group = cx.spaces[cx.space_out].intern(over.group);
        match over.barrier {
            Some(time) => Mark::Barrier { group, time },
            None => Mark::Delete { group },
        }
    };
    let marks: Vec<Mark> = over.drain(..).map(mark).collect();
    (!marks.is_empty()).then_some(Flow::Marks(marks))
}

/// Returns the marks that still hold after a message. Each mark comes with its place in the message. The end
/// of a group does not hold if data of the group follows it.
fn still_over(cx: &mut Cx<'_>, message: &Message, mut over: Vec<(usize, Over)>) -> Vec<Over> {
    if over.iter().any(|(_, over)| over.barrier.is_none()) {
        let mut last: HashMap<u32, usize> = HashMap::new();
        match message {
            Message::None => {}
            Message::Stream(run) => last.extend(run.groups.iter().copied().zip(1..)),
            Message::Batches(batches) => last.extend(batches.iter().map(|batch| batch.group).zip(1..)),
        }

        over.retain(|(at, over)| {
            let group = cx.spaces[cx.space_out].intern(over.group.clone());
            over.barrier.is_some() || last.get(&group).is_none_or(|last| last <= at)
        });
    }

    over.into_iter().map(|(_, over)| over).collect()
}

impl Rules {
    /// The space of a parent's groups.
    fn space(&self, cx: &Cx<'_>, source: usize) -> usize {
        match &self.elsewhere[source] {
            None => cx.space_out,
            Some(by) => cx.space_of(by),
        }
    }

    /// Renames the measurement of a group, if it has one.
    fn renamed(&self, mut group: Group) -> Group {
        if let (Some(name), Some(own)) = (&self.rename, &mut group.name) {
            *own = name.clone();
        }
        group
    }

    /// Returns the output's group for a group of a parent.
    fn group(&self, cx: &mut Cx<'_>, space: usize, group: u32) -> u32 {
        if space == cx.space_out && (self.rename.is_none() || !cx.spaces[space].by.by_name) {
            return group;
        }
        let group = self.renamed(cx.spaces[space].get(group));
        cx.spaces[cx.space_out].intern(group)
    }

    fn origin(&self, origin: &Arc<Origin>) -> Arc<Origin> {
        match &self.rename {
            Some(name) => Arc::new(Origin { name: name.clone(), ..(**origin).clone() }),
            None => origin.clone(),
        }
    }

    fn origins(&self, origins: OriginColumn) -> OriginColumn {
        match origins {
            _ if self.rename.is_none() => origins,
            OriginColumn::One(one) => OriginColumn::One(self.origin(&one)),
            OriginColumn::Many(many) => {
                let mut last: Option<(&Arc<Origin>, Arc<Origin>)> = None;
                let renamed = many.iter().map(|origin| match &last {
                    Some((old, new)) if old.db == origin.db && old.rp == origin.rp => new.clone(),
                    _ => {
                        let new = self.origin(origin);
                        last = Some((origin, new.clone()));
                        new
                    }
                });
                OriginColumn::Many(Arc::new(renamed.collect()))
            }
        }
    }
}
