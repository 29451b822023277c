//! Scripts that are checked at the same time take no more memory than one.

use catalog::{Dbrp, Status};
use engine::SCRIPT_BYTES_MAX;
use engine::{NewTask, TaskError};
use futures::future::join_all;
use std::assert_matches;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use test_engine::Member;
use test_support::allocator;

/// Concurrent requests.
const CLIENTS: usize = 8;

/// The memory of a small server.
const MEMORY: u64 = 400 << 20;

fn task(script: &str) -> NewTask {
    let dbrps = vec![Dbrp { db: "d".into(), rp: "r".into() }];
    NewTask {
        id: "t".into(),
        dbrps,
        script: script.to_owned(),
        status: Status::Enabled,
        ..NewTask::default()
    }
}

/// Each variable is twice as long as the one before.
fn doubling(steps: usize) -> String {
    let vars: String = (0..steps).map(|step| format!("var a{} = a{step} + a{step}\n", step + 1)).collect();
    format!("var a0 = 'xxxxxxxxxx'\n{vars}stream|from().measurement(a{steps})")
}

/// Scripts that take as much memory as they can, each in its own way.
fn large_scripts() -> Vec<(&'static str, String)> {
    let rows = |start: &str| {
        let row = |row| format!("\nvar b{row} = {start}{}", ["1"; 250].join("+"));
        format!("stream|from()|log(){}", (0..390).map(row).collect::<String>())
    };

    vec![
        ("a text that doubles", doubling(17)),
        ("a text that doubles too often", doubling(40)),
        ("a long text", format!("stream|from()|alert().id('{}')", "x".repeat(4_000_000))),
        ("a long list", format!("stream|from().groupBy('a'{})", ",'a'".repeat(99_000))),
        ("many sums", rows("")),
        ("many expressions", rows("lambda: ")),
        ("more than a script may have", rows("").repeat(20)),
        ("many alerts", format!("var a = stream|from()\n{}", "a|alert()\n".repeat(4_990))),
        (
            "a template that doubles",
            doubling(13).replace("xxxxxxxxxx", "{{.ID}}").replace("from().measurement", "from()|alert().id"),
        ),
        ("a long template", format!("stream|from()|alert().id('{}')", "{{.ID}}".repeat(49_000))),
        (
            "a pattern in many places",
            "var p = /\\pL{100}/\nvar a = stream|from()\n".to_owned()
                + &"a|where(lambda: \"a\" =~ p)\n".repeat(1_000),
        ),
        (
            "a pattern that is too long",
            "stream|from()|where(lambda: \"a\" =~ /(a{1,1000}){1,1000}/)".to_owned(),
        ),
    ]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn many_scripts_take_the_memory_of_one() {
    let _exclusive = allocator::exclusive().await;
    let dir = tempfile::tempdir().expect("a directory");
    let member =
        Member::open_with(dir.path(), |options| options.memory = limits::MemoryPlan::new(MEMORY)).await;

    for (name, script) in large_scripts() {
        let tasks: Vec<NewTask> = (0..CLIENTS).map(|_| task(&script)).collect();
        let before = allocator::reset_peak();
        let templates = BTreeMap::new();
        let checks = tasks.into_iter().map(|task| {
            let engine = member.engine.clone();
            let templates = templates.clone();
            tokio::spawn(async move { engine.check_task(task, &templates).await })
        });

        for checked in join_all(checks).await {
            let checked = checked.expect("no panic");
            assert!(!matches!(checked, Err(TaskError::Unavailable(_))), "{name}: {checked:?}");
        }

        let taken = allocator::peak() - before;
        assert!(taken < SCRIPT_BYTES_MAX as isize, "{name}: {taken} bytes");
    }

    let nodes = task(&format!("var a = stream|from()\n{}", "a|log()\n".repeat(5_000)));
    let refused = member.engine.check_task(nodes, &BTreeMap::new()).await.expect_err("too many nodes");
    assert!(refused.to_string().contains("5000 nodes at most"), "{refused}");
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn many_checks_do_not_hold_up_a_definition() {
    const CHECKS: usize = 60;

    let _exclusive = allocator::exclusive().await;
    let dir = tempfile::tempdir().expect("a directory");
    let member =
        Member::open_with(dir.path(), |options| options.memory = limits::MemoryPlan::new(MEMORY)).await;
    let done = Arc::new(AtomicUsize::new(0));

    let checks: Vec<_> = (0..CHECKS)
        .map(|_| {
            let engine = member.engine.clone();
            let done = done.clone();
            tokio::spawn(async move {
                let checked = engine.check_task(task(&doubling(17)), &BTreeMap::new()).await;
                done.fetch_add(1, Relaxed);
                checked
            })
        })
        .collect();

    test_engine::until("the first check to end", || done.load(Relaxed) > 0).await;
    member.define("t", "stream|from()|log()").await;
    let done = done.load(Relaxed);
    assert!(done < CHECKS / 2, "the definition waited for {done} checks");

    for check in checks {
        // On a slow machine, the last checks time out in the queue.
        let checked = check.await.expect("no panic");
        assert_matches!(checked, Ok(_) | Err(TaskError::Unavailable(_)));
    }
    member.stop().await;
}
