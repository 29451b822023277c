//! A running scenario: a cluster under load, the steps that disturb it, and the checks at the end.

use crate::bulk;
use crate::catalogs;
use crate::cluster::Cluster;
use crate::failure::{Failure, IoContext, Outcome};
use crate::feeder::{Feeder, Journal};
use crate::http::{self, WriteLimits, WriteOutcome};
use crate::member::{NO_INFLUXDB, Plan};
use crate::oracle::{self, Reference, Totals, Verdict};
use crate::points::{DATABASE, HOSTS};
use crate::receiver::Receiver;
use crate::statistics::{Mark, Statistics};
use crate::tasks::BULK;
use crate::timeline::Timeline;
use crate::unkeyed;
use crate::wait;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// When set to 1, a missed goal fails the scenario.
pub const REQUIRE_GOALS: &str = "FARAD_REQUIRE_GOALS";

/// Longest time without an acknowledged write after a leader's sudden death.
pub const SUDDEN: Option<Duration> = Some(Duration::from_secs(1));

/// The same after a graceful stop.
pub const GRACEFUL: Option<Duration> = Some(Duration::from_millis(200));

/// Shards of every cluster here: more than members, few enough for a small machine.
pub const SHARDS: u32 = 4;

/// Longest wait for events to be delivered and points to be counted.
const WAIT_MAX: Duration = Duration::from_secs(45);

/// After so long without a delivery, no more are expected.
const QUIET: Duration = Duration::from_secs(2);

/// Time-outs of a single write.
const LIMITS: WriteLimits = WriteLimits { wanted: Duration::from_secs(2), response: Duration::from_secs(10) };

/// Name of the file in which a scenario leaves its statistics.
pub const STATISTICS_FILE: &str = "statistics.json";

/// The environment of a scenario.
#[derive(Clone, Debug)]
pub struct Stage {
    pub directory: PathBuf,
    pub kapacitord: PathBuf,
    pub timeline: Timeline,
}

impl Stage {
    pub fn plan(&self, members: usize) -> Plan {
        Plan {
            kapacitord: self.kapacitord.clone(),
            directory: self.directory.clone(),
            expect: members,
            shards: SHARDS,
            first: 11,
            config: NO_INFLUXDB.to_owned(),
            continues_without_quorum: false,
        }
    }
}

/// A cluster under load.
pub struct Run {
    pub cluster: Cluster,
    pub receiver: Receiver,
    feeder: Feeder,
    unkeyed: unkeyed::Writers,
    stage: Stage,
    marks: Vec<(Instant, String, Option<Duration>)>,
    crashes: Vec<Instant>,
}

impl Run {
    /// Starts so many members, defines the tasks, and begins to write to all members.
    pub fn start(stage: &Stage, members: usize) -> Outcome<Run> {
        Run::with(stage, Cluster::prepare(stage.plan(members)))
    }

    /// The same with members that are prepared but not started.
    pub fn with(stage: &Stage, mut cluster: Cluster) -> Outcome<Run> {
        cluster.start_all()?;
        stage.timeline.step(&format!("{} members run", cluster.running().len()));
        let receiver = Receiver::start(cluster.processes())?;
        oracle::define(&cluster, &receiver.url())?;

        // Every member must know the tasks before it may be written to: Kapacitor takes points that no
        // task wants.
        catalogs::equal(&cluster)?;

        let unkeyed = unkeyed::Writers::start(&cluster)?;
        let feeder = Feeder::start(cluster.targets());
        let mut run = Run {
            cluster,
            receiver,
            feeder,
            unkeyed,
            stage: stage.clone(),
            marks: Vec::new(),
            crashes: Vec::new(),
        };
        run.wait_for_writes(100)?;
        run.step("the tasks run, writes with and without keys are acknowledged");
        Ok(run)
    }

    pub fn step(&self, what: &str) {
        self.stage.timeline.step(what);
    }

    /// Directs all writers to these members.
    pub fn set_targets(&self, targets: Vec<SocketAddr>) {
        self.unkeyed.set_targets(targets.clone());
        self.feeder.set_targets(targets);
    }

    /// Waits until so many more writes are acknowledged, while no member ends by itself.
    pub fn wait_for_writes(&mut self, writes: usize) -> Outcome {
        let cluster = &mut self.cluster;
        self.feeder.wait_for_writes(writes, || cluster.check())
    }

    /// Injects a fault, or repairs it. The longest time without an acknowledged write is measured from here
    /// to the next one, and should be below the goal.
    pub fn act<T>(
        &mut self,
        what: &str,
        goal: Option<Duration>,
        action: impl FnOnce(&mut Cluster) -> Outcome<T>,
    ) -> Outcome<T> {
        self.step(what);
        self.marks.push((Instant::now(), what.to_owned(), goal));
        action(&mut self.cluster)
    }

