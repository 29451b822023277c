//! Recordings in a cluster: the points of all members, in a file on one of them.

use catalog::JobStatus;
use engine::NewTask;
use jobs::TrialData;
use jobs::{NewReplay, ReplayData};
use test_engine::{lines, until};
use test_support::until_async;
use timeline::Difference;

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_recording_has_the_points_of_all_members() {
    let dirs = [(); 3].map(|()| tempfile::tempdir().expect("a directory"));
    let members = test_engine::three(&dirs, |_| {}).await;
    let log = dirs[0].path().join("alerts.log");
    let script = format!(
        "dbrp \"db\".\"rp\"\nstream|from().measurement('cpu')|alert().crit(lambda: TRUE).id('{{{{ index .Tags \"n\" }}}}').log('{}')",
        log.display()
    );
    let new = NewTask { id: "t".into(), script: script.clone(), ..NewTask::default() };
    members[0].engine.create_task(new).await.expect("a task");

    // The file is on the second member, and the points come to all.
    // A recording ends by the wall clock. This is ample for 30 writes on a busy machine.
    let stop = engine::clock::wall() + 8_000_000_000;
    members[1].jobs.record_stream("r".into(), "t", stop).await.expect("it begins");
    for at in 0..30 {
        let lines = format!("cpu,n=p{at:02} v={at} {}\nmem v=1 {}", at + 1, at + 1);
        members[at % 3].write(&lines).await;
    }
    let view = members[2].recorded("r").await;
    assert_eq!((view.recording.status, view.error.as_str()), (JobStatus::Finished, ""));
    assert!(dirs[1].path().join("replay/r.srpl").exists());

    // Any member forwards the request to the one that has the file.
    let new = NewReplay {
        id: "p".into(),
        task: "t".into(),
        data: ReplayData::Recording("r".into()),
        recording_time: true,
        real_clock: false,
        executes: false,
    };
    let view = members[0].jobs.replay(new.clone()).await.expect("it begins");
    assert_eq!(*view.replay.id, *"p");
    let ended = || {
        let replay = members[2].engine.catalog().replay("p").cloned();
        replay.is_some_and(|replay| replay.status != JobStatus::Running)
    };
    until("the replay to end", ended).await;
    let view = members[2].jobs.replay_view("p").await.expect("all know it");
    let outcome = view.outcome().unwrap_or_else(|| panic!("{view:?}"));
    let mut ids: Vec<&str> = outcome.report.effects.iter().map(|effect| effect.id.as_str()).collect();
    ids.sort_unstable();
    assert_eq!(ids, (0..30).map(|at| format!("p{at:02}")).collect::<Vec<_>>());
    assert_eq!(lines(&log).len(), 30);

    let changed = script.replace("TRUE", "\"v\" > 9").replace(".log(", ".topic('x').log(");
    let data = TrialData::Recording("r".into());
    let compared = members[0].try_script("t", &changed, &data).await.expect("the member does it");
    assert_eq!(compared.counts, [(Difference::Disappears, 10), (Difference::Same, 20)].into());
    assert_eq!(lines(&log).len(), 30, "no notification is sent");

    // Every member can show a running replay, and delete it.
    let slow = NewReplay { id: "slow".into(), real_clock: true, ..new.clone() };
    members[0].jobs.replay(slow).await.expect("it begins");
    for member in &members {
        until_async("the replay to make progress", async || {
            let view = member.jobs.replayed_task("t", "slow").await.expect("the member responds");
            let collected = view.expect("it runs").node_stats().expect("it runs")["stream0"]["collected"];
            (1..30).contains(&collected).then_some(()).ok_or(collected)
        })
        .await;
        assert_eq!(member.jobs.replays().await.len(), 2);
    }
    members[2].jobs.delete_replay("slow").await.expect("it runs");
    for member in &members {
        until("the replay to go", || member.engine.catalog().replay("slow").is_none()).await;
        assert!(member.jobs.replayed_task("t", "slow").await.expect("all know it").is_none());
    }

    // Without the member with the file nothing is done, and the error names it.
    let mut members = members;
    members.remove(1).stop().await;
    let error = members[0].jobs.replay(NewReplay { id: "q".into(), ..new }).await;
    let error = error.map(drop).expect_err("its file is away").to_string();
    assert!(error.starts_with("the recording is on member m2, which is not responding"), "{error}");
    let error = members[1].jobs.delete_recording("r").await.expect_err("its file is away").to_string();
    assert!(error.contains("member m2"), "{error}");
}
