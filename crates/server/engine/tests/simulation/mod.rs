//! Clusters of whole members under faults that are drawn from a seed, while points are written and alerts are sent. The
//! production code runs in the crate `simulator`, so a seed also fixes the order of threads, timers and messages.
//!
//! # Use
//!
//! `FARAD_SEED=17` runs one seed and prints its timeline. `FARAD_SEEDS=5000` runs so many from there.
//! `FARAD_LOG=member=debug,openraft=info` adds the members' logs. A seed repeats only in the same build.
//!
//! # Faults and operations
//!
//! * Members are killed, stall, join, are removed, restart with an empty disk, and transfer leadership. Their clocks jump.
//! * Links are slow, or fail in one direction or both. Receivers respond with errors, or one member cannot reach them.
//! * Disks are slow or full, flushes hang, some reads fail, and a checkpoint file is damaged.
//! * One member, several or all lose power, and with it what was not flushed from the log and from RocksDB. No acknowledged point
//!   may be missing.
//! * Operators edit tasks, handlers and a routing tree with inhibition and time intervals. They silence and acknowledge alerts.
//! * Every fourth seed is a single server. In every fourth, members without quorum continue in isolation. In every eighth,
//!   writers also send to isolated members at random; points then lose their order, which shifts later windows and events.
//!   A member that has points from an isolation is neither removed nor given an empty disk.
//!
//! # Checks
//!
//! * **Safety:** counts, windows and events equal those of a single server without faults, all catalogs are equal, and every
//!   kind of receiver has each alert's level. [`excuses`] has the accepted differences, each with its limit in the manual.
//! * **Duplicates** of these events are bounded by what was in flight at each fault ([`duplicates`]).
//! * **The five properties of notifications**, at each notification and each tick ([`pager`]).
//! * **Writes without keys**, which pass through group commit: acknowledged ≤ counted ≤ attempted ([`unkeyed`]).
//! * **Coverage:** a run prints how often it reached each fault and path, and used each excuse of the checks ([`coverage`]). With
//!   16 seeds or more it fails if a fault or path was never reached.
//! * **Health:** in every fourth run the last faults stay for a while, and a member that has had no warning for 5 seconds
//!   accepts a write. A disk is replaced as soon as `can-stop` allows it.
//! * **Liveness:** within 30 seconds after the last fault, every member accepts writes and none is isolated.
//!
//! Not simulated: torn or reordered disk writes; batch tasks, agents and `kapacitorLoopback`;
//! gossip and TLS, which [`network`] replaces.
//!
//! # Planted faults
//!
//! The checks are meant to find each of these bugs:
//!
//! * A checkpoint is saved before its events are published.
//! * On a single server, a checkpoint is on disk before the entries that led to it.
//! * One checkpoint in eight lacks the states of the nodes.
//! * A write is acknowledged before it is flushed.
//! * A write is acknowledged before it is committed.
//! * A member that leaves keeps its shards.
//!
//! [`scenes`] has faults in a fixed order, which seeds rarely meet. [`isolation`] has those that concern notifications,
//! and [`health`] those that concern availability.

mod backup;
mod batching;
mod conversion;
mod cost;
mod coverage;
mod damage;
mod deadman;
mod divergence;
mod duplicates;
mod duties;
mod egress;
mod ending;
mod eviction;
mod excuses;
mod freshness;
mod hardware;
mod health;
mod isolation;
mod log;
mod member;
mod network;
mod on_call;
mod operations;
mod oracle;
mod overtaken;
mod pager;
mod points;
mod posts;
mod power;
mod rejoins;
mod relays;
mod removal;
mod renewals;
mod reports;
mod scenes;
mod setup;
mod sink;
mod skew;
mod stage;
mod story;
mod summaries;
mod traffic;
mod unkeyed;
mod views;
mod writers;

use coverage::Coverage;
use oracle::Reference;
use simulator::{Outcome, Test};
use std::io::Write;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;
use story::Story;
use test_support::chance::Chance;
use tracing_subscriber::{filter::Targets, fmt, prelude::*};

/// Eight consecutive seeds cover every kind of cluster.
const KINDS: u64 = 8;

/// A run of at least this many seeds must reach every fault and path.
const SEEDS_DEFAULT: u64 = 2 * KINDS;

