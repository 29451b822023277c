//! What reminders need of the points that make no event.

use super::Operator;
use super::events::annotate;
use crate::node::{Cx, LatestRequest, WantedAlerts};
use crate::nodes::alert::state::AlertState;
use crate::nodes::alert::suppressed::{Observation, Search};
use crate::nodes::alert::templates::{EventValues, Subject};
use model::{Event, EventState, Name, Purpose, Time};

/// An isolated member confirms a firing alert at most once in each such period.
const CONFIRMATION_PERIOD: Time = 5_000_000_000;

impl Operator {
    /// Reports such a point in an isolated member, which notifies only of the alerts that it observes.
    pub(super) fn confirm_in_isolation(
        &self,
        cx: &mut Cx<'_>,
        state: &mut AlertState,
        group: u32,
        point: Observation<'_>,
    ) {
        let is_isolated =
            self.isolation.as_ref().is_some_and(|isolation| isolation.began_by(cx.identity).is_some());
        let period = (cx.now / CONFIRMATION_PERIOD + 1) as u32;
        if !is_isolated || std::mem::replace(&mut state.confirmed_in, period) == period {
            return;
        }

        let group: Name = cx.group(group).id().into();
        let subject = Subject { name: point.name, task: cx.task, group: &group, tags: point.tags };
        if let Ok(id) = self.templates.id(subject, &mut String::new()) {
            self.send_notice(cx, Purpose::Restore, &group, id, None);
        }
    }

    /// `None` if the group has no such point, its alert is not requested, or a template fails.
    pub(super) fn suppressed_event(
        &self,
        group: u32,
        state: &AlertState,
        request: &LatestRequest<'_>,
    ) -> Option<Event> {
        if let WantedAlerts::Unlisted { left, awaits_point, .. } = request.wanted {
            // An ended group may return with its level, and without an event.
            let has_departed = state.departed.as_ref().is_some_and(|departed| !departed.is_empty());
            if has_departed && self.state_changes_only.is_some() {
                awaits_point.set(true);
            }

            // An alert that flapping has kept from the topics would never report its recovery.
            let is_reported = state.retained.as_ref().is_some_and(|retained| retained.open);
            if !is_reported || self.state_changes_only.is_none() || left.get() == 0 {
                return None;
            }

            if state.suppressed.is_none() && state.search.get() == Search::Unvisited {
                state.search.set(Search::NeedsPoint);
                left.set(left.get() - 1);
            }
            if state.suppressed.is_none() && state.search.get() == Search::NeedsPoint {
                awaits_point.set(true);
            }
        }

        let point = state.suppressed.as_ref()?;
        let group = || request.groups.get(group).id();
        let subject = Subject { name: &point.name, task: request.task, group: "", tags: &point.tags };

        let scratch = &mut String::new();
        let id =
            point.id.get_or_init(|| self.templates.id(Subject { group: &group(), ..subject }, scratch).ok());
        let id = id.as_deref()?;
        let time = match request.wanted {
            WantedAlerts::Reminded(ids) => ids.contains(id).then_some(point.time)?,
            WantedAlerts::Unlisted { listed, left, .. } => {
                if self.topics.iter().filter_map(|topic| listed.get(topic)).any(|ids| ids.contains(id)) {
                    state.search.set(Search::Listed);
                    return None;
                }

                left.set(left.get() - 1);
                // A manual resolve finds the group by the time of its last event.
                state.last().unwrap_or(point.time)
            }
        };
        let id = id.to_owned();

        let group = group();
        let subject = Subject { group: &group, ..subject };

        let level = state.level;
        let duration = state.duration(time);
        let values = EventValues { fields: &point.fields, level, time, duration, zone: request.zone };
        let (message, details) = self.templates.message_and_details(&id, subject, values, scratch).ok()?;

        let mut fields = point.fields.clone();
        for annotation in self.templates.annotations(&id, subject, values).into_iter().flatten() {
            annotate(&mut fields, annotation);
        }

        let event_state = EventState { id, message, details, time, duration, level };
        let event =
            self.event((request.task, request.node), (&point.name, &point.tags), group.into(), event_state);
        Some(Event { fields, data: vec![point.data()], ..event })
    }
}
