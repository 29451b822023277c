//! Rejoins the cluster: merges what the member has notified in isolation, so that receivers do not get it again, and then
//! backfills its points. The member keeps accepting points meanwhile. Only the last round holds up its writers.

use crate::backfill_notice::Backfilling;
use crate::copy::Begin;
use crate::on_call::Phase;
use crate::shares::wait_for_other_shares;
use crate::{Engine, Isolator};
use alerting::log::GroupKey;
use alerting::results::Content;
use alerting::view::Writers;
use catalog::Command;
use catalog::rejoin::Report;
use futures::FutureExt;
use futures::future::try_join_all;
use limits::{Failure, permanent, transient};
use member::batches::sized_parts;
use member::clustered::gather::GetQuorumTime;
use member::host::Host;
use member::membership::WriteTarget;
use member::wire::SettleStage;
use shard::entry::group;
use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::time::{Duration, Instant};

/// Maximum entries per shard in one backfill round.
const ROUND_ENTRIES_MAX: u64 = 20_000;

/// Timeout for the isolated engine, or the cluster, to process the points.
const SETTLE_TIMEOUT: Duration = Duration::from_mins(1);

/// If a round is shorter than this, the next one is the last.
const SHORT_ROUND: Duration = Duration::from_secs(1);

/// A rejoin is aborted after this time without a shard's leader or, if automatic isolation is disabled, without quorum.
pub(super) const REJOIN_ABORT_AFTER: Duration = Duration::from_secs(10);

/// How often, and at what interval, differing alerts are checked before receivers are notified of corrections.
const DIFFERENCE_CHECKS: u32 = 4;
const DIFFERENCE_CHECK_INTERVAL: Duration = Duration::from_secs(1);

const SETTLE_RETRY_DELAY: Duration = Duration::from_millis(20);

/// Longest wait for the deliveries that the isolated engine has in flight.
const IN_FLIGHT_TIMEOUT: Duration = Duration::from_secs(5);

pub struct RejoinSummary {
    /// The number of backfilled points.
    pub points: u64,
    /// The number of alerts whose state differs from what receivers were notified of.
    pub differing: u64,
}

impl<E: Engine> Isolator<E> {
    /// Backfills everything to the cluster. Safe to cancel and retry: data that has already arrived is deduplicated.
    pub(super) async fn rejoin(&self, nested: &E) -> Result<RejoinSummary, Failure> {
        let isolated = nested.isolator();
        tracing::info!("quorum is restored: backfilling the points that this member accepted while isolated");
        let since = self.host.isolation.lock().as_ref().map_or(0, |view| view.since);
        let fork = isolated.catalog().alerting().rejoins.fork;
        let fork = fork.ok_or_else(|| permanent!("the data of the isolation has no journal"))?;

        let gap_began = since * 1_000_000_000;
        let pauses_deadmen = self.must_pause_deadmen(isolated, gap_began).shared();
        let announce = async || {
            if pauses_deadmen.clone().await {
                Backfilling(shard::clock::wall() - gap_began).announce(&self.host, &*self.membership).await;
            }
        };
        let cluster = self.cluster()?;

        let announcing = async {
            loop {
                let round = tokio::time::sleep(SHORT_ROUND);
                // A backfill that is stuck on one shard must not pause the deadmen of the others.
                if cluster.unavailable_shards().is_empty() {
                    announce().await;
                }
                round.await;
            }
        };

        let mut doubted = unrecorded_attempts(isolated, self.now());
        doubted.retain(|key, content| self.catalog().alerting().is_contradicted(key, content, fork));

        let points = tokio::select! {
            points = self.backfill_before_new_writes(nested, fork) => points?,
            never = announcing => never,
        };

        // If the rejoin fails from here on, the isolated engine resumes without the points in between.
        crate::view::interrupt_observations(&isolated.host);
        self.membership.set_write_target(WriteTarget::Cluster);

        tokio::join!(announce(), self.wait_for_events());
        self.adopt_alerts(isolated, fork).await?;
        self.merge_on_call(isolated, Phase::Complete).await?;

        let started = self.now() - self.started.elapsed().as_nanos() as i64;
        doubted.extend(
            unrecorded_attempts(isolated, self.now())
                .into_iter()
                .filter(|(key, content)| self.catalog().alerting().is_superseded(key, content, started)),
        );

        cluster.doubt_deliveries(self.host.replicated.me, doubted).await;
        Ok(RejoinSummary { points, differing: self.correct().await? })
    }

