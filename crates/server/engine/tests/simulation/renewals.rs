//! Prometheus repeats its alerts. That costs almost no entries, and no alert expires while it is repeated.

use super::cost::{Cost, open};
use super::member::Client;
use catalog::Duty;
use catalog::received::{RECEIVED, event};
use model::{EventState, Level, TagSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

const ALERTS: u64 = 50;

/// Sends all alerts, and waits for the sender's interval. As with Prometheus, they last four intervals.
async fn resend(member: &Client, seconds: u64) {
    let interval = Duration::from_secs(seconds);
    for number in 0..ALERTS {
        let (message, details) = Default::default();
        let state = EventState {
            id: number.to_string(),
            message,
            details,
            time: 1,
            duration: 0,
            level: Level::Critical,
        };
        let alert = Arc::new(event(state, Level::Ok, TagSet::new([("n", number.to_string())]), Vec::new()));

        let until = engine::clock::wall() + 4 * interval.as_nanos() as i64;
        member
            .ask(async move |engine| engine.receive_alerts(vec![(alert, until)]).await)
            .await
            .unwrap()
            .unwrap();
    }
    sleep(interval).await;
}

async fn level_changes(member: &Client) -> u64 {
    member.ask(async |engine| engine.catalog().topic(RECEIVED).unwrap().collected()).await.unwrap()
}

#[test]
fn renewals_are_logged_together_and_outlast_their_owner() {
    super::scene(async || {
        let (mut story, members) = open(3, |_| ()).await;
        let owner = members[0]
            .ask(async |engine| engine.catalog().owner(Duty::Topic(RECEIVED)))
            .await
            .flatten()
            .unwrap();
        let other = members.iter().find(|member| member.id != owner).unwrap();
        resend(other, 20).await;

        let renewals = async {
            for _ in 0..15 {
                resend(other, 20).await;
            }
        };
        let cost = Cost::of(&members, renewals).await;
        assert!((1..=5).contains(&cost.control_entries), "{cost:?}");

        story.members[owner as usize - 1].kill(false).await;
        story.restart_all().await.unwrap();
        sleep(Duration::from_secs(55)).await;
        assert_eq!(level_changes(other).await, ALERTS);

        sleep(Duration::from_secs(260)).await;
        assert_eq!(level_changes(other).await, 2 * ALERTS);
        story.close().await;
    });
}

#[test]
fn a_restart_expires_no_alert_whatever_the_interval_of_its_sender() {
    super::scene(async || {
        for seconds in [60, 200] {
            let (mut story, members) = open(1, |_| ()).await;
            for _ in 0..3 {
                resend(&members[0], seconds).await;
            }

            // The last renewal before the first deadline.
            let _ = tokio::time::timeout(Duration::from_secs(1), resend(&members[0], seconds)).await;
            story.members[0].kill(false).await;
            story.restart_all().await.unwrap();
            sleep(Duration::from_secs(4 * seconds - 10)).await;
            assert_eq!(level_changes(&story.members[0].client().unwrap()).await, ALERTS, "every {seconds} s");

            let client = story.members[0].client().unwrap();
            let expiry = client.ask(async |engine| engine.expiry_of(&engine.catalog(), "0")).await.unwrap();
            assert!(expiry > Some(engine::clock::wall()));
            story.close().await;
        }
    });
}
