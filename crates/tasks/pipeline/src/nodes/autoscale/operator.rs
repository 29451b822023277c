//! The autoscaling operator: the state of each resource, and the points that wait for responses.

use super::Autoscale;
use super::decision::{Decision, History, Limits, decide};
use crate::edge::{Flow, Mark, Message, Run};
use crate::group::Group;
use crate::node::{Cx, Node, NodeResponse, Request};
use crate::nodes::influxql::go_kind;
use crate::pending_points::PendingPoints;
use crate::reasons::NodeError;
use crate::reshard::Targets;
use crate::state::States;
use lambda::{Lambda, RowScope};
use model::{Column, Field, Origin, OriginColumn, Rows, TagColumn, TagSet, Time, Value};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// Indexes into [`super::COUNTERS`].
const COOLDOWN_DROPS: usize = 0;
const DECREASE_EVENTS: usize = 1;
const INCREASE_EVENTS: usize = 2;

/// Nanoseconds after which a number of replicas is read again, because others may have changed it.
const COUNT_VALID_FOR: Time = 30_000_000_000;

/// Nanoseconds without further calls after one has failed.
const PAUSE_AFTER_FAILURE: Time = 500_000_000;

/// Least time in nanoseconds for which a resource without points is remembered.
const REMEMBERED_FOR: Time = 3_600_000_000_000;

/// Points of one resource that wait for a response. Further points are dropped.
const WAITING_MAX: usize = 1000;

pub struct Operator {
    pub node: Autoscale,
    pub limits: Limits,
    pub replicas: Arc<Lambda>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Memory {
    /// By name.
    pub(crate) resources: BTreeMap<String, ResourceState>,
    /// Only of lambdas with stateful functions, by the id of the group.
    lambdas: BTreeMap<String, lambda::State>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct PendingCall {
    /// Index and sequence of the call.
    id: (u64, u32),
    /// The numbers of replicas before and after. `None` if it only reads the number.
    change: Option<(i64, i64)>,
}

/// The state of a resource.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct ResourceState {
    /// The number of replicas, and when it was read.
    count: Option<(i64, Time)>,
    history: History,
    /// The call that has no response yet.
    call: Option<PendingCall>,
    waiting: VecDeque<PendingPoints>,
    /// When the last call failed.
    failed: Option<Time>,
    /// Somebody else has set it to 0, so it is left alone until it has replicas again.
    #[serde(default)]
    pub(crate) is_paused: bool,
}

impl Memory {
    /// The resources that have had replicas, with their last number.
    pub fn last_counts(&self) -> impl Iterator<Item = (&str, i64)> {
        self.resources.iter().filter_map(|(name, known)| {
            let count = known.count.map_or(0, |(count, _)| count);
            (count > 0 || known.is_paused).then_some((name.as_str(), count))
        })
    }

    /// Adds one of the [`Self::last_counts`] of an earlier run. The number is read again before it is used.
    pub fn recall(&mut self, name: &str, count: i64, now: Time) {
        self.resources.entry(name.to_owned()).or_insert_with(|| ResourceState {
            count: Some((count, now.saturating_sub(COUNT_VALID_FOR))),
            is_paused: count == 0,
            ..ResourceState::default()
        });
    }
}

impl ResourceState {
    /// Records the number of replicas in a response. The task itself never sets 0.
    fn observe(&mut self, count: i64, now: Time) {
        let had_replicas = self.count.is_some_and(|(previous, _)| previous > 0);
        self.is_paused = count == 0 && (had_replicas || self.is_paused);
        self.count = Some((count, now));
    }

    fn has_failed_since(&self, time: Time) -> bool {
        self.failed.is_some_and(|failed| failed > time)
    }

    /// False if nothing is lost when it is forgotten.
    fn is_used_since(&self, time: Time) -> bool {
        let read = self.count.is_some_and(|(_, read)| read > time);
        self.call.is_some() || self.is_paused || read || self.has_failed_since(time)
    }
}

impl Node for Operator {
    /// One state for all groups, because several may be about one resource.
    type State = Memory;

    const BY_GROUP: bool = false;

