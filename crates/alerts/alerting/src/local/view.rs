//! What an isolated member may send while it gets only a part of the points. Other members are then probably notifying too, and
//! know more. So it only opens incidents and raises their levels, and only on current evidence of its own.

use crate::log::GroupKey;
use crate::{Alert, AlertKey, Alerting, Hold, HoldScope};
use alert_types::{Delivery, DeliveryId};
use model::units::SECOND;
use model::{Event, Level, Name, Time};
use std::collections::{BTreeMap, BTreeSet};

/// An observation is current for so long. After that, the alert's recovery may have gone to another member.
const CURRENT_FOR: Time = 10 * SECOND;

/// An observation from so shortly before a routed group's flush counts as one at the flush.
const FLUSH_TOLERANCE: Time = SECOND;

/// An observation that no other has followed for so long comes from a source that reports rarely, and counts again.
pub const UNCONTRADICTED_AFTER: Time = 120 * SECOND;

/// Writers send their backlog when an isolation begins. No event of it is dropped for so long, because a full view sends all.
const DECISION_TIME: Time = 5 * SECOND;

#[derive(Clone, Debug, Default)]
pub struct PartialView {
    /// The last command that was applied with a full view.
    pub since: u64,
    /// When the view began.
    pub began: Time,
    pub writers: Writers,
    /// The tasks and names of the alert nodes whose input missing points distort, such as deadmen.
    pub counting_nodes: BTreeSet<(Name, Name)>,
}

/// Why a view is partial.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Writers {
    /// The member may still turn out to have all points.
    #[default]
    Unknown,
    /// The writers' points have gaps, so they use other members too.
    Shared,
    /// The writers no longer write here. That does not show that the member lacks any point from before.
    Gone,
}

/// The last time that the source of a firing alert has reported to this isolated member.
#[derive(Clone, Debug)]
pub(crate) struct Observation {
    at: Time,
    /// The alert's hold at the end of that command. An observation from within a hold does not show that the
    /// alert has outlasted it.
    hold: Option<Hold>,
    /// The source has had to report to other members since then.
    is_interrupted: bool,
}

pub(crate) type Observations = BTreeMap<AlertKey, Observation>;

/// The queued events that a member with a partial view sends or drops. All others wait.
#[derive(Debug, Default)]
pub struct QueueSelection {
    pub sendable: BTreeSet<DeliveryId>,
    /// These events must be dropped, before any later event of their alerts is sent.
    pub obsolete: Vec<DeliveryId>,
}

impl PartialView {
    fn is_proven(&self) -> bool {
        self.writers != Writers::Unknown
    }

    fn counts(&self, task: &Name, node: &Name) -> bool {
        self.counting_nodes.contains(&(task.clone(), node.clone()))
    }

    /// Whether the cluster needs no report of an alert that this member has sent to no handler. Each report holds the cluster's own
    /// notifications of that alert until the backfill has caught up with it.
    pub(crate) fn omits(&self, alert: &Alert, is_routed: bool) -> bool {
        if alert.revision <= self.since || alert.source.task.is_empty() || alert.ack.is_some() {
            return false;
        }

        // A recovery keeps a cluster that had no quorum from reminding of the alert.
        self.counts(&alert.source.task, &alert.source.node)
            || (self.is_proven() && alert.is_firing() && !is_routed)
    }
}

impl Alerting {
    /// Notes that an event's source has reported to this member.
    pub(super) fn observe(&mut self, event: &Event, at: Time) {
        let first_entry = self.local.first_isolated_entries.get(event.identity.shard as usize);
        let precedes_isolation = first_entry.is_some_and(|first| event.identity.index < *first);

        for topic in self.topics_reached_by(event) {
            let id = self.topics.shared_id(&topic, &event.state.id);
            let alert = self.facts.topics.confirmed_by(&topic, event);
            let task = alert.map_or(&event.task, |alert| &alert.source.task).clone();
            let key = AlertKey { topic: topic.clone(), id, task };
            let was_reported_before = self.local.reported_before_isolation.remove(&key);

            let Some(alert) = alert.filter(|alert| alert.is_firing()) else {
                self.local.observations.remove(&key);
                continue;
            };

            let hold = self.hold(HoldScope::Tree, &topic, alert, at);
            if was_reported_before || self.is_interrupted(&topic, alert, at) {
                self.facts.holds.changed.insert(Hold::Unconfirmed);
            }

            // The renewal of a received alert has the default identity, which looks like an early entry.
            if precedes_isolation && !alert.source.is_received() {
                self.local.reported_before_isolation.insert(key.clone());
            }
            self.local.observations.insert(key, Observation { at, hold, is_interrupted: false });
        }
    }

