//! Rejoins the cluster: merges what the member has notified in isolation, so that receivers do not get it again, and then
//! backfills its points. The member keeps accepting points meanwhile. Only the last round holds up its writers.

use crate::engine::Engine;
use catalog::Command;
use catalog::rejoin::Merged;
use futures::future::try_join_all;
use member::batches::command_parts;
use member::fork::Begin;
use member::host::Host;
use member::membership::WriteTarget;
use member::wire::Settled;
use shard::entry::group;
use std::time::{Duration, Instant};

/// Entries of a shard in one round.
const ROUND_MAX: u64 = 20_000;

/// Longest wait until the member has run what it took.
const SETTLE: Duration = Duration::from_secs(60);

/// After a round that takes less the next one is the last.
const SHORT: Duration = Duration::from_secs(1);

/// How often, and how long after each other, it is looked whether alerts stand otherwise, before receivers hear of it.
const LOOKS: u32 = 4;
const LOOK: Duration = Duration::from_secs(1);

/// Wait before the others are asked again.
const PAUSE: Duration = Duration::from_millis(20);

/// Longest wait for the deliveries that the isolated engine has in flight.
const IN_FLIGHT_MAX: Duration = Duration::from_secs(5);

/// The result of giving everything to the others.
pub struct Rejoined {
    /// Points that the others got.
    pub points: u64,
    /// Alerts that stand otherwise than receivers had heard.
    pub differing: u64,
}

impl Engine {
    /// Gives everything to the cluster. It may be ended at any time and begun again: what has arrived counts once.
    pub(super) async fn rejoin(&self, alone: &Engine) -> Result<Rejoined, String> {
        tracing::info!("quorum is restored: backfilling the points that this member accepted while isolated");
        let points = self.backfill_all(alone).await?;
        self.membership.set_write_target(WriteTarget::Cluster);
        Ok(Rejoined { points, differing: self.correct().await? })
    }

    /// Brings the points in rounds, while more come. In the last one writers wait.
    async fn backfill_all(&self, alone: &Engine) -> Result<u64, String> {
        let Begin { first: mut next, mut levels, last_delivery } = Begin::load(&alone.host.recovery.state)?;
        let (mut points, mut is_last) = (0, alone.options().is_quiet());
        let (fork, mut merged, mut left_before) = (alone.catalog().fork(), 0, u64::MAX);
        loop {
            let begun = Instant::now();
            if is_last {
                self.membership.set_write_target(WriteTarget::Paused);
                alone.host.replicas().iter().for_each(|replica| replica.intake.refuse_points());
            }
            skip_purged(&alone.host, &mut next);
            let logged = |shard| alone.host.recovery.log.last_index(group(shard)).unwrap_or_default();
            let ends: Vec<u64> = (0..).map(logged).take(next.len()).collect();
            let upto: Vec<u64> =
                next.iter().zip(&ends).map(|(next, end)| *end.min(&(next + ROUND_MAX))).collect();
            if tokio::time::timeout(SETTLE, alone.settle()).await.is_err() {
                return Err("this member does not process the points that it accepted".to_owned());
            }
            match fork {
                Some(fork) => {
                    if is_last || upto == ends {
                        // The cluster is about to catch up. From here on only it notifies.
                        alone.host.replicated.finish_deliveries(IN_FLIGHT_MAX).await;
                        let _ = tokio::time::timeout(IN_FLIGHT_MAX, alone.reports_passed()).await;
                    }
                    self.merge(alone, fork, &mut merged).await?;
                }
                None => self.report_v2_levels(&alone.host, &mut levels, last_delivery).await?,
            }
            self.membership.set_isolated(false);
            let shards = (0..).zip(next.iter().zip(&upto)).filter(|(_, (next, upto))| next <= upto);
            let brought = shards
                .map(|(shard, (next, upto))| self.membership.backfill(&alone.host, shard, *next..=*upto));
            points += try_join_all(brought).await?.into_iter().sum::<u64>();
            let left: u64 = ends.iter().zip(&next).map(|(end, next)| (end + 1).saturating_sub(*next)).sum();
            next = upto.iter().map(|upto| upto + 1).collect();
            if is_last && upto == ends {
                return Ok(points);
            }
            // Rounds that no longer get shorter would never end.
            is_last |=
                left >= left_before || upto == ends && (begun.elapsed() < SHORT || left > left_before / 2);
            left_before = left;
        }
    }

