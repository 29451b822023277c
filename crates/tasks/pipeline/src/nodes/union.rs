//! `|union()`: merges the points or batches of several parents into one stream, in the order of time.
//!
//! Data of a parent waits until every parent has reached its time. [`queues`] decides when it is emitted, and
//! [`stream`] and [`batch`] hold it until then. The times of *all* groups of a parent count, so all points of
//! the task must be in one shard. If each group were treated by itself, a group that only one parent has
//! would wait forever. If too much is waiting, the oldest is emitted early ([`Limit`]). Nothing waits for a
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
use crate::node::{AnyNode, Build, Cx, Definition, Kind, Node, TimeOrder};
use crate::observed::Gap;
use crate::properties;
use crate::state::{GroupState, States};
use hashbrown::HashMap;
use model::{Name, Origin, OriginColumn, SeriesTable, Time};
use queues::{ItemKind, QueuedMark, Queues, ReleasedItem};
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
    create: |args: &Args<'_>| {
        args.exactly(0)?;
        Ok(Box::new(Union { idle_timeout: super::join::IDLE_TIMEOUT, ..Union::default() }))
    },
    properties: properties!(Union {
        "rename" => |node, args| node.rename = args.set()?,
        "idleTimeout" => |node, args| node.idle_timeout = args.set::<Duration>()?.0,
    }),
    counters: &[],
};

#[derive(Clone, Debug, Default)]
pub struct Union {
    rename: String,
    /// Nanoseconds to wait for a silent parent; 0 is forever.
    idle_timeout: i64,
    /// The largest backlog. It is not a property, but tests set it.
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

    fn time_order(&self) -> TimeOrder {
        TimeOrder::Deferred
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
    type Backlog: GroupState;

    fn arrived(message: &Message) -> InputTimes<'_>;

    /// Makes a message of what the queues released, which must not include marks. `ordinals` has one for each
    /// item.
    fn send(
        cx: &mut Cx<'_>,
        rules: &Rules,
        kept: &mut [Self::Backlog],
        inputs: &mut [Message],
        released: &[ReleasedItem],
        ordinals: &[u32],
    ) -> Message;

    /// See [`Node::release_series`].
    fn release_series(kept: &mut Self::Backlog, series: &SeriesTable);

    /// Number of waiting points that are not items in the queues, because they are in batches.
    fn inside(kept: &Self::Backlog) -> usize;

    /// Weight of a parent's waiting point or batch against the limit.
    fn weight(kept: &Self::Backlog, at: usize) -> usize;

    /// Keeps some points or batches of a message for a later entry.
    fn keep(cx: &Cx<'_>, space: usize, kept: &mut Self::Backlog, input: &Message, rows: &[u32]);
}

/// Times and ordinals of the points or batches in a message.
#[derive(Default)]
struct InputTimes<'a> {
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
    put_off: Vec<QueuedMark>,
}

impl<K> Default for State<K> {
    fn default() -> State<K> {
        State { queues: Queues::default(), kept: Vec::new(), put_off: Vec::new() }
    }
}

impl<E: Edge> Node for Operator<E> {
    type State = State<E::Backlog>;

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
        let mut released = Vec::new();
        self.shed(cx, state, &mut released);
        self.update_idle(cx, state, |source| inputs[source].count() > 0, &mut released);

        let mut ordinals = vec![0; released.len()];
        {
            let arrived: Vec<InputTimes<'_>> = inputs.iter().map(E::arrived).collect();
            let count = arrived.iter().map(|arrived| arrived.times.len()).sum();
            cx.expect_bytes(count * BYTES_A_POINT);
            released.reserve(count);
            ordinals.reserve(count);

            for (source, at) in InOrder::new(arrived.iter().map(|arrived| &*arrived.ordinals)) {
                if state.queues.push(source, arrived[source].times[at], ItemKind::New(at as u32)) {
                    state.queues.release(false, &mut released);
                    ordinals.resize(released.len(), arrived[source].ordinals[at]);
                }
            }
        }

        let message = self.send_points(cx, state, inputs, released, ordinals);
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
        let mut released = Vec::new();
        self.shed(cx, state, &mut released);
        self.update_idle(cx, state, |source| source == input, &mut released);

        for mark in marks {
            let group = self.rules.renamed(cx.spaces[space].get(mark.group()));
            match mark {
                Mark::Barrier { time, .. } => {
                    let over = QueuedMark { group, barrier: Some(time) };
                    state.queues.push(input, time, ItemKind::Over(Box::new(over)));
                    state.queues.release(false, &mut released);
                }
                Mark::Delete { .. } => {
                    state.queues.push_behind(input, QueuedMark { group, barrier: None }, &mut released);
                }
            }
        }

        let due = state.queues.due(self.idle_timeout);
        let flows = self.flows(cx, state, released);
        states.wake_by(due);
        flows
    }

