//! The operator of an alert. It updates the level of a group with each point or batch, and makes the events.

mod backfill;
mod events;
mod expiry;
mod latest;
mod pending;
mod resent;
mod summarizing;
mod tracing;
mod warming;

use super::conflict::Conflict;
use super::delays::Delays;
use super::departed::{EndedGroups, LastState};
use super::evaluation::{Evaluation, Rules};
use super::gaps::GapLog;
use super::levels::determine;
use super::marks::Marks;
use super::state::{AlertState, Flapping};
use super::suppressed::{Observation, Search, SuppressedPoint};
use super::templates::{Subject, Templates};
use super::timeline::{GAP_MAX, series_key};
use super::warm_up::WarmUp;
use super::watched::WatchedValue;
use super::{Alert, InhibitRule};
use crate::cadence::Cadence;
use crate::edge::{Batch, Flow, Mark, Message, Run};
use crate::endpoint::EndpointRow;
use crate::lookback::Lookback;
use crate::node::{Build, Cx, Isolation, LatestRequest, LiveRequest, Node};
use crate::observed::Gap;
use crate::reshard::Targets;
use crate::restored::{PublishedEvent, PublishedEvents, Resets};
use crate::rowshape::{FIELDS_LIKELY, batch_row, point_row_of};
use crate::state::States;
use model::{Event, Inhibitor, Level, Name, Purpose, Row, Rows, TagSet, Time};
use std::collections::BTreeMap;
use std::sync::Arc;
use warming::EvaluatedLevel;

/// Indices of the counters. Those of the levels follow each other.
pub(super) const TRIGGERED: usize = 0;
pub(super) const INHIBITED: usize = 1;
pub(super) const OKS_TRIGGERED: usize = 2;

pub(super) struct Operator {
    rules: Rules,
    watched: Option<WatchedValue>,
    delays: Delays,
    /// The longest time between two points of a group that the script causes, in nanoseconds.
    latency: i64,
    /// The script schedules every point, so even a group's first interval can be a gap.
    is_scheduled: bool,
    gaps: Option<Arc<GapLog>>,
    lookback: Lookback,
    flapping: Option<Flapping>,
    templates: Arc<Templates>,
    marks: Marks,
    all: bool,
    no_recoveries: bool,
    resolve_on_expiry: bool,
    below_stats: bool,
    isolation: Option<Arc<Isolation>>,
    /// Empty unless the member is isolated.
    seen_series: std::sync::Mutex<resent::SeenSeries>,
    /// If set, only changes of the level trigger events, or this many nanoseconds of silence; 0 is forever.
    state_changes_only: Option<i64>,
    topics: Vec<Name>,
    category: Name,
    inhibits: Vec<InhibitRule>,
}

/// The effect of one point or batch on its group.
struct Transition {
    level: Level,
    before: Level,
    time: Time,
    duration: i64,
    audience: Audience,
}

/// The receivers of a transition.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Audience {
    /// Handlers, and the nodes below.
    All,
    /// Only the topics, for a recovery of an alert with `.noRecoveries()`.
    Topics,
    /// Only the topics, while the alert is flapping. It then continues to inhibit others.
    TopicsWhileFlapping,
}

/// The data that an event describes.
struct EventData<'a> {
    group: u32,
    name: &'a Name,
    tags: &'a TagSet,
    fields: Vec<(Name, model::Value)>,
    data: Row,
}

/// Context of one call of `feed`.
struct FeedContext<'a> {
    /// Level and time of this node's events as the topics have them, by event id.
    remembered: Option<&'a BTreeMap<String, (Level, Time)>>,
    resets: Option<Resets<'a>>,
    published: Option<PublishedEvents<'a>>,
    /// There is state of groups that have ended.
    departed: bool,
    /// Buffer for rendering templates.
    scratch: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Unit {
    Point,
    Batch,
}

