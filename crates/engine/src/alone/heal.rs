//! Gives the cluster what a member has taken alone: first what receivers heard from it, so that they do not hear it again, then
//! its points. The member goes on alone meanwhile. Only the last few points hold up its writers.

use super::fork::{self, Begin, Levels};
use crate::engine::Engine;
use crate::error::ChangeError;
use crate::host::Host;
use crate::membership::Way;
use crate::outlet::EVENTS_MAX;
use crate::wire::Settled;
use alert::Heard;
use catalog::{Command, OutboxLimits};
use futures::future::try_join_all;
use model::{Level, Name, Time};
use shard::clock::wall;
use shard::entry::group;
use std::collections::BTreeMap;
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

/// Receivers are told nothing new of an alert for so long at most, if this member does not come to the end.
const HEARD: Time = 600 * 1_000_000_000;

/// An alert that waits longer for its receiver is not told again.
const OLD: Time = 3600 * 1_000_000_000;

/// The result of giving everything to the others.
pub struct Healed {
    /// Points that the others got.
    pub points: u64,
    /// Alerts that stand otherwise than receivers had heard.
    pub differing: u64,
}

impl Engine {
    /// Gives everything to the cluster. It may be ended at any time and begun again: what has arrived counts once.
    pub(super) async fn heal(&self, alone: &Engine) -> Result<Healed, String> {
        tracing::info!("quorum is restored: backfilling the points that this member accepted while isolated");
        let points = self.give_back(alone).await?;
        self.membership.set_way(Way::Cluster);
        Ok(Healed { points, differing: self.correct().await? })
    }

    /// Brings the points in rounds, while more come. In the last one writers wait.
    async fn give_back(&self, alone: &Engine) -> Result<u64, String> {
        let Begin { first: mut next, mut levels, last_delivery } = Begin::load(&alone.host.recovery.state)?;
        let (mut points, mut is_last) = (0, alone.options().is_quiet());
        loop {
            let begun = Instant::now();
            if is_last {
                self.membership.set_way(Way::Nowhere);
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
            self.tell_heard(&alone.host, &mut levels, last_delivery).await?;
            self.membership.set_apart(false);
            let shards = (0..).zip(next.iter().zip(&upto)).filter(|(_, (next, upto))| next <= upto);
            let brought =
                shards.map(|(shard, (next, upto))| self.membership.bring(&alone.host, shard, *next..=*upto));
            points += try_join_all(brought).await?.into_iter().sum::<u64>();
            next = upto.iter().map(|upto| upto + 1).collect();
            if is_last && upto == ends {
                return Ok(points);
            }
            is_last |= upto == ends && begun.elapsed() < SHORT;
        }
    }

    /// Tells the cluster what receivers heard from this member since `levels`.
    async fn tell_heard(&self, alone: &Host, levels: &mut Levels, last_delivery: u64) -> Result<(), String> {
        let (me, now) = (self.host.agreed.me, wall());
        let mut told: Vec<(Name, Name, Heard)> = Vec::new();
        {
            let catalog = alone.agreed.catalog.read_recursive();
            let mut now_known = fork::levels(&catalog);
            // What is still on its way the cluster tells: from the start, or from what was delivered last.
            let mut waiting = BTreeMap::new();
            for delivery in catalog.deliveries() {
                let state = &delivery.event.state;
                let alert = (delivery.topic.clone(), Name::from(&*state.id));
                let agreed_level = levels.get(&alert).map_or(Level::Ok, |(_, level)| *level);
                let known = match delivery.id.0 {
                    id if id <= last_delivery => None,
                    _ if delivery.created < now - OLD => continue,
                    // Receivers have heard nothing new, or the same again. They may lack what only the others know.
                    _ if delivery.previous_level == agreed_level => None,
                    _ => Some((state.time - 1, delivery.previous_level)),
                };
                waiting.entry(alert).or_insert(known);
            }
            for (alert, known) in waiting {
                match known {
                    Some(known) => now_known.insert(alert, known),
                    None => now_known.remove(&alert),
                };
            }
            for (alert, (time, level)) in now_known {
                if levels.get(&alert) != Some(&(time, level)) {
                    let heard = Heard { member: me, level, time, until: now + HEARD };
                    levels.insert(alert.clone(), (time, level));
                    told.push((alert.0, alert.1, heard));
                }
            }
        }
        for (topic, id, Heard { level, time, .. }) in &told {
            tracing::debug!(%topic, %id, %level, time, "receivers were notified of this by the isolated member");
        }
        for heard in told.chunks(EVENTS_MAX) {
            // A leader that is lost meanwhile must not end it: new points would overtake the older ones.
            self.membership.change_surely(Command::Hear { heard: heard.to_vec() }).await?;
        }
        Ok(())
    }

    /// Has the cluster tell receivers where they heard something else. Returns the number of these alerts.
    async fn correct(&self) -> Result<u64, String> {
        let me = self.host.agreed.me;
        for _ in 0..LOOKS {
            self.run_by_all().await?;
            if self.host.agreed.catalog.read_recursive().differing(me).next().is_none() {
                break;
            }
            // A shard that gets another leader may have told nothing yet.
            tokio::time::sleep(LOOK).await;
        }
        self.tell_differing(me).await
    }

    /// Waits until the others have run the points, and their events are in the topics.
    async fn run_by_all(&self) -> Result<(), String> {
        let begun = Instant::now();
        let applied = *self.host.agreed.applied.borrow();
        while !self.membership.settle(applied, Settled::Published).await {
            if begun.elapsed() > SETTLE {
                return Err("the other members did not process the points in time".to_owned());
            }
            tokio::time::sleep(PAUSE).await;
        }
        Ok(())
    }

    async fn tell_differing(&self, me: cluster::MemberId) -> Result<u64, String> {
        let differing: Vec<String> = {
            let catalog = self.host.agreed.catalog.read_recursive();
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
        while self.host.agreed.catalog.read_recursive().heard_from(me).next().is_some() {
            let command = Command::Heal { member: me, now: wall(), limits: OutboxLimits::default() };
            self.membership.change(command).await.map_err(why)?;
        }
        Ok(differing.len() as u64)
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

fn why(error: ChangeError) -> String {
    match error {
        ChangeError::Rejected(why) | ChangeError::Unavailable(why) | ChangeError::Unknown(why) => why,
    }
}