    /// Notes that points have bypassed this state, so no earlier observation is current. Call this while deliveries are
    /// paused.
    pub fn interrupt_observations(&mut self, now: Time) {
        self.local.interrupted_at = Some(now);
        self.holds.changed.insert(Hold::Unconfirmed);
        for observation in self.local.observations.values_mut() {
            observation.is_interrupted = true;
        }
    }

    /// When interrupted observations count again. `None` if they do.
    pub(crate) fn end_of_interruption(&self, now: Time) -> Option<Time> {
        Some(self.local.interrupted_at?.saturating_add(UNCONTRADICTED_AFTER)).filter(|end| *end > now)
    }

    /// Whether the recovery of an alert may be among the points that have bypassed this state. A restart loses most observations.
    pub(crate) fn is_interrupted(&self, topic: &str, alert: &Alert, now: Time) -> bool {
        self.end_of_interruption(now).is_some()
            && self.observation(&topic.into(), alert).is_none_or(|observation| observation.is_interrupted)
    }

    /// Whether an alert's last report comes from the log that this member has copied for its isolation.
    pub(crate) fn is_reported_before_isolation(&self, topic: &str, alert: &Alert) -> bool {
        self.local.reported_before_isolation.contains(&AlertKey::new(
            &topic.into(),
            &alert.state.id.as_str().into(),
            alert,
        ))
    }

    /// Has the plans that depend on observations made again. In a member that gets no points, nothing could contradict an
    /// observation, so old ones are forgotten.
    pub fn age_observations(&mut self, now: Time, gets_points: bool) {
        if !gets_points {
            self.local.observations.retain(|_, observation| is_current(observation.at, now));
        }
        self.holds.changed.insert(Hold::Unconfirmed);
    }

    /// Why this member's view has been partial throughout its isolation. `Unknown` if it has not.
    pub fn writers_throughout(&self) -> Writers {
        let view = self.local.partial_view.as_ref().filter(|view| Some(view.since) == self.rejoins.fork);
        view.map_or(Writers::Unknown, |view| view.writers)
    }

    /// Whether a firing alert may have ended long ago, because this member's writers have left since its last report.
    pub fn has_lost_track_of(&self, topic: &Name, alert: &Alert) -> bool {
        self.local.partial_view.is_some() && self.observation(topic, alert).is_none()
    }

    fn observation(&self, topic: &Name, alert: &Alert) -> Option<&Observation> {
        self.local.observations.get(&AlertKey::new(topic, &Name::from(alert.state.id.as_str()), alert))
    }

    /// The hold of a partial view on an alert, for a receiver that has the level `has` of it.
    pub(crate) fn view_hold(
        &self,
        scope: HoldScope,
        topic: &Name,
        alert: &Alert,
        has: Level,
        now: Time,
    ) -> Option<Hold> {
        let view = self.local.partial_view.as_ref()?;
        let may_send = alert.level() > has
            && !view.counts(&alert.source.task, &alert.source.node)
            && self.is_observed(scope, topic, alert, now);
        (!may_send).then_some(Hold::Unconfirmed)
    }

    /// Whether an alert that [`Self::view_hold`] lets pass has its current observation from before a routed group's flush.
    /// The majority may have reported its recovery since then, so the flush waits for the next one.
    pub(crate) fn is_observed_only_before(
        &self,
        flush: Time,
        topic: &Name,
        alert: &Alert,
        now: Time,
    ) -> bool {
        if self.local.partial_view.is_none() || alert.source.is_built_in() {
            return false;
        }

        let earliest = flush.saturating_sub(FLUSH_TOLERANCE);
        self.observation(topic, alert).is_some_and(|last| last.at < earliest && is_current(last.at, now))
    }

