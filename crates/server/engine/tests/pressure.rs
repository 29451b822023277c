//! Tasks that do not keep up: writers wait and are then rejected, and all acknowledged writes are processed.

use engine::{QueuedBytes, WriteError};
use std::assert_matches;
use std::sync::Arc;
use std::sync::mpsc;
use std::time::Duration;
use test_engine::op::Op;
use test_engine::{Member, lines, until};

const QUEUE_BYTES: usize = 20_000;

/// Each point is an event, and is counted.
const SCRIPT: &str = "var s = stream|from().measurement('m')
s|stateCount(lambda: TRUE)|httpOut('n')
s|alert().crit(lambda: TRUE).topic('t')";

/// Blocks the control thread, so that the shards cannot publish their events.
struct ControlBlocker(mpsc::Sender<()>);

fn hold(member: &Member) -> ControlBlocker {
    let (release, released) = mpsc::channel();
    let (holding, held) = mpsc::channel();
    let engine = member.engine.clone();
    std::thread::spawn(move || {
        let _catalog = engine.catalog();
        let _ = holding.send(());
        let _ = released.recv();
    });

    held.recv().expect("it holds");
    ControlBlocker(release)
}

impl ControlBlocker {
    fn release(self) {
        self.0.send(()).expect("it is held");
    }
}

async fn open(dir: &std::path::Path, wait: Duration) -> Member {
    let member = Member::open_with(dir, |options| {
        options.queue_bytes_max = QUEUE_BYTES;
        options.memory.set(limits::Share::Events, 0);
        options.write_timeout = wait;
        // A batch counts only once it is submitted, and may be larger than this queue.
        options.commit_window = Duration::ZERO;
    })
    .await;
    member.define("t", SCRIPT).await;
    member
}

