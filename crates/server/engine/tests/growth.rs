//! The cost of an operation must not grow with the number of tasks, series or alerts. It is measured in allocated bytes.

use test_engine::Member;
use test_support::allocator;

const FEW: usize = 30;

/// The least of several measurements, because vectors double now and then, and background work allocates too. There must
/// be more of them than the five writes in a row whose tags and fields a member samples after a pause.
async fn cost(mut operation: impl AsyncFnMut(usize)) -> isize {
    let mut least = isize::MAX;
    for round in 0..12 {
        let before = allocator::total();
        operation(round).await;
        least = least.min(allocator::total() - before);
    }
    least
}

async fn define(member: &Member, id: &str) {
    let script = format!(
        "stream|from().measurement('m').where(lambda: \"service\" == '{id}').groupBy('pod')\
         |window().period(10s).every(10s)|mean('v').as('v')|alert().crit(lambda: \"v\" > 90.0).log('/dev/null')"
    );
    member.define(id, &script).await;
}

/// Writes a point for each of these services, from a separate pod.
async fn write(member: &Member, services: std::ops::Range<usize>, time: usize) {
    member
        .write(&services.map(|at| format!("m,pod=p{at},service=s{at} v=1 {time}\n")).collect::<String>())
        .await;
    member.engine.settle().await;
}

/// The costs of defining a task, of writing to [`FEW`] tasks, and the memory of a task with one group.
async fn costs(tasks: usize) -> [isize; 3] {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;
    let empty = allocator::live();
    for number in 0..tasks {
        define(&member, &format!("s{number}")).await;
    }

    write(&member, 0..tasks, 0).await;
    let memory = (allocator::live() - empty) / tasks as isize;
    let defining = cost(async |round| define(&member, &format!("more{round}")).await).await;
    let writing = cost(async |round| write(&member, tasks - FEW..tasks, 10 + 10 * round).await).await;
    member.stop().await;
    [defining, writing, memory]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ten_times_the_tasks_make_no_operation_and_no_task_more_expensive() {
    let _exclusive = allocator::exclusive().await;
    let few = costs(FEW).await;
    let many = costs(10 * FEW).await;
    for (at, what) in ["defining a task", "writing", "a task's memory"].into_iter().enumerate() {
        assert!(many[at] * 10 < few[at] * 12, "{what}: {} bytes instead of {}", many[at], few[at]);
    }
}

/// The costs of writing to [`FEW`] known series and to as many new ones, and the memory of a series. All have this value.
async fn costs_of_series(series: usize, value: u32) -> [isize; 3] {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;
    let script =
        "stream|from().groupBy('pod')|alert().crit(lambda: \"v\" > 90.0).stateChangesOnly().topic('pods')";
    member.define("t", script).await;

    let write = async |pods: std::ops::Range<usize>, value: u32| {
        member.write(&pods.map(|pod| format!("m,pod=p{pod:06} v={value}\n")).collect::<String>()).await;
        member.engine.settle().await;
    };
    let empty = allocator::live();
    write(0..series, value).await;

    let memory = (allocator::live() - empty) / series as isize;
    let known = cost(async |round| write(0..FEW, value * (round as u32 % 2)).await).await;
    let new = cost(async |round| write(series + round * FEW..series + (round + 1) * FEW, value).await).await;
    member.stop().await;
    [known, new, memory]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ten_times_the_series_or_firing_alerts_make_no_write_and_no_series_more_expensive() {
    let _exclusive = allocator::exclusive().await;
    for value in [1, 99] {
        let few = costs_of_series(500, value).await;
        let many = costs_of_series(5000, value).await;
        for (at, what) in ["known series", "new series", "a series' memory"].into_iter().enumerate() {
            assert!(
                many[at] * 10 < few[at] * 15,
                "{what}, v={value}: {} bytes instead of {}",
                many[at],
                few[at]
            );
        }
    }
}
