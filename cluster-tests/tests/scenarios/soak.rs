//! Random storms of alerts and faults, for as long as one likes: `make soak`,
//! `FARAD_SEED=7 FARAD_MINUTES=60 make soak`. Many groups are summed up meanwhile, so that checkpoints are
//! large. After each fault every sum must be exact, every kind of receiver must have the true levels, and no
//! member may have grown without bound. With an odd seed, members continue without quorum, and the majority is killed in
//! place of the faults that would spread the writes over two sides.

use crate::receivers::Receivers;
use cluster_tests::cluster::Cluster;
use cluster_tests::member::{Member, Plan};
use cluster_tests::network::Network;
use cluster_tests::random::Random;
use cluster_tests::run::{Run, Stage};
use cluster_tests::sums::{self, Sums};
use cluster_tests::{Failure, Outcome};
use std::time::{Duration, Instant};

/// The default of `FARAD_MINUTES`.
const MINUTES: u64 = 10;

/// Most alerts of a storm: what a small machine brings to the control group in half a minute.
const ALERTS_MAX: u64 = 120_000;

/// Megabytes of memory and of disk that no member may exceed.
const MEGABYTES_MAX: (u64, u64) = (2_000, 3_000);

/// A fault that is over when it returns.
type Fault = fn(&mut Run, usize, Option<&Network>) -> Outcome;

const FAULTS: [(&str, Fault); 6] = [
    ("kill -9", kill),
    ("SIGTERM", stop),
    ("SIGSTOP", pause),
    ("cut off", cut),
    ("cannot call", cut_one_way),
    ("kill -9 of all", kill_all),
];

fn number(name: &str, otherwise: u64) -> Outcome<u64> {
    match std::env::var(name) {
        Err(_) => Ok(otherwise),
        Ok(text) => text.parse().map_err(|_| Failure::broken(format!("{name}={text:?} is no number"))),
    }
}

/// The requested time, and the time that the checks at the end need.
pub fn deadline() -> Duration {
    let minutes = number("FARAD_MINUTES", MINUTES).unwrap_or(MINUTES);
    Duration::from_secs(60 * (minutes + 10 + minutes / 5))
}

/// Injects faults that follow from the seed.
pub fn soak(stage: &Stage) -> Outcome {
    let clock = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
    let seed = number("FARAD_SEED", clock.as_secs())?;
    let time = Duration::from_secs(60 * number("FARAD_MINUTES", MINUTES)?);
    stage.timeline.step(&format!("FARAD_SEED={seed} repeats these faults in this order"));

    let network = Network::open();
    if let Err(failure) = &network {
        stage.timeline.step(&format!("without faults of the network: {failure}"));
    }

    let plan = Plan { continues_without_quorum: seed % 2 == 1, ..stage.plan(3) };
    let isolates = plan.continues_without_quorum;
    let mut random = Random::new(seed);
    let mut run = Run::with(stage, Cluster::prepare(plan))?;
    let sums = Sums::start(&run)?;

    // A generator of its own, so that a seed's faults do not depend on the levels.
    let mut receivers = Receivers::start(&run)?;
    let mut levels = Random::new(!seed);
    let begun = Instant::now();
    for round in 0.. {
        if begun.elapsed() > time {
            break;
        }

        let who = random.below(3) as usize;
        let alerts = random.below(2) * random.below(ALERTS_MAX);
        let checkpointed = random.below(2) == 0;
        let (name, fault) = FAULTS[random.below(FAULTS.len() as u64) as usize];
        let writes = 20 + random.below(200) as usize;
        let kills_majority = isolates && matches!(name, "SIGSTOP" | "cut off" | "cannot call");
        let name = if kills_majority { "kill -9 of all but" } else { name };

        if network.is_err() && matches!(name, "cut off" | "cannot call") {
            continue;
        }

        if alerts > 0 {
            run.step(&format!("{alerts} alerts in one burst"));
            sums::storm(&run, round, alerts)?;
        }

        if checkpointed {
            // The fault then leaves a new checkpoint and little log after it.
            sums::checkpointed(&run.cluster)?;
        }

        // The fault meets notifications in flight, open groups and running escalation timers.
        receivers.change(&run, &mut levels)?;
        receivers.change(&run, &mut levels)?;

        let member = run.cluster.member(who)?.name();
        run.crash(&format!("{name}: {member}"), None, |_| Ok(()))?;
        if kills_majority {
            let others = || (0..3).filter(|other| *other != who);
            others().try_for_each(|other| run.cluster.kill9(other))?;
            receivers.change(&run, &mut levels)?;
            receivers.check()?;
            receivers.change(&run, &mut levels)?;
            others().try_for_each(|other| run.cluster.launch(other))?;
        } else {
            fault(&mut run, who, network.as_ref().ok())?;
        }

        run.cluster.wait_until_formed()?;
        run.wait_for_writes(writes)?;
        let points = sums.check(&run.cluster)?;
        receivers.check()?;
        run.step(&format!("{} sums hold {points} points, each once; {}", sums::GROUPS, bounded(&run)?));
    }

    sums::checkpointed(&run.cluster)?;
    drop(sums);
    run.verify()
}

/// The memory and disk that the members take. Fails when it is too much.
fn bounded(run: &Run) -> Outcome<String> {
    let taken: Vec<(u64, u64)> = run.cluster.running_members().map(Member::megabytes).collect();
    let usage = format!("the members take {taken:?} MB of memory and disk");
    if taken.iter().all(|(memory, disk)| *memory <= MEGABYTES_MAX.0 && *disk <= MEGABYTES_MAX.1) {
        Ok(usage)
    } else {
        Err(Failure::broken(format!("{usage}; {MEGABYTES_MAX:?} is allowed")))
    }
}

fn kill(run: &mut Run, who: usize, _: Option<&Network>) -> Outcome {
    run.cluster.kill9(who)?;
    run.wait_for_writes(40)?;
    run.cluster.start_member(who)
}

fn stop(run: &mut Run, who: usize, _: Option<&Network>) -> Outcome {
    run.cluster.shut_down(who)?;
    run.wait_for_writes(40)?;
    run.cluster.start_member(who)
}

fn pause(run: &mut Run, who: usize, _: Option<&Network>) -> Outcome {
    run.cluster.member(who)?.stop()?;
    let went_on = run.wait_for_writes(60);
    run.cluster.member(who)?.resume()?;
    went_on
}

fn cut(run: &mut Run, who: usize, network: Option<&Network>) -> Outcome {
    let Some(network) = network else { return Ok(()) };
    let ip = run.cluster.member(who)?.ip();
    for other in run.cluster.running().into_iter().filter(|other| *other != who) {
        network.cut(ip, run.cluster.member(other)?.ip())?;
    }
    run.wait_for_writes(60)?;
    network.heal()
}

fn cut_one_way(run: &mut Run, who: usize, network: Option<&Network>) -> Outcome {
    let Some(network) = network else { return Ok(()) };
    let ip = run.cluster.member(who)?.ip();
    for other in run.cluster.running().into_iter().filter(|other| *other != who) {
        network.cut_one_way(ip, run.cluster.member(other)?.rpc())?;
    }
    run.wait_for_writes(60)?;
    network.heal()
}

fn kill_all(run: &mut Run, _: usize, _: Option<&Network>) -> Outcome {
    run.cluster.running().into_iter().try_for_each(|who| run.cluster.kill9(who))?;
    run.cluster.start_all()
}
