//! The operator of a rule group. It starts the evaluations, and tracks which alerts enter and leave their results.

use super::{alert_id, series};
use crate::edge::{Flow, Mark, Message};
use crate::group::Group;
use crate::logfmt::pair;
use crate::node::{Cx, LiveRequest, Node, NodeResponse, Request, RulesRequest};
use crate::nodes::query::schedule::Schedule;
use crate::observed::Gap;
use crate::reasons::NodeError;
use crate::rule_state::evaluation::{Part, ResultAlert, RuleResult};
use crate::rule_state::status::{AlertState, GroupStatus, RuleStatus, TrackedAlert};
use crate::state::States;
use model::units::{MILLISECOND, SECOND};
use model::{TagSet, Time};
use prometheus_rules::Rules;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Indexes of the counters.
const EVALUATIONS: usize = 0;
const MISSED: usize = 1;

/// Groups start on whole seconds, so that many share a tick, a flush of the log and the wake-ups of threads. A short interval has
/// this many starting times instead.
const STARTS_MIN: i64 = 10;

pub(super) struct Source {
    rules: Arc<Rules>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct SourceState {
    /// The time of the next evaluation.
    next: Option<Time>,
    /// Index and sequence of the call that awaits its response.
    call: Option<(u64, u32)>,
    pub status: GroupStatus,
}

impl Source {
    pub fn new(rules: Arc<Rules>) -> Source {
        Source { rules }
    }

    /// Where the evaluations lie within the interval. A hash of the task's ID spreads the groups. `next` is the planned evaluation.
    fn offset(&self, task: &str, next: Option<Time>) -> i64 {
        let interval = self.rules.interval();
        let step = (interval / STARTS_MIN).clamp(MILLISECOND, SECOND) / MILLISECOND * MILLISECOND;
        let hashed = xxhash_rust::xxh3::xxh3_64(task.as_bytes()) % interval.unsigned_abs();
        let start = hashed as i64 / step * step;

        // A stored group may run later within its step. Moving it would shorten the periods of its alerts.
        let stored = next.map(|next| next.rem_euclid(interval));
        stored.filter(|offset| (start..start + step).contains(offset)).unwrap_or(start)
    }

    /// The first evaluation after a time.
    fn slot_after(&self, time: Time, offset: i64) -> Time {
        let interval = self.rules.interval();
        let since_slot = time.saturating_sub(offset).rem_euclid(interval);
        time.saturating_sub(since_slot).saturating_add(interval)
    }

    /// Starts the latest evaluation that is due, unless one is still running.
    fn start_due(&self, cx: &mut Cx<'_>, state: &mut SourceState, next: Time) {
        let schedule = Schedule::Every { every: self.rules.interval(), align: false };
        let mut due = schedule.due(next, cx.now, &cx.env.zone, false);
        let started = if state.call.is_none() { due.runs.pop() } else { None };
        cx.stats.count(MISSED, due.missed + due.runs.len() as u64);

        if let Some(time) = started {
            let alert_series = series::alert_series(&state.status);
            let previous = Arc::new(state.status.clone());
            state.call = Some(call(cx, RulesRequest::Evaluate { time, alert_series, previous }));
            state.status.running_since = Some(time);
        }
    }

    /// Records the result of a rule. Returns the points for its alert node.
    fn apply(
        &self,
        cx: &mut Cx<'_>,
        status: &mut GroupStatus,
        time: Time,
        result: RuleResult,
    ) -> Option<Flow> {
        let RuleResult { key, duration, alerts, remarks } = result;
        let name = self.rules.name(key)?;
        let rule = status.rules.entry(key).or_default();
        rule.note(time, duration, alerts.as_ref().err().cloned(), remarks);
        let alerts = match alerts {
            Ok(alerts) => alerts,
            Err(fault) => {
                report(cx, name, &fault.why);
                return None;
            }
        };

        cx.expect_bytes(alerts.iter().map(ResultAlert::bytes).sum());
        let held = track(rule, time, alerts);
        let changing: Vec<&TrackedAlert> =
            rule.alerts.values().filter(|alert| !held.contains(&alert.latest.tags)).collect();
        (!changing.is_empty()).then(|| Message::Stream(series::points(cx, key, name, rule, &changing)).into())
    }

