//! A clock that was far ahead delays nothing once it is corrected.

use super::freshness::{fire, with_timers};
use super::stage::Scene;
use test_engine::receivers::{CRITICAL, OK, group_id};

const HOUR: i64 = 3600 * 1_000_000_000;

#[test]
fn a_summary_does_not_wait_for_the_time_of_a_wrong_clock() {
    super::scene(async || {
        let mut scene = Scene::open(1).await;
        for (offset, level) in [(HOUR, CRITICAL), (0, OK)] {
            scene.story.members[0].set_clock(offset);
            scene.write(1, &["a"], level).await;
            scene.story.receivers.wait_for("grouped", &group_id("a"), level).await;
        }
        scene.story.close().await;
    });
}

#[test]
fn a_pending_escalation_does_not_wait_for_a_clock_that_was_set_back() {
    super::scene(async || {
        let mut scene = with_timers().await;
        for member in &mut scene.story.members {
            member.set_clock(HOUR);
        }
        fire(&scene, 1, &["a"]).await;
        assert!(scene.story.receivers.levels("later", "a").is_empty());

        scene.story.synchronise_clocks();
        scene.story.receivers.wait_for("later", "a", CRITICAL).await;
        scene.story.close().await;
    });
}