    /// Like [`Run::act`], for a fault by which a member vanishes without handing over its receivers.
    pub fn crash<T>(
        &mut self,
        what: &str,
        goal: Option<Duration>,
        action: impl FnOnce(&mut Cluster) -> Outcome<T>,
    ) -> Outcome<T> {
        self.crashes.push(Instant::now());
        self.act(what, goal, action)
    }

    /// Defines one more task, for [`Run::write_bulk`].
    pub fn define_bulk(&self) -> Outcome {
        oracle::define_one(&self.cluster, &BULK.request(&self.receiver.url()))?;
        // Only the tasks: alerts keep changing while the feeder writes.
        catalogs::equal_tasks(&self.cluster)
    }

    /// Writes so many megabytes of other points to a member, or fewer when they are refused, and returns the
    /// number of acknowledged ones. No event depends on them, but the log must hold them.
    pub fn write_bulk(&mut self, who: usize, megabytes: u64) -> Outcome<u64> {
        let to = self.cluster.member(who)?.api();
        for number in 0..megabytes {
            let written = bulk::write(to, number);
            if !matches!(written, WriteOutcome::Acknowledged) {
                self.step(&format!("a megabyte of other points is not taken: {written:?}"));
                return Ok(number);
            }
        }
        Ok(megabytes)
    }

    /// Like [`Run::write_bulk`], but retries a write under its key while the member applies backpressure.
    pub fn write_all_bulk(&mut self, who: usize, megabytes: u64) -> Outcome {
        let to = self.cluster.member(who)?.api();
        (0..megabytes).try_for_each(|number| {
            wait::until(&format!("megabyte {number} to be accepted"), WAIT_MAX, || {
                match bulk::write(to, number) {
                    WriteOutcome::Acknowledged => Ok(()),
                    other => Err(format!("{other:?}")),
                }
            })
        })
    }

    /// Writes lines to the first member that accepts them. The key makes them count once.
    pub fn write(&self, key: &str, lines: &str) -> Result<(), String> {
        let path = format!("/kapacitor/v1/write?db={DATABASE}&rp=autogen");
        let mut why = "no member runs".to_owned();
        for member in self.cluster.running_members() {
            match http::write(member.api(), &path, key, lines, LIMITS) {
                WriteOutcome::Acknowledged => return Ok(()),
                other => why = format!("{other:?}"),
            }
        }
        Err(why)
    }

    /// Writes a line to one member, once.
    pub fn write_to(&self, to: SocketAddr, key: &str, line: &str) -> Result<(), String> {
        let path = format!("/kapacitor/v1/write?db={DATABASE}&rp=autogen");
        match http::write(to, &path, key, line, LIMITS) {
            WriteOutcome::Acknowledged => Ok(()),
            other => Err(format!("{other:?}")),
        }
    }

    /// The member that sent the last event of a task. Waits for one if there is none.
    pub fn topic_owner(&self, task: &str) -> Outcome<usize> {
        wait::until(&format!("a delivery of {task} to reveal its sender"), WAIT_MAX, || {
            self.receiver.last_sender(task).ok_or_else(|| "nothing came yet".to_owned())
        })
    }

    /// Checks only the points without keys, for scenarios that check their own events.
    pub fn verify_unkeyed(self) -> Outcome {
        self.unkeyed.finish()?.verify(&self.cluster, &self.stage.timeline)
    }

    /// Stops writing, and checks all events and counts. Members that do not run are not asked.
    pub fn verify(mut self) -> Outcome {
        self.cluster.check()?;
        self.cluster.wait_until_formed()?;
        self.step("the members are a whole cluster");

        let ended = Instant::now();
        let Run { cluster, receiver, feeder, unkeyed, stage, marks, crashes } = self;
        let journal = feeder.finish()?;
        let ledger = unkeyed.finish()?;
        let bodies = journal.acknowledged.len() as u64;

        stage.timeline.step(&format!(
            "writing ends: {} points acknowledged, {} writes in doubt, {} attempts that nobody took",
            bodies * HOSTS,
            journal.doubtful.values().sum::<u64>(),
            journal.unsent
        ));

        for (why, times) in &journal.doubts {
            stage.timeline.step(&format!("in doubt {times} times: {why}"));
        }

        let reference = oracle::reference(stage.kapacitord.clone(), &stage.directory, bodies)?;
        stage.timeline.step(&format!("one member alone makes {} events of them", reference.events.len()));
        let counted = settle(&cluster, &receiver, &reference);
        let partial = cluster.running_members().find_map(|member| Totals::fetch(member).ok());
        let totals = counted.as_ref().ok().cloned().or(partial).unwrap_or_default();
        let strict = cluster.running_members().count() > 1;

        log_deliveries(&stage, &receiver)?;
        let deliveries = oracle::without_corrections(receiver.deliveries(), &crashes);
        let verdict = oracle::compare(&reference, &deliveries, &totals, &journal, strict);

        let marks = measure(&marks, ended, &journal);
        let statistics = statistics(bodies, &journal, &verdict, marks);
        let text = statistics.to_json().to_string();
        std::fs::write(stage.directory.join(STATISTICS_FILE), text).trying("leave the statistics")?;
        print_statistics(&stage.timeline, &statistics, &verdict);

        counted?;
        conclude(&verdict, &statistics)?;
        ledger.verify(&cluster, &stage.timeline)?;
        catalogs::equal(&cluster)?;
        stage.timeline.step("all members' catalogs are equal");
        Ok(())
    }
}

