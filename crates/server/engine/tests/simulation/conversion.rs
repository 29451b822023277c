//! Single servers that start as members of a new cluster, as a restored backup does.

use super::member::Member;
use super::scenes::cluster;
use super::{points, unkeyed};
use test_support::until_async;

/// Starts three members together. Those in `with_data` were single servers, each with the task `tID`.
async fn start_together(with_data: &[u64]) -> Vec<Member> {
    let single = cluster(1, None);
    let cluster = cluster(3, None);
    let mut members = Vec::from_iter((1..=3).map(|id| Member::new(id, &single)));
    for member in members.iter_mut().filter(|member| with_data.contains(&member.id)) {
        member.start().await.unwrap();
        let task = points::task(&format!("t{}", member.id), unkeyed::SCRIPT);
        let client = member.client().unwrap();
        client.ask(async |engine| engine.create_task(task).await.map(drop)).await.unwrap().unwrap();
        member.stop().await;
    }

    for member in &mut members {
        member.reconfigure(&cluster);
        member.start().await.unwrap();
    }
    members
}

#[test]
fn the_first_member_with_data_bootstraps_whatever_the_names_of_the_empty_ones() {
    super::scene(async || {
        for (with_data, expected) in [(&[3][..], "t3"), (&[2, 3], "t2")] {
            let mut members = start_together(with_data).await;
            let empty = members[0].client().unwrap();
            until_async("the task", async || {
                empty.ask(async move |engine| engine.catalog().task(expected).is_some()).await == Some(true)
            })
            .await;
            for member in &mut members {
                member.kill(false).await;
            }
        }
    });
}
