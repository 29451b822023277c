//! What workloads cost in Raft entries, flushes and bytes. These counts do not depend on the machine's speed.

use super::member::Client;
use super::scenes;
use super::story::Story;
use super::writers::{send, write_lines};
use super::{oracle, unkeyed};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use test_support::chance::Chance;
use test_support::until_async;
use tokio::task::JoinSet;
use tokio::time::sleep;

const SECOND: Duration = Duration::from_secs(1);
const HOSTS: u32 = 100;
const ALERT: &str =
    r#"stream|from().measurement('m').groupBy('host')|alert().crit(lambda: "v" > 90).topic('cost')"#;

#[derive(Debug, Default, PartialEq)]
pub struct Cost {
    pub control_entries: u64,
    data_entries: u64,
    /// On all members, like the bytes.
    log_flushes: u64,
    log_bytes: u64,
    state_bytes: u64,
}

impl Cost {
    fn so_far(members: &[Client]) -> Cost {
        let mut cost = Cost::default();
        for member in members {
            member.with_disk(|log, state| {
                let last = |group| log.last_index(group).unwrap_or_default();
                cost.control_entries = last(0);
                cost.data_entries = log.groups().into_iter().map(last).sum::<u64>() - last(0);
                cost.log_flushes += log.stats().syncs;
                cost.log_bytes += log.stats().bytes;
                cost.state_bytes += state.simulated().written_bytes.load(Relaxed);
            });
        }
        cost
    }

    pub async fn of(members: &[Client], work: impl Future<Output = ()>) -> Cost {
        let before = Cost::so_far(members);
        work.await;
        let after = Cost::so_far(members);
        Cost {
            control_entries: after.control_entries - before.control_entries,
            data_entries: after.data_entries - before.data_entries,
            log_flushes: after.log_flushes - before.log_flushes,
            log_bytes: after.log_bytes - before.log_bytes,
            state_bytes: after.state_bytes - before.state_bytes,
        }
    }
}

/// Members that checkpoint by their own schedule, after their leaders have moved to their places.
pub async fn open(members: u64, tune: fn(&mut engine::Options)) -> (Story, Vec<Client>) {
    let mut cluster = scenes::cluster(members, None);
    cluster.checkpoint_interval = 3600 * SECOND;
    cluster.tune = tune;
    let story = Story::open(cluster, Chance::new(1), Chance::new(2)).await.unwrap();
    sleep(20 * SECOND).await;
    let members = story.clients.lock().clone();
    (story, members)
}

/// Ten times as often as by default, like the agents here.
fn frequent_checkpoints(options: &mut engine::Options) {
    options.checkpoint_interval = SECOND;
}

fn whole_turns(options: &mut engine::Options) {
    options.events_per_turn = engine::Options::new("").events_per_turn;
}

/// Each host writes once a second. `lines` gets the host and the second, and its result is also the write's name.
async fn fleet(members: &[Client], seconds: std::ops::Range<u32>, lines: fn(u32, u32) -> String) {
    let mut writes = JoinSet::new();
    for (second, host) in seconds.flat_map(|second| (0..HOSTS).map(move |host| (second, host))) {
        let member = members[host as usize % members.len()].clone();
        let lines = lines(host, second);
        let name = lines.clone();
        let prepare = move |write: &mut engine::Write<'_>| {
            write.set_client(engine::Client::new(host, None));
            write.name(&name);
        };
        writes.spawn(async move { send(&member, lines, prepare).await.unwrap() });
        sleep(SECOND / HOSTS - Duration::from_millis(1)).await;
    }
    writes.join_all().await;
}

async fn until_delivered(member: &Client, events: u32) {
    let progress = async |engine: std::sync::Arc<engine::Engine>| {
        let catalog = engine.catalog();
        (catalog.topic("cost").map(|topic| topic.collected()), catalog.deliveries().count())
    };
    until_async("the events", async || member.ask(progress).await == Some((Some(events.into()), 0))).await;
}

async fn define_pager(story: &Story) {
    let script = format!("{ALERT}.stateChangesOnly().post('{}')", story.receivers.url("script"));
    story.define_task("pager", &script).await.unwrap();
}

