//! What the catalog has to do at some time, by this member's clock: close the windows of aggregates, reconcile unsettled
//! alerts, and end received alerts.

use catalog::{Catalog, Command, OutboxLimits, Window};
use limits::{MemoryPlan, Share};
use model::Time;
use std::time::Duration;

/// Longest sleep while events wait: who is to close a window may change without a word.
const CHECK_INTERVAL_MAX: Duration = Duration::from_secs(1);

/// After a start or a loss of quorum, programs that send alerts get so long to renew them.
const RENEWAL: Duration = Duration::from_secs(150);

pub fn outbox_limits(catalog: &Catalog) -> OutboxLimits {
    catalog.outbox_limits(MemoryPlan::of_process().max(Share::Outbox))
}

pub struct Timers {
    /// The commands that are due.
    pub close: Vec<Command>,
    /// Time until the next check. `None` if nothing waits.
    pub again: Option<Duration>,
}

impl Timers {
    /// Runs the reconciler when it has work, if this member is to do it.
    pub fn add_reconciler(&mut self, catalog: &Catalog, now: Time, mine: bool) {
        let limits = outbox_limits(catalog);
        if mine && catalog.needs_reconciling(now, &limits) {
            self.close.push(Command::Reconcile { now, limits });
        }
        if let Some(due) = catalog.next_reconciliation() {
            self.look_again(due, now);
        }
    }

    /// Ends the received alerts that nobody has renewed, if this member is to do it.
    pub fn add_received(&mut self, catalog: &Catalog, now: Time, mine: bool, uptime: Duration) {
        let Some(deadline) = catalog.first_deadline() else { return };
        if mine && deadline <= now && uptime >= RENEWAL {
            self.close.push(Command::EndReceived { now, limits: OutboxLimits::default() });
        }
        self.look_again(deadline, now);
    }

    /// What is due already waits for something else, such as the start of its task.
    fn look_again(&mut self, due: Time, now: Time) {
        let wait = Duration::from_nanos(u64::try_from(due.saturating_sub(now)).unwrap_or(0));
        let wait = if wait.is_zero() { CHECK_INTERVAL_MAX } else { wait.min(CHECK_INTERVAL_MAX) };
        self.again = Some(self.again.map_or(wait, |other| other.min(wait)));
    }
}

/// Looks at all windows; `mine` are those that this member is to close.
pub fn look(now: Time, windows: impl Iterator<Item = Window>, mine: impl Fn(&Window) -> bool) -> Timers {
    let mut look = Timers { close: Vec::new(), again: None };
    for window in windows {
        let wait = Duration::from_nanos(u64::try_from(window.due.saturating_sub(now)).unwrap_or(0));
        let mine = mine(&window);
        if mine && wait.is_zero() {
            let limits = OutboxLimits::default();
            let Window { topic, handler, .. } = window;
            look.close.push(Command::CloseWindow { topic, handler, now, limits });
            continue;
        }
        let again = if mine { wait.min(CHECK_INTERVAL_MAX) } else { CHECK_INTERVAL_MAX };
        look.again = Some(look.again.map_or(again, |other| other.min(again)));
    }
    look
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn closes_what_is_over_and_looks_again_for_the_rest() {
        let window = |topic: &str, due| Window { topic: topic.into(), handler: "h".into(), due };
        let windows = [window("over", 10), window("soon", 15), window("late", i64::MAX), window("other", 0)];
        let found = look(10, windows.into_iter(), |window| &*window.topic != "other");
        assert!(
            matches!(&found.close[..], [Command::CloseWindow { topic, now: 10, .. }] if &**topic == "over")
        );
        assert_eq!(found.again, Some(Duration::from_nanos(5)));
        let found = look(10, [window("other", 0)].into_iter(), |_| false);
        assert_eq!((found.close.len(), found.again), (0, Some(CHECK_INTERVAL_MAX)));
        assert_eq!(look(10, std::iter::empty(), |_| true).again, None);
    }
}
