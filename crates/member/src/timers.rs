//! Timed catalog commands, driven by the local clock: closing aggregate windows, flushing routed groups, reconciling unsettled
//! alerts, and expiring received alerts.

use catalog::{Catalog, Command, OutboxLimits, Window};
use limits::{MemoryPlan, Share};
use model::Time;
use std::time::Duration;

/// Longest sleep while timers are pending, because a window's owner can change without notice.
const CHECK_INTERVAL_MAX: Duration = Duration::from_secs(1);

/// Time that clients get to renew their alerts after a restart or a loss of quorum.
const RENEWAL_GRACE_PERIOD: Duration = Duration::from_secs(150);

pub fn outbox_limits(catalog: &Catalog) -> OutboxLimits {
    catalog.outbox_limits(MemoryPlan::of_process().max(Share::Outbox))
}

pub struct Timers {
    /// The commands that are due.
    pub commands: Vec<Command>,
    /// Time until the next check. `None` if no timer is pending.
    pub next_check: Option<Duration>,
}

impl Timers {
    /// Schedules the reconciler. It only runs here if `mine` is set.
    pub fn add_reconciler(&mut self, catalog: &Catalog, now: Time, mine: bool) {
        let limits = outbox_limits(catalog);
        if mine && catalog.needs_reconciling(now, &limits) {
            self.commands.push(Command::Reconcile { now, limits });
        }
        if let Some(due) = catalog.next_reconciliation() {
            self.schedule_check(due, now);
        }
    }

    /// Schedules the groups of the routing tree. They are only flushed here if `mine` is set.
    pub fn add_groups(&mut self, catalog: &Catalog, now: Time, mine: bool) {
        let Some(((due, _), routes)) = catalog.dispatcher().next(now).zip(catalog.routes()) else { return };
        if mine && due <= now {
            let (intervals, limits) = (routes.intervals_at(now), outbox_limits(catalog));
            self.commands.push(Command::FlushGroups { intervals, now, limits });
        }
        self.schedule_check(due, now);
    }

    /// Schedules the expiry of received alerts. They only expire here if `mine` is set.
    pub fn add_received(&mut self, catalog: &Catalog, now: Time, mine: bool, uptime: Duration) {
        let Some(deadline) = catalog.first_deadline() else { return };
        if mine && deadline <= now && uptime >= RENEWAL_GRACE_PERIOD {
            self.commands.push(Command::EndReceived { now, limits: OutboxLimits::default() });
        }
        self.schedule_check(deadline, now);
    }

    /// An overdue timer is blocked on something else, such as its task's start, so it is polled.
    fn schedule_check(&mut self, due: Time, now: Time) {
        let wait = Duration::from_nanos(u64::try_from(due.saturating_sub(now)).unwrap_or(0));
        let wait = if wait.is_zero() { CHECK_INTERVAL_MAX } else { wait.min(CHECK_INTERVAL_MAX) };
        self.next_check = Some(self.next_check.map_or(wait, |other| other.min(wait)));
    }
}

/// Checks all windows; `mine` selects those that this member closes.
pub fn check_windows(
    now: Time,
    windows: impl Iterator<Item = Window>,
    mine: impl Fn(&Window) -> bool,
) -> Timers {
    let mut timers = Timers { commands: Vec::new(), next_check: None };
    for window in windows {
        let wait = Duration::from_nanos(u64::try_from(window.due.saturating_sub(now)).unwrap_or(0));
        let mine = mine(&window);
        if mine && wait.is_zero() {
            let limits = OutboxLimits::default();
            let Window { topic, handler, .. } = window;
            timers.commands.push(Command::CloseWindow { topic, handler, now, limits });
            continue;
        }
        let next_check = if mine { wait.min(CHECK_INTERVAL_MAX) } else { CHECK_INTERVAL_MAX };
        timers.next_check = Some(timers.next_check.map_or(next_check, |other| other.min(next_check)));
    }
    timers
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn closes_due_windows_and_schedules_the_rest() {
        let window = |topic: &str, due| Window { topic: topic.into(), handler: "h".into(), due };
        let windows = [window("over", 10), window("soon", 15), window("late", i64::MAX), window("other", 0)];
        let found = check_windows(10, windows.into_iter(), |window| &*window.topic != "other");
        assert!(
            matches!(&found.commands[..], [Command::CloseWindow { topic, now: 10, .. }] if &**topic == "over")
        );
        assert_eq!(found.next_check, Some(Duration::from_nanos(5)));
        let found = check_windows(10, [window("other", 0)].into_iter(), |_| false);
        assert_eq!((found.commands.len(), found.next_check), (0, Some(CHECK_INTERVAL_MAX)));
        assert_eq!(check_windows(10, std::iter::empty(), |_| true).next_check, None);
    }
}