    /// Whether the cluster's deadmen would mistake the hosts whose points are being backfilled for silent ones.
    async fn must_pause_deadmen(&self, isolated: &Self, gap_began: model::Time) -> bool {
        // If this member has only ever had a share of the points, the others have not missed any host.
        if isolated.catalog().alerting().writers_throughout() != Writers::Unknown {
            return false;
        }

        // A majority that has kept running has judged this member's hosts all along. Pauses would let a member that is cut off
        // again and again keep it from reporting any other host.
        let quorum_times = self.membership.call_all(&GetQuorumTime).await.received;
        let gap = Duration::from_nanos((shard::clock::wall() - gap_began).max(0) as u64);
        quorum_times.iter().all(|(_, time)| *time < gap)
    }

    /// Backfills all points, and keeps writes paused while other members backfill points of the same series.
    async fn backfill_before_new_writes(&self, nested: &E, fork: u64) -> Result<u64, Failure> {
        let points = self.backfill_all(nested, fork).await?;
        self.own_share.set_backfilled(true);

        let writers = nested.isolator().catalog().alerting().writers_throughout();
        if writers == Writers::Shared {
            wait_for_other_shares(&self.host, &*self.membership).await;
        }
        Ok(points)
    }

    /// Backfills the points in rounds while more arrive. Writes are paused during the last round.
    async fn backfill_all(&self, nested: &E, fork: u64) -> Result<u64, Failure> {
        let isolated = nested.isolator();
        let cluster = self.cluster()?;
        let mut next = Begin::load(&isolated.host.recovery.state)?.first;

        let mut points = 0;
        let mut is_last = isolated.host.options.is_quiet();
        let mut merged = 0;
        let mut left_before = u64::MAX;
        let pause = || {
            self.membership.set_write_target(WriteTarget::Paused);
            for replica in isolated.host.replicas().iter() {
                replica.intake.refuse_points();
            }
        };
        loop {
            let started = Instant::now();
            if is_last {
                pause();
            }

            skip_purged(&isolated.host, &mut next);
            let logged = |shard| isolated.host.recovery.log.last_index(group(shard)).unwrap_or_default();
            let ends: Vec<u64> = (0..).map(logged).take(next.len()).collect();
            let upto: Vec<u64> =
                next.iter().zip(&ends).map(|(next, end)| *end.min(&(next + ROUND_ENTRIES_MAX))).collect();

            if tokio::time::timeout(SETTLE_TIMEOUT, nested.settle()).await.is_err() {
                return Err(transient!("this member does not process the points that it accepted"));
            }

            if is_last || upto == ends {
                // The cluster is about to catch up. From here on only it notifies.
                isolated.host.replicated.finish_deliveries(IN_FLIGHT_TIMEOUT).await;
                let _ = tokio::time::timeout(IN_FLIGHT_TIMEOUT, nested.reports_committed()).await;
            }

            // First, because the others resume their deliveries after the merge.
            self.merge_on_call(isolated, Phase::Backfilling).await?;
            self.merge(isolated, fork, &mut merged).await?;
            self.membership.set_isolated(false);

            let shards = (0..)
                .zip(next.clone().into_iter().zip(upto.clone()))
                .filter(|(_shard, (next, upto))| next <= upto);
            let backfills =
                shards.map(|(shard, (next, upto))| cluster.backfill(&isolated.host, shard, next..=upto));
            let left: u64 = ends.iter().zip(&next).map(|(end, next)| (end + 1).saturating_sub(*next)).sum();
            let has_doubled = || (0..).zip(&ends).map(|(shard, end)| logged(shard) - end).sum::<u64>() > left;
            let mut backfills = pin!(try_join_all(backfills));

            let mut is_outpaced = false;
            let mut available_at = Instant::now();
            let sent = loop {
                if let Ok(sent) = tokio::time::timeout(SHORT_ROUND, &mut backfills).await {
                    break sent?;
                }

                if cluster.unavailable_shards().is_empty() {
                    available_at = Instant::now();
                    // Points arrive faster than they are backfilled, so waiting would only make the pause longer.
                    if has_doubled() {
                        is_outpaced = true;
                        pause();
                    }
                } else if available_at.elapsed() >= REJOIN_ABORT_AFTER {
                    return Err(transient!("a shard has no leader, so this member stays isolated"));
                }
            };
            points += sent.into_iter().sum::<u64>();
            next = upto.iter().map(|upto| upto + 1).collect();

            if is_last && upto == ends {
                return Ok(points);
            }

            // Rounds that no longer get shorter would never end.
            is_last |= is_outpaced
                || left >= left_before
                || (upto == ends && (started.elapsed() < SHORT_ROUND || left > left_before / 2));
            left_before = left;
        }
    }

