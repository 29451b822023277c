//! Catalog commands that the local clock causes: ending abandoned rejoins, and expiring received alerts.

use catalog::received::RECEIVED;
use catalog::{Catalog, Command, Duty, OutboxLimits};
use limits::{MemoryPlan, Share};
use model::Time;
use std::time::{Duration, Instant};

/// Longest sleep while timers are pending, because their owner can change without notice, and the clock can jump.
const CHECK_INTERVAL_MAX: Duration = Duration::from_secs(1);

/// Time that clients get to renew their alerts after a restart, a pause, a loss of quorum or a change of owner.
pub const RENEWAL_GRACE_PERIOD: Duration = Duration::from_mins(5);

/// More nanoseconds between two checks mean that the server was paused, or that its clock has stepped.
const CHECK_GAP_MAX: Time = 10_000_000_000;

/// The uninterrupted time in which the member that expires received alerts could have received their renewals.
pub struct Observation {
    since: Instant,
    /// `None` while no timer is pending, because nothing is checked then.
    checked_at: Option<Time>,
}

impl Observation {
    pub fn begin() -> Observation {
        Observation { since: Instant::now(), checked_at: None }
    }

    /// Notes a check of the timers, and returns the length of the observation.
    pub fn extend(&mut self, now: Time, has_timers: bool) -> Duration {
        if self.checked_at.is_some_and(|last| now.saturating_sub(last) > CHECK_GAP_MAX) {
            self.since = Instant::now();
        }
        self.checked_at = has_timers.then_some(now);
        self.since.elapsed()
    }
}

/// The limits for one queue, which a command carries so that all members drop the same deliveries.
pub fn outbox_limits(catalog: &Catalog) -> OutboxLimits {
    catalog.alerting().outbox.limits(MemoryPlan::of_process().max(Share::Outbox))
}

pub struct Timers {
    /// The commands that are due.
    pub commands: Vec<Command>,
    /// Time until the next check. `None` if no timer is pending.
    pub next_check: Option<Duration>,
}

/// The pending commands, each with the time at which it is due.
pub fn pending(catalog: &Catalog, now: Time) -> Vec<(Time, Command)> {
    let alerting = catalog.alerting();
    let limits = outbox_limits(catalog);
    let mut timers: Vec<_> =
        catalog.rejoin_timers().map(|(_, due)| (due, Command::Reconcile { now, limits })).collect();
    timers.extend(
        alerting.deadlines.due(Time::MAX).next().map(|(due, _)| (*due, Command::EndReceived { now, limits })),
    );
    timers
}

/// The duty whose owner proposes a timed command.
pub fn duty(command: &Command) -> Duty<'_> {
    match command {
        Command::EndReceived { .. } => Duty::Topic(RECEIVED),
        _ => Duty::Reconciler,
    }
}

pub fn sleep_before(due: Time, now: Time) -> Duration {
    Duration::from_nanos(u64::try_from(due.saturating_sub(now)).unwrap_or(0)).min(CHECK_INTERVAL_MAX)
}

/// `is_mine` selects the commands that this member proposes.
pub fn check(pending: Vec<(Time, Command)>, now: Time, is_mine: impl Fn(&Command) -> bool) -> Timers {
    let sleep = |(due, command): &(Time, Command)| {
        if *due > now && is_mine(command) { sleep_before(*due, now) } else { CHECK_INTERVAL_MAX }
    };
    let next_check = pending.iter().map(sleep).min();
    let due = pending.into_iter().filter(|(due, command)| *due <= now && is_mine(command));
    Timers { commands: due.map(|(_, command)| command).collect(), next_check }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_proposes_its_own_due_commands_and_sleeps_until_the_next() {
        let close = |topic: &str| Command::CloseTopic { topic: topic.into() };
        let pending =
            vec![(5, close("due")), (5, close("foreign")), (12, close("foreign")), (30, close("later"))];
        let timers = check(pending, 10, |command| *command != close("foreign"));
        assert_eq!(
            (timers.commands, timers.next_check),
            (vec![close("due")], Some(Duration::from_nanos(20)))
        );
        assert_eq!(check(Vec::new(), 10, |_| true).next_check, None);
    }
}
