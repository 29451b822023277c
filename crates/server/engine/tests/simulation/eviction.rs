//! A group that `group-memory-max` has evicted is not taken for a series that has disappeared.

use super::scenes::cluster;
use super::stage::Scene;
use super::story::Story;
use std::time::Duration;
use test_engine::receivers::{CRITICAL, OK, alert_script};
use test_support::chance::Chance;
use tokio::time::sleep;

const TTL: Duration = Duration::from_secs(40);

#[test]
fn an_alert_does_not_expire_while_groups_are_evicted() {
    super::scene(async || {
        let mut cluster = cluster(1, None);
        cluster.checkpoint_interval = TTL;
        // Every process is above this limit, so each eviction leaves only the newest groups of a shard.
        cluster.tune = |options| {
            options.group_memory_max = 1;
            options.orphan_grace = TTL / 8;
        };
        let scene = Scene::of(Story::open(cluster, Chance::new(1), Chance::new(0)).await.unwrap()).await;
        let alert = alert_script("jobs", &format!(".groupTTL({TTL:?})"));
        let script = format!("{alert}.resolveOnExpiry().post('{}')", scene.story.receivers.url("expiring"));
        scene.story.define_task("expiring", &script).await.unwrap();

        scene.write_to(1, "jobs", &["evicted"], CRITICAL).await;
        for round in 0..16 {
            sleep(TTL / 4).await;
            let others: Vec<String> = (0..16).map(|number| format!("other{round}-{number}")).collect();
            scene.write_to(1, "jobs", &others.iter().map(String::as_str).collect::<Vec<_>>(), OK).await;
        }
        assert_eq!(scene.story.receivers.levels("expiring", "evicted"), [CRITICAL]);

        // Without further points, there is nothing left to evict.
        sleep(TTL * 3).await;
        assert_eq!(scene.story.receivers.levels("expiring", "evicted"), [CRITICAL, OK]);
        scene.story.close().await;
    });
}
