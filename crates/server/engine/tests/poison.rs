//! A log entry crashes the process at most twice. Then the task or entry that causes the crash is set aside, and
//! everything else continues.

use std::alloc::{GlobalAlloc, Layout, System};
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use store::{Log, Record};
use test_engine::Member;
use test_engine::child::ChildMember;
use test_engine::op::{Op, Snapshot};

/// The system allocator, with a maximum allocation size. A larger allocation aborts the process, as on a machine
/// that is out of memory.
struct CappedAllocator;

/// Bytes of the largest allocation.
static PIECE_MAX: AtomicUsize = AtomicUsize::new(usize::MAX);

/// The environment variable that passes the maximum to the child process.
const VARIABLE: &str = "FARAD_TEST_PIECE_MAX";

// SAFETY: all work is the system allocator's; a null pointer says that there is no memory.
unsafe impl GlobalAlloc for CappedAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        if layout.size() > PIECE_MAX.load(Relaxed) {
            std::ptr::null_mut()
        } else {
            // SAFETY: the caller keeps the contract.
            unsafe { System.alloc(layout) }
        }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        // SAFETY: the caller keeps the contract.
        unsafe { System.dealloc(pointer, layout) }
    }

    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        if size > PIECE_MAX.load(Relaxed) {
            std::ptr::null_mut()
        } else {
            // SAFETY: the caller keeps the contract.
            unsafe { System.realloc(pointer, layout, size) }
        }
    }
}

#[global_allocator]
static ALLOCATOR: CappedAllocator = CappedAllocator;

/// The process that [`ChildMember`] starts; nothing when the tests run.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_process() {
    if let Some(max) = std::env::var(VARIABLE).ok().and_then(|max| max.parse().ok()) {
        PIECE_MAX.store(max, Relaxed);
    }
    test_engine::child::serve().await;
}

fn start(dir: &Path, piece_max: usize) -> Option<ChildMember> {
    ChildMember::try_start("member_process", dir, &[(VARIABLE, piece_max.to_string())])
}

/// Restarts the member until it has processed its log. Also returns the number of crashes.
fn start_again(dir: &Path, piece_max: usize) -> (ChildMember, usize) {
    for died in 0..10 {
        if let Some(mut member) = start(dir, piece_max)
            && member.survives()
        {
            return (member, died);
        }
    }
    panic!("a server always starts");
}

/// The value of a column in the only row of an endpoint.
fn value(rows: &[String], column: &str) -> serde_json::Value {
    assert_eq!(rows.len(), 1, "{rows:?}");
    let row: serde_json::Value = serde_json::from_str(&rows[0]).expect("a row");
    let columns = row["columns"].as_array().expect("columns");
    let at = columns.iter().position(|name| name == column).expect("the column");
    row["values"][0][at].clone()
}

/// Points that reached the task that counts.
fn counted(seen: &Snapshot) -> serde_json::Value {
    value(&seen.rows["count/n"], "state_count")
}

const PIECE: usize = 8 << 20;

/// Counts all points.
const COUNT: &str = "stream|from().measurement('m')|stateCount(lambda: TRUE)|httpOut('n')";

/// Expands one letter into a string of 64 MB.
fn doubling() -> String {
    let eval = r#"|eval(lambda: "s" + "s").as('s').keep('s')"#;
    format!("stream|from().measurement('m'){}|httpOut('s')", eval.repeat(26))
}

fn write(text: &str, second: i64) -> Op {
    Op::Write(format!("m s=\"{text}\" {second}\n"))
}

#[test]
fn a_task_that_an_entry_kills_is_set_aside() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut member = start(dir.path(), PIECE).expect("it starts");
    member.apply(&Op::Define("count".into(), COUNT.into()));
    member.apply(&Op::Define("doubling".into(), doubling()));
    member.apply(&write("", 1));
    member.die_of(&write("x", 2));

    let (mut member, died) = start_again(dir.path(), PIECE);
    assert_eq!(died, 1, "the entry is given one more chance");

    member.apply(&write("x", 3));
    let seen = member.seen();
    let error = &seen.tasks["doubling"];
    assert!(
        error.contains("crashed 2 times while this task was running") && error.contains("disable and enable"),
        "{error}"
    );
    assert!(seen.tasks["count"].ends_with("\"\""), "{:?}", seen.tasks);
    assert_eq!(counted(&seen), 3);

    // It stays so, with and without a checkpoint, until somebody starts the task again.
    member.kill();
    let mut member = start(dir.path(), PIECE).expect("it starts");
    assert_eq!(member.seen(), seen);

    member.apply(&Op::Checkpoint);
    member.kill();
    let mut member = start(dir.path(), PIECE).expect("it starts");
    assert_eq!(member.seen(), seen);

    member.apply(&Op::Enable("doubling".into(), false));
    member.apply(&Op::Enable("doubling".into(), true));
    member.apply(&write("", 4));
    member.kill();

    let seen = start(dir.path(), PIECE).expect("it starts").seen();
    assert!(seen.tasks["doubling"].ends_with("\"\""), "{:?}", seen.tasks);
    assert_eq!(value(&seen.rows["doubling/s"], "s"), "");
}

