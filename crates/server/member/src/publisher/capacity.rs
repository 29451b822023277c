//! Keeps the alerts within their memory share, and lists those that got no record once there is capacity. See
//! [`alerting::capacity`].

use super::retry_until_applied;
use crate::batches::command_parts;
use crate::host::Host;
use crate::membership::Membership;
use alerting::Alerting;
use alerting::capacity::Account;
use catalog::Command;
use model::{Event, Name};
use pipeline::node::{ListedIds, SearchOutcome};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Minimum interval between checks of the topics' memory use.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// Approximate memory of the records that one event creates.
const EVENT_BYTES: usize = 4 << 10;

const SEARCH_INTERVAL: Duration = Duration::from_secs(5);

/// The interval doubles up to this while a search waits for the next points of some groups.
const SEARCH_INTERVAL_MAX: Duration = Duration::from_secs(30);

/// How long a search for unlisted alerts waits for a busy worker.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(2);

/// Alerts that one search takes from each shard.
const FOUND_MAX: usize = 500;

/// How long an account with capacity may still have unlisted alerts. An alert is listed only after its next point, and some
/// series report once a day.
const OVERFLOW_PERIOD: Duration = Duration::from_hours(25);

/// When this member searches its shards for the unlisted alerts of one task.
struct Search {
    scope: SearchScope,
    interval: Duration,
    /// `None` once it is complete.
    due: Option<Instant>,
}

/// A search starts again when this changes.
#[derive(Clone, PartialEq)]
struct SearchScope {
    /// See [`alerting::capacity::Overflow::revision`].
    revision: u64,
    shards: Vec<u32>,
}

impl Search {
    fn new(scope: SearchScope, now: Instant) -> Search {
        Search { scope, interval: Duration::ZERO, due: Some(now) }
    }

    fn is_due(&self, now: Instant) -> bool {
        self.due.is_some_and(|due| due <= now)
    }

    fn set_scope(&mut self, scope: SearchScope, now: Instant) {
        if scope != self.scope {
            *self = Search::new(scope, now);
        }
    }

    fn schedule(&mut self, outcome: SearchOutcome, now: Instant) {
        if outcome == SearchOutcome::Truncated {
            self.interval = Duration::ZERO;
        }
        self.due = (outcome != SearchOutcome::Complete).then_some(now + self.interval);
        self.interval = (self.interval * 2).clamp(SEARCH_INTERVAL, SEARCH_INTERVAL_MAX);
    }
}

pub async fn bound_alerts(host: Arc<Host>, membership: Arc<dyn Membership>) {
    futures::future::join(watch_memory(&host, &*membership), watch_overflows(&host, &*membership)).await;
}

async fn watch_memory(host: &Host, membership: &dyn Membership) {
    let mut applied = host.replicated.applied.subscribe();
    applied.mark_changed();
    while applied.changed().await.is_ok() {
        limits::pulse(CHECK_INTERVAL).await;
        enforce_limit(host, membership, 0).await;
    }
}

/// `incoming` is the number of events that are about to be published. The limit must precede them in the log, because their
/// records cannot be evicted.
pub(super) async fn enforce_limit(host: &Host, membership: &dyn Membership, incoming: usize) {
    if let Some(command) = limit_command(host, incoming) {
        retry_until_applied(membership, command, "the memory limit of alerts").await;
    }
}

fn limit_command(host: &Host, incoming: usize) -> Option<Command> {
    let max = host.options.memory.max(limits::Share::Alerts);
    let catalog = host.catalog();
    let alerting = catalog.alerting();
    let bytes = alerting.topics.bytes() as u64;

    // Most clusters never come near the limit, and need not store it.
    let stored = &alerting.capacity.limits;
    if stored.is_empty() && bytes + ((incoming * EVENT_BYTES) as u64) < max / 4 {
        return None;
    }

    let member = host.replicated.me;
    let is_due = *stored != catalog.alert_limits_with(member, max) || alerting.has_excess_recovered();
    is_due.then_some(Command::LimitAlerts { member, bytes_max: max })
}

