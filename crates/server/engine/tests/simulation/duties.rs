//! A member that makes no progress loses its duties, and one that is only slow keeps them.

use super::member::{SHARDS, name};
use super::scenes::{leader, open_with};
use super::stage::{HOSTS, ISOLATED_AFTER, Scene};
use serde_json::json;
use std::time::{Duration, Instant};
use test_engine::receivers::{CRITICAL, OK, TOPIC, handler};
use test_support::{until, until_async};

/// The manual's promise, in simulated time.
const TAKEOVER_MAX: Duration = Duration::from_secs(15);

const SLOW_FLUSH: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, PartialEq)]
enum ControlRole {
    Leader,
    Follower,
}

/// Three members, of which `sick` owns the topic.
struct Cast {
    scene: Scene,
    sick: u64,
    healthy: u64,
}

impl Cast {
    async fn open(isolated_after: Option<Duration>, role: ControlRole) -> Cast {
        let scene = Scene::of(open_with(3, isolated_after).await).await;
        let sick = scene.owner(1, TOPIC).await;
        let healthy = sick % 3 + 1;
        scene.hand_over(None, if role == ControlRole::Leader { sick } else { healthy }).await;
        Cast { scene, sick, healthy }
    }

    async fn has_lost_duties(&self, member: u64) -> bool {
        self.scene.on(member, async |engine| engine.has_lost_duties()).await
    }

    async fn notify(&self, level: &str) {
        self.scene.write(self.healthy, &HOSTS, level).await;
        for host in HOSTS {
            for receiver in ["script", "topic", "published"] {
                self.scene.story.receivers.wait_for(receiver, host, level).await;
            }
        }
    }

    /// Call this when the fault has just begun.
    async fn expect_takeover(&self, problem: &str) {
        let begun = Instant::now();
        self.notify(CRITICAL).await;
        until_async("a new owner", async || self.scene.owner(self.healthy, TOPIC).await != self.sick).await;
        self.notify(OK).await;
        assert!(begun.elapsed() < TAKEOVER_MAX, "{:?}", begun.elapsed());

        tokio::time::sleep(TAKEOVER_MAX).await;
        assert!(self.has_lost_duties(self.sick).await && !self.has_lost_duties(self.healthy).await);
        let problems = self.scene.problems(self.healthy).await;
        assert!(problems.contains(&format!("{} {problem}", name(self.sick))), "{problems}");

        let mut others = self.scene.story.clients.lock().clone();
        others.retain(|client| client.id != self.sick);
        for group in (0..SHARDS as usize).map(Some).chain([None]) {
            assert!(leader(&others, group).await.is_some(), "{group:?} has no healthy leader");
        }
    }

    /// Call this when the fault has ended.
    async fn expect_return(mut self) {
        until_async("its duties", async || {
            self.scene.owner(self.healthy, TOPIC).await == self.sick && !self.has_lost_duties(self.sick).await
        })
        .await;
        self.notify(CRITICAL).await;
        self.scene.settle().await;

        for host in HOSTS {
            assert_eq!(self.scene.story.receivers.changes("topic", host), [CRITICAL, OK, CRITICAL], "{host}");
        }
        let problems = self.scene.problems(self.healthy).await;
        assert!(!problems.contains("isolated"), "{problems}");
        self.scene.story.close().await;
    }
}

async fn hang_disk(role: ControlRole) {
    let cast = Cast::open(Some(ISOLATED_AFTER), role).await;
    for shard in 0..SHARDS {
        cast.scene.hand_over(Some(shard), cast.sick).await;
    }

    cast.scene.client(cast.sick).set_disk_hung(true);
    cast.expect_takeover("cannot write to its disk: flushes do not complete").await;
    assert!(!cast.scene.on(cast.sick, async |engine| engine.unready()).await.is_empty());

    cast.scene.client(cast.sick).set_disk_hung(false);
    cast.expect_return().await;
}

#[test]
fn others_notify_while_the_disk_of_a_follower_hangs() {
    super::scene(async || hang_disk(ControlRole::Follower).await);
}

#[test]
fn others_notify_while_the_disk_of_the_control_leader_hangs() {
    super::scene(async || hang_disk(ControlRole::Leader).await);
}

#[test]
fn others_notify_while_a_live_member_gets_no_control_log() {
    super::scene(async || {
        let cast = Cast::open(None, ControlRole::Follower).await;
        // Only new streams are refused, so the open ones are broken first.
        cast.scene.story.cut_off(cast.sick);
        cast.scene.story.cluster.net.heal();
        cast.scene.story.cluster.net.block_groups(0..=0, [cast.sick]);
        cast.expect_takeover("is stalled").await;

        cast.scene.story.cluster.net.heal();
        cast.expect_return().await;
    });
}

#[test]
fn a_member_that_is_cut_off_stops_delivering_before_others_take_over() {
    super::scene(async || {
        // The simulation's own failure detector is much faster than gossip.
        let gossip = cluster::gossip::Timing::default();
        let earliest_takeover = gossip.probe_period + gossip.suspicion;

        for role in [ControlRole::Follower, ControlRole::Leader] {
            // The cut meets the probes and the quorum check in different phases.
            for phase in (0..1000).step_by(250).map(Duration::from_millis) {
                let Cast { mut scene, sick, .. } = Cast::open(None, role).await;
                let is_delivering =
                    async || scene.on(sick, async |engine| engine.host.replicated.is_delivering()).await;
                until_async("its deliveries", is_delivering).await;
                tokio::time::sleep(phase).await;

                scene.story.cut_off(sick);
                tokio::time::sleep(earliest_takeover).await;
                assert!(!is_delivering().await, "{phase:?}");

                scene.story.cluster.net.heal();
                scene.settle().await;
                scene.story.close().await;
            }
        }
    });
}

