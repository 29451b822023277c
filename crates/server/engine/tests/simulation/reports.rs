//! Reports of deliveries that reach the cluster late.

use super::stage::Scene;
use engine::Engine;
use std::sync::Arc;
use std::time::Duration;
use test_engine::receivers::{CRITICAL, OK, WARNING, group_id};
use test_support::{until, until_async};

#[test]
fn a_report_that_a_partition_has_delayed_waits_for_the_merge() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        let owner = scene.owner_of_routed().await;
        let other = owner % 3 + 1;
        let group = group_id("h0");
        let receivers = &scene.story.receivers;

        let in_flight = receivers.hold_next("routed");
        scene.write(other, &["h0"], WARNING).await;
        until("a delivery in flight", || !receivers.awaits_held()).await;
        scene.story.cut_off(owner);
        drop(in_flight);
        receivers.wait_for("routed", &group, WARNING).await;

        scene.write(other, &["h0"], OK).await;
        receivers.wait_for("routed", &group, OK).await;
        scene.client(owner).until_isolated().await;
        scene.write(owner, &["h0"], CRITICAL).await;
        receivers.wait_for("routed", &group, CRITICAL).await;

        // The merge waits five seconds for this delivery.
        let delays_merge = receivers.hold_next("script");
        scene.write(owner, &["h1"], CRITICAL).await;
        until("a delivery in flight", || !receivers.awaits_held()).await;
        scene.story.cluster.net.heal();

        // A rejoin begins by stopping the deliveries. The report then has a quorum, and time to commit.
        let is_delivering = |engine: Arc<Engine>| async move {
            engine.isolated_engine().unwrap().host.replicated.is_delivering()
        };
        until_async("the rejoin", async || !scene.on(owner, is_delivering).await).await;
        tokio::time::sleep(Duration::from_secs(3)).await;

        // With the report alone, the majority would owe the receiver another recovery.
        let is_listed = scene.on(other, async |engine| {
            engine.catalog().alerting().log.entries().values().any(|entry| !entry.listed().is_empty())
        });
        assert!(!is_listed.await);

        drop(delays_merge);
        scene.settle().await;
        assert_eq!(scene.story.receivers.changes("routed", &group), [WARNING, OK, CRITICAL]);
        scene.story.close().await;
    });
}