    fn skip_gap(&self, states: &mut States<Self::State>, gap: Gap) {
        gap.keep_tick(states);
        self.state(states).queues.skip_gap(gap);
    }

    fn tick(&self, cx: &mut Cx<'_>, states: &mut States<Self::State>) -> Vec<Flow> {
        let state = self.state(states);
        let mut released = Vec::new();
        self.update_idle(cx, state, |_| false, &mut released);
        let due = state.queues.due(self.idle_timeout);
        let flows = self.flows(cx, state, released);
        states.set_due(due);
        flows
    }

    fn finish(&self, cx: &mut Cx<'_>, states: &mut States<Self::State>) -> Vec<Flow> {
        let state = self.state(states);
        let mut released = Vec::new();
        state.queues.release(true, &mut released);
        self.flows(cx, state, released)
    }
}

impl<E: Edge> Operator<E> {
    fn state<'s>(&self, states: &'s mut States<State<E::Backlog>>) -> &'s mut State<E::Backlog> {
        let sources = self.rules.elsewhere.len();
        let state = states.get(0);
        state.queues.ready(sources);
        state.kept.resize_with(sources, E::Backlog::default);
        state
    }

    /// Records which parents have sent something. Releases what only waited for parents that are now idle.
    fn update_idle(
        &self,
        cx: &Cx<'_>,
        state: &mut State<E::Backlog>,
        has_input: impl Fn(usize) -> bool,
        released: &mut Vec<ReleasedItem>,
    ) {
        if state.queues.update_idle(cx.now, self.idle_timeout, has_input) {
            state.queues.release(false, released);
        }
    }

    /// Releases the oldest data if too much is waiting. The queues must not hold anything of the current
    /// entry.
    fn shed(&self, cx: &mut Cx<'_>, state: &mut State<E::Backlog>, released: &mut Vec<ReleasedItem>) {
        let inside: usize = state.kept.iter().map(E::inside).sum();
        if let Some(excess) = self.limit.excess(state.queues.len() + inside) {
            let kept = &state.kept;
            let sent = state.queues.shed(excess, |source, at| E::weight(&kept[source], at), released);
            self.limit.log_sent_early(cx, sent);
        }
    }

    /// Sends what the queues released while an entry is fed. Only data can be sent then, so marks are put
    /// off.
    fn send_points(
        &self,
        cx: &mut Cx<'_>,
        state: &mut State<E::Backlog>,
        inputs: &mut [Message],
        mut released: Vec<ReleasedItem>,
        mut ordinals: Vec<u32>,
    ) -> Message {
        let mut over: Vec<(usize, QueuedMark)> = state.put_off.drain(..).map(|over| (0, over)).collect();
        if released.iter().any(|item| matches!(item.what, ItemKind::Over(_))) {
            let mut data = Vec::with_capacity(released.len());
            let mut kept = Vec::with_capacity(released.len());
            for (item, ordinal) in released.into_iter().zip(ordinals) {
                match item.what {
                    ItemKind::Over(mark) => over.push((data.len(), *mark)),
                    _ => {
                        data.push(item);
                        kept.push(ordinal);
                    }
                }
            }

            released = data;
            ordinals = kept;
        }

        let message = E::send(cx, &self.rules, &mut state.kept, inputs, &released, &ordinals);
        state.put_off = valid_marks(cx, &message, over);
        message
    }

    /// Returns what the queues released in a walk, in order, after the marks that were put off.
    fn flows(
        &self,
        cx: &mut Cx<'_>,
        state: &mut State<E::Backlog>,
        released: Vec<ReleasedItem>,
    ) -> Vec<Flow> {
        let mut flows = Vec::new();
        let mut marks = std::mem::take(&mut state.put_off);
        let mut data: Vec<ReleasedItem> = Vec::new();
        let mut inputs = vec![Message::None; self.rules.elsewhere.len()];
        for item in released {
            match item.what {
                ItemKind::Over(over) => {
                    self.flush(cx, state, &mut inputs, &mut data, &mut flows);
                    marks.push(*over);
                }
                _ => {
                    flows.extend(send_marks(cx, &mut marks));
                    data.push(item);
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
        state: &mut State<E::Backlog>,
        inputs: &mut [Message],
        data: &mut Vec<ReleasedItem>,
        flows: &mut Vec<Flow>,
    ) {
        if !data.is_empty() {
            let ordinals = vec![0; data.len()];
            flows.push(E::send(cx, &self.rules, &mut state.kept, inputs, data, &ordinals).into());
            data.clear();
        }
    }
}

fn send_marks(cx: &mut Cx<'_>, over: &mut Vec<QueuedMark>) -> Option<Flow> {
    let mark = |over: QueuedMark| {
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
fn valid_marks(cx: &mut Cx<'_>, message: &Message, mut over: Vec<(usize, QueuedMark)>) -> Vec<QueuedMark> {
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
            OriginColumn::One(origin) => OriginColumn::One(self.origin(&origin)),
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