impl<'a> FeedContext<'a> {
    fn new(cx: &Cx<'a>, states: &States<AlertState>) -> FeedContext<'a> {
        let restored = cx.restored;
        let remembered = restored.0.get(&**cx.name).filter(|events| !events.is_empty());
        let departed = states.peek(0).and_then(|state| state.departed.as_ref());
        let departed = departed.is_some_and(|departed| !departed.is_empty());
        FeedContext {
            remembered,
            resets: restored.resets(cx.name),
            published: restored.published(cx.name),
            departed,
            scratch: String::new(),
        }
    }

    /// True if a new group may have an earlier state.
    fn remembers(&self) -> bool {
        self.departed || self.remembered.is_some()
    }

    /// The time of a group's last event, if a reset may apply to it.
    #[inline]
    fn may_reset(&self, state: Option<&AlertState>) -> Option<Time> {
        let resets = self.resets?;
        Some(state.and_then(AlertState::last).unwrap_or(Time::MIN)).filter(|last| resets.any_after(*last))
    }

    /// A group's event before the time `t` that the topics have and the node has lost. Points up to the event's time are being
    /// resent, and must be compared with the level that preceded them.
    #[inline]
    fn lost_event(
        &self,
        cx: &Cx<'_>,
        states: &States<AlertState>,
        group: u32,
        t: Time,
    ) -> Option<PublishedEvent> {
        let published = self.published?;
        let is_firing = level_of(states, group) != Level::Ok;
        if !is_firing && !published.has_firing {
            return None;
        }

        let event = published.get(&cx.group(group).id())?;
        let is_lost = states.peek(group).and_then(AlertState::last).is_none_or(|last| last < event.time);
        let is_either_firing = is_firing || event.level != Level::Ok;
        (is_lost && is_either_firing && event.time < t).then_some(event)
    }
}

impl Operator {
    pub fn new(alert: &Alert, cx: &Build<'_>) -> Result<Operator, String> {
        let templates = Templates::of(alert, cx.server)?;
        alert.handlers.iter().try_for_each(|handler| handler.check())?;

        let topics = alert.topics(cx);
        let global_state_changes_only = cx.server.global_handlers.state_changes_only.then_some(0);
        Ok(Operator {
            templates,
            rules: Rules::compile(&alert.levels, &alert.resets)?.ignoring_tags(alert.rule.is_some()),
            watched: WatchedValue::of(&alert.levels),
            delays: alert.delays,
            latency: Cadence::of(cx.cadences).latency(),
            is_scheduled: alert.rule.is_some(),
            gaps: alert.gaps.get().cloned(),
            lookback: cx.lookback.clone(),
            flapping: alert.flapping()?,
            marks: alert.marks.clone(),
            all: alert.all,
            no_recoveries: alert.no_recoveries,
            // An isolated member cannot distinguish a silent group from one that writes to other members.
            resolve_on_expiry: alert.resolve_on_expiry && cx.server.isolation.is_none(),
            below_stats: cx.below_stats,
            isolation: cx.server.isolation.clone(),
            seen_series: Default::default(),
            state_changes_only: alert.state_changes_only.or(global_state_changes_only),
            topics: topics.anonymous.into_iter().chain(topics.named).map(Name::from).collect(),
            category: alert.category.as_str().into(),
            inhibits: alert.inhibits.clone(),
        })
    }
}

impl Node for Operator {
    type State = AlertState;

    const IS_EXTENSIBLE: bool = true;

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<AlertState>, inputs: &mut [Message]) -> Message {
        let mut context = FeedContext::new(cx, states);
        match std::mem::take(&mut inputs[0]) {
            Message::None => Message::None,
            Message::Stream(run) => {
                self.resolve_placeholder(cx, states, &run, &context);
                self.run(cx, states, run, &mut context)
            }
            Message::Batches(mut batches) => {
                batches.retain_mut(|batch| self.batch(cx, states, batch, &mut context));
                if batches.is_empty() { Message::None } else { Message::Batches(batches) }
            }
        }
    }

    fn mark(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<AlertState>,
        _input: usize,
        marks: Vec<Mark>,
    ) -> Vec<Flow> {
        let others = self.resolve_marked_placeholder(cx, states, &marks);
        self.forget_marked(cx, states, &others);
        self.release_inhibited(cx, states);
        if cx.space_in == cx.space_out { vec![Flow::Marks(marks)] } else { Vec::new() }
    }

