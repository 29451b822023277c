//! A power failure elects a leader that lacks committed entries, which another member has kept.

use super::member::{Client, SHARDS, name};
use super::oracle;
use super::scenes::{leader, open_with};
use super::story::Story;
use super::writers::write_lines;
use cluster::MemberId;
use store::Sync;
use test_engine::receivers::{CRITICAL, OK, WARNING, alert_script, point};
use test_support::{LIMIT, until_async};

const SURVIVOR: MemberId = 1;
const VICTIMS: [MemberId; 2] = [2, 3];

const COUNTS: &str =
    "stream|from().measurement('m').groupBy('host')|eval(lambda: count()).as('n')|httpOut('n')";

/// The number of lost writes. The log that replaces them stays shorter.
const LOST: u64 = 40;

fn client(story: &Story, id: MemberId) -> Client {
    story.members[id as usize - 1].client().expect("it runs")
}

/// Enough hosts for every shard.
fn hosts(prefix: &str) -> Vec<String> {
    (0..8).map(|number| format!("{prefix}{number}")).collect()
}

async fn write(client: &Client, prefix: &str, level: &str, second: u64) {
    let lines: String = hosts(prefix).iter().map(|host| point("m", host, level, second)).collect();
    until_async("a write", async || write_lines(client, format!("{prefix} {second}"), lines.clone()).await)
        .await;
}

async fn lead_all_shards(client: &Client) {
    for shard in 0..SHARDS {
        until_async("the transfer of leadership", async || {
            let to = name(client.id);
            client.ask(move |engine| async move { engine.hand_over(Some(shard), Some(to)).await }).await;
            leader(std::slice::from_ref(client), Some(shard as usize)).await
        })
        .await;
    }
}

/// The number of points that the task has counted of the hosts with this prefix.
async fn counted(client: &Client, prefix: &str) -> usize {
    let shown = client.ask(|engine| async move { engine.endpoint("t", "n").await }).await.flatten();
    let rows = shown.iter().flat_map(|(rows, _)| rows.iter().flatten());
    let counts = oracle::counts(&oracle::sorted(rows.map(|row| &**row)));
    hosts(prefix).iter().filter_map(|host| counts.get(host)).sum()
}

async fn longest_log(client: &Client) -> Option<u64> {
    let status = client.ask(|engine| async move { engine.local_status() }).await?;
    status.shards.iter().map(|shard| shard.group.last_index).max()
}

/// Opens a cluster that flushes its logs only for the control group.
async fn open() -> Story {
    let mut story = open_with(3, Sync::Interval(LIMIT), None).await;
    let script = format!("{}.post('{}')\n{COUNTS}", alert_script("m", ""), story.receivers.url("script"));
    story.define_task("t", &script).await.unwrap();
    story.prepare().await.unwrap();
    for member in &story.members {
        member.stop_forcing_checkpoints();
    }
    story
}

/// Leaves the survivor cut off, with committed entries that the others lack, and with their unpublished events.
async fn lose_entries() -> Story {
    let mut story = open().await;
    let survivor = client(&story, SURVIVOR);
    lead_all_shards(&survivor).await;
    write(&survivor, "before", OK, 1).await;

    story.delay_flushes(&VICTIMS);
    for second in 1..LOST {
        write(&survivor, "lost", OK, second).await;
    }
    story.cluster.net.block_groups(0..=0, [SURVIVOR]);
    write(&survivor, "lost", CRITICAL, LOST).await;

    story.cut_power(&VICTIMS).await;
    story.cut_off(SURVIVOR);
    story.restart_all().await.unwrap();
    for member in &story.members {
        member.stop_forcing_checkpoints();
    }
    story
}