/// A failed scenario keeps this file with the members' logs.
fn log_deliveries(stage: &Stage, receiver: &Receiver) -> Outcome {
    let lines = receiver.deliveries().into_iter().map(|delivery| {
        let what = format!("{} {} from {:?}\n", delivery.event["id"], delivery.key, delivery.from);
        stage.timeline.line(delivery.arrived, &what)
    });
    std::fs::write(stage.directory.join("deliveries.log"), lines.collect::<String>())
        .trying("log the deliveries")
}

/// Waits until everything that is expected has come, and then until nothing comes any more.
fn settle(cluster: &Cluster, receiver: &Receiver, reference: &Reference) -> Outcome<Totals> {
    let mut counted = None;
    for member in cluster.running_members() {
        let what = format!("{} to show that all acknowledged points are counted", member.name());
        let totals = wait::until(&what, WAIT_MAX, || {
            let totals = Totals::fetch(member)?;
            totals.reach(&reference.totals).map(|()| totals)
        })?;
        counted.get_or_insert(totals);
    }

    // The comparison reports missing events in more detail.
    let _ = wait::until("all events", WAIT_MAX, || {
        let deliveries = receiver.deliveries();
        if oracle::missing(reference, &deliveries).is_empty() { Ok(()) } else { Err("some".to_owned()) }
    });

    let mut count = receiver.count();
    let mut since = Instant::now();

    wait::until("deliveries to end", WAIT_MAX, || {
        let now = receiver.count();
        if now != count {
            count = now;
            since = Instant::now();
        }
        if since.elapsed() > QUIET { Ok(()) } else { Err(format!("{now} came")) }
    })?;
    counted.ok_or_else(|| Failure::broken("no member runs that could be asked"))
}

/// The gap after each mark.
fn measure(marks: &[(Instant, String, Option<Duration>)], ended: Instant, journal: &Journal) -> Vec<Mark> {
    let ends = marks.iter().skip(1).map(|(at, ..)| *at).chain([ended]);
    let mark = |((from, what, goal), to): (&(Instant, String, Option<Duration>), Instant)| Mark {
        what: what.clone(),
        gap: journal.longest_gap(*from, to),
        goal: *goal,
    };
    marks.iter().zip(ends).map(mark).collect()
}

fn statistics(bodies: u64, journal: &Journal, verdict: &Verdict, marks: Vec<Mark>) -> Statistics {
    Statistics {
        points: bodies * HOSTS,
        doubtful: journal.doubtful.values().sum(),
        duplicates: verdict.duplicates,
        excused: verdict.excused,
        events: verdict.events,
        repeats: verdict.repeats,
        marks,
    }
}

fn print_statistics(timeline: &Timeline, statistics: &Statistics, verdict: &Verdict) {
    timeline.step(&format!(
        "{} events came, {} repeated under their keys; {} points taken twice, {} differences from it; {} problems",
        statistics.events,
        statistics.repeats,
        statistics.duplicates,
        statistics.excused,
        verdict.problems.len()
    ));

    for mark in &statistics.marks {
        let goal = match mark.goal {
            Some(goal) => format!(" (goal {goal:?}{})", if mark.missed() { ", MISSED" } else { "" }),
            None => String::new(),
        };
        timeline.step(&format!("without progress {:.2} s{goal}: {}", mark.gap.as_secs_f64(), mark.what));
    }
}

fn conclude(verdict: &Verdict, statistics: &Statistics) -> Outcome {
    if !verdict.problems.is_empty() {
        let count = verdict.problems.len();
        return Err(Failure::broken(format!("{count} problems:\n    {}", verdict.summary())));
    }
    let required = std::env::var_os(REQUIRE_GOALS).is_some_and(|value| value == "1");
    match statistics.marks.iter().find(|mark| required && mark.missed()) {
        Some(mark) => Err(Failure::broken(format!("{:?} without progress after: {}", mark.gap, mark.what))),
        None => Ok(()),
    }
}