    fn skip_gap(&self, states: &mut States<AlertState>, gap: Gap) {
        if self.delays.pending > 0 && gap.unobserved > GAP_MAX {
            for group in states.used() {
                states.get(group).timeline.note_downtime();
            }
        }

        if gap.step < 0 {
            for group in states.used() {
                states.get(group).correct_times(gap);
            }
        }
    }

    fn expire(&self, cx: &mut Cx<'_>, states: &mut States<AlertState>, groups: &[u32]) {
        if self.resolve_on_expiry {
            self.resolve_expired(cx, states, groups);
        }
    }

    fn expiring(&self, states: &States<AlertState>) -> Vec<u32> {
        let firing = states.iter().filter(|(_, state)| state.level != Level::Ok && state.subject().is_some());
        firing.map(|(group, _)| group).collect()
    }

    fn latest(&self, states: &States<AlertState>, request: &LatestRequest<'_>) -> Vec<Event> {
        states.iter().filter_map(|(group, state)| self.suppressed_event(group, state, request)).collect()
    }

    fn live(&self, states: &States<AlertState>, request: &LiveRequest<'_>) -> Vec<String> {
        if self.resolve_on_expiry { self.live_ids(states, request) } else { Vec::new() }
    }

    /// The pending alerts, and one conflict between the series of a group.
    fn show(&self, states: &States<AlertState>, _shard: u32) -> Vec<EndpointRow> {
        let pending = states.iter().filter_map(|(_, state)| self.pending_row(state));
        let is_read = |tag: &str| self.rules.reads(tag);
        let conflict = states.iter().find_map(|(_, state)| state.conflict.as_ref()?.row(is_read));
        pending.chain(conflict).map(|row| EndpointRow { since: (0, 0), row: Some(row.into()) }).collect()
    }

    fn reshard(&self, states: &mut States<AlertState>, to: &mut Targets<'_, AlertState>) {
        if states.peek(0).is_some()
            && let Some(mut departed) = states.get(0).departed.take()
        {
            // The shard of a group cannot be derived from its ID, so every shard gets all levels.
            to.each(|states| departed_of(states).copy_levels(&departed));
            departed_of(to.any()).take_holding(&mut departed);
        }

        to.move_groups(states, |place, mut state| {
            state.departed = place.departed.take();
            *place = state;
        });
    }

    fn forget(&self, states: &mut States<AlertState>, group: u32) {
        let Some(state) = states.peek(group) else { return };
        let level = state.level;
        let last = state.last();
        let has_more = state.retained.is_some() || state.departed.is_some();

        let (retained, departed) = if has_more {
            (states.get(group).retained.take(), states.get(group).departed.take())
        } else {
            (None, None)
        };

        states.forget(group);
        if departed.is_some() {
            states.get(group).departed = departed;
        }

        if let Some(retained) = retained {
            let last_state = match last {
                Some(triggered) if level != Level::Ok && !self.topics.is_empty() => {
                    LastState::Firing { level, triggered }
                }
                _ => LastState::Ok,
            };
            departed_of(states).add(*retained, last_state);
        }
    }
}

fn departed_of(states: &mut States<AlertState>) -> &mut EndedGroups {
    states.get(0).departed.get_or_insert_default()
}

