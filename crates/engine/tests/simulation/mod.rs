//! Simulated clusters of whole members in one process, with faults that are drawn from a seed, while points are written
//! and alerts go out. In the end everything must be as on a member alone that had the same points without faults: counts,
//! windows and alerts. The catalogs of all members must be equal, and every kind of receiver must have each
//! alert's level.
//!
//! # How to use it
//!
//! `FARAD_SEED=17` runs one seed and tells its story, `FARAD_TIMES=50` repeats it, `FARAD_SEEDS=5000` runs more than
//! usual. A seed fixes the faults and their order. Threads, timers and the disk are real, so a failure may need some
//! attempts to come again. `FARAD_LOG=engine=debug,openraft=info` shows what the members log.
//!
//! # What happens to the members
//!
//! * They are killed, are cut off in one direction or in both, join, are removed, and hand over what they lead. Their
//!   clocks jump. Messages are slow. The receiver of alerts refuses them.
//! * Disks are slow, and some reads fail.
//! * Their power fails, of one member or of all at the same moment. What was not flushed is gone, from the log and from
//!   RocksDB. With `sync = always` nothing that was confirmed may be missing. With `sync = interval` it may, so the
//!   writers write everything again, and nothing may count twice.
//! * Every fourth seed is a member alone. In every fourth members go on alone when they hear no majority.
//! * In every eighth seed writers also send to isolated members at random. Points then lose their order, so only the counts
//!   and the receivers' last levels are checked.
//!
//! # What is not simulated
//!
//! Time and threads; torn or reordered writes of a disk; a full disk (`tests/disk_full.rs`); a second power failure while
//! a member still catches up after the first, with `sync = interval`; changes of tasks and templates during faults;
//! batch tasks, agents, kapacitorLoopback; gossip and TLS, which [`network`] replaces.
//!
//! # Does it find anything?
//!
//! Faults that were put in on purpose, each alone:
//!
//! | fault | found by |
//! |---|---|
//! | a checkpoint is saved before its events are published | 2 of 40 seeds |
//! | a checkpoint is on disk before the entries that led to it (a member alone) | 3 of 100 seeds |
//! | one checkpoint in eight misses the states of the nodes | 16 of 24 seeds |
//! | a write is confirmed before it is flushed | 4 of 40 seeds |
//! | a write is confirmed before it is committed | 15 of 24 seeds |
//! | a member that leaves keeps its shards | 7 of 24 seeds |
//!
//! Faults that nobody had put in: a member that came back to a shard led it alone with an old configuration, or was
//! waited for in elections for ever (`docs/internals/consensus.md`); a leader did not give a member again what that had lost in a
//! power failure; a member that came back with an old catalog ended tasks of the shard that it led; alerts stayed
//! undelivered when the owner of their topic came back; a task was started twice; a change of voters stayed half made when
//! the leader changed (seed 40); a member that came back to a shard was refused its log (seed 52); a voter took itself for
//! a newcomer after a power failure of all members, and did not vote (seed 90); a new leader took points before it had
//! started the tasks again that a power failure had taken from its log (seed 90); the others founded a second cluster when
//! the founder was killed before they had joined (seed 12).
//!
//! [`scenes`] has faults in a fixed order, which seeds rarely meet. [`isolation`] has those that concern notifications.

mod ending;
mod hardware;
mod isolation;
mod log;
mod member;
#[path = "../../../cluster/tests/raft_sim/net.rs"]
mod net;
mod network;
mod operations;
mod oracle;
mod points;
mod power;
mod scenes;
mod setup;
mod story;
mod writers;

use oracle::Reference;
use simulator::{Outcome, Test};
use std::io::Write;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;
use story::Story;

fn variable(name: &str) -> Option<u64> {
    std::env::var(name).ok()?.parse().ok()
}

fn print(text: &str) {
    writeln!(std::io::stderr(), "{text}").expect("standard error is open");
}

fn block_on<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()
        .unwrap()
        .block_on(future)
}

/// Runs the body of a simulation, with the members' log if `FARAD_LOG` asks for it.
fn simulate(body: impl Future<Output = ()>) {
    if let Ok(filter) = std::env::var("FARAD_LOG") {
        let format =
            tracing_subscriber::fmt().with_timer(tracing_subscriber::fmt::time::uptime()).with_ansi(false);
        format.with_env_filter(filter).with_thread_names(true).with_writer(std::io::stderr).init();
    }
    block_on(body);
}

