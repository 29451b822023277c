//! The removal of a running member completes.

use super::member::name;
use super::stage::Scene;
use catalog::MemberStatus;
use std::time::Duration;
use test_support::until_async;

/// Simulated time in which a member without a leader asks its peers several times.
const ASKING: Duration = Duration::from_secs(10);

#[test]
fn a_peer_with_a_stale_catalog_does_not_cancel_a_removal() {
    super::scene(async || {
        let (leader, stale, leaving) = (1, 4, 5);
        let scene = Scene::open_with(5, None).await;
        until_async("the transfer", async || {
            let transfer =
                scene.on(leader, async move |engine| engine.hand_over(None, Some(name(leader))).await);
            transfer.await.is_ok()
        })
        .await;

        // Only new streams are refused, so the open ones are broken first.
        scene.story.cut_off(stale);
        scene.story.cut_off(leaving);
        scene.story.cluster.net.heal();
        scene.story.cluster.net.block_groups(0..=0, [stale, leaving]);

        // The leaving member hears no leader, so it asks its peers whether it was removed.
        let client = scene.client(leader);
        let watch = async {
            tokio::time::sleep(ASKING).await;
            let status = client.peek(|engine| engine.catalog().member(leaving).map(|member| member.status));
            assert_eq!(status.flatten(), Some(MemberStatus::Leaving));
            scene.story.cluster.net.heal();
        };

        let (removed, ()) = tokio::join!(client.remove_member(leaving), watch);
        removed.expect("it runs").expect("the removal completes");
        scene.story.close().await;
    });
}
