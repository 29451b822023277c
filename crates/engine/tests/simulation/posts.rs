//! The requests of `httpPost` nodes while shards change their leaders.

use super::scenes::cluster;
use super::stage::{HOSTS, Scene};
use super::story::Story;
use crate::support::receivers::OK;
use crate::support::sink::{SILENT, Sink};
use std::time::Duration;
use store::Sync;
use test_support::chance::Chance;
use test_support::{until, until_async};
use tokio::time::sleep;

/// Enough for leaders to return to their preferred members, and to replay their logs.
const QUIET_PERIOD: Duration = Duration::from_secs(15);

/// Three members without periodic checkpoints, which post the points of `posted`.
async fn posting_to(sink: &Sink) -> Scene {
    let mut cluster = cluster(3, Sync::Always, None);
    cluster.checkpoint_interval = Duration::from_secs(3600);
    let scene = Scene::of(Story::open(cluster, Chance::new(1), Chance::new(0)).await.unwrap()).await;
    let source = "stream|from().measurement('posted').groupBy('host')";
    let script = format!("{source}|httpPost('http://{}/').timeout(10s)", sink.address);
    scene.story.define_task("posts", &script).await.unwrap();
    scene
}

#[test]
fn a_rolling_restart_repeats_no_completed_post() {
    super::scene(async || {
        let sink = Sink::start(200);
        let mut scene = posting_to(&sink).await;
        let post = async |scene: &Scene, member| {
            let expected = sink.accepted().len() + HOSTS.len();
            scene.write_to(member, "posted", &HOSTS, OK).await;
            until("the posts", || sink.accepted().len() >= expected).await;
        };
        for member in 1..=3 {
            post(&scene, member).await;
            scene.story.members[member as usize - 1].stop().await;
            post(&scene, member % 3 + 1).await;
            scene.start(member).await;
            sleep(QUIET_PERIOD).await;
        }
        assert_eq!(sink.accepted().len(), 6 * HOSTS.len());
        scene.story.close().await;
    });
}

#[test]
fn a_former_leader_sends_the_posts_that_were_queued_at_its_checkpoint() {
    super::scene(async || {
        let sink = Sink::start(SILENT);
        let scene = posting_to(&sink).await;
        for _ in 0..3 {
            scene.write_to(1, "posted", &HOSTS, OK).await;
        }
        until("a request in flight", || sink.asked() > 0).await;
        for member in 1..=3 {
            scene.on(member, async |engine| engine.checkpoint().await).await;
        }
        for shard in 0..scene.on(1, async |engine| engine.catalog().cluster().unwrap().shards).await {
            let transfer =
                async || scene.on(1, async move |engine| engine.hand_over(Some(shard), None).await).await;
            until_async("another leader", async || transfer().await.is_ok()).await;
        }
        sink.answer(200);
        sleep(QUIET_PERIOD).await;
        assert_eq!(usize::from(sink.asked()), 3 * HOSTS.len());
        scene.story.close().await;
    });
}