#[test]
fn checkpoints_follow_the_log_and_an_idle_cluster_writes_nothing() {
    super::scene(async || {
        let (story, members) = open(3, |options| {
            frequent_checkpoints(options);
            // As by default, a segment is far larger than these checkpoints.
            options.log_segment_bytes = 8 << 20;
        })
        .await;

        let window =
            "stream|from().measurement('m').groupBy('host')|window().period(1h).every(1m)|median('v')";
        story.define_task("window", window).await.unwrap();

        let point = |host, second| format!("m,host=h{host} v={second}.5 {second}\n");
        let history = (0..50).flat_map(|second| (0..HOSTS).map(move |host| point(host, second)));
        write_lines(&members[0], "history".into(), history.collect()).await.unwrap();
        sleep(3 * SECOND).await;

        let cost = Cost::of(&members, fleet(&members, 50..60, point)).await;
        // A checkpoint is in both.
        assert!(cost.state_bytes * 3 <= cost.log_bytes, "{cost:?}");

        sleep(40 * SECOND).await;
        assert_eq!(Cost::of(&members, sleep(40 * SECOND)).await, Cost::default());

        let status = members[0].ask(async |engine| engine.cluster_status().await).await.unwrap();
        assert_eq!(status.shards.iter().map(|shard| shard.checkpoint_age_seconds).max(), Some(0));
        story.close().await;
    });
}

#[test]
fn an_alert_adds_one_flush_on_each_member() {
    super::scene(async || {
        let (story, members) = open(3, whole_turns).await;
        define_pager(&story).await;
        let flapping = |host, second| {
            format!("m,host=h{host} v={} {second}", if host % 5 == 0 && second % 2 == 0 { 99 } else { 1 })
        };
        let calm = |host, second| format!("m,host=h{host} v=1 {second}");
        fleet(&members, 0..2, flapping).await;

        let cost = Cost::of(&members, fleet(&members, 2..8, flapping)).await;
        until_delivered(&members[0], 8 * 20).await;
        let of_points = Cost::of(&members, fleet(&members, 8..14, calm)).await;
        assert!(cost.log_flushes <= of_points.log_flushes + 6 * 70, "{cost:?}, without alerts {of_points:?}");
        story.close().await;
    });
}

#[test]
fn an_alert_of_a_storm_takes_few_bytes() {
    super::scene(async || {
        let (story, members) = open(3, whole_turns).await;
        let script =
            format!("{}.post('{}')", ALERT.replace(".topic('cost')", ""), story.receivers.url("script"));
        story.define_task("pager", &script).await.unwrap();

        let storm = async {
            let lines = (0..500).map(|host| format!("m,host=h{host} v=99 1\n"));
            write_lines(&members[0], "storm".into(), lines.collect()).await.unwrap();
            story.receivers.wait_for("script", "m:host=h499", "CRITICAL").await;
            sleep(2 * member::catalog_store::SAVE_INTERVAL).await;
        };
        let cost = Cost::of(&members, storm).await;
        assert!(cost.log_bytes + cost.state_bytes <= 500 * 2850, "{cost:?}");
        story.close().await;
    });
}

#[test]
fn events_that_change_nothing_take_one_entry_a_second_and_delay_no_change() {
    super::scene(async || {
        let (story, members) = open(3, whole_turns).await;
        story.define_task("repeats", ALERT).await.unwrap();
        let firing = |host, second| format!("m,host=h{host} v=99 {second}");
        fleet(&members, 0..4, firing).await;

        let cost = Cost::of(&members, fleet(&members, 4..9, firing)).await;
        assert!(cost.control_entries <= 3 * 5, "{cost:?}");

        until_delivered(&members[0], 9 * HOSTS).await;
        for lines in ["m,host=h0 v=99 9", "m,host=h0 v=1 10"] {
            write_lines(&members[0], lines.into(), lines.into()).await.unwrap();
        }

        sleep(SECOND / 10).await;
        let level =
            members[0].ask(async |engine| engine.catalog().alerting().topics.level("cost", "m:host=h0"));
        assert_eq!(level.await, Some(model::Level::Ok));
        story.close().await;
    });
}

#[test]
fn a_delayed_repeat_does_not_undo_a_resolve() {
    super::scene(async || {
        for size in [1, 3] {
            let (story, members) = open(size, whole_turns).await;
            story.define_task("repeats", ALERT).await.unwrap();
            fleet(&members, 0..4, |host, second| format!("m,host=h{host} v=99 {second}")).await;

            let firing = members[0].ask(async |engine| {
                let selected = |host| alerting::record::SelectedAlert {
                    topic: "cost".into(),
                    id: format!("m:host=h{host}").into(),
                    task: None,
                    level: model::Level::Critical,
                };

                let collected = engine.catalog().topic("cost").unwrap().collected();
                assert!(collected < u64::from(4 * HOSTS), "no event is delayed");

                engine
                    .resolve((0..HOSTS).map(selected).collect(), String::new(), String::new())
                    .await
                    .unwrap();
                sleep(3 * SECOND).await;
                engine.catalog().topic("cost").unwrap().events(model::Level::Info).count()
            });
            assert_eq!(firing.await, Some(0));
            story.close().await;
        }
    });
}