impl Operator {
    fn run(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<AlertState>,
        run: Run,
        context: &mut FeedContext<'_>,
    ) -> Message {
        let events = cx.effects.events.len();
        let mut evaluation = Evaluation::new(&self.rules, &run.rows, cx, states);
        let mut triggered = Vec::new();
        let mut late = 0;
        let columns = self.watched_columns(cx, states, &run.rows);
        let skipped = self.skipped_points(cx);

        for (row, &group) in run.groups.iter().enumerate() {
            if skipped.is_some_and(|skipped| self.skips(skipped, cx, states, &run, row)) {
                continue;
            }

            let key = || series_key(run.rows.name(row), run.rows.tags.get(row, cx.series));
            if !self.accepts(cx, states, group, key, run.rows.times[row]) {
                late += 1;
                continue;
            }

            self.summarize(cx, states, group, (&run.rows, row), &columns);
            // Nearly all points of nearly all alerts end here.
            if evaluation.is_calm(row)
                && self.is_idle(states, group, context)
                && context.lost_event(cx, states, group, run.rows.times[row]).is_none()
            {
                self.trace(cx, group, &run.rows, row, Level::Ok, None);
                continue;
            }

            if self.point(cx, states, &mut evaluation, &run, row, context) {
                triggered.push(row as u32);
            }
        }

        evaluation.report(cx);
        Operator::count_late(cx, late);
        if triggered.is_empty() {
            return Message::None;
        }

        let mut out = if triggered.len() == run.rows.len() { run } else { run.gather(&triggered) };
        if self.marks.any() {
            self.marks.mark_run(cx, &mut out, events);
        }
        Message::Stream(out)
    }

    /// Returns true if the point triggers an event.
    fn point(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<AlertState>,
        evaluation: &mut Evaluation<'_>,
        run: &Run,
        row: usize,
        context: &mut FeedContext<'_>,
    ) -> bool {
        let rows = &run.rows;
        let group = run.groups[row];
        let series = cx.series;
        let tags = rows.tags.get(row, series);
        self.restore_earlier(cx, states, group, rows.name(row), tags, context);
        self.reset(cx, states, group, rows.name(row), tags, context);
        self.restore_lost(cx, states, group, rows.times[row], context);

        let current = level_of(states, group);
        let level = determine(current, |slot| evaluation.result(cx, states, group, slot, row));
        let state = states.peek(group);
        if level != Level::Ok || state.is_some_and(|state| state.conflict.is_some()) {
            Conflict::observe(&mut states.get(group).conflict, tags, level != Level::Ok);
        }

        let evaluated = EvaluatedLevel { level, time: rows.times[row], point: Some((rows, row)) };
        let level = self.warm_up(cx, states, group, evaluated);
        self.correct_pending_period(states, group, rows, row);
        let level = self.delay(cx, states, group, (rows.name(row), tags), level, rows.times[row]);
        self.trace(cx, group, rows, row, level, None);
        Operator::summarize_state(cx, states, group, level, rows.times[row]);

        let point = Observation { name: rows.name(row), tags, time: rows.times[row], rows, row, batch: None };
        let Some(transition) = self.observe(cx, states, group, level, point) else { return false };
        let fields = fields(rows, row);
        let data = point_row_of(rows, row, series, &fields);
        let event_data = EventData { group, name: rows.name(row), tags, fields, data };
        self.fire(cx, states, &transition, event_data, context)
    }

    /// True if a calm point changes nothing in its group. The level must be OK, there must be no history, and
    /// the group's earlier state must have been looked up.
    #[inline]
    fn is_idle(&self, states: &States<AlertState>, group: u32, context: &FeedContext<'_>) -> bool {
        let state = states.peek(group);
        let not_looked_up = context.remembers() && !state.is_some_and(|state| state.looked_up);
        self.flapping.is_none()
            && !not_looked_up
            && state.is_none_or(|state| state.level == Level::Ok && state.clocks().is_none())
            && context.may_reset(state).is_none()
    }