#[test]
fn a_member_with_a_slow_disk_keeps_its_duties() {
    super::scene(async || {
        for role in [ControlRole::Follower, ControlRole::Leader] {
            let mut cast = Cast::open(Some(ISOLATED_AFTER), role).await;
            for member in &cast.scene.story.members {
                member.stop_forcing_checkpoints();
            }
            cast.scene.client(cast.sick).with_disk(|log, state| {
                log.slow_down(SLOW_FLUSH);
                state.simulated().slow_down(SLOW_FLUSH);
            });

            for level in [CRITICAL, OK].repeat(3) {
                let watch = async {
                    for _ in 0..10 {
                        assert_eq!(cast.scene.owner(cast.healthy, TOPIC).await, cast.sick);
                        assert!(!cast.has_lost_duties(cast.sick).await);
                        tokio::time::sleep(Duration::from_secs(1)).await;
                    }
                };
                tokio::join!(cast.notify(level), watch);
            }

            cast.scene.settle().await;
            cast.scene.story.close().await;
        }
    });
}

#[test]
fn members_elect_leaders_although_a_flush_outlasts_the_election_timeout() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        for group in (0..SHARDS).map(Some).chain([None]) {
            scene.hand_over(group, 1).await;
        }
        for member in &scene.story.members {
            member.stop_forcing_checkpoints();
        }
        let flush_time = cluster::raft::Timing::default().election.end;
        for member in [2, 3] {
            scene.client(member).with_disk(|log, state| {
                log.slow_down(flush_time);
                state.simulated().slow_down(flush_time);
            });
        }

        scene.kill(1).await;
        let survivors = [scene.client(2), scene.client(3)];
        for group in (0..SHARDS as usize).map(Some).chain([None]) {
            until_async("a leader", async || leader(&survivors, group).await.is_some()).await;
        }
        scene.write(2, &HOSTS, CRITICAL).await;
        scene.wait_for(&HOSTS, CRITICAL).await;

        scene.settle().await;
        scene.story.close().await;
    });
}

#[test]
fn a_late_delivery_is_corrected_when_its_member_stalls_and_then_dies() {
    super::scene(async || {
        let Cast { mut scene, sick, healthy } = Cast::open(None, ControlRole::Follower).await;
        let options = json!({"url": scene.story.receivers.url("slow"), "timeout": "1h"});
        scene.story.define_handler(TOPIC, handler("slow", "post", options)).await.unwrap();
        scene.story.prepare().await.unwrap();

        let held = scene.story.receivers.hold_next("slow");
        scene.write(healthy, &["h0"], CRITICAL).await;
        until("a delivery in flight", || !scene.story.receivers.awaits_held()).await;
        scene.client(sick).set_disk_hung(true);
        scene.write(healthy, &["h0"], OK).await;
        scene.story.receivers.wait_for("slow", "h0", OK).await;

        // The member cannot report that its delivery has arrived last.
        scene.story.cut_off(sick);
        drop(held);
        scene.story.receivers.wait_for("slow", "h0", CRITICAL).await;
        scene.client(sick).set_disk_hung(false);
        scene.kill(sick).await;

        scene.story.receivers.wait_for("slow", "h0", OK).await;
        scene.story.close().await;
    });
}

#[test]
fn a_takeover_that_is_proposed_repeatedly_causes_one_correction() {
    super::scene(async || {
        let Cast { mut scene, sick, healthy } = Cast::open(None, ControlRole::Follower).await;
        let options = json!({"url": scene.story.receivers.url("slow"), "timeout": "30s"});
        scene.story.define_handler(TOPIC, handler("slow", "post", options)).await.unwrap();
        scene.story.prepare().await.unwrap();

        let held = scene.story.receivers.hold_next("slow");
        scene.write(healthy, &["h0"], CRITICAL).await;
        until("a delivery in flight", || !scene.story.receivers.awaits_held()).await;

        // Without the third member, the leader cannot mark the owner as down.
        let third = healthy % 3 + 1;
        scene.story.cut_off(third);
        until_async("the third member to be marked as down", async || {
            scene.on(healthy, async move |engine| !engine.catalog().is_available(third)).await
        })
        .await;
        scene.kill(sick).await;
        drop(held);
        tokio::time::sleep(Duration::from_secs(8)).await;

        scene.story.renew_hardware();
        scene.write(healthy, &["h0"], OK).await;
        tokio::time::sleep(Duration::from_mins(1)).await;

        let mut recoveries = scene.story.receivers.accepted("slow");
        recoveries.retain(|notification| notification.level == OK);
        assert_eq!(recoveries.len(), 2, "{recoveries:#?}");
        scene.story.close().await;
    });
}

#[test]
fn the_status_names_receivers_that_keep_failing() {
    super::scene(async || {
        let scene = Scene::open_with(1, None).await;
        scene.story.receivers.set_down(true);
        scene.write(1, &["a"], CRITICAL).await;
        tokio::time::sleep(Duration::from_secs(5)).await;
        assert_eq!(scene.problems(1).await, "");

        for kind in ["receiver ", "handler "] {
            let is_named = |line: &str| line.starts_with(kind) && line.contains("has been failing");
            until_async(kind, async || scene.problems(1).await.lines().any(is_named)).await;
        }

        scene.story.receivers.set_down(false);
        until_async("the recovery", async || scene.problems(1).await.is_empty()).await;
        scene.story.close().await;
    });
}
