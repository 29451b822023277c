//! Recoveries without a point: those of groups whose TTL has expired (`.resolveOnExpiry()`), and that of a deadman's placeholder.

use super::{FeedContext, OKS_TRIGGERED, Operator, TRIGGERED, level_of};
use crate::edge::{Mark, Run};
use crate::group::Group;
use crate::node::{Cx, LiveRequest, LiveSearch};
use crate::nodes::alert::GROUP_EXPIRED;
use crate::nodes::alert::state::AlertState;
use crate::nodes::alert::templates::Subject;
use crate::nodes::stats;
use crate::state::States;
use model::{Event, EventState, Level, Name, Purpose, Row, TagSet};
use std::collections::BTreeSet;

impl Operator {
    pub(super) fn resolve_expired(&self, cx: &mut Cx<'_>, states: &mut States<AlertState>, groups: &[u32]) {
        let mut recoveries: Vec<Event> = Vec::new();
        for &group in groups {
            let Some(subject) = states.peek(group).and_then(AlertState::subject).cloned() else { continue };
            recoveries.extend(self.end(cx, states, group, subject, GROUP_EXPIRED));
        }
        if recoveries.is_empty() {
            return;
        }

        // Sorted by group ID for a deterministic order: the numbers of groups depend on other tasks.
        recoveries.sort_by(|a, b| a.group.cmp(&b.group));

        // Groups that share an ID send one recovery, when the last of them ends.
        let firing =
            states.iter().filter_map(|(group, state)| self.firing_id(cx, group, state, state.subject()?));
        let mut skipped: BTreeSet<String> = firing.collect();
        for event in recoveries {
            if skipped.insert(event.state.id.clone()) {
                send(cx, event);
            } else {
                self.send_inhibitors(cx, &event.group, event.inhibits);
            }
        }
    }

    pub(super) fn live_ids(&self, states: &States<AlertState>, request: &LiveRequest<'_>) -> Vec<String> {
        match request.search {
            LiveSearch::Nodes => self.held_ids(states, request),
            LiveSearch::Groups => self.reachable_ids(request),
        }
    }

    fn held_ids(&self, states: &States<AlertState>, request: &LiveRequest<'_>) -> Vec<String> {
        let held =
            states.iter().filter(|(_, state)| state.retained.as_ref().is_some_and(|retained| retained.open));
        let ids = held.filter_map(|(group, state)| {
            let (name, tags) = state.subject()?;
            let group = request.groups.get(group).id();
            self.templates
                .id(Subject { name, task: request.task, group: &group, tags }, &mut String::new())
                .ok()
        });
        ids.filter(|id| request.alerts.contains_key(id)).collect()
    }

    /// The alerts whose recorded group, or whose ID, the points of some group of the task would get in this node.
    fn reachable_ids(&self, request: &LiveRequest<'_>) -> Vec<String> {
        let by = &request.groups.by;
        let measurements: BTreeSet<&Name> = request.alerts.values().map(|alert| &alert.measurement).collect();
        let mut missing_groups: BTreeSet<&str> = request.alerts.values().map(|alert| &*alert.group).collect();
        let mut ids = Vec::new();
        let mut scratch = String::new();
        for source in request.task_groups.iter().flat_map(|table| table.iter()) {
            for &name in &measurements {
                let group =
                    Group { tags: by.project(&source.tags), name: by.by_name.then(|| name.clone()) }.id();
                missing_groups.remove(&*group);
                let subject = Subject { name, task: request.task, group: &group, tags: &source.tags };
                let id = self.templates.id(subject, &mut scratch).ok();
                ids.extend(id.filter(|id| request.alerts.contains_key(id)));
            }
        }

        let with_group = request.alerts.iter().filter(|(_, alert)| !missing_groups.contains(&*alert.group));
        ids.extend(with_group.map(|(id, _)| id.clone()));
        ids
    }

    /// While a grouped `stats` node has no groups, it sends a zero without tags, so that its deadman fires. That alert ends when
    /// counts of real groups arrive, because it gets no further point.
    pub(super) fn resolve_placeholder(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<AlertState>,
        run: &Run,
        context: &FeedContext<'_>,
    ) {
        if run.rows.is_empty() || !stats::is_count(run.rows.origins.get(0)) || self.isolation.is_some() {
            return;
        }
        if cx.is_divided() && !cx.has_untagged_group() {
            return;
        }

        let name = run.rows.name(0).clone();
        let tags = TagSet::empty();
        let placeholder = stats::placeholder();
        let id = |group: &str, tags: &TagSet| {
            self.templates.id(Subject { name: &name, task: cx.task, group, tags }, &mut String::new()).ok()
        };

        // A real group with the same ID continues the alert if it fires. One that is OK sends no recovery.
        let own_id = id("", &tags);
        if id(&cx.group(run.groups[0]).id(), run.rows.tags.get(0, cx.series)) == own_id {
            let own = cx.spaces[cx.space_in].find(&placeholder);
            let firing = states.iter().filter(|(_, state)| state.level != Level::Ok);
            let fires_alone = own.is_some() && firing.map(|(group, _)| group).eq(own);
            if !fires_alone || cx.observation.is_none() {
                return;
            }
        }

        let own = cx.spaces[cx.space_in].find(&placeholder);
        if own.is_none_or(|own| !run.groups.contains(&own)) {
            self.end_placeholder(cx, states, context);
        }
    }