    /// Merges the isolated engine's alerts and notification log after its command index `merged`, and advances `merged`.
    async fn merge(&self, isolated: &Self, fork: u64, merged: &mut u64) -> Result<(), Failure> {
        let member = self.host.replicated.me;
        let reports = {
            let catalog = isolated.catalog();
            let after = std::mem::replace(merged, catalog.applied());
            catalog.alerting().reports_after(after)
        };

        let mut parts = sized_parts(reports, Report::bytes);
        if parts.is_empty() {
            // Even without alerts the cluster must know that late points follow.
            parts.push(Vec::new());
        }

        for reports in parts {
            let command =
                Command::MergeIsolation { member, fork, reports, now: self.host.recovery.clock.wall() };

            // A leader change must not abort the rejoin: new points would overtake the older ones.
            self.membership.propose_until_applied(command).await?;
        }
        Ok(())
    }

    /// Waits until the topics have the events of the backfilled points.
    pub(super) async fn wait_for_events(&self) {
        let me = self.host.replicated.me;
        for _ in 0..DIFFERENCE_CHECKS {
            if !self.wait_until_published().await {
                tracing::warn!(
                    "the other members have not processed the backfilled points in time; the rejoin ends anyway"
                );
                break;
            }

            if self.catalog().alerting().differing(me).next().is_none() {
                break;
            }

            // A shard whose leader is changing may not have published its events yet.
            tokio::time::sleep(DIFFERENCE_CHECK_INTERVAL).await;
        }
    }

    /// Waits until all members have processed the points and their events are in this member's topics. Returns false on timeout.
    async fn wait_until_published(&self) -> bool {
        let started = Instant::now();
        let applied = *self.host.replicated.applied.borrow();
        while !self.membership.settle(applied, SettleStage::Published).await {
            if started.elapsed() > SETTLE_TIMEOUT {
                return false;
            }
            tokio::time::sleep(SETTLE_RETRY_DELAY).await;
        }

        // A shard's leader confirms its events as soon as it has applied them itself.
        self.membership.linearizable().await.is_ok()
    }

    /// Has the cluster send corrections for alerts that differ from what receivers were notified of. Returns their number.
    pub(super) async fn correct(&self) -> Result<u64, Failure> {
        let me = self.host.replicated.me;
        let differing: Vec<String> = {
            let catalog = self.catalog();
            catalog.alerting().differing(me).map(|(topic, id)| format!("{id} ({topic})")).collect()
        };

        if !differing.is_empty() {
            let some: Vec<&str> = differing.iter().take(10).map(String::as_str).collect();
            tracing::warn!(
                alerts = differing.len(),
                some = some.join(", "),
                "with the points of all members, these alerts differ from what this member reported while isolated: notifying receivers"
            );
        }

        let limits = self.host.replicated.outbox_limits();
        let now = self.host.recovery.clock.wall();
        self.membership.change(Command::EndRejoin { member: me, now, limits }).await?;
        Ok(differing.len() as u64)
    }
}

/// The notifications of an isolated engine that may have arrived, although its log lacks them.
fn unrecorded_attempts<E: Engine>(isolated: &Isolator<E>, now: model::Time) -> BTreeMap<GroupKey, Content> {
    let in_flight = isolated.host.replicated.deliverer.in_flight();
    let failed_plans = isolated.host.replicated.planning.uncertain();
    let catalog = isolated.catalog();
    let mut pending = catalog.alerting().possibly_in_flight(now, |_| true);

    // A member that has restarted does not know which of them it has attempted.
    if isolated.host.options.isolated.is_some_and(|isolated| isolated.is_resumed) {
        return pending;
    }

    let uncertain = isolated.host.replicated.uncertain_deliveries.lock().clone();
    let failed = catalog.deliveries().filter(|delivery| uncertain.contains(&delivery.id));
    let keys = failed.chain(in_flight).filter_map(|delivery| catalog.alerting().key_of(&delivery));
    let attempted: BTreeSet<GroupKey> = keys.chain(failed_plans).collect();
    pending.retain(|key, _| attempted.contains(key));
    pending
}

/// Skips the entries that were purged to stay within the log's size limit.
fn skip_purged(isolated: &Host, next: &mut [u64]) {
    for (shard, next) in (0..).zip(next) {
        let purged = isolated.recovery.log.bounds(group(shard)).purged.map_or(0, |purged| purged + 1);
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