/// Runs a fixed sequence of faults. `FARAD_SEED` selects another order of the threads.
fn scene<F: AsyncFnOnce() + Send + 'static>(body: F) {
    let outcome = Test::of::<F>(|_, _| simulate(body())).run(variable("FARAD_SEED").unwrap_or(1), "");
    assert!(outcome.has_passed, "{}", outcome.output);
}

/// Prints the timeline of a seed, and panics with what is wrong at its end.
fn play(seed: u64, reference: &str) {
    simulate(async {
        let mut story = Story::begin(seed).await.expect("the members start");
        let wrong = match story.unfold().await {
            Ok(()) => story.end(&Reference::decode(reference)).await,
            Err(why) => vec![why],
        };
        if !wrong.is_empty() {
            story.note_groups().await;
        }
        print(&story.log.text());
        assert!(wrong.is_empty(), "{}", wrong.join("\n    "));
        story.close().await;
    });
}

/// Runs seeds on all cores.
fn run_all(test: &Test, seeds: &[u64]) -> Vec<(u64, Outcome)> {
    let (reference, next) = (block_on(Reference::new()).encode(), AtomicUsize::new(0));
    let work = || {
        let seeds = std::iter::from_fn(|| seeds.get(next.fetch_add(1, Relaxed)));
        seeds.map(|seed| (*seed, test.run(*seed, &reference))).collect::<Vec<_>>()
    };
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let mut outcomes: Vec<_> = std::thread::scope(|scope| {
        let workers: Vec<_> = (0..cores).map(|_| scope.spawn(work)).collect();
        workers.into_iter().flat_map(|worker| worker.join().unwrap()).collect()
    });
    outcomes.sort_by_key(|(seed, _)| *seed);
    outcomes
}

#[test]
fn a_cluster_with_faults_ends_like_a_single_server_without() {
    let test = Test::new(|seed, reference| play(seed, &reference));
    // Eight consecutive seeds cover every kind of cluster.
    let default = if test_support::is_full_run() { 200 } else { 24 };
    let count = variable("FARAD_SEEDS").unwrap_or(if variable("FARAD_SEED").is_some() { 1 } else { default });
    let first = variable("FARAD_SEED").unwrap_or(0);
    let outcomes = run_all(&test, &Vec::from_iter(first..first + count));
    for (seed, outcome) in outcomes.iter().filter(|(_, outcome)| !outcome.has_passed || count == 1) {
        print(&format!("FARAD_SEED={seed}:\n{}", outcome.output));
    }
    let total = |time: fn(&Outcome) -> Duration| outcomes.iter().map(|(_, one)| time(one)).sum::<Duration>();
    let (virtual_time, real_time) = (total(|one| one.virtual_time), total(|one| one.real_time));
    print(&format!("{count} seeds took {virtual_time:.0?} of virtual time and {real_time:.1?} of real time"));
    let failed: Vec<u64> =
        outcomes.iter().filter(|(_, one)| !one.has_passed).map(|(seed, _)| *seed).collect();
    assert!(failed.is_empty(), "these seeds failed; FARAD_SEED repeats one: {failed:?}");
}

#[test]
fn a_seed_has_the_same_trace_in_every_run() {
    let test = Test::new(|seed, reference| play(seed, &reference));
    let seeds: Vec<u64> = (0..variable("FARAD_SEEDS").unwrap_or(4)).flat_map(|seed| [seed; 2]).collect();
    let outcomes = run_all(&test, &seeds);
    for [(seed, one), (_, other)] in outcomes.as_chunks().0 {
        assert_eq!(one.trace, other.trace, "seed {seed}:\n{}\n\nand then:\n{}", one.output, other.output);
    }
    assert_ne!(outcomes[0].1.trace, outcomes[2].1.trace);
}

/// Prints how much faster than real time the simulation is.
#[test]
fn a_cluster_under_light_load_runs_for_ten_minutes() {
    let test = Test::new(|_, _| {
        simulate(async {
            let story = scenes::open_with(3, store::Sync::Interval(Duration::from_secs(1)), None).await;
            story.define_tasks().await.unwrap();
            let client = story.members[0].client().unwrap();
            for number in 0..600 {
                writers::write(&client, 0, number).await.unwrap();
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
            story.check_receivers().await.unwrap();
        });
    });
    let Outcome { has_passed, output, virtual_time, real_time, .. } = test.run(1, "");
    assert!(has_passed, "{output}");
    print(&format!("{virtual_time:.0?} of virtual time took {real_time:.1?}"));
}