    const IS_EXTENSIBLE: bool = true;

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<Memory>, inputs: &mut [Message]) -> Message {
        match std::mem::take(&mut inputs[0]) {
            Message::None => {}
            Message::Stream(run) => {
                for row in 0..run.rows.len() {
                    let origin = run.rows.origins.get(row);
                    self.take(cx, states.get(0), origin, &run.rows, row, run.groups[row]);
                }
            }
            Message::Batches(batches) => {
                for batch in &batches {
                    for row in 0..batch.rows.len() {
                        self.take(cx, states.get(0), &batch.origin, &batch.rows, row, batch.group);
                    }
                }
            }
        }
        Message::None
    }

    fn mark(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<Memory>,
        _input: usize,
        marks: Vec<Mark>,
    ) -> Vec<Flow> {
        for mark in marks.iter().filter(|mark| matches!(mark, Mark::Delete { .. })) {
            states.get(0).lambdas.remove(&cx.group(mark.group()).id());
        }
        self.forget_marked(cx, states, &marks);
        if cx.space_in == cx.space_out { vec![Flow::Marks(marks)] } else { Vec::new() }
    }

    fn reshard(&self, states: &mut States<Memory>, to: &mut Targets<'_, Memory>) {
        let Memory { resources, lambdas } = std::mem::take(states.get(0));
        // The shard of a group cannot be derived from its ID, so every shard gets all lambda states.
        to.each(|states| states.get(0).lambdas.extend(lambdas.clone()));
        for (name, known) in resources {
            let memory = to.of(&TagSet::new([(&*self.node.name_tag, &*name)])).get(0);
            // An unanswered call may have changed the number.
            let count = if known.call.is_none() { known.count } else { None };
            memory.resources.insert(name, ResourceState { call: None, count, ..known });
        }
    }

    fn on_response(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<Memory>,
        response: &NodeResponse,
    ) -> Vec<Flow> {
        let memory = states.get(0);
        let mut resources = memory.resources.iter_mut();
        let caller = resources.find(|(_, known)| known.call.is_some_and(|call| call.id == response.call));
        let Some((name, known)) = caller else { return Vec::new() };
        let name = name.clone();
        let change = known.call.take().and_then(|call| call.change);
        let outcome = postcard::from_bytes(&response.bytes).unwrap_or_else(|error| Err(error.to_string()));

        let mut flows = Vec::new();
        match outcome {
            Ok(count) => {
                known.observe(count, cx.now);
                // Otherwise somebody else has changed it, and the point is judged again.
                if let Some((old, new)) = change.filter(|(_, new)| *new == count)
                    && let Some(point) = known.waiting.pop_front()
                {
                    flows.push(self.changed(cx, &name, &mut known.history, &point, old, new));
                }
            }
            Err(why) => {
                known.failed = Some(cx.now);
                let lost = std::mem::take(&mut known.waiting).len() as u64;
                self.fail(cx, &name, lost, &why);
            }
        }

        self.judge_waiting(cx, memory, &name);
        flows
    }
}

impl Operator {
    fn fail(&self, cx: &mut Cx<'_>, name: &str, points: u64, why: &str) {
        cx.error(points, NodeError::new(format!("failed to scale {}", self.node.resource_named(name)), why));
    }

    /// Takes a point, and judges it unless it has to wait.
    fn take(
        &self,
        cx: &mut Cx<'_>,
        memory: &mut Memory,
        origin: &Origin,
        rows: &Rows,
        row: usize,
        group: u32,
    ) {
        let tag = &self.node.name_tag;
        let name = if tag.is_empty() {
            &self.node.resource.name
        } else {
            rows.tags.get(row, cx.series).get(tag).unwrap_or_default()
        };

        if name.is_empty() {
            let why = format!("the point has no tag {tag:?}, which has the name");
            return cx.error(1, NodeError::new("failed to scale", why));
        }

        if !memory.resources.contains_key(name) {
            let cooldowns = self.limits.increase_cooldown.max(self.limits.decrease_cooldown);
            let since = cx.now.saturating_sub(cooldowns.max(REMEMBERED_FOR));
            memory.resources.retain(|_, known| known.is_used_since(since));
        }

        let known = memory.resources.entry(name.to_owned()).or_default();
        if known.has_failed_since(cx.now.saturating_sub(PAUSE_AFTER_FAILURE)) {
            return self.fail(cx, name, 1, "the last call failed a moment ago");
        }
        if known.waiting.len() >= WAITING_MAX {
            return self.fail(cx, name, 1, "too many points wait for a response");
        }

        let mut point = PendingPoints::new(origin, cx.group(group));
        point.push(rows, row, cx.series);
        known.waiting.push_back(point);
        self.judge_waiting(cx, memory, name);
    }