    fn is_observed(&self, scope: HoldScope, topic: &Name, alert: &Alert, now: Time) -> bool {
        // A member is the source of the alerts that it has raised about itself.
        if alert.source.is_built_in() {
            return Some(alert.revision) > self.rejoins.fork;
        }

        let Some(observation) = self.observation(topic, alert) else { return false };
        let silent_since =
            self.local.interrupted_at.filter(|_| observation.is_interrupted).unwrap_or(observation.at);
        if now.saturating_sub(silent_since) >= UNCONTRADICTED_AFTER {
            return true;
        }

        let was_held = match observation.hold {
            None => false,
            Some(Hold::InhibitedByRule { .. }) => scope == HoldScope::GroupPlan,
            Some(_) => true,
        };

        is_current(observation.at, now) && !observation.is_interrupted && !was_held
    }

    /// `None` with a full view, in which all queued events are sent.
    pub fn select_queued(&self, now: Time) -> Option<QueueSelection> {
        let view = self.local.partial_view.as_ref()?;

        let mut queues: BTreeMap<GroupKey, Vec<Delivery>> = BTreeMap::new();
        for delivery in self.outbox.deliveries.keys().filter_map(|id| self.outbox.delivery(*id)) {
            if !alert_types::waits(&delivery.handler.kind)
                && let Some(key) = self.key_of(&delivery)
            {
                queues.entry(key).or_default().push(delivery);
            }
        }

        let mut selection = QueueSelection::default();
        for queue in queues.values() {
            self.select_of_alert(view, queue, now, &mut selection);
        }
        Some(selection)
    }

    fn select_of_alert(
        &self,
        view: &PartialView,
        queue: &[Delivery],
        now: Time,
        selection: &mut QueueSelection,
    ) {
        let mut sendable = Vec::new();
        let mut obsolete = Vec::new();
        for (later_events, delivery) in queue.iter().rev().enumerate() {
            let is_past = later_events > 0 && self.raised_alert(delivery).is_none();
            if self.may_send_event(delivery, now) {
                sendable.push(delivery.id);
            } else if !sendable.is_empty() || (is_past && view.is_proven()) {
                obsolete.push(delivery.id);
            }
        }

        let may_become_full = !view.is_proven() && now.saturating_sub(view.began) < DECISION_TIME;
        if obsolete.is_empty() {
            selection.sendable.extend(sendable);
        } else if !may_become_full {
            selection.obsolete.extend(obsolete);
        }
    }

    pub(crate) fn may_send_event(&self, delivery: &Delivery, now: Time) -> bool {
        let Some(view) = &self.local.partial_view else { return true };
        if !self.raises_level(delivery) || view.counts(&delivery.event.task, &delivery.event.node) {
            return false;
        }

        let is_observed = |alert| self.is_observed(HoldScope::Queue, &delivery.topic, alert, now);
        is_current(delivery.created, now) || self.raised_alert(delivery).is_some_and(is_observed)
    }

    fn raises_level(&self, delivery: &Delivery) -> bool {
        let level = delivery.event.state.level;
        let is_summary = !delivery.event.via.is_empty();
        if is_summary {
            // A summary reports new alerts without a change of its own level.
            return level != Level::Ok;
        }

        // A lower level opens the incident if the higher one has never arrived.
        let sent = self.key_of(delivery).and_then(|key| self.log.get(&key).sent);
        let has = delivery.previous_level.min(sent.map_or(Level::Ok, |sent| sent.level));
        level != delivery.previous_level && level > has
    }

    /// The alert that an event has raised to its present level.
    fn raised_alert(&self, delivery: &Delivery) -> Option<&Alert> {
        let state = &delivery.event.state;
        let alert = self.topics.alert(&delivery.topic, &state.id, &delivery.event.task)?;
        let is_present = alert.level() == state.level && alert.phase.event_time <= state.time;
        (is_present && self.raises_level(delivery)).then_some(alert)
    }
}

fn is_current(observed: Time, now: Time) -> bool {
    now.abs_diff(observed) <= CURRENT_FOR.unsigned_abs()
}
