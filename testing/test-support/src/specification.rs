//! The five properties of `docs/manual/operate/guarantees.md`, over what users did and what receivers got. It shares no code with the
//! product. Times are ticks, and level 0 is OK.

use std::collections::{BTreeMap, BTreeSet};

/// Rule and host.
pub type AlertId = (usize, usize);

/// The time between two attempts.
pub const RETRY: i64 = 5;

/// The alerts of a stopped rule inhibit for so long.
const STOP_GRACE: i64 = 60;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Property {
    MissedPage,
    FalsePage,
    FalseRecovery,
    Orphan,
    Duplicate,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct Alert {
    pub level: u8,
    /// When the level last changed, or something last held the alert.
    pub since: i64,
    /// How often it has begun to fire.
    occurrence: u32,
    held_at: Option<i64>,
    pub is_acknowledged: bool,
    /// When a rise last ended an acknowledgement.
    reopened_at: Option<i64>,
    /// In a cluster: a member that may send notifications does not have this level yet.
    pub is_replicating: bool,
}

#[derive(Debug, Default)]
pub struct Endpoint {
    /// It gets all rules through the routing tree. A handler gets only rule 0.
    pub is_routed: bool,
    /// It gets a summary after every interval with events, which has only the highest level of its alerts.
    pub is_summary: bool,
    pub delay: i64,
    pub repeat: Option<i64>,
    pub is_failing: bool,
    /// When it last failed, or was edited.
    pub disturbed: i64,
    /// A crash or a timeout may cause duplicates until it has worked for a while.
    pub is_in_doubt: bool,
    pub keys: BTreeSet<String>,
    pub incidents: BTreeMap<String, Incident>,
}

#[derive(Debug, Default)]
pub struct Incident {
    /// Level and occurrence of the alerts that it has as firing.
    pub open: BTreeMap<AlertId, (u8, u32)>,
    /// Open alerts that the sender cannot know of, until it lists them again. See "Known limits" in `guarantees.md`.
    pub excused: BTreeSet<AlertId>,
    last: Vec<(AlertId, u8)>,
    /// When the interval until the next reminder began.
    pub at: i64,
    /// The sender does not know that the last notification has arrived.
    is_unreported: bool,
    /// An edit has changed the grouping since it was opened.
    pub is_replaced: bool,
}

#[derive(Clone, Debug)]
pub struct Notification {
    pub key: String,
    pub incident: String,
    pub firing: Vec<(AlertId, u8)>,
    pub resolved: Vec<AlertId>,
    pub time: i64,
    pub is_unreported: bool,
    pub is_reminder: bool,
    /// The current tree has no such group.
    pub is_replaced: bool,
}

#[derive(Debug, Default)]
pub struct Model {
    pub now: i64,
    pub alerts: BTreeMap<AlertId, Alert>,
    /// By host, until when.
    pub silences: BTreeMap<usize, i64>,
    /// The hosts on which an alert node inhibits rule 0.
    pub inhibited: BTreeSet<usize>,
    /// When alerts recovered just as their holds ended. See "Known limits" in `guarantees.md`.
    recoveries_after_holds: BTreeSet<i64>,
    /// By rule, since when.
    pub stopped: BTreeMap<usize, i64>,
    /// In the routing tree, the first rule of each pair inhibits the second on the same host.
    pub inhibit_rules: Vec<(usize, usize)>,
    /// Each level has routed groups of its own.
    pub groups_by_level: bool,
    pub endpoints: BTreeMap<String, Endpoint>,
    pub violations: BTreeMap<Property, String>,
}

impl Model {
    pub fn level(&self, id: AlertId) -> u8 {
        self.alerts.get(&id).map_or(0, |alert| alert.level)
    }

    pub fn set_level(&mut self, id: AlertId, level: u8) {
        let alert = self.alerts.entry(id).or_default();
        if alert.level != level {
            let occurrence = alert.occurrence + u32::from(alert.level == 0);
            let was_held = alert.held_at.is_some_and(|at| at + RETRY >= self.now);
            let is_acknowledged = alert.is_acknowledged && (1..alert.level).contains(&level);
            let is_reopened = alert.is_acknowledged && (1..level).contains(&alert.level);
            let reopened_at = is_reopened.then_some(self.now).or(alert.reopened_at);
            *alert = Alert {
                level,
                since: self.now,
                occurrence,
                is_acknowledged,
                reopened_at,
                ..Alert::default()
            };
            if level == 0 && was_held && !self.is_held(id) {
                self.recoveries_after_holds.insert(self.now);
            }
        }
    }

    pub fn is_held(&self, id @ (rule, host): AlertId) -> bool {
        self.alerts[&id].is_acknowledged
            || self.silences.get(&host).is_some_and(|until| *until > self.now)
            || self.stopped.contains_key(&rule)
            || (rule == 0 && self.inhibited.contains(&host))
            || self
                .inhibit_rules
                .iter()
                .any(|&(source, target)| target == rule && self.inhibits((source, host)))
    }

    fn inhibits(&self, id @ (rule, _): AlertId) -> bool {
        self.level(id) > 0 && self.stopped.get(&rule).is_none_or(|since| self.now < since + STOP_GRACE)
    }

    /// The receiver discards a notification whose key it has seen.
    pub fn receive(&mut self, name: &str, got: Notification) {
        let now = self.now;
        let alerts = &self.alerts;
        let Some(endpoint) = self.endpoints.get_mut(name) else { return };
        let mut violate =
            |property| _ = self.violations.entry(property).or_insert(format!("{name} at {now}: {got:?}"));
        let incident = endpoint.incidents.entry(got.incident.clone()).or_default();

        incident.is_replaced |= got.is_replaced;
        let is_new = endpoint.keys.insert(got.key.clone());
        let is_reminder_due =
            !got.firing.is_empty() && endpoint.repeat.is_some_and(|repeat| now >= incident.at + repeat);
        let has_events =
            endpoint.is_summary && alerts.values().any(|alert| alert.since + endpoint.delay >= incident.at);
        let has_news =
            got.firing != incident.last || (endpoint.is_routed && !got.resolved.is_empty()) || has_events;
        // A handler gets every event, even if it has refused the one before, or was added after it.
        let has_gap = !endpoint.is_routed && endpoint.disturbed >= incident.at;
        let follows_hold = !endpoint.is_routed && self.recoveries_after_holds.contains(&got.time);
        let was_in_flight = std::mem::replace(&mut incident.is_unreported, got.is_unreported);
        let is_reopened = got.firing.iter().any(|(id, _)| alerts[id].reopened_at >= Some(incident.at));
        let has_reason = has_news || is_reopened || is_reminder_due || has_gap || follows_hold;
        let is_justified = endpoint.is_in_doubt || was_in_flight || (is_new && has_reason);
        if !is_justified {
            violate(Property::Duplicate);
        }
        if !is_new {
            return;
        }

        // A handler that was failing gets its old events.
        let may_be_old = !endpoint.is_routed && !got.is_reminder && endpoint.disturbed + RETRY >= now;
        if !may_be_old && got.firing.iter().any(|(id, _)| alerts[id].level == 0 && !alerts[id].is_replicating)
        {
            violate(Property::FalsePage);
        }
        let still_fires = |(id, (level, occurrence)): (&AlertId, &(u8, u32))| {
            let lowest = if self.groups_by_level && endpoint.is_routed { *level } else { 1 };
            alerts[id].level >= lowest
                && alerts[id].occurrence == *occurrence
                && !alerts[id].is_replicating
                && !incident.excused.contains(id)
        };
        if !may_be_old
            && got.firing.is_empty()
            && !incident.is_replaced
            && incident.open.iter().any(still_fires)
        {
            violate(Property::FalseRecovery);
        }

        incident.open.retain(|id, _| !got.firing.is_empty() && !got.resolved.contains(id));
        incident.open.extend(got.firing.iter().map(|(id, level)| (*id, (*level, alerts[id].occurrence))));
        incident.excused.retain(|id| got.firing.iter().all(|(listed, _)| listed != id));
        incident.is_replaced &= !got.firing.is_empty();
        incident.last = got.firing;
        incident.at = now;
    }

    /// Checks the properties that have a deadline.
    pub fn check(&mut self) {
        let now = self.now;
        let is_held = |id: &AlertId| self.level(*id) > 0 && self.is_held(*id);
        let held: Vec<AlertId> = self.alerts.keys().copied().filter(is_held).collect();
        for id in held {
            if let Some(alert) = self.alerts.get_mut(&id) {
                alert.since = now;
                alert.held_at = Some(now);
            }
        }

        for alert in self.alerts.values_mut().filter(|alert| alert.is_replicating) {
            alert.since = now;
        }

        for (name, endpoint) in &mut self.endpoints {
            if endpoint.is_failing {
                endpoint.disturbed = now;
            }

            // One retry, and the end of a hold or of a failure is noticed one check late.
            let deadline = endpoint.delay + 2 * RETRY;
            let mut has_all = true;
            for (id, alert) in self.alerts.iter().filter(|((rule, _), _)| endpoint.is_routed || *rule == 0) {
                if now <= alert.since.max(endpoint.disturbed) + deadline {
                    has_all = false;
                    continue;
                }

                let mut open = endpoint
                    .incidents
                    .values()
                    .filter(|incident| alert.level > 0 || !incident.excused.contains(id))
                    .filter_map(|incident| incident.open.get(id));

                let broken = match alert.level {
                    0 => open.next().map(|_| Property::Orphan),
                    level => (!open.any(|(has, _)| *has == level || (endpoint.is_summary && *has > level)))
                        .then_some(Property::MissedPage),
                };

                let reminded = endpoint.incidents.values().filter(|incident| incident.open.contains_key(id));
                let quiet_since =
                    reminded.map(|incident| incident.at).fold(alert.since.max(endpoint.disturbed), i64::max);
                let lacks_reminder = alert.level > 0
                    && endpoint.repeat.is_some_and(|repeat| now > quiet_since + repeat + deadline);

                if let Some(property) = broken.or(lacks_reminder.then_some(Property::MissedPage)) {
                    self.violations.entry(property).or_insert(format!("{name} at {now}: {id:?} {alert:?}"));
                }
            }

            endpoint.is_in_doubt &= !has_all || endpoint.is_failing;
        }
    }
}
