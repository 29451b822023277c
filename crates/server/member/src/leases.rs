//! Prometheus repeats each firing alert only to postpone its expiry. Such renewals are kept in the memory of all members, and
//! logged together when the logged deadlines are reached. A member that has missed some expires nothing for
//! [`RENEWAL_GRACE_PERIOD`]. An alert that was reported for a longer term gets that term instead.

use crate::timers::RENEWAL_GRACE_PERIOD;
use catalog::{Catalog, Command};
use model::units::SECOND;
use model::{Event, Name, Time};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Covers differences between clocks, and an expiry that is already proposed.
const MARGIN: Time = 15 * SECOND;

/// A lost lease ends within the grace period. Longer renewals are logged.
pub const TERM_MAX: Time = RENEWAL_GRACE_PERIOD.as_nanos() as Time;

/// A later end is a date that the sender has chosen, and says nothing about how often it reports.
const GRACE_MAX: Time = 3600 * SECOND;

/// The leases of alerts whose logged deadlines are this near are logged together.
const LOOKAHEAD: Time = 60 * SECOND;

const LEASES_PER_COMMAND: usize = 5000;

/// A received alert, and the time at which it expires.
pub type Report = (Arc<Event>, Time);

/// By alert ID.
#[derive(Default)]
pub struct Leases {
    deadlines: Mutex<BTreeMap<Name, Time>>,
    /// The grace periods that exceed [`TERM_MAX`], in nanoseconds.
    long_terms: Mutex<BTreeMap<Name, i64>>,
}

impl Leases {
    /// The term of a stored alert is the time that it had left when the catalog was saved.
    pub(crate) fn new(catalog: &Catalog) -> Leases {
        let leases = Leases::default();
        // The clock of a converted catalog does not include the renewals, and may not be set at all.
        let alerting = catalog.alerting();
        if !catalog.awaits_conversion() && alerting.clock != 0 {
            for (deadline, id) in alerting.deadlines.due(Time::MAX) {
                leases.set_term(id, deadline.saturating_sub(alerting.clock));
            }
        }
        leases
    }

    fn set_term(&self, id: &str, term: i64) {
        if term > TERM_MAX {
            self.long_terms.lock().insert(id.into(), term.min(GRACE_MAX));
        } else {
            self.long_terms.lock().remove(id);
        }
    }

    /// When a received alert expires. `None` unless it is firing.
    pub fn deadline(&self, catalog: &Catalog, id: &str) -> Option<Time> {
        let logged = catalog.deadline(id)?;
        Some(self.deadlines.lock().get(id).map_or(logged, |lease| logged.max(*lease)))
    }

    pub fn grant(&self, leases: Vec<(Name, Time)>) {
        for (id, _) in &leases {
            self.long_terms.lock().remove(id);
        }
        self.deadlines.lock().extend(leases);
    }

    pub fn suffices_for(&self, catalog: &Catalog, (event, until): &Report, now: Time) -> bool {
        let id = &event.state.id;
        let Some((logged, current)) = catalog.deadline(id).zip(self.deadline(catalog, id)) else {
            return false;
        };
        current > now + MARGIN
            && (logged..=now + TERM_MAX).contains(until)
            && catalog.alerting().is_renewal(event)
    }

    /// The commands that must precede an expiry. This member could receive renewals for the time `observed`.
    pub(crate) fn commands(&self, catalog: &Catalog, now: Time, observed: Duration) -> Vec<Command> {
        let leases = self.deadlines.lock();
        let long_terms = self.long_terms.lock();
        let observed_since = now.saturating_sub(observed.as_nanos() as i64);
        let postponed = |id: &Name| {
            let end_of_grace = long_terms.get(id).map(|term| observed_since.saturating_add(*term));
            leases.get(id).copied().max(end_of_grace.filter(|end| *end > now))
        };

        let near = catalog.alerting().deadlines.due(now + LOOKAHEAD);
        let renewed: Vec<_> = near.filter_map(|(_, id)| Some((id.clone(), postponed(id)?))).collect();
        renewed
            .chunks(LEASES_PER_COMMAND)
            .map(|part| Command::RenewReceived { deadlines: part.to_vec() })
            .collect()
    }

    /// Drops the leases that an applied command has superseded.
    pub(crate) fn follow(&self, catalog: &Catalog, command: &Command) {
        match command {
            Command::ReceiveAlerts { alerts, now, .. } => {
                // The catalog ignores outdated reports, which must not end a lease.
                for (event, until) in alerts {
                    let logged = catalog.deadline(&event.state.id);
                    let is_accepted = logged.is_none_or(|logged| logged == *until);
                    if is_accepted {
                        self.deadlines.lock().remove(event.state.id.as_str());
                        self.set_term(
                            &event.state.id,
                            logged.map_or(0, |logged| logged.saturating_sub(*now)),
                        );
                    }
                }
            }
            Command::RenewReceived { .. } => {
                self.deadlines
                    .lock()
                    .retain(|id, lease| catalog.deadline(id).is_some_and(|logged| logged < *lease));
            }
            Command::EndReceived { .. } => {
                self.long_terms.lock().retain(|id, _| catalog.deadline(id).is_some());
            }
            _ => {}
        }
    }
}