#[test]
fn frequent_events_of_one_alert_are_logged_as_a_count() {
    super::scene(async || {
        let (story, members) = open(3, whole_turns).await;
        story.define_task("repeats", ALERT).await.unwrap();
        let firing = |write, second| format!("m,host=h0 v={} {}", 91 + write, second * HOSTS + write);
        fleet(&members[..1], 0..1, firing).await;

        let cost = Cost::of(&members, fleet(&members[..1], 1..4, firing)).await;
        until_delivered(&members[0], 4 * HOSTS).await;
        assert!(cost.control_entries <= 4, "{cost:?}");

        members[0].with_disk(|log, _| {
            let last = log.last_index(0).unwrap();
            let sizes: Vec<_> =
                log.read(0, last - 2..last + 1).map(|entry| entry.unwrap().bytes.len()).collect();
            assert!(sizes.len() == 3 && sizes.iter().all(|bytes| *bytes < 1000), "{sizes:?}");
        });

        let time = async |engine: std::sync::Arc<engine::Engine>| {
            Some(engine.catalog().alerting().topics.latest("cost", "m:host=h0")?.state.time)
        };
        assert_eq!(members[0].ask(time).await.flatten(), Some(399_000_000_000));
        story.close().await;
    });
}

#[test]
fn writes_with_an_identity_are_merged_and_count_once() {
    super::scene(async || {
        for size in [1, 3] {
            let (mut story, members) = open(size, |_| ()).await;
            story.define_task(unkeyed::TASK, unkeyed::SCRIPT).await.unwrap();

            // Half of the hosts repeat one write.
            let lines = |host, second| format!("unkeyed,host=all value={host} {}", host % 2 * second);
            fleet(&members[..1], 0..1, lines).await;

            let cost = Cost::of(&members, fleet(&members[..1], 1..3, lines)).await;
            assert!(cost.data_entries < u64::from(HOSTS / 2), "{cost:?}");

            for member in &mut story.members {
                member.kill(false).await;
            }

            story.restart_all().await.unwrap();
            let member = story.clients.lock()[0].clone();
            for lines in [lines(1, 2), lines(1, 3)] {
                write_lines(&member, lines.clone(), lines).await.unwrap();
            }

            sleep(10 * SECOND).await;
            let shown = member.ask(async |engine| engine.endpoint(unkeyed::TASK, "n").await).await.flatten();
            let rows = shown.iter().flat_map(|(rows, _)| rows.iter().flatten());
            assert_eq!(oracle::counts(&oracle::sorted(rows.map(|row| &**row)))["all"], 50 + 3 * 50 + 1);
            story.close().await;
        }
    });
}

#[test]
fn a_recording_has_a_write_once_that_shares_an_entry_with_its_retry() {
    super::scene(async || {
        let (story, members) = open(1, |_| ()).await;
        story.define_task(unkeyed::TASK, unkeyed::SCRIPT).await.unwrap();
        let lines = |host, second| format!("unkeyed,host=all value={} {second}", host / 2);
        fleet(&members, 0..3, lines).await;

        let recorded = members[0].ask(async |engine| {
            let jobs = jobs::Jobs::start(&engine).await;
            jobs.record_past("r".into(), unkeyed::TASK, 3600 * SECOND).await.unwrap();
            sleep(10 * SECOND).await;
        });
        recorded.await.unwrap();

        let mut reader = recording::StreamReader::open(story.members[0].dir().join("replay/r.srpl")).unwrap();
        let points = std::iter::from_fn(|| reader.next_point().unwrap().map(drop));
        assert_eq!(points.count() as u32, 3 * HOSTS / 2);

        drop(reader);
        story.close().await;
    });
}

#[test]
fn quiet_groups_do_not_keep_the_log_of_a_busy_shard() {
    super::scene(async || {
        let (story, members) = open(3, |options| {
            frequent_checkpoints(options);
            options.past_log_bytes_max = 0;
        })
        .await;
        story.define_task(unkeyed::TASK, unkeyed::SCRIPT).await.unwrap();
        sleep(40 * SECOND).await;

        for number in 0..100 {
            let line = format!("unkeyed,host=h text=\"{}\" 1", "x".repeat(10_000));
            write_lines(&members[0], number.to_string(), line).await.unwrap();
        }

        sleep(50 * SECOND).await;
        for member in &members {
            member.with_disk(|log, _| {
                assert!(log.stats().segments <= 2 && log.stats().freed > 5, "{:?}", log.stats())
            });
        }
        story.close().await;
    });
}