/// Such a run continues up to this many seeds for that, because every change of the code changes what a seed does.
const SEEDS_FULL: u64 = 100;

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
    let log = std::env::var("FARAD_LOG").ok().map(|filter| {
        // `EnvFilter` creates hash tables, which would change the random numbers of the run.
        let filter: Targets = filter.parse().expect("FARAD_LOG lists targets and levels");
        let format = fmt::layer().with_timer(fmt::time::uptime()).with_ansi(false).with_thread_names(true);
        format.with_writer(std::io::stderr).with_filter(filter)
    });

    // A global filter disables the libraries' spans at no cost.
    let only_coverage = log.is_none().then(coverage::targets);
    tracing_subscriber::registry().with(coverage::layer()).with(log).with(only_coverage).init();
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
            story.note_arrivals();
            story.note_groups().await;
        }

        print(&story.log.text());
        print(&coverage::line());
        assert!(wrong.is_empty(), "{}", wrong.join("\n    "));
        story.close().await;
    });
}

/// Runs seeds on all cores.
fn run_all(test: &Test, seeds: &[u64]) -> Vec<(u64, Outcome)> {
    let reference = block_on(Reference::new()).encode();
    let next = AtomicUsize::new(0);
    let work = || {
        let mut outcomes = Vec::new();
        while let Some(&seed) = seeds.get(next.fetch_add(1, Relaxed)) {
            let outcome = test.run(seed, &reference);
            // A long run can be interrupted, and its failures can be examined while it continues.
            if !outcome.has_passed {
                print(&format!("\nseed {seed} has failed"));
            }
            outcomes.push((seed, outcome));
        }
        outcomes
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
    let default = if test_support::is_full_run() { SEEDS_FULL } else { SEEDS_DEFAULT };
    let mut count =
        variable("FARAD_SEEDS").unwrap_or(if variable("FARAD_SEED").is_some() { 1 } else { default });
    let first = variable("FARAD_SEED").unwrap_or(0);
    let mut outcomes = run_all(&test, &Vec::from_iter(first..first + count));
    let coverage =
        |outcomes: &[(u64, Outcome)]| Coverage::of(outcomes.iter().map(|(_, outcome)| &*outcome.output));

    while (SEEDS_DEFAULT..SEEDS_FULL).contains(&count) && !coverage(&outcomes).unreached().is_empty() {
        outcomes.extend(run_all(&test, &Vec::from_iter(first + count..first + count + KINDS)));
        count += KINDS;
    }

    for (seed, outcome) in outcomes.iter().filter(|(_, outcome)| !outcome.has_passed || count == 1) {
        print(&format!("FARAD_SEED={seed}:\n{}", outcome.output));
    }

    let coverage = coverage(&outcomes);
    print(&coverage.table());
    let total =
        |time: fn(&Outcome) -> Duration| outcomes.iter().map(|(_, outcome)| time(outcome)).sum::<Duration>();
    let virtual_time = total(|outcome| outcome.virtual_time);
    let real_time = total(|outcome| outcome.real_time);
    print(&format!("{count} seeds took {virtual_time:.0?} of virtual time and {real_time:.1?} of real time"));

    let failed: Vec<u64> =
        outcomes.iter().filter(|(_, outcome)| !outcome.has_passed).map(|(seed, _)| *seed).collect();
    assert!(failed.is_empty(), "these seeds failed; FARAD_SEED repeats one: {failed:?}");

    let unreached = coverage.unreached();
    assert!(count < SEEDS_DEFAULT || unreached.is_empty(), "no seed has reached {unreached:?}");
}

#[test]
fn a_seed_has_the_same_trace_in_every_run() {
    let test = Test::new(|seed, reference| play(seed, &reference));
    let seeds: Vec<u64> = (0..variable("FARAD_SEEDS").unwrap_or(4)).flat_map(|seed| [seed; 2]).collect();
    let outcomes = run_all(&test, &seeds);
    for [(seed, outcome), (_, other)] in outcomes.as_chunks().0 {
        assert_eq!(
            outcome.trace, other.trace,
            "seed {seed}:\n{}\n\nand then:\n{}",
            outcome.output, other.output
        );
    }
    assert_ne!(outcomes[0].1.trace, outcomes[2].1.trace);
}

/// Three members take a write each second. Prints how much faster than real time that runs.
#[test]
#[ignore = "a benchmark"]
fn light_load() {
    let test = Test::new(|_, _| {
        simulate(async {
            let mut cluster = scenes::cluster(3, None);
            cluster.checkpoint_interval = Duration::from_secs(10);
            let story = Story::open(cluster, Chance::new(1), Chance::new(2)).await.unwrap();
            story.define_tasks().await.unwrap();

            let client = story.members[0].client().unwrap();
            for number in 0..300 {
                writers::write(&client, 0, number).await.unwrap();
                tokio::time::sleep(Duration::from_secs(1)).await;
            }

            test_support::until_async("all notifications", async || story.check_receivers().await).await;
            story.close().await;
        });
    });
    let Outcome { has_passed, output, virtual_time, real_time, .. } = test.run(1, "");
    assert!(has_passed, "{output}");
    print(&format!("{virtual_time:.0?} of virtual time took {real_time:.1?}"));
}