#[test]
fn tasks_that_only_run_at_the_same_time_are_not_blamed() {
    const POINTS: usize = 30_000;

    let slow = format!(
        "stream|from().measurement('n'){}|stateCount(lambda: TRUE)|httpOut('n')",
        r#"|eval(lambda: "v" + 1.0).as('v')"#.repeat(20)
    );
    let dir = tempfile::tempdir().expect("a directory");
    let mut member = start(dir.path(), PIECE).expect("it starts");
    member.apply(&Op::Define("doubling".into(), doubling()));

    // At least one is on the other thread.
    let ids = ["a", "b", "c", "d"];
    for id in ids.iter() {
        member.apply(&Op::Define((*id).into(), slow.clone()));
    }

    member.die_of(&Op::Write(format!("m s=\"x\" 1\n{}", "n v=1 1\n".repeat(POINTS))));
    let (mut member, died) = start_again(dir.path(), PIECE);
    assert_eq!(died, 1);

    let seen = member.seen();
    let failed: Vec<&String> =
        seen.tasks.iter().filter(|(_, task)| !task.ends_with("\"\"")).map(|(id, _)| id).collect();
    assert_eq!(failed, ["doubling"]);

    for id in ids {
        assert_eq!(value(&seen.rows[&format!("{id}/n")], "state_count"), POINTS, "{id}");
    }
}

#[test]
fn a_write_that_kills_every_task_is_skipped() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut member = start(dir.path(), PIECE).expect("it starts");
    for id in ["a", "b", "c", "d", "e", "f", "g", "h"] {
        member.apply(&Op::Define(id.into(), doubling()));
    }

    member.die_of(&write("x", 1));
    let (mut member, died) = start_again(dir.path(), PIECE);
    assert!((1..=3).contains(&died), "{died} starts failed, not two for each task");

    member.apply(&write("", 2));
    let seen = member.seen();
    let runs = seen.tasks.values().filter(|task| task.ends_with("\"\"")).count();
    assert!(runs >= 5, "{:?}", seen.tasks);
}

#[test]
fn an_entry_that_cannot_even_be_read_is_skipped_and_kept() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut member = start(dir.path(), usize::MAX).expect("it starts");
    member.apply(&Op::Define("count".into(), COUNT.into()));
    member.apply(&Op::Write("m v=1 5\n".repeat(1 << 18)));
    member.apply(&Op::Write("m,host=a v=1 6\n".into()));
    member.kill();

    // The next machine is smaller. The entry is short, but the times of its points alone take 2 MB.
    let (mut member, died) = start_again(dir.path(), (2 << 20) - 1);
    assert_eq!(died, 2);

    let seen = member.seen();
    assert_eq!(counted(&seen), 1);
    assert_eq!(std::fs::read_dir(dir.path().join("set-aside")).expect("a directory").count(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_entry_that_is_damaged_keeps_no_server_from_starting() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;
    member.define("count", COUNT).await;
    member.write("m v=1 1\n").await;
    member.engine.settle().await;

    let next: Vec<u64> = member.engine.stats().next_index;
    member.crash().await;
    let (log, _) = Log::open(dir.path().join("log"), store::Options::default()).expect("the log");
    for (group, index) in (1..).zip(next) {
        for (index, kind) in [(index, 1), (index + 1, 2), (index + 2, 99)] {
            log.append(&[Record { group, index, kind, parts: &[b"\x01 no entry"] }]).expect("appended");
        }
    }

    drop(log);
    let member = Member::open(dir.path()).await;
    member.engine.settle().await;
    assert_eq!(member.engine.stats().entries_skipped, 12);

    member.write("m v=1 2\n").await;
    member.engine.settle().await;
    let rows = member.rows("count", "n").await;
    assert_eq!(value(&rows, "state_count"), 2);
    member.stop().await;
}