    /// A deadman that is divided among shards deletes its placeholder when only other shards have groups. Returns the other marks:
    /// the placeholder keeps its state here, so that its alert ends only once.
    pub(super) fn resolve_marked_placeholder(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<AlertState>,
        marks: &[Mark],
    ) -> Vec<Mark> {
        let mut others = marks.to_vec();
        if self.below_stats
            && cx.is_divided()
            && let Some(group) = cx.spaces[cx.space_in].find(&stats::placeholder())
            && marks.contains(&Mark::Delete { group })
        {
            others.retain(|mark| mark.group() != group);
            let context = FeedContext::new(cx, states);
            self.end_placeholder(cx, states, &context);
        }
        others
    }

    fn end_placeholder(&self, cx: &mut Cx<'_>, states: &mut States<AlertState>, context: &FeedContext<'_>) {
        let name = Name::from(stats::MEASUREMENT);
        let tags = TagSet::empty();
        let subject = Subject { name: &name, task: cx.task, group: "", tags: &tags };
        let id = self.templates.id(subject, &mut String::new()).ok();
        let placeholder = stats::placeholder();

        let departed = states.peek(0).and_then(|state| state.departed.as_ref());
        let has_expired = departed.is_some_and(|departed| departed.contains(&placeholder.id()));
        let is_remembered =
            has_expired || context.remembered.zip(id).is_some_and(|(all, id)| all.contains_key(&id));

        let space = &mut cx.spaces[cx.space_in];
        let group = if is_remembered { Some(space.intern(placeholder)) } else { space.find(&placeholder) };
        let Some(group) = group else { return };

        let is_settled = states.peek(group).is_some_and(|state| state.looked_up) || !is_remembered;
        if (level_of(states, group) != Level::Ok || !is_settled)
            && let Some(event) = self.end(cx, states, group, (name, tags), "points have arrived")
        {
            send(cx, event);
        }
    }

    /// The ID of a group's alert, if the topics have it as firing.
    fn firing_id(
        &self,
        cx: &Cx<'_>,
        group: u32,
        state: &AlertState,
        (name, tags): &(Name, TagSet),
    ) -> Option<String> {
        state.retained.as_ref().filter(|retained| retained.open)?;
        let subject = Subject { name, task: cx.task, group: &cx.group(group).id(), tags };
        self.templates.id(subject, &mut String::new()).ok()
    }

    /// Makes a firing group OK, and returns its recovery.
    fn end(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<AlertState>,
        group: u32,
        subject: (Name, TagSet),
        reason: &str,
    ) -> Option<Event> {
        // An edit may have reset the node since the last point, and a user may have resolved the alert.
        let mut context = FeedContext::new(cx, states);
        if level_of(states, group) == Level::Ok
            && states.peek(group).is_none_or(|state| state.last().is_none())
        {
            self.restore_earlier(cx, states, group, &subject.0, &subject.1, &mut context);
        }

        self.reset(cx, states, group, &subject.0, &subject.1, &mut context);
        let state = states.get(group);
        let id = self.firing_id(cx, group, state, &subject)?;

        let (name, tags) = subject;
        let previous_level = std::mem::replace(&mut state.level, Level::Ok);
        let time = state.last().map_or(cx.now, |last| last.max(cx.now));
        let message = format!("{id} is OK, resolved: {reason}");
        let details = String::new();
        let duration = state.duration(time);
        let event_state = EventState { id, message, details, time, duration, level: Level::Ok };
        let event = self.event((cx.task, cx.name), (&name, &tags), cx.group(group).id().into(), event_state);
        Operator::summarize_state(cx, states, group, Level::Ok, time);

        Some(Event {
            previous_level,
            data: vec![Row { name, tags, columns: Vec::new(), values: Vec::new() }],
            purpose: if self.no_recoveries { Purpose::Recover } else { Purpose::Alert },
            inhibits: self.update_legacy(cx, states, group, &event.group, Level::Ok),
            ..event
        })
    }
}

fn send(cx: &mut Cx<'_>, recovery: Event) {
    if recovery.purpose == Purpose::Alert {
        cx.stats.count(TRIGGERED, 1);
        cx.stats.count(OKS_TRIGGERED, 1);
    }
    let identity = cx.next_identity();
    cx.effects.events.push(Event { identity, ..recovery });
}
