//! A block of a checkpoint file is damaged.

use super::health::can_stop;
use super::stage::{HOSTS, Scene};
use std::path::Path;
use std::time::Duration;
use store::{Batch, Family, State};
use test_engine::receivers::{CRITICAL, OK};
use test_support::until_async;

/// Damages a block that no start reads.
pub fn damage(dir: &Path) {
    let dir = dir.join("state");
    let mut batch = Batch::new();
    let values =
        [0u8, 1, 2].map(|_| Vec::from_iter((0..2000).flat_map(|_| uuid::Uuid::new_v4().into_bytes())));

    for (key, value) in (0..).zip(&values) {
        batch.put(Family::Checkpoints, [0xfe, key], value.clone());
    }

    State::open(&dir).unwrap().write(&batch, true).unwrap();
    // Opening moves the write-ahead log into table files.
    drop(State::open(&dir).unwrap());
    for file in std::fs::read_dir(dir).unwrap().flatten() {
        let mut bytes = std::fs::read(file.path()).unwrap();
        if let Some(at) = bytes.windows(16).position(|part| *part == values[1][..16]) {
            bytes[at] ^= 0xff;
            std::fs::write(file.path(), bytes).unwrap();
        }
    }
}

#[test]
fn damaged_replicas_are_fetched_again_once_the_others_have_quorum_without_them() {
    super::scene(async || {
        let mut scene = Scene::open_with(3, None).await;
        scene.write(1, &HOSTS, CRITICAL).await;
        scene.wait_for(&HOSTS, CRITICAL).await;
        scene.settle().await;
        scene.kill(2).await;
        scene.kill(3).await;
        damage(scene.story.members[2].dir());
        let aside = scene.story.members[2].dir().join("set-aside/damaged-state");
        scene.start(3).await;
        tokio::time::sleep(Duration::from_secs(10)).await;
        let problems = scene.problems(1).await;
        assert!(problems.contains("m3 has a damaged state file"), "{problems}");
        assert!(problems.contains("m3 has no working replica"), "{problems}");
        assert!(!aside.exists() && !can_stop(&scene.client(1), 2).await);

        scene.start(2).await;
        until_async("the repair", async || can_stop(&scene.client(1), 2).await).await;
        assert!(aside.exists() && !scene.problems(1).await.contains("m3"));
        scene.kill(2).await;
        for shard in 0..super::member::SHARDS {
            until_async("the repaired replica to lead", async || {
                scene
                    .on(3, async move |engine| engine.hand_over(Some(shard), Some("m3".into())).await)
                    .await
                    .ok()
            })
            .await;
        }
        scene.write(3, &HOSTS, OK).await;
        scene.wait_for(&HOSTS, OK).await;
        scene.story.close().await;
    });
}

#[test]
fn a_compaction_that_meets_the_damage_stops_no_write() {
    let dir = tempfile::tempdir().unwrap();
    damage(dir.path());
    let state = State::open(dir.path().join("state")).unwrap();
    let mut batch = Batch::new();
    batch.put(Family::Control, "kept", "1");
    batch.put(Family::Checkpoints, [0xfe, 1], vec![0; 1 << 20]);

    let found = (0..1000).any(|_| {
        state.write(&batch, false).unwrap();
        state.damage().is_some()
    });
    assert!(found);

    state.discard(Family::Checkpoints, &dir.path().join("aside")).unwrap();
    state.verify(Family::Checkpoints).unwrap();
    assert_eq!((state.damage(), state.get(Family::Control, b"kept").unwrap()), (None, Some(b"1".to_vec())));
}