async fn counted(member: &Member) -> String {
    member.engine.settle().await;
    member.rows("t", "n").await.concat()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_writer_is_refused_when_nothing_moves() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = open(dir.path(), Duration::from_millis(100)).await;
    let held = hold(&member);
    let mut taken = 0;

    let refusal = loop {
        match member.try_write(&format!("m v=1 {taken}\n")).await {
            Ok(()) => taken += 1,
            Err(refusal) => break refusal,
        }
        assert!(taken < 100_000, "the queue has no end");
    };

    assert_matches!(refusal, WriteError::Busy(waited, bytes) if waited == Duration::from_millis(100) && bytes >= QUEUE_BYTES);
    assert!(refusal.to_string().starts_with("timeout: tasks have been behind for 100ms"), "{refusal}");
    assert_eq!(member.engine.stats().writes_refused, 1);

    held.release();
    assert!(counted(&member).await.contains(&format!(",{taken},1]")), "all that was taken, and nothing else");

    member.write("m v=1 999999\n").await;
    member.crash().await;
    let member = Member::open(dir.path()).await;
    assert!(counted(&member).await.contains(&format!(",{},1]", taken + 1)));
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn waiting_writers_do_not_claim_the_same_capacity() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Arc::new(open(dir.path(), test_engine::LIMIT).await);
    let held = hold(&member);

    // Fills the queue of the control thread.
    let mut before = 0;
    while member.engine.waiting().total() < QUEUE_BYTES {
        let events = member.engine.waiting().events;
        member.write(&format!("m v=1 {before}\n")).await;
        before += 1;
        // It is larger than the point, and the next write would wait for it.
        until("an event", || member.engine.waiting().events > events).await;
    }

    let body: String = (0..200).map(|at| format!("m v=1 {}\n", 1_000_000 + at)).collect();
    let writers: Vec<_> = (0..50)
        .map(|_| {
            let member = member.clone();
            let body = body.clone();
            tokio::spawn(async move { member.write(&body).await })
        })
        .collect();

    let full = member.engine.waiting().total();
    assert!(full < QUEUE_BYTES + 20_000, "{full}");

    let largest = {
        let member = member.clone();
        tokio::spawn(async move {
            let mut largest = QueuedBytes::default();
            loop {
                let now = member.engine.waiting();
                largest.points = largest.points.max(now.points);
                largest.events = largest.events.max(now.events);
                if now.total() == 0 {
                    return largest;
                }
                tokio::task::yield_now().await;
            }
        })
    };

    held.release();
    for writer in writers {
        writer.await.expect("written");
    }

    // One write of 200 points takes about 4000 bytes; two threads may write concurrently.
    let largest = largest.await.expect("looked");
    assert!(largest.points < QUEUE_BYTES + 20_000, "{largest:?}");

    // Those of one such write and of what was there before: 10,000 events were made.
    assert!(largest.events < 500_000, "{largest:?}");
    assert!(counted(&member).await.contains(&format!(",{},1]", before + 50 * 200)));

    until("the queue to be empty", || member.engine.waiting().total() == 0).await;
    Arc::into_inner(member).expect("the last one").stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn events_that_wait_hold_writers_up() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = open(dir.path(), Duration::from_millis(100)).await;
    let held = hold(&member);
    let body: String = (0..200).map(|at| format!("m v=1 {at}\n")).collect();
    member.write(&body).await;

    let only_events = || member.engine.waiting().points == 0 && member.engine.waiting().events > QUEUE_BYTES;
    until("the points to be events", only_events).await;
    let refused = member.try_write("m v=1 999\n").await;
    assert_matches!(refused, Err(WriteError::Busy(_, bytes)) if bytes > QUEUE_BYTES);

    held.release();
    assert!(counted(&member).await.contains(",200,1]"));
    assert_eq!(member.engine.waiting(), QueuedBytes::default());
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn events_of_a_large_write_leave_before_all_of_it_has_run() {
    const EVENTS: u64 = 12_000;

    let dir = tempfile::tempdir().expect("a directory");
    let mut member = open(dir.path(), test_engine::LIMIT).await;
    let held = hold(&member);
    let body: String = (0..EVENTS).map(|at| format!("m v=1 {at}\n")).collect();
    member.write(&body).await;

    let is_half_done = || member.engine.waiting().points > 0 && member.engine.waiting().events > 0;
    until("events of an entry that still runs", is_half_done).await;
    held.release();
    for _ in 0..2 {
        assert!(counted(&member).await.contains(&format!(",{EVENTS},1]")));
        let collected = member.engine.catalog().topic("t").map(|topic| topic.collected());
        assert_eq!(collected, Some(EVENTS), "each event counts once, also when the log is run again");
        member.crash().await;
        member = Member::open(dir.path()).await;
    }
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn changes_overtake_events() {
    const EVENTS: usize = 100;

    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("events");
    let data = dir.path().join("data");

    // A change cannot overtake the events of the command that is already submitted.
    let member = Member::open_with(&data, |options| options.events_per_turn = 1).await;
    member.define("t", SCRIPT).await;

    let held = hold(&member);
    for at in 0..EVENTS {
        member.write(&format!("m v=1 {at}\n")).await;
    }

    until("all points to be events", || member.engine.waiting().points == 0).await;
    let path = file.display().to_string().into();
    let handler =
        alert_types::HandlerSpec::new("late", "log", [("path".to_owned(), path)].into_iter().collect());
    let mut change = Box::pin(member.engine.define_handler("t", handler));
    assert!(futures::poll!(change.as_mut()).is_pending(), "it waits behind the events");

    held.release();
    change.await.expect("the handler");
    member.delivered().await;

    // The control thread may already have received the first event.
    let notified = lines(&file).len();
    assert!(notified >= EVENTS - 1, "the handler saw {notified} events that came before it was defined");
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tasks_that_are_stopped_in_a_storm_lose_no_event() {
    let storm: usize = if test_support::is_full_run() { 40_000 } else { 10_000 };
    let dir = tempfile::tempdir().expect("a directory");
    let member = Arc::new(Member::open_with(dir.path(), |options| options.queue_bytes_max = 1 << 30).await);

    // Its own handlers have a topic that ends with the task.
    let script = format!("{SCRIPT}.log('{}')", dir.path().join("events").display());
    member.define("t", &script).await;
    member.define("u", &script).await;

    let held = hold(&member);
    for from in (0..storm).step_by(1000) {
        let body: String = (from..from + 1000).map(|at| format!("m v=1 {at}\n")).collect();
        member.write(&body).await;
    }

    let changes = {
        let member = member.clone();
        tokio::spawn(async move {
            member.apply(&Op::Enable("t".into(), false)).await;
            member.apply(&Op::Delete("u".into())).await;
            member.define("u", &script).await;
        })
    };

    held.release();
    changes.await.expect("the changes");
    member.engine.settle().await;

    let topic = |name: &str| {
        let catalog = member.engine.catalog();
        catalog.topic(name).map(|topic| (topic.is_open(), topic.collected()))
    };
    assert_eq!(topic("t"), Some((true, 2 * storm as u64)));
    assert_eq!(topic("main:t:alert4"), Some((false, 0)));
    assert_eq!(topic("main:u:alert4"), Some((true, 0)), "the new one starts from scratch");
    Arc::into_inner(member).expect("the last one").stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stopped_engine_responds() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = open(dir.path(), test_engine::LIMIT).await;
    member.engine.stop(test_engine::LIMIT).await;
    assert_matches!(member.try_write("m v=1 1\n").await, Err(WriteError::Stopping));
    let refused = member.try_define("u", SCRIPT).await.expect_err("it is stopping").to_string();
    assert_eq!(refused, "the server is stopping");
    assert_eq!(member.engine.endpoint("t", "n").await, Some((vec![], vec![])), "nothing hangs");
    member.crash().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_task_that_is_behind_when_it_is_stopped_publishes_all_its_events() {
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("events");
    let data = dir.path().join("data");
    let member = Member::open(&data).await;
    let script =
        format!("stream|from().measurement('m')|alert().crit(lambda: TRUE).log('{}')", file.display());
    member.define("t", &script).await;

    // One entry that takes the shard longer than logging the stop takes.
    const EVENTS: usize = 4000;

    let body: String = (0..EVENTS).map(|at| format!("m v=1 {at}\n")).collect();
    member.write(&body).await;
    member.apply(&Op::Enable("t".into(), false)).await;
    member.delivered().await;
    assert_eq!(lines(&file).len(), EVENTS);

    let topic = member.engine.catalog().topic("main:t:alert2").map(|topic| (topic.is_open(), topic.level()));
    assert_eq!(topic, Some((false, model::Level::Critical)));
    member.stop().await;
}