    /// Returns true if the batch triggers an event, which is then written to the batch.
    fn batch(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<AlertState>,
        batch: &mut Batch,
        context: &mut FeedContext<'_>,
    ) -> bool {
        self.restore_earlier(cx, states, batch.group, &batch.origin.name, &batch.tags, context);
        self.reset(cx, states, batch.group, &batch.origin.name, &batch.tags, context);

        // An empty batch has no level, not even OK.
        if batch.rows.is_empty() {
            return false;
        }

        let key = || series_key(&batch.origin.name, &batch.tags);
        if !self.accepts(cx, states, batch.group, key, batch.time) {
            Operator::count_late(cx, 1);
            return false;
        }

        self.restore_lost(cx, states, batch.group, batch.time, context);
        let columns = self.watched_columns(cx, states, &batch.rows);
        for row in 0..batch.rows.len() {
            self.summarize(cx, states, batch.group, (&batch.rows, row), &columns);
        }

        let before = level_of(states, batch.group);
        let (level, highest) = self.batch_level(cx, states, batch);
        let level =
            self.warm_up(cx, states, batch.group, EvaluatedLevel { level, time: batch.time, point: None });
        let level = self.delay(cx, states, batch.group, (&batch.origin.name, &batch.tags), level, batch.time);
        Operator::summarize_state(cx, states, batch.group, level, batch.time);

        for row in 0..batch.rows.len() {
            let level = if row < highest { before } else { level };
            self.trace(cx, batch.group, &batch.rows, row, level, Some(batch));
        }

        let time = if self.all || level == Level::Ok { batch.time } else { batch.rows.times[highest] };
        let name = &batch.origin.name;
        let tags = &batch.tags;
        let rows = &batch.rows;
        let point = Observation { name, tags, time, rows, row: highest, batch: Some(&*batch) };
        let Some(transition) = self.observe(cx, states, batch.group, level, point) else { return false };

        let event_data = EventData {
            group: batch.group,
            name: &batch.origin.name,
            tags: &batch.tags,
            fields: fields(&batch.rows, highest),
            data: batch_row(batch, cx.series),
        };
        let fired = self.fire(cx, states, &transition, event_data, context);

        if fired && self.marks.any() {
            let event = cx.effects.events.last().expect("an event was just made").state.clone();
            self.marks.mark_batch(cx, batch, &event);
        }
        fired
    }

    /// Returns the level of a batch, and the first point with the highest level. Every point is compared with
    /// the level before the batch.
    fn batch_level(&self, cx: &mut Cx<'_>, states: &mut States<AlertState>, batch: &Batch) -> (Level, usize) {
        let mut evaluation = Evaluation::new(&self.rules, &batch.rows, cx, states);
        let current = level_of(states, batch.group);
        if evaluation.is_silent() && current == Level::Ok {
            return (Level::Ok, 0);
        }

        let mut lowest = Level::Critical;
        let mut highest = Level::Ok;
        let mut at = 0;
        for row in 0..batch.rows.len() {
            let level = determine(current, |slot| evaluation.result(cx, states, batch.group, slot, row));
            lowest = lowest.min(level);
            if level > highest {
                highest = level;
                at = row;
            }
        }

        evaluation.report(cx);
        (if self.all { lowest } else { highest }, at)
    }

    /// Looks up the earlier state of a group, once for each group. It comes from the topics, if the group was
    /// known before the task started, or from an earlier group with the same id. An event id that cannot be
    /// rendered has no earlier state. Its error is reported when an event is made.
    fn restore_earlier(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<AlertState>,
        group: u32,
        name: &Name,
        tags: &TagSet,
        context: &mut FeedContext<'_>,
    ) {
        if !context.remembers() || states.peek(group).is_some_and(|state| state.looked_up) {
            return;
        }

        states.get(group).looked_up = true;
        let group_id: Name = cx.group(group).id().into();
        let subject = Subject { name, task: cx.task, group: &group_id, tags };
        if context.departed
            && let Some(last_state) = departed_of(states).take(&group_id)
        {
            states.get(group).retained(&group_id).found = true;
            if let LastState::Firing { level, triggered } = last_state {
                self.restore_level(cx, states, (group, &group_id), (level, triggered), None);
            }
            return;
        }

        let Some(remembered) = context.remembered else { return };
        let Ok(id) = self.templates.id(subject, &mut context.scratch) else { return };
        let found = remembered.get(&id).filter(|(level, _)| *level != Level::Ok);
        if let Some(&known) = found {
            states.get(group).retained(&group_id).found = true;
            if cx.restored.is_imported(cx.name, &id) {
                states.get(group).warm_up = WarmUp::new(known.0, &self.lookback);
                self.identify(cx, &group_id, id.clone(), (name, tags));
            }
            self.restore_level(cx, states, (group, &group_id), known, Some(id));
        }
    }

