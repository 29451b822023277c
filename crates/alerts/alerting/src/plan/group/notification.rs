//! Builds the notification of a routed group, and the log entry that follows from it.

use super::survey::{Fate, FormerAlert, Survey};
use crate::log::{GroupKey, ListedAlert, Listing, digest, listed};
use crate::plan::{Action, PlannedNotification, Reason};
use crate::record::Origin;
use crate::results::{Content, Outcome};
use crate::{Alert, Hold};
use alert_types::incident::{Acknowledgement, Incident};
use alert_types::notification::{Occasion, Urgency};
use model::{Identity, Level, TagSet};
use routing::{Integration, Notification};
use std::sync::Arc;

impl Survey<'_> {
    pub fn send(&self, receiver_name: &str, key: &GroupKey, reason: Reason) -> Action {
        let mut alerts = self.listing();
        let mut incident = self.entry.incident();
        if reason == Reason::Acknowledged {
            incident.acknowledgement = Acknowledgement::Sent;
            // An acknowledgement reports no recoveries, so they stay due.
            alerts.retain(|(_, listed)| listed.alert.ends.is_none());
        } else if self.has_unheld() {
            incident = incident.paged();
        }

        let mut shown: Vec<&(u64, ListedAlert)> =
            alerts.iter().filter(|(_, listed)| listed.is_confirmed).collect();
        shown.sort_by_cached_key(|&(_, listed)| (listed.alert.order(), &listed.key.id));
        let history = self.history(&shown);

        let is_prometheus = self.is_prometheus();
        let notification = Notification {
            receiver: receiver_name.into(),
            key: key.group.to_string(),
            labels: self.labels.clone(),
            alerts: shown.iter().map(|(_, listed)| (listed.key.event_key(), listed.alert.clone())).collect(),
            time: self.context.now,
            is_kept_open: self.is_kept_open(),
            occasion: self.occasion(reason),
            is_prometheus,
            urgency: if is_prometheus { self.state.urgency } else { Urgency::Level },
            incident,
        };

        let mut content = Content {
            level: notification.level(),
            time: notification.time,
            history,
            ..self.content(alerts, incident)
        };
        if notification.is_kept_open
            && let Some(listing) = &mut content.listing
        {
            // The notification that closes the group must list these recoveries again.
            listing.doubt();
        }

        let previous_level =
            self.entry.listed().iter().map(|(_, listed)| listed.alert.level).max().unwrap_or(Level::Ok);
        Action::Send(Box::new(PlannedNotification {
            event: Arc::new(notification.summary(Identity::default(), previous_level)),
            previous_level,
            variant: history,
            group: Some(Arc::new(notification)),
            content,
        }))
    }

    /// Takes the recoveries that the receiver does not get out of the log.
    pub fn skip_recoveries(&self, integration: &Integration) -> Action {
        let mut alerts = Vec::new();
        for (id, former) in &self.former {
            let is_unwanted = match former.fate {
                Fate::Firing(_) => false,
                Fate::Ended(_) => !integration.send_resolved,
                Fate::EndedSilently => true,
            };
            if is_unwanted {
                alerts.push((*id, self.ended(&former.listed, None)));
            }
        }

        Action::Record(Outcome::Skipped(self.content(alerts, self.entry.incident())))
    }

    /// The log entry after a notification. The confirmed alerts are in that notification.
    fn listing(&self) -> Vec<(u64, ListedAlert)> {
        let has_unheld = self.has_unheld();
        let mut alerts = Vec::new();

        for (id, current) in &self.current {
            if current.hold.is_none() {
                let alert = self.context.with_latest_values(current.alert);
                alerts.push((*id, listed(current.key, &alert, current.labels.clone())));
            } else if let Some(listed) = current.listed {
                alerts.push((*id, self.held(listed, current.hold.as_ref(), has_unheld)));
            }
        }

        for (id, FormerAlert { listed, fate }) in &self.former {
            let listed = match fate {
                Fate::Firing(hold) => self.held(listed, hold.as_ref(), has_unheld),
                Fate::Ended(next) => self.ended(listed, *next),
                Fate::EndedSilently => ListedAlert { is_confirmed: false, ..self.ended(listed, None) },
            };
            alerts.push((*id, listed));
        }
        alerts
    }

    /// A listed alert that is held or rerouted. Most are left out of the notification, but never if the group would then
    /// look resolved.
    fn held(&self, listed: &ListedAlert, hold: Option<&Hold>, has_unheld: bool) -> ListedAlert {
        let is_shown_anyway = match hold {
            Some(Hold::Acknowledged) => true,
            Some(Hold::Unconfirmed) => listed.is_confirmed,
            _ => false,
        };
        let is_shown = (is_shown_anyway || !has_unheld)
            && !self.state.may_have_recovered_elsewhere(&listed.key, self.context.now);
        ListedAlert { is_confirmed: is_shown, ..listed.clone() }
    }

    /// A listed alert as resolved. `next` is the record that has followed it.
    fn ended(&self, listed: &ListedAlert, next: Option<&Alert>) -> ListedAlert {
        let mut ended = ListedAlert { is_confirmed: true, ..listed.clone() };
        ended.alert.ends = Some(next.map_or(self.context.now, |alert| alert.phase.event_time));
        let Some(recovery) = next.filter(|alert| !alert.is_firing()) else { return ended };

        // The recovery of a Prometheus rule has its last annotations, and one that no source has reported explains why it ended.
        if recovery.source.is_prometheus() || matches!(recovery.origin, Origin::Ended | Origin::Orphaned) {
            ended.alert.annotations =
                TagSet::new(listed.alert.annotations.iter().chain(recovery.routed_annotations().iter()));
        }
        ended
    }

    /// Digests what both sides of a partition share of a notification, for its idempotency key.
    fn history(&self, shown: &[&(u64, ListedAlert)]) -> u64 {
        let mut history = self.entry.history();
        for (id, listed) in shown {
            let phase = match self.current.get(id) {
                Some(current) => digest(current.alert.occurrence, current.alert.phase.event_time as u64),
                None => listed.alert.starts as u64,
            };

            history = digest(history, *id);
            history = digest(history, u64::from(listed.alert.ends.is_some()));
            history = digest(history, phase);
        }
        history
    }

    fn occasion(&self, reason: Reason) -> Occasion {
        let is_open = self.is_kept_open() || self.has_firing();
        match reason {
            Reason::Acknowledged => Occasion::Acknowledged,
            Reason::Reminder => Occasion::Reminder,
            Reason::Resolved if is_open => Occasion::SomeResolved,
            Reason::Resolved => Occasion::AllResolved,
            _ if self.entry.sent.is_none_or(|sent| sent.level == Level::Ok) => Occasion::First,
            _ => Occasion::NewAlerts,
        }
    }

    fn content(&self, alerts: Vec<(u64, ListedAlert)>, incident: Incident) -> Content {
        Content::of_group(
            self.state.revision,
            Listing { labels: self.labels.clone(), timing: self.timing.clone(), alerts, incident },
        )
    }
}
