//! Small inputs that could take more memory than a machine has. This test counts what it allocates.

use pipeline::memory::Limit;
use pipeline_cases::{Server, WAYS};
use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::fmt::Write;
use std::slice;

thread_local! {
    /// Bytes that the thread has allocated and not freed: now, and at most.
    static TAKEN: Cell<i64> = const { Cell::new(0) };
    static PEAK: Cell<i64> = const { Cell::new(0) };
}

struct CountingAllocator;

// SAFETY: every call goes to the system's allocator unchanged.
unsafe impl GlobalAlloc for CountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        TAKEN.set(TAKEN.get() + layout.size() as i64);
        PEAK.set(PEAK.get().max(TAKEN.get()));
        // SAFETY: the caller keeps the contract of `alloc`.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        TAKEN.set(TAKEN.get() - layout.size() as i64);
        // SAFETY: the caller keeps the contract of `dealloc`.
        unsafe { System.dealloc(pointer, layout) }
    }
}

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

const MIB: i64 = 1 << 20;

fn taken() -> i64 {
    TAKEN.get()
}

/// Runs a script over some writes. Returns the peak memory in MiB, and the server or its error.
fn run(script: &str, limit: i64, writes: &[String]) -> (i64, Result<Server, String>) {
    let memory = Limit { bytes: (limit * MIB) as u64, meter: taken };
    let mut server = Server::start_bounded(script, 1, Some(memory)).expect("the task starts");
    let before = taken();
    PEAK.set(before);
    let done = writes.iter().try_for_each(|write| server.write(write.as_bytes()));
    ((PEAK.get() - before) / MIB, done.map(|()| server).map_err(|error| error.to_string()))
}

/// Points a second apart, each written by `line`.
fn lines(count: usize, line: impl Fn(usize) -> String) -> String {
    let mut lines = String::new();
    for at in 0..count {
        writeln!(lines, "{} {at}000000000", line(at)).expect("text");
    }
    lines
}

/// Points that the last node has emitted.
fn sent(server: &Server) -> u64 {
    server.observe().traffic.last().expect("a node").2
}

#[test]
fn a_field_for_each_line_costs_no_more_than_the_lines() {
    let write = lines(30_000, |at| format!("m f{at}=1"));
    let (peak, server) = run("stream|from().measurement('m')|httpOut('o')", 64, &[write]);
    assert_eq!(sent(&server.expect("the task keeps running")), 30_000);
    assert!(peak < 150, "{peak} MiB");
}

#[test]
fn a_window_keeps_nearly_empty_columns_for_nearly_nothing() {
    let write = lines(10_000, |at| format!("m f{at}=1"));
    let script = "stream|from().measurement('m')|window().periodCount(10000).everyCount(5000)|httpOut('o')";
    let (peak, server) = run(script, 64, &[write]);
    assert_eq!(sent(&server.expect("the task keeps running")), 2);
    assert!(peak < 100, "{peak} MiB");
}

/// Four million points in 4000 batches, which take 100 MB if all are in memory together.
#[test]
fn batches_are_processed_before_the_next_are_made() {
    let writes = vec![lines(2000, |at| format!("m v={at}")); 2];
    let script = "stream|from().measurement('m')|window().periodCount(2000).everyCount(1)\
                  |eval(lambda: \"v\" * 2.0).as('w')|sum('w')|httpOut('o')";
    let (peak, server) = run(script, 64, &writes);
    assert_eq!(sent(&server.expect("the task keeps running")), 4000);
    assert!(peak < 40, "{peak} MiB");
}

#[test]
fn a_task_that_multiplies_its_points_fails_alone_and_with_a_reason() {
    let mut script = "var a0 = stream|from().measurement('m')\n".to_owned();
    for at in 0..26 {
        writeln!(script, "var a{} = a{at}|union(a{at})", at + 1).expect("text");
    }
    let (peak, failed) = run(&script, 200, &["m v=1 1".into()]);
    let why = failed.err().expect("64 million points are too many");
    assert!(why.contains("node union") && why.contains("task-memory-max"), "{why}");
    assert!(peak < 250, "{peak} MiB");
}