    /// Judges the points of a resource up to one that needs the response to a call.
    fn judge_waiting(&self, cx: &mut Cx<'_>, memory: &mut Memory, name: &str) {
        let Some(known) = memory.resources.get_mut(name) else { return };
        while known.call.is_none()
            && let Some(point) = known.waiting.front()
        {
            let valid = known.count.filter(|(_, read)| cx.now.saturating_sub(*read) < COUNT_VALID_FOR);
            let change = match valid {
                None => None,
                Some(_) if known.is_paused => return known.waiting.clear(),
                Some((count, _)) => {
                    match self.judge(cx, name, &mut memory.lambdas, &known.history, point, count) {
                        Some(new) => Some((count, new)),
                        None => {
                            known.waiting.pop_front();
                            continue;
                        }
                    }
                }
            };

            let request = Request::Scale { resource: self.node.resource_named(name), change };
            known.call = Some(PendingCall { id: cx.call(request, true), change });
        }
    }

    /// The number of replicas that a resource is to get because of a point. `None` if it stays as it is.
    fn judge(
        &self,
        cx: &mut Cx<'_>,
        name: &str,
        lambdas: &mut BTreeMap<String, lambda::State>,
        history: &History,
        point: &PendingPoints,
        count: i64,
    ) -> Option<i64> {
        let rows = point.rows();
        let wanted = match self.wanted(cx, lambdas, &point.group, rows.clone(), count) {
            Ok(wanted) => wanted,
            Err(why) => {
                self.fail(cx, name, 1, &format!("the replicas expression has no result: {why}"));
                return None;
            }
        };

        match decide(&self.limits, history, count, wanted, rows.times[0]) {
            Decision::Change(new) => Some(new),
            Decision::Keep => None,
            Decision::CoolingDown => {
                cx.stats.count(COOLDOWN_DROPS, 1);
                None
            }
        }
    }

    fn wanted(
        &self,
        cx: &Cx<'_>,
        lambdas: &mut BTreeMap<String, lambda::State>,
        group: &Group,
        mut rows: Rows,
        count: i64,
    ) -> Result<i64, String> {
        let current = &self.node.current_field;
        let has_own = rows.column(current).is_some() || rows.tags.get(0, cx.series).get(current).is_some();
        if !current.is_empty() && !has_own {
            rows.set_field(current.as_str().into(), Arc::new(Column::from(vec![count])));
        }

        let mut none = lambda::State::default();
        let state =
            if self.replicas.is_stateful() { lambdas.entry(group.id()).or_default() } else { &mut none };

        let scope = RowScope { rows: &rows, table: cx.series, row: 0 };
        match self.replicas.eval(&scope, state, cx.env).map_err(|error| error.to_string())? {
            Value::Int(wanted) => Ok(wanted),
            other => Err(format!("it must be an integer, and is {}: use int()", go_kind(other.kind()))),
        }
    }

    /// Notes a change, and makes the point that reports it.
    fn changed(
        &self,
        cx: &mut Cx<'_>,
        name: &str,
        history: &mut History,
        point: &PendingPoints,
        old: i64,
        new: i64,
    ) -> Flow {
        let times = point.rows().times;
        let (last, counter) = if new > old {
            (&mut history.increased, INCREASE_EVENTS)
        } else {
            (&mut history.decreased, DECREASE_EVENTS)
        };
        *last = Some(times[0]);
        cx.stats.count(counter, 1);

        let mut tags = point.group.tags.clone();
        for (tag, value) in self.node.own_tags(name) {
            tags = tags.with(tag, value);
        }

        let keys: Vec<&str> = point.group.tags.iter().map(|(key, _)| key).collect();
        let group = Group { tags: tags.project(&keys), name: point.group.name.clone() };
        let group = cx.spaces[cx.space_out].intern(group);
        let field =
            |name: &str, value| Field { name: name.into(), column: Arc::new(Column::from(vec![value])) };

        let rows = Rows {
            origins: OriginColumn::One(point.origin()),
            times,
            ordinals: Arc::new(vec![0]),
            tags: TagColumn::Sets(Arc::new(vec![tags])),
            fields: vec![field("new", new), field("old", old)],
        };
        Flow::Data(Message::Stream(Run { rows, groups: Arc::new(vec![group]), groups_end: group + 1 }))
    }
}