    /// Merges the journal and the notification log of the isolated engine, as far as they are newer than its command
    /// `merged`, and moves that on.
    async fn merge(&self, alone: &Engine, fork: u64, merged: &mut u64) -> Result<(), String> {
        let alerts: Vec<Merged> = {
            let catalog = alone.catalog();
            catalog.journal_after(std::mem::replace(merged, catalog.applied())).collect()
        };
        let mut parts = command_parts(alerts, |alert| &alert.event);
        // Even without alerts the cluster must know that late points follow.
        parts.resize_with(parts.len().max(1), Vec::new);
        for alerts in parts {
            let member = self.host.replicated.me;
            // A leader that is lost meanwhile must not end it: new points would overtake the older ones.
            self.membership.propose_until_applied(Command::Merge { member, fork, alerts }).await?;
        }
        Ok(())
    }

    /// Has the cluster tell receivers where they heard something else. Returns the number of these alerts.
    async fn correct(&self) -> Result<u64, String> {
        let me = self.host.replicated.me;
        for _ in 0..LOOKS {
            if !self.run_by_all().await {
                tracing::warn!(
                    "the other members have not processed the backfilled points in time; the rejoin ends anyway"
                );
                break;
            }
            if self.host.replicated.catalog.read_recursive().differing(me).next().is_none() {
                break;
            }
            // A shard that gets another leader may have told nothing yet.
            tokio::time::sleep(LOOK).await;
        }
        self.tell_differing(me).await
    }

    /// Waits until the others have run the points, and their events are in the topics. Returns false if that takes too long.
    async fn run_by_all(&self) -> bool {
        let begun = Instant::now();
        let applied = *self.host.replicated.applied.borrow();
        while !self.membership.settle(applied, Settled::Published).await {
            if begun.elapsed() > SETTLE {
                return false;
            }
            tokio::time::sleep(PAUSE).await;
        }
        true
    }

    async fn tell_differing(&self, me: cluster::MemberId) -> Result<u64, String> {
        let differing: Vec<String> = {
            let catalog = self.host.replicated.catalog.read_recursive();
            catalog.differing(me).map(|(topic, id)| format!("{id} ({topic})")).collect()
        };
        if !differing.is_empty() {
            let some: Vec<&str> = differing.iter().take(10).map(String::as_str).collect();
            tracing::warn!(
                alerts = differing.len(),
                some = some.join(", "),
                "with the points of all members, these alerts differ from what this member reported while isolated: notifying receivers"
            );
        }
        loop {
            let limits = self.host.replicated.outbox_limits();
            self.membership
                .change(Command::EndRejoin { member: me, now: self.host.recovery.clock.wall(), limits })
                .await
                .map_err(|error| error.to_string())?;
            // Cluster version 2 corrects a limited number with each command.
            if self.catalog().heard_from(me).next().is_none() {
                return Ok(differing.len() as u64);
            }
        }
    }
}

/// Goes on behind what had to make room.
fn skip_purged(alone: &Host, next: &mut [u64]) {
    for (shard, next) in (0..).zip(next) {
        let purged = alone.recovery.log.bounds(group(shard)).purged.map_or(0, |purged| purged + 1);
        if purged > *next {
            let entries = purged - *next;
            tracing::error!(
                shard,
                entries,
                "the oldest points that this member accepted while isolated are lost: the buffer was full"
            );
            *next = purged;
        }
    }
}