    /// Takes the level that the topics have for a group, after a user resolved its alert or they ignored its last event.
    fn reset(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<AlertState>,
        group: u32,
        name: &Name,
        tags: &TagSet,
        context: &mut FeedContext<'_>,
    ) {
        let Some(last) = context.may_reset(states.peek(group)) else { return };
        let group_id: Name = cx.group(group).id().into();
        let id =
            self.templates.id(Subject { name, task: cx.task, group: &group_id, tags }, &mut context.scratch);
        let (Ok(id), Some(resets)) = (id, context.resets) else { return };
        let Some((level, begun)) = resets.get(last, &id) else { return };

        if level != level_of(states, group) {
            states.get(group).warm_up = None;
            if level != Level::Ok && resets.is_imported(&id) {
                states.get(group).warm_up = WarmUp::new(level, &self.lookback);
                self.identify(cx, &group_id, id, (name, tags));
            }
        }

        states.get(group).reset(level, begun);
        let inhibits = self.update_legacy(cx, states, group, &group_id, level);
        self.send_inhibitors(cx, &group_id, inhibits);
    }

    /// Continues from a group's [lost event](FeedContext::lost_event), if it has one.
    fn restore_lost(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<AlertState>,
        group: u32,
        t: Time,
        context: &FeedContext<'_>,
    ) {
        let Some(event) = context.lost_event(cx, states, group, t) else { return };
        let state = states.get(group);
        state.suppressed = None;
        state.restore(event.level, event.time, event.begun, self.flapping.as_ref());

        let group_id: Name = cx.group(group).id().into();
        let inhibits = self.update_legacy(cx, states, group, &group_id, event.level);
        self.send_inhibitors(cx, &group_id, inhibits);
    }

    /// Continues from an earlier level. `id` is the event id if the level comes from the topics.
    fn restore_level(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<AlertState>,
        (group, group_id): (u32, &Name),
        (level, time): (Level, Time),
        id: Option<String>,
    ) {
        let begun = id.as_ref().and_then(|id| cx.restored.begun(cx.name, id)).unwrap_or(time);
        states.get(group).restore(level, time, begun, self.flapping.as_ref());
        let inhibits = self.update_legacy(cx, states, group, group_id, level);
        match id {
            Some(id) if cx.restored.is_inherited(cx.name, &id) => {
                self.claim(cx, group_id, id, time, inhibits)
            }
            Some(id) if self.topics.len() > 1 => {
                self.send_notice(cx, Purpose::Restore, group_id, id, inhibits)
            }
            _ => self.send_inhibitors(cx, group_id, inhibits),
        }
    }

    /// Computes the [transition](Self::transition), and keeps what reminders and the group's expiry need of its point.
    fn observe(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<AlertState>,
        group: u32,
        level: Level,
        point: Observation<'_>,
    ) -> Option<Transition> {
        let is_calm = level.max(level_of(states, group)) == Level::Ok;
        let unit = if point.batch.is_some() { Unit::Batch } else { Unit::Point };
        let transition = self.transition(states, group, level, point.time, unit);
        if is_calm {
            return transition;
        }

        let is_suppressed = level != Level::Ok && transition.is_none();
        let state = states.get(group);
        if transition.is_some() {
            state.search.set(Search::Unvisited);
        }

        let before = state.suppressed.take();
        if is_suppressed {
            if self.state_changes_only.is_some() && !self.topics.is_empty() {
                state.suppressed = SuppressedPoint::keep(cx, before, point);
                if state.suppressed.is_none() && state.search.get() == Search::NeedsPoint {
                    state.suppressed = Some(SuppressedPoint::unreserved(point));
                }
            }
            self.confirm_in_isolation(cx, state, group, point);
        }

        if self.resolve_on_expiry && (transition.is_some() || state.subject().is_none()) {
            state.set_subject((point.name.clone(), point.tags.clone()));
        }
        transition
    }

