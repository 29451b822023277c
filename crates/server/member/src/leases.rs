//! Prometheus repeats each firing alert only to postpone its expiry. Such renewals are kept in the memory of all members, and
//! logged together when the logged deadlines are reached. A member that has missed some expires nothing for
//! [`RENEWAL_GRACE_PERIOD`].

use crate::timers::RENEWAL_GRACE_PERIOD;
use catalog::{Catalog, Command};
use model::{Event, Name, Time};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;

const SECOND: Time = 1_000_000_000;

/// Covers differences between clocks, and an expiry that is already proposed.
const MARGIN: Time = 15 * SECOND;

/// A lost lease ends within the grace period. Longer renewals are logged.
pub const TERM_MAX: Time = RENEWAL_GRACE_PERIOD.as_nanos() as Time;

/// The leases of alerts whose logged deadlines are this near are logged together.
const LOOKAHEAD: Time = 60 * SECOND;

const LEASES_PER_COMMAND: usize = 5000;

/// A received alert, and the time at which it expires.
pub type Report = (Arc<Event>, Time);

/// Deadlines by alert ID.
#[derive(Default)]
pub struct Leases(Mutex<BTreeMap<Name, Time>>);

impl Leases {
    /// When a received alert expires. `None` unless it is firing.
    pub fn deadline(&self, catalog: &Catalog, id: &str) -> Option<Time> {
        let logged = catalog.deadline(id)?;
        Some(self.0.lock().get(id).map_or(logged, |lease| logged.max(*lease)))
    }

    pub(crate) fn grant(&self, leases: Vec<(Name, Time)>) {
        self.0.lock().extend(leases);
    }

    pub(crate) fn suffices_for(&self, catalog: &Catalog, (event, until): &Report, now: Time) -> bool {
        let id = &event.state.id;
        let Some((logged, current)) = catalog.deadline(id).zip(self.deadline(catalog, id)) else {
            return false;
        };
        current > now + MARGIN
            && (logged..=now + TERM_MAX).contains(until)
            && catalog.alerting().is_renewal(event)
    }

    /// The commands that must precede an expiry.
    pub(crate) fn commands(&self, catalog: &Catalog, now: Time) -> Vec<Command> {
        let leases = self.0.lock();
        let near = catalog.alerting().deadlines.due(now + LOOKAHEAD);
        let renewed: Vec<_> = near.filter_map(|(_, id)| Some((id.clone(), *leases.get(id)?))).collect();
        renewed
            .chunks(LEASES_PER_COMMAND)
            .map(|part| Command::RenewReceived { deadlines: part.to_vec() })
            .collect()
    }

    /// Drops the leases that an applied command has superseded.
    pub(crate) fn follow(&self, catalog: &Catalog, command: &Command) {
        match command {
            Command::ReceiveAlerts { alerts, .. } => {
                // The catalog ignores outdated reports, which must not end a lease.
                for (event, until) in alerts {
                    let is_accepted = catalog.deadline(&event.state.id).is_none_or(|logged| logged == *until);
                    if is_accepted {
                        self.0.lock().remove(event.state.id.as_str());
                    }
                }
            }
            Command::RenewReceived { .. } => {
                self.0.lock().retain(|id, lease| catalog.deadline(id).is_some_and(|logged| logged < *lease));
            }
            _ => {}
        }
    }
}