/// Each would make half a gigabyte of 100 kB. The memory is looked at while a node makes its data.
#[test]
fn an_amplifying_node_is_stopped_at_the_memory_limit() {
    let write = lines(5000, |at| format!("m,h=h{at} v=1"));
    let long = "x".repeat(100_000);
    let text = format!("strReplace(string(\"v\") + '{}', 'a', '{}', -1)", "a".repeat(100), "b".repeat(1000));

    let message = r#"alert().crit(lambda: TRUE).message('{{ printf "%0100000d" 1 }}')"#;
    for node in [
        message.to_owned(),
        format!("{message}.messageField('m')"),
        format!("eval(lambda: {text}).as('x')"),
        format!("eval(lambda: '{long}').as('x')"),
        format!("eval(lambda: \"h\" + '{long}').as('x').tags('x')"),
        format!("where(lambda: {text} == 'x')"),
        format!("default().tag('q', '{long}')"),
        format!("default().field('q', '{long}')"),
        format!("log().prefix('{long}')"),
    ] {
        let (peak, failed) = run(&format!("stream|from().groupBy('h')|{node}"), 16, slice::from_ref(&write));
        let why = failed.err().unwrap_or_else(|| panic!("{node:.60} is too much"));
        assert!(why.contains("task-memory-max") && peak < 64, "{node:.60}: {peak} MiB, {why}");
    }

    let (peak, failed) = run(&format!("stream|from().where(lambda: {text} == 'x')"), 16, &[write]);
    assert!(failed.is_err() && peak < 64, "{peak} MiB");
}

#[test]
fn task_state_counts_against_the_limit() {
    let write =
        |round: usize| lines(50_000, |at| format!("m,h=h{} v=\"{}\"", at % 9, "x".repeat(100 + round)));
    let script = "stream|from().measurement('m')|window().period(10000d).every(10000d)|httpOut('o')";
    let (peak, failed) = run(script, 64, &(0..30).map(write).collect::<Vec<_>>());
    let why = failed.err().expect("it never lets go of a point");
    assert!(why.contains("task-memory-max"), "{why}");
    assert!(peak < 150, "{peak} MiB");
}

#[test]
fn the_state_of_many_groups_counts_against_the_limit() {
    let write = |round: usize| lines(20_000, |at| format!("m,h=h{round}x{at} v=1"));
    let script = "stream|from().groupBy('h')|window().period(10000d).every(10000d)|httpOut('o')";
    let (peak, failed) = run(script, 64, &(0..20).map(write).collect::<Vec<_>>());
    let why = failed.err().expect("400,000 groups are too many");
    assert!(why.contains("task-memory-max"), "{why}");
    // The table of the groups themselves belongs to all tasks.
    assert!(peak < 192, "{peak} MiB");
}

/// Log lines have left the task but still count for it, so its states are measured now and then.
#[test]
fn memory_shared_by_buffered_points_counts_once() {
    let tag = "x".repeat(1000);
    let script = format!(
        "stream|from().measurement('m')|default().tag('t','{tag}')|log()\
         |union(stream|from().measurement('n')).idleTimeout(0s)|httpOut('o')"
    );
    let (_, server) = run(&script, 16, &vec![lines(1000, |_| "m v=1".into()); 40]);
    assert_eq!(sent(&server.expect("40,000 points take 2 MB")), 0);
}

/// The windows hold more than half of what the task may take. When all groups fall silent a barrier closes them all.
#[test]
fn windows_that_close_together_are_copied_one_after_another() {
    let text = "x".repeat(200);
    let writes = vec![lines(16_000, |at| format!("m,h=h{} v=\"{text}\"", at % 20)); 10];
    let script = "stream|from().groupBy('h')|barrier().idle(1d)|window().period(2d).every(12h)|count('v')|httpOut('o')";
    let (_, server) = run(script, 64, &writes);
    let mut server = server.expect("the windows are within the limit");
    server.tick(86_400_000_000_000).expect("so have their batches");
    assert_eq!(sent(&server), 20);
}

/// A few hundred points are cut into pieces when they come together.
#[test]
fn pieces_change_no_result() {
    let input = lines(600, |at| format!("m,h=h{} v={}", at % 3, at % 7));
    let script = "var w = stream|from().measurement('m').groupBy('h')|window().period(90s).every(20s)\n\
                  w|where(lambda: \"v\" > 1.0)|mean('v')|log()|httpOut('o')\n\
                  w|max('v')|join(w|min('v')).as('a','b')|log()|httpOut('p')";

    let [plain, whole] = [WAYS[0], WAYS[2]].map(|way| {
        let observed = way.run(script, &input).expect("the script runs");
        assert!(observed.logs.len() > 100, "{:?}", observed.error);
        WAYS[2].comparable(&observed)
    });
    assert!(plain == whole, "{plain:?}\n{whole:?}");
}