    /// Adds the level of a point or batch to the state of its group. Returns `None` if there is nothing to
    /// report.
    fn transition(
        &self,
        states: &mut States<AlertState>,
        group: u32,
        level: Level,
        time: Time,
        unit: Unit,
    ) -> Option<Transition> {
        let before = level_of(states, group);
        if self.flapping.is_none() && before == Level::Ok && level == Level::Ok {
            return None;
        }

        let state = states.get(group);
        let changed = state.add(level, self.flapping.as_ref());
        let expired = |longest: i64| longest != 0 && state.is_silent(time, longest);
        let is_repeat = !changed && self.state_changes_only.is_some_and(|longest| !expired(longest));
        let suppressed = state.is_flapping() || is_repeat;

        // Flapping suppresses recoveries only on a stream.
        let notifies =
            if level == Level::Ok { changed && (!suppressed || unit == Unit::Batch) } else { !suppressed };
        if !notifies {
            // The topics must get this recovery, or the task would start with the old level the next time.
            let open = state.retained.as_ref().is_some_and(|retained| retained.open);
            let recovers = open && changed && level == Level::Ok;
            let duration = state.duration(time);

            return recovers.then_some(Transition {
                level,
                before,
                time,
                duration,
                audience: Audience::TopicsWhileFlapping,
            });
        }

        let duration = state.trigger(time, before);
        let silent = level == Level::Ok && self.no_recoveries;
        let audience = if silent { Audience::Topics } else { Audience::All };
        Some(Transition { level, before, time, duration, audience })
    }

    /// Updates the state that must outlive a group that triggers. Returns the alerts that the group inhibits
    /// from now on, if that changes. As in Kapacitor, a suppressed alert does not change it.
    fn update_legacy(
        &self,
        cx: &Cx<'_>,
        states: &mut States<AlertState>,
        group: u32,
        id: &Name,
        level: Level,
    ) -> Option<Vec<Inhibitor>> {
        let is_firing = level != Level::Ok;
        let state = states.get(group);
        if state.retained.is_none() && !is_firing {
            return None;
        }
        if self.inhibits.is_empty() && self.topics.is_empty() {
            return None;
        }

        let retained = state.retained(id);
        retained.open = is_firing;
        let changed =
            !self.inhibits.is_empty() && std::mem::replace(&mut retained.inhibits, is_firing) != is_firing;
        if !is_firing && !retained.found {
            state.retained = None;
        }

        if !changed {
            return None;
        }
        Some(if is_firing { self.inhibitors(cx, group) } else { Vec::new() })
    }

    fn inhibitors(&self, cx: &Cx<'_>, group: u32) -> Vec<Inhibitor> {
        let group = cx.group(group);
        let value = |tag: &Name| (tag.clone(), Name::from(group.tags.get(tag).unwrap_or_default()));
        let inhibitor = |inhibits: &InhibitRule| Inhibitor {
            category: inhibits.category.clone(),
            tags: inhibits.tags.iter().map(value).collect(),
        };
        self.inhibits.iter().map(inhibitor).collect()
    }

    /// Releases the alerts that were inhibited by groups that have ended.
    pub fn release_inhibited(&self, cx: &mut Cx<'_>, states: &mut States<AlertState>) {
        if states.peek(0).is_none_or(|state| state.departed.is_none()) {
            return;
        }
        for group in departed_of(states).release_inhibited() {
            self.send_inhibitors(cx, &group, Some(Vec::new()));
        }
    }
}

/// Returns the level of a group, or OK if it is new. Does not mark the group's state as changed.
#[inline]
fn level_of(states: &States<AlertState>, group: u32) -> Level {
    states.peek(group).map_or(Level::Ok, |state| state.level)
}

fn fields(rows: &Rows, row: usize) -> Vec<(Name, model::Value)> {
    let mut fields = Vec::with_capacity(rows.fields.len().min(FIELDS_LIKELY));
    fields.extend(rows.values(row).map(|(name, value)| (name.clone(), value)));
    fields
}