    /// Drops the alerts that have ended, and those of removed rules. Returns the marks that end their groups.
    fn drop_ended(&self, cx: &Cx<'_>, status: &mut GroupStatus) -> Vec<Mark> {
        let mut ended: BTreeSet<TagSet> = BTreeSet::new();
        for (_, removed) in status.rules.extract_if(.., |key, _| self.rules.name(*key).is_none()) {
            ended.extend(removed.alerts.into_keys());
        }

        for rule in status.rules.values_mut() {
            ended.extend(rule.alerts.extract_if(.., |_, alert| alert.has_ended()).map(|(tags, _)| tags));
        }

        // A mark reaches the alert nodes of all rules.
        ended.retain(|tags| status.rules.values().all(|rule| !rule.alerts.contains_key(tags)));
        let groups =
            ended.into_iter().filter_map(|tags| cx.spaces[cx.space_out].find(&Group { tags, name: None }));
        groups.map(|group| Mark::Delete { group }).collect()
    }
}

/// Replaces the alerts of a rule by those of a result. The others are kept as absent, unless they are held. Returns the tags
/// of those.
fn track(rule: &mut RuleStatus, time: Time, alerts: Vec<ResultAlert>) -> BTreeSet<TagSet> {
    let mut lacking = std::mem::take(&mut rule.alerts);
    for latest in alerts {
        let known = lacking.remove(&latest.tags).filter(|known| !known.has_ended());
        let state = known.as_ref().map_or(AlertState::Inactive, |known| known.state);
        let active_at = known.map_or(time, |known| known.active_at);
        rule.alerts
            .insert(latest.tags.clone(), TrackedAlert { latest, state, active_at, absent_since: None });
    }

    let mut held = BTreeSet::new();
    for (tags, mut alert) in lacking {
        if !alert.has_ended() && rule.hold(&tags).is_some() {
            held.insert(tags.clone());
        } else {
            alert.absent_since.get_or_insert(time);
        }
        rule.alerts.insert(tags, alert);
    }
    held
}

/// Returns the index and the sequence of the call.
fn call(cx: &mut Cx<'_>, request: RulesRequest) -> (u64, u32) {
    let answered = matches!(request, RulesRequest::Evaluate { .. });
    cx.call(Request::Rules(request), answered)
}

/// It does not count against the node's health, because one store that is down would make every group a failing task.
fn report(cx: &mut Cx<'_>, rule: &str, why: &str) {
    cx.error_of((cx.stats, cx.name), 1, NodeError::new("cannot evaluate a rule", why), || {
        let mut pairs = String::new();
        pair(&mut pairs, "rule", rule);
        pairs
    });
}

impl Node for Source {
    /// One state for all groups, because there is one schedule.
    type State = SourceState;

    const BY_GROUP: bool = false;

    const TIMED: bool = true;

    fn feed(&self, _cx: &mut Cx<'_>, _states: &mut States<SourceState>, _inputs: &mut [Message]) -> Message {
        Message::None
    }

    fn tick(&self, cx: &mut Cx<'_>, states: &mut States<SourceState>) -> Vec<Flow> {
        let state = states.get(0);
        if let Some(next) = state.next.filter(|next| *next <= cx.now) {
            self.start_due(cx, state, next);
        }

        let next = self.slot_after(cx.now, self.offset(cx.task, state.next));
        state.next = Some(next);
        states.set_due(next);
        Vec::new()
    }

    fn skip_gap(&self, states: &mut States<SourceState>, gap: Gap) {
        if gap.step < 0 && states.count() > 0 {
            states.wake_by(gap.now);
        }
    }

    fn on_response(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<SourceState>,
        response: &NodeResponse,
    ) -> Vec<Flow> {
        let awaited = states.peek(0).filter(|state| state.call == Some(response.call));
        let Some(time) = awaited.and_then(|state| state.status.running_since) else { return Vec::new() };
        let state = states.get(0);

        let marks = self.drop_ended(cx, &mut state.status);
        let mut flows = Vec::from_iter((!marks.is_empty()).then_some(Flow::Marks(marks)));
        match Part::decode(&response.bytes) {
            Ok(Part(results)) => {
                for result in results {
                    flows.extend(self.apply(cx, &mut state.status, time, result));
                }
            }
            Err(why) => cx.error(1, NodeError::new("the response cannot be read", why)),
        }

        if response.last {
            cx.stats.count(EVALUATIONS, 1);
            state.call = None;
            state.status.running_since = None;
            state.status.evaluated_at = Some(time);
        }
        flows
    }

    /// The alerts that the rules track. The search for orphans decides whether a rule may still yield another.
    fn live(&self, states: &States<SourceState>, request: &LiveRequest<'_>) -> Vec<String> {
        let Some(state) = states.peek(0).filter(|state| state.next.is_some()) else { return Vec::new() };

        let mut live = Vec::new();
        for (key, _) in self.rules.iter() {
            let tracked = state.status.rules.get(&key).into_iter().flat_map(|status| status.alerts.keys());
            live.extend(tracked.map(|tags| alert_id(key, tags)).filter(|id| request.alerts.contains_key(id)));
        }
        live
    }

    fn finish(&self, cx: &mut Cx<'_>, _states: &mut States<SourceState>) -> Vec<Flow> {
        if cx.is_home() {
            call(cx, RulesRequest::End { time: cx.now });
        }
        Vec::new()
    }
}
