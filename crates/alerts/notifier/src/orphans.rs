//! Resolves the alerts whose sources are gone, after a grace period. The timers are in memory, so a new owner of
//! [`Duty::Reconciler`] starts them again.

mod delays;
mod evidence;
mod expiry;
pub mod live;
mod successors;

use alert_types::HandlerSpec;
use alerting::AlertKey;
use alerting::Orphan;
use alerting::scripts::TaskState;
use catalog::{Catalog, Command, Duty};
use delays::Delays;
use evidence::{Candidate, Evidence, Findings, Succession};
use member::host::Host;
use member::membership::Membership;
use model::Name;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use successors::Successors;
use tokio::task::block_in_place;
use tokio::time::{Instant, sleep, timeout};

/// Orphans in one command.
const BATCH_MAX: usize = 500;

/// The time between two regular searches, if the grace period is zero. Otherwise it is the grace period.
const PERIOD_WITHOUT_GRACE: Duration = Duration::from_mins(5);

/// Shortest time between two searches.
const PAUSE: Duration = Duration::from_secs(1);

pub(crate) async fn run(host: Arc<Host>, membership: Arc<dyn Membership>) {
    if host.options.isolated.is_some() {
        return;
    }

    let mut defined = host.replicated.defined.subscribe();
    let mut timers = Timers::default();
    loop {
        let index = *defined.borrow_and_update();
        host.wait_routed(index).await;
        if may_act(&host) {
            if let Some(mut candidates) = timers.search(&host) {
                let all_responded = expiry::remove_live(&host, &*membership, &mut candidates).await;
                timers.successors.follow(&host, &*membership, &mut candidates).await;
                let due = timers.due(candidates, all_responded, host.options.orphan_grace);
                propose(&host, &*membership, &timers.definitions, &due).await;
            }
        } else {
            // An owner catches up without any change of the catalog.
            timers = Timers { next: is_responsible(&host).then(Instant::now), ..Timers::default() };
        }

        sleep(PAUSE).await;
        // The sender lives as long as `host`.
        match timers.next {
            Some(next) => {
                _ = timeout(next.saturating_duration_since(Instant::now()), defined.changed()).await
            }
            None => _ = defined.changed().await,
        }
    }
}

fn is_responsible(host: &Host) -> bool {
    host.catalog().is_owner(host.replicated.me, Duty::Reconciler)
}

fn may_act(host: &Host) -> bool {
    if !is_responsible(host) || host.is_isolated() {
        return false;
    }
    let catalog = host.catalog();
    host.replicated.owns(&catalog, Duty::Reconciler) && !catalog.alerting().rejoins.is_active()
}

/// Does not retry, because the evidence may become outdated. The next search finds what is left.
async fn propose(host: &Host, membership: &dyn Membership, judged: &Definitions, orphans: &[Orphan]) {
    for batch in orphans.chunks(BATCH_MAX) {
        if Definitions::of(&host.catalog()) != *judged {
            return;
        }

        let now = host.options.clock.wall();
        let limits = host.replicated.outbox_limits();
        if let Err(why) =
            membership.change(Command::EndOrphans { orphans: batch.to_vec(), now, limits }).await
        {
            tracing::warn!(%why, "cannot resolve alerts whose source is gone; retrying");
            return;
        }
    }
}

/// The definitions whose changes can leave an alert without a source.
#[derive(Default, PartialEq)]
struct Definitions {
    /// Each with the revision of its run.
    tasks: Vec<(Name, TaskState, Option<u64>)>,
    /// The handlers that feed other topics, each with its own topic.
    handlers: Vec<(Name, Arc<HandlerSpec>)>,
}

impl Definitions {
    fn of(catalog: &Catalog) -> Definitions {
        let tasks = catalog.alerting().scripts.tasks.iter();
        let handlers = evidence::feeding_handlers(catalog);
        Definitions {
            tasks: tasks
                .map(|(id, state)| (id.clone(), *state, catalog.run(id).map(|run| run.revision)))
                .collect(),
            handlers: handlers.map(|(topic, handler)| (topic.clone(), handler.spec.clone())).collect(),
        }
    }
}

#[derive(Default)]
struct Timers {
    /// As of the last search.
    definitions: Definitions,
    /// When each revision of an alert was first found without a source, for each delay that its reasons need.
    since: BTreeMap<(AlertKey, u64, Duration), Instant>,
    delays: Delays,
    successors: Successors,
    /// The converted summaries that have had a source since the upgrade. The others are only listed.
    converted: BTreeSet<AlertKey>,
    /// When to search again for the last events of replaced runs, which follow the edit.
    follow_up: Option<Instant>,
    next: Option<Instant>,
}

impl Timers {
    /// Returns `None` if it is not yet time for a search.
    fn search(&mut self, host: &Host) -> Option<Vec<Candidate>> {
        let now = Instant::now();
        let grace = host.options.orphan_grace;
        let period = if grace.is_zero() { PERIOD_WITHOUT_GRACE } else { grace };
        let tasks = host.runs.known.lock().tasks.clone();
        let catalog = host.catalog();
        self.delays.update(&catalog, tasks.values().map(|(_, task)| &**task));

        let definitions = Definitions::of(&catalog);
        if definitions != self.definitions {
            self.definitions = definitions;
            self.follow_up = now.checked_add(period);
        } else if self.next.is_none_or(|next| next > now) {
            return None;
        }

        self.next = self.follow_up.filter(|at| *at > now);
        let ttls = live::expiry_ttls(host, &tasks);
        let Findings { candidates, has_detached_copies } =
            block_in_place(|| Evidence::new(&catalog, &tasks, &ttls).orphans(&mut self.converted));

        if has_detached_copies || !ttls.is_empty() || self.delays.shortest_interval().is_some() {
            self.next = self.next.or(now.checked_add(period));
        }
        Some(candidates)
    }

    /// Returns the orphans that all searches have found for long enough. Unless all shards have responded, no expiry starts or ends.
    fn due(&mut self, mut candidates: Vec<Candidate>, all_responded: bool, grace: Duration) -> Vec<Orphan> {
        let now = Instant::now();
        let before = std::mem::take(&mut self.since);
        let next_result = self.delays.shortest_interval().and_then(|interval| now.checked_add(interval));
        candidates.retain(|candidate| {
            let Candidate { orphan, expiry, rule } = candidate;
            let delay = expiry.as_ref().map_or(Duration::ZERO, |expiry| expiry.ttl);
            let key = (orphan.key.clone(), orphan.revision, delay);
            if expiry.is_some() && !all_responded {
                self.since.extend(before.get(&key).map(|since| (key, *since)));
                return false;
            }

            let awaits_successor = rule.as_ref().is_some_and(|rule| rule.succession == Succession::Awaited);
            let since = before.get(&key).copied().filter(|_| !awaits_successor).unwrap_or(now);
            self.since.insert(key, since);

            let due = self.delays.of(candidate, grace).and_then(|wait| since.checked_add(wait));

            // Each result of a successor can start or restart the wait.
            let next_result = next_result.filter(|_| rule.is_some());
            self.next = self.next.into_iter().chain(due).chain(next_result).min();
            due.is_some_and(|due| due <= now)
        });
        candidates.into_iter().map(|candidate| candidate.orphan).collect()
    }
}