async fn watch_overflows(host: &Host, membership: &dyn Membership) {
    let mut logged = BTreeSet::new();
    let mut capacity_since: BTreeMap<Account, Instant> = BTreeMap::new();
    let mut searches: BTreeMap<Account, Search> = BTreeMap::new();
    loop {
        limits::pulse(SEARCH_INTERVAL).await;
        let revision = host.catalog().applied();
        let (with_capacity, floods): (BTreeSet<Account>, BTreeSet<Account>) = {
            let catalog = host.catalog();
            let alerting = catalog.alerting();
            alerting.capacity.overflows.keys().cloned().partition(|account| alerting.has_capacity(account))
        };

        for source in floods.difference(&logged) {
            tracing::warn!(%source, "the memory for alerts is full; new alerts of this source are not listed");
        }
        logged = floods;

        capacity_since.retain(|account, _| with_capacity.contains(account));
        searches.retain(|account, _| with_capacity.contains(account));
        for account in with_capacity {
            let overflow = host.catalog().alerting().capacity.overflows.get(&account).copied();
            if let (Account::Task(task), Some(overflow)) = (&account, overflow) {
                let now = Instant::now();
                let scope = SearchScope { revision: overflow.revision, shards: host.led() };
                let search =
                    searches.entry(account.clone()).or_insert_with(|| Search::new(scope.clone(), now));
                search.set_scope(scope, now);

                if search.is_due(now) {
                    let outcome = relist(host, membership, task.clone(), &search.scope.shards).await;
                    search.schedule(outcome, now);
                }
            }

            let since = *capacity_since.entry(account.clone()).or_insert_with(Instant::now);
            if since.elapsed() >= OVERFLOW_PERIOD {
                let command = Command::EndOverflow { account, revision };
                retry_until_applied(membership, command, "the end of a flood of alerts").await;
            }
        }
    }
}

/// Lists the alerts of the local shards whose events `stateChangesOnly` suppresses. The next event lists any other alert.
async fn relist(host: &Host, membership: &dyn Membership, task: Name, led: &[u32]) -> SearchOutcome {
    // After a takeover, a shard has all of its groups only once it has replayed its log.
    host.published().await;

    let (revision, listed) = {
        let catalog = host.catalog();
        (catalog.applied(), listed_ids(catalog.alerting(), &task))
    };

    let shards =
        host.read_shards(SEARCH_TIMEOUT, move |shard| shard.unlisted(&task, &listed, FOUND_MAX)).await;

    let has_read_all = led.iter().all(|shard| shards.iter().any(|(read, _)| read == shard));
    let mut outcome = if has_read_all { SearchOutcome::Complete } else { SearchOutcome::Incomplete };
    let mut events: Vec<Event> = Vec::new();
    for (_, (found, of_shard)) in shards {
        events.extend(found);
        outcome = outcome.max(of_shard);
    }
    if events.is_empty() {
        return outcome;
    }

    // The first event of an alert may still be queued. After the record, it would not count as a change.
    host.published().await;
    for events in command_parts(events, |event| event) {
        let command = Command::RelistAlerts { events, revision, now: host.recovery.clock.wall() };
        retry_until_applied(membership, command, "unlisted alerts").await;
    }
    outcome
}

fn listed_ids(alerting: &Alerting, task: &str) -> ListedIds {
    let of_topics = alerting.topics.of_task(task).map(|(name, topic)| {
        let own = topic.alerts().filter(|(_, alert)| *alert.source.task == *task);
        (name.clone(), own.map(|(id, _)| id.clone()).collect())
    });
    of_topics.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_complete_search_repeats_only_after_a_change() {
        let now = Instant::now();
        let mut search = Search::new(SearchScope { revision: 1, shards: vec![0] }, now);
        for (revision, shard, is_due) in [(1, 0, false), (2, 0, true), (2, 1, true), (2, 1, false)] {
            search.schedule(SearchOutcome::Complete, now);
            search.set_scope(SearchScope { revision, shards: vec![shard] }, now);
            assert_eq!(search.is_due(now + OVERFLOW_PERIOD), is_due, "{revision} {shard}");
        }
    }

    #[test]
    fn a_search_slows_down_while_it_waits_for_points() {
        let now = Instant::now();
        let mut search = Search::new(SearchScope { revision: 1, shards: vec![0] }, now);
        for seconds in [0, 5, 10, 20, 30, 30] {
            search.schedule(SearchOutcome::Incomplete, now);
            assert_eq!(search.due, Some(now + Duration::from_secs(seconds)));
        }

        search.schedule(SearchOutcome::Truncated, now);
        assert!(search.is_due(now));
    }
}
