//! A deadman that groups by host is divided among the shards.

use catalog::Status;
use engine::TaskChange;
use model::{Level, TagSet};
use pipeline::partition::Placement;
use std::collections::BTreeSet;
use std::sync::atomic::Ordering::Relaxed;
use test_engine::{Member, until};

const SHARDS: u32 = 9;

const SCRIPT: &str = "stream|from().measurement('beat').groupBy('host')
    |deadman(0.0, 200ms).id('[{{ .Group }}]').stateChangesOnly().topic('silent')";

/// The ID of the alert for no points at all.
const OF_TASK: &str = "[nil]";

fn level(member: &Member, id: &str) -> Option<Level> {
    let catalog = member.engine.catalog();
    let mut states = catalog.topic("silent").into_iter().flat_map(|topic| topic.events(Level::Ok));
    states.find(|state| state.id == id).map(|state| state.level)
}

fn placement(member: &Member) -> Placement {
    member.engine.host.router.task("t").expect("it runs").placement.clone()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_alert_for_no_points_is_judged_over_all_shards() {
    // One host shares the shard of the task's alert, and one does not.
    for shares_shard in [true, false] {
        let dir = tempfile::tempdir().expect("a directory");
        let member = Member::open_with(dir.path(), |options| options.shards = SHARDS).await;
        member.define("t", SCRIPT).await;
        until("the task's alert", || level(&member, OF_TASK) == Some(Level::Critical)).await;

        let placement = placement(&member);
        let shard_of = |host: &String| placement.shard(&TagSet::new([("host", host.as_str())]), SHARDS);
        let hosts: Vec<String> = (0..100).map(|number| format!("h{number}")).collect();
        assert_eq!(hosts.iter().map(shard_of).collect::<BTreeSet<_>>().len(), SHARDS as usize);

        let of_task = placement.shard(&TagSet::empty(), SHARDS);
        let host = hosts.iter().find(|host| (shard_of(host) == of_task) == shares_shard).expect("a host");
        member.write(&format!("beat,host={host} v=1 1\n")).await;
        until("its recovery", || level(&member, OF_TASK) == Some(Level::Ok)).await;
        until("the host's alert", || level(&member, &format!("[host={host}]")) == Some(Level::Critical))
            .await;

        // Each count of the clock's deadman follows several of the task's.
        member
            .define(
                "clock",
                "stream|from().measurement('none')|deadman(0.0, 600ms).id('clock').topic('silent')",
            )
            .await;
        until("further counts", || level(&member, "clock").is_some()).await;
        assert_eq!(level(&member, OF_TASK), Some(Level::Ok));

        let running = member.engine.host.router.task("t").expect("it runs");
        let alert = running.names.iter().position(|name| name.starts_with("alert")).expect("an alert node");
        let events = running.stats(alert).counters.iter().map(|count| count.load(Relaxed)).max();
        assert_eq!(events, Some(3), "two failures and one recovery");
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_running_task_keeps_its_placement_until_it_starts_again() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;

    // All groups share this ID, so they share a shard.
    member.define("t", &SCRIPT.replace("[{{ .Group }}]", "all")).await;
    assert_eq!(placement(&member), Placement::Whole("t".into()));

    let edit = TaskChange { script: Some(format!("dbrp \"db\".\"rp\"\n{SCRIPT}")), ..TaskChange::default() };
    member.engine.update_task("t", edit).await.expect("it is edited");
    member.engine.reload_task("t", false).await.expect("it is reloaded");
    assert_eq!(placement(&member), Placement::Whole("t".into()));

    for status in [Status::Disabled, Status::Enabled] {
        let change = TaskChange { status: Some(status), ..TaskChange::default() };
        member.engine.update_task("t", change).await.expect("it exists");
    }
    assert_eq!(placement(&member), Placement::Tags(vec!["host".into()]));
    member.stop().await;
}
