//! Tasks that come and go leave nothing behind. This program counts what is allocated.

mod growth;
mod script_memory;

use test_engine::Member;
use test_support::allocator;

#[global_allocator]
static ALLOCATOR: allocator::CountingAllocator = allocator::CountingAllocator;

/// Rounds between two measurements.
const ROUNDS: usize = 60;

/// A leak shows in every measurement, whereas a buffer that grows once does not.
const MEASUREMENTS: usize = 6;

async fn round(member: &Member, round: usize, file: &std::path::Path) {
    let id = format!("task-with-a-name-of-its-own-{round}");
    let file = file.display();
    let script = format!(
        "var s = stream|from().measurement('m').groupBy('host')
         s|window().period(2s).every(1s)|mean('v').as('v')|httpOut('w')
         s|alert().crit(lambda: TRUE).stateChangesOnly().log('{file}')"
    );
    member.define(&id, &script).await;

    for at in 0..20 {
        member.write(&format!("m,host=h{} v=1 {at}\n", at % 4)).await;
    }

    member.engine.settle().await;
    assert_eq!(member.engine.task(&id).await.map(|view| view.executing()), Some(true));

    member.delivered().await;
    member.engine.delete_task(&id).await.expect("deleted");
}

async fn live(member: &Member) -> isize {
    member.checkpoint().await;
    allocator::live()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tasks_that_come_and_go_leave_nothing() {
    let _exclusive = allocator::exclusive().await;
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("events");
    let grace = std::time::Duration::from_millis(1);
    let member = Member::open_with(&dir.path().join("data"), |options| options.orphan_grace = grace).await;
    let mut bytes = Vec::new();
    for measurement in 0..MEASUREMENTS {
        for number in measurement * ROUNDS..(measurement + 1) * ROUNDS {
            round(&member, number, &file).await;
        }
        test_engine::until("their alerts to be resolved", || {
            member.engine.catalog().alerting().topics.iter().next().is_none()
        })
        .await;
        bytes.push(live(&member).await);
    }
    let grown = bytes.array_windows().map(|[before, after]| after - before).min().expect("there are several");
    assert!(grown < ROUNDS as isize * 400, "{grown} bytes more after each {ROUNDS} rounds: {bytes:?}");
    assert_eq!(member.engine.catalog().topics().count(), 0);
    test_engine::until("the lanes to be gone", || member.engine.stats().lanes.is_empty()).await;
    member.stop().await;

    let data_dir = store::DataDir::open(dir.path().join("data")).expect("the directory");
    let state = store::State::open(data_dir.state_dir()).expect("the state");
    let mut of_tasks = Vec::new();
    for family in [store::Family::Control, store::Family::Checkpoints] {
        let collect_key = |key: &[u8], _: &[u8]| of_tasks.push(String::from_utf8_lossy(key).into_owned());
        state.scan(family, b"", collect_key).expect("a scan");
    }
    of_tasks.retain(|key| key.contains("task-with-a-name"));
    assert_eq!(of_tasks, [""; 0], "the disk holds nothing of them either");
}
