//! A backup from a member whose disk is full.

use super::stage::{HOSTS, Scene};
use member::catalog_store::{SAVE_INTERVAL, load_catalog};
use store::{DataDir, State};
use test_engine::receivers::{CRITICAL, TOPIC};
use tokio::time::sleep;

#[test]
fn a_backup_has_the_alerts_that_could_not_be_saved() {
    super::scene(async || {
        for members in [1, 3] {
            let scene = Scene::open(members).await;
            sleep(2 * SAVE_INTERVAL).await;
            scene.write(1, &HOSTS, CRITICAL).await;
            scene.wait_for(&HOSTS, CRITICAL).await;
            scene.client(1).set_disk_full(true);

            let backup = scene.on(1, async |engine| {
                let mut backup = engine.backup().await.unwrap();
                let mut bytes = Vec::new();
                while let Some(chunk) = backup.chunks.recv().await {
                    bytes.extend(chunk.unwrap());
                }
                bytes
            });
            let backup = backup.await;

            let dir = tempfile::tempdir().unwrap();
            let data_dir = DataDir::open(dir.path()).unwrap();
            engine::backup::restore(&data_dir, &uuid::Uuid::new_v4().to_string(), 0, &*backup).unwrap();

            let catalog = load_catalog(&State::open(data_dir.state_dir()).unwrap()).unwrap();
            assert_eq!(catalog.topic(TOPIC).unwrap().events(model::Level::Critical).count(), HOSTS.len());
            scene.story.close().await;
        }
    });
}
