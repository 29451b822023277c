//! A leader lacks committed entries, which another member has kept. The scenes truncate logs, as a power failure does to members
//! of cluster version 5. In later versions, the recovery of a lost shard has the same effect.

use super::member::{Client, Cluster, SHARDS, name};
use super::oracle;
use super::scenes::{cluster, lead_all_shards, leader};
use super::story::Story;
use super::writers::write_lines;
use cluster::MemberId;
use store::{DataDir, Log};
use test_engine::receivers::{CRITICAL, OK, WARNING, alert_script, point};
use test_support::chance::Chance;
use test_support::until_async;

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

/// The number of points that the task has counted of the hosts with this prefix.
async fn counted(client: &Client, prefix: &str) -> usize {
    let shown = client.ask(|engine| async move { engine.endpoint("t", "n").await }).await.flatten();
    let rows = shown.iter().flat_map(|(rows, _)| rows.iter().flatten());
    let counts = oracle::counts(&oracle::sorted(rows.map(|row| &**row)));
    hosts(prefix).iter().filter_map(|host| counts.get(host)).sum()
}

/// The last index of each shard's group in a member's log.
struct LogEnds {
    member: MemberId,
    by_group: Vec<(u64, u64)>,
}

impl LogEnds {
    fn of(story: &Story, member: MemberId) -> LogEnds {
        let mut by_group = Vec::new();
        client(story, member).with_disk(|log, _| {
            by_group.extend(
                (1..=u64::from(SHARDS)).map(|group| (group, log.last_index(group).unwrap_or_default())),
            );
        });
        LogEnds { member, by_group }
    }

    /// Removes all later entries from the log of the member, which must be down.
    fn truncate(&self, story: &Story) {
        let data_dir = DataDir::open(story.members[self.member as usize - 1].dir()).unwrap();
        let (log, _) = Log::open(data_dir.log_dir(), store::Options::default()).unwrap();
        for &(group, last) in &self.by_group {
            log.truncate_after(group, last).unwrap();
        }
    }
}

async fn open(version: u32) -> Story {
    let cluster = Cluster { version, ..cluster(3, None) };
    let mut story = Story::open(cluster, Chance::new(3), Chance::new(0)).await.unwrap();
    let script = format!("{}.post('{}')\n{COUNTS}", alert_script("m", ""), story.receivers.url("script"));
    story.define_task("t", &script).await.unwrap();
    story.prepare().await.unwrap();
    for member in &story.members {
        member.stop_forcing_checkpoints();
    }
    story
}

/// Leaves the survivor cut off, with committed entries that the others lack, and with their unpublished events.
async fn lose_entries(version: u32) -> Story {
    let mut story = open(version).await;
    let survivor = client(&story, SURVIVOR);
    lead_all_shards(&survivor).await;
    write(&survivor, "before", OK, 1).await;

    let ends = VICTIMS.map(|victim| LogEnds::of(&story, victim));
    for second in 1..LOST {
        write(&survivor, "lost", OK, second).await;
    }

    // The survivor leads the control group, which must not commit the events. Only new streams can be blocked.
    story.cut_off(SURVIVOR);
    story.cluster.net.heal();
    story.cluster.net.block_groups(0..=0, VICTIMS);
    write(&survivor, "lost", CRITICAL, LOST).await;

    story.cut_power(&VICTIMS).await;
    for ends in &ends {
        ends.truncate(&story);
    }
    story.cluster.net.heal();
    story.cut_off(SURVIVOR);
    story.restart_all().await.unwrap();
    for member in &story.members {
        member.stop_forcing_checkpoints();
    }
    story
}

#[test]
fn writes_after_the_loss_count_when_the_survivor_leads() {
    super::scene(async || {
        for version in [5, 6] {
            let mut story = lose_entries(version).await;
            let restarted = client(&story, VICTIMS[0]);
            write(&restarted, "after", OK, 1).await;
            until_async("the first write", async || counted(&restarted, "after").await == 8).await;
            let kept = counted(&restarted, "lost").await;
            assert!(kept < 8 * LOST as usize, "no entry was lost");

            story.cluster.net.heal();
            let survivor = client(&story, SURVIVOR);
            // No replica could catch up with the survivor's old log.
            until_async("the reset", async || {
                let [own, others] = [SURVIVOR, VICTIMS[0]].map(|member| LogEnds::of(&story, member).by_group);
                own.iter().zip(&others).all(|(own, others)| own <= others)
            })
            .await;
            assert!(story.catch_up().await);
            lead_all_shards(&survivor).await;
            write(&survivor, "after", OK, 2).await;

            until_async("both writes", async || counted(&survivor, "after").await == 16).await;
            assert_eq!(counted(&survivor, "lost").await, kept);
            story.close().await;
        }
    });
}

#[test]
fn late_events_of_lost_entries_hide_no_later_alert_in_version_5() {
    super::scene(async || {
        let story = lose_entries(5).await;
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

/// The levels of some hosts before the loss, of their lost points, and of their next points.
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
        for version in [5, 6] {
            let mut story = open(version).await;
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

            // The next leader gets the events, but not their points.
            let [with_points, with_events] = VICTIMS;
            story.cluster.net.block_groups(0..=0, [with_points]);
            story.cluster.net.block_groups(1..=u64::from(SHARDS), [with_events]);
            let ends = LogEnds::of(&story, with_points);
            write_levels(&first, 1, 2 + 4).await;

            story.cut_power(&[SURVIVOR, with_points]).await;
            ends.truncate(&story);
            story.cluster.net.heal();
            story.cut_off(SURVIVOR);
            story.restart_all().await.unwrap();

            let second = client(&story, with_events);
            write_levels(&second, 2, 2 + 4 + 3).await;
            assert!(counted(&second, "step").await < 3 * 8, "no entry was lost");
            for (prefix, [.., last]) in LEVELS {
                for host in hosts(prefix) {
                    story.receivers.wait_for("script", &host, last).await;
                }
            }
            story.close().await;
        }
    });
}
