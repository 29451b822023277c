//! Resolves the alerts whose sources are gone, after a grace period. The timers are in memory, so a new owner of
//! [`Duty::Reconciler`] starts them again.

mod evidence;
mod expiry;

use crate::host::Host;
use crate::membership::Membership;
use alert_types::HandlerSpec;
use alerting::AlertKey;
use alerting::Orphan;
use alerting::scripts::TaskState;
use catalog::{Catalog, Command, Duty};
use evidence::{Candidate, Evidence, Findings};
use model::Name;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::block_in_place;
use tokio::time::{Instant, sleep, timeout};

/// Orphans in one command.
const BATCH_MAX: usize = 500;

/// The alerts of a removed rule end after this many intervals, as those of Prometheus do.
const RULE_INTERVALS: u32 = 4;

/// Shortest time between two searches.
const PAUSE: Duration = Duration::from_secs(1);

pub(crate) async fn run(host: Arc<Host>, membership: Arc<dyn Membership>) {
    if host.options.orphan_grace.is_zero() || host.options.provisional.is_some() {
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

/// How long the orphans of a task wait for a successor.
enum Delay {
    /// The task's window and pending period, in addition to the grace period.
    TimeToFire(Duration),
    /// Instead of the grace period.
    RuleGroup(Duration),
}

impl Delay {
    fn of(task: &pipeline::Task) -> Delay {
        match task.rule_group() {
            Some(rules) => {
                Delay::RuleGroup(RULE_INTERVALS * Duration::from_nanos(rules.interval().unsigned_abs()))
            }
            None => Delay::TimeToFire(task.graph.time_to_fire()),
        }
    }
}

/// For each name of an alerting Prometheus rule: the tasks that have one, and how long it needs to fire there.
#[derive(Default)]
struct RunningRules(BTreeMap<Name, Vec<(Name, Duration)>>);

impl RunningRules {
    fn of<'a>(tasks: impl Iterator<Item = &'a pipeline::Task>) -> RunningRules {
        let mut running = RunningRules::default();
        for task in tasks {
            let Some(rules) = task.rule_group() else { continue };
            for (_, rule) in rules.iter().filter(|(_, rule)| rule.is_alerting()) {
                let nanos = rule.pending_period().saturating_add(rules.interval());
                let tasks = running.0.entry(rule.name().into()).or_default();
                tasks.push((task.id.clone(), Duration::from_nanos(nanos.unsigned_abs())));
            }
        }
        running
    }

    /// A rule that has moved to another group is pending there, and its old alerts must last until it fires.
    fn time_to_fire_elsewhere(&self, rule: &str, task: &str) -> Duration {
        let elsewhere = self.0.get(rule).into_iter().flatten().filter(|(other, _)| **other != *task);
        elsewhere.map(|(_, time)| *time).max().unwrap_or_default()
    }
}

#[derive(Default)]
struct Timers {
    /// As of the last search.
    definitions: Definitions,
    /// When each revision of an alert was first found without a source, for each delay that its reasons need.
    since: BTreeMap<(AlertKey, u64, Duration), Instant>,
    /// The delay of each task, which is still needed after it is deleted.
    delays: BTreeMap<Name, Delay>,
    rules: RunningRules,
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
        let tasks = host.runs.known.lock().tasks.clone();
        let catalog = host.catalog();
        self.delays.retain(|id, _| catalog.alerting().scripts.tasks.contains_key(id));
        self.delays.extend(tasks.iter().map(|(id, (_, task))| (id.clone(), Delay::of(task))));
        self.rules = RunningRules::of(tasks.values().map(|(_, task)| &**task));

        let definitions = Definitions::of(&catalog);
        if definitions != self.definitions {
            self.definitions = definitions;
            self.follow_up = now.checked_add(grace);
        } else if self.next.is_none_or(|next| next > now) {
            return None;
        }

        self.next = self.follow_up.filter(|at| *at > now);
        let mut ttls = host.expiry_ttls(&tasks);

        // A rule group ends its groups itself, without a TTL.
        let rule_groups = tasks.iter().filter(|(_, (_, task))| task.rule_group().is_some());
        ttls.extend(rule_groups.map(|(id, _)| (id.clone(), Duration::ZERO)));
        let Findings { candidates, has_detached_copies } =
            block_in_place(|| Evidence::new(&catalog, &tasks, &ttls).orphans(&mut self.converted));

        if has_detached_copies || !ttls.is_empty() {
            self.next = self.next.or(now.checked_add(grace));
        }
        Some(candidates)
    }

    /// Returns the orphans that all searches have found for long enough. Unless all shards have responded, no expiry starts or ends.
    fn due(&mut self, mut candidates: Vec<Candidate>, all_responded: bool, grace: Duration) -> Vec<Orphan> {
        let now = Instant::now();
        let before = std::mem::take(&mut self.since);
        candidates.retain(|Candidate { orphan, measurement, expiry }| {
            let delay = expiry.as_ref().map_or(Duration::ZERO, |expiry| expiry.ttl);
            let key = (orphan.key.clone(), orphan.revision, delay);
            if expiry.is_some() && !all_responded {
                self.since.extend(before.get(&key).map(|since| (key, *since)));
                return false;
            }

            let since = before.get(&key).copied().unwrap_or(now);
            self.since.insert(key, since);

            let wait = match (self.delays.get(&orphan.key.task), expiry) {
                (Some(Delay::RuleGroup(wait)), _) => {
                    wait.saturating_add(self.rules.time_to_fire_elsewhere(measurement, &orphan.key.task))
                }
                // A series that reports has a group from its first point, so an expiry need not wait for the rule to fire again.
                (_, Some(expiry)) => grace.saturating_add(expiry.ttl),
                (Some(Delay::TimeToFire(time)), None) => grace.saturating_add(*time),
                (None, None) => grace,
            };
            let due = since.checked_add(wait);
            self.next = self.next.into_iter().chain(due).min();
            due.is_some_and(|due| due <= now)
        });
        candidates.into_iter().map(|candidate| candidate.orphan).collect()
    }
}
