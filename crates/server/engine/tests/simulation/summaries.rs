//! The summaries behind `why` survive a crash, although only some checkpoints have them.

use super::scenes::cluster;
use super::stage::Scene;
use super::story::Story;
use std::time::Duration;
use test_engine::receivers::{OK, WARNING};
use test_support::chance::Chance;
use test_support::until_async;
use tokio::time::sleep;

/// What a crash can lose at most, according to the manual.
const LOST_MAX: Duration = Duration::from_mins(10);

#[test]
fn a_peak_from_ten_minutes_before_a_crash_is_still_known() {
    super::scene(async || {
        let mut cluster = cluster(1, None);
        cluster.checkpoint_interval = Duration::from_secs(1);
        let mut scene = Scene::of(Story::open(cluster, Chance::new(1), Chance::new(0)).await.unwrap()).await;
        // The peak does not fire, so the history does not have it.
        let script = r#"stream|from().measurement('jobs').groupBy('host')|alert().crit(lambda: "v" > 90)"#;
        scene.story.define_task("jobs", script).await.unwrap();

        scene.write_to(1, "jobs", &["peaked"], WARNING).await;
        for _ in 0..10 {
            sleep(LOST_MAX / 10).await;
            scene.write_to(1, "jobs", &["peaked"], OK).await;
        }
        scene.kill(1).await;
        scene.start(1).await;

        let why = async |engine: std::sync::Arc<engine::Engine>| {
            insight::why(&engine, "jobs", &["host=peaked".to_owned()], None).await.map(|why| why.steps)
        };
        until_async("the peak", async || {
            let steps = scene.on(1, why).await.unwrap();
            steps.iter().any(|step| step.text.contains("peaked at 15")).then_some(()).ok_or(steps)
        })
        .await;
        scene.story.close().await;
    });
}