#[test]
fn writes_after_the_power_failure_count_when_the_survivor_leads() {
    super::scene(async || {
        let mut story = lose_entries().await;
        let restarted = client(&story, VICTIMS[0]);
        write(&restarted, "after", OK, 1).await;
        until_async("the first write", async || counted(&restarted, "after").await == 8).await;
        let kept = counted(&restarted, "lost").await;
        assert!(kept < 8 * LOST as usize, "the power failure has lost nothing");

        story.cluster.net.heal();
        let survivor = client(&story, SURVIVOR);
        // No replica could catch up with the survivor's old log.
        until_async("the reset", async || longest_log(&survivor).await <= longest_log(&restarted).await)
            .await;
        assert!(story.catch_up().await);
        lead_all_shards(&survivor).await;
        write(&survivor, "after", OK, 2).await;

        until_async("both writes", async || counted(&survivor, "after").await == 16).await;
        assert_eq!(counted(&survivor, "lost").await, kept);
        story.close().await;
    });
}

#[test]
fn late_events_of_lost_entries_hide_no_later_alert() {
    super::scene(async || {
        let story = lose_entries().await;
        let restarted = client(&story, VICTIMS[0]);
        write(&restarted, "after", OK, 1).await;

        story.cluster.net.heal();
        let survivor = client(&story, SURVIVOR);
        survivor.ask(|engine| async move { engine.settle().await }).await.expect("it runs");

        write(&restarted, "after", CRITICAL, 2).await;
        for host in hosts("after") {
            story.receivers.wait_for("script", &host, CRITICAL).await;
        }

        // The shards do not know these alerts, and would never resolve them.
        for host in hosts("lost") {
            assert!(story.receivers.levels("script", &host).is_empty(), "{host}");
        }
        story.close().await;
    });
}

/// The levels of some hosts before a power failure, of their lost points, and of their next points.
const LEVELS: [(&str, [&str; 3]); 4] = [
    ("spike", [OK, CRITICAL, OK]),
    ("dip", [CRITICAL, OK, CRITICAL]),
    ("peak", [WARNING, CRITICAL, WARNING]),
    ("step", [OK, CRITICAL, CRITICAL]),
];

/// Writes one column of [`LEVELS`], and waits until the topic has had this many events for each host number.
async fn write_levels(client: &Client, column: usize, events: u64) {
    for (prefix, levels) in LEVELS {
        write(client, prefix, levels[column], column as u64 + 1).await;
    }

    until_async("the events", async || {
        let collected = client.ask(|engine| async move {
            engine.settle().await;
            let catalog = engine.catalog();
            catalog.alerting().topics.iter().map(|(_, topic)| topic.collected()).max()
        });
        collected.await.flatten() == Some(8 * events)
    })
    .await;
}

#[test]
fn alerts_continue_from_the_published_events_of_lost_entries() {
    super::scene(async || {
        let mut story = open().await;
        let first = client(&story, SURVIVOR);
        write_levels(&first, 0, 2).await;
        assert!(story.catch_up().await);
        until_async("the transfer of the control group", async || {
            first.ask(|engine| async move { engine.hand_over(None, Some(name(SURVIVOR))).await }).await;
            leader(std::slice::from_ref(&first), None).await
        })
        .await;
        lead_all_shards(&first).await;

        // Only new streams can be blocked, so the open ones are broken first.
        story.cut_off(SURVIVOR);
        story.cluster.net.heal();

        // A member that got both would flush the points together with their events.
        let [with_points, with_events] = VICTIMS;
        story.cluster.net.block_groups(0..=0, [with_points]);
        story.cluster.net.block_groups(1..=u64::from(SHARDS), [with_events]);
        story.delay_flushes(&[with_points]);
        write_levels(&first, 1, 2 + 4).await;

        story.cut_power(&[SURVIVOR, with_points]).await;
        story.cluster.net.heal();
        story.cut_off(SURVIVOR);
        story.restart_all().await.unwrap();

        let second = client(&story, with_events);
        write_levels(&second, 2, 2 + 4 + 3).await;
        assert!(counted(&second, "step").await < 3 * 8, "the power failure has lost nothing");
        for (prefix, [.., last]) in LEVELS {
            for host in hosts(prefix) {
                story.receivers.wait_for("script", &host, last).await;
            }
        }
        story.close().await;
    });
}
