//! One member of three loses both others. It reports the lost quorum, does not flood its log, and recovers.

use cluster_tests::cluster::Cluster;
use cluster_tests::failure::IoContext;
use cluster_tests::member::Member;
use cluster_tests::run::Stage;
use cluster_tests::{Failure, Outcome, unkeyed, wait};
use std::collections::BTreeMap;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// Longest wait until a loss or a return is noticed.
const NOTICED: Duration = Duration::from_secs(30);

/// Time that the member is alone. It is long enough for a line that repeats every second to stand out.
const ALONE: Duration = Duration::from_secs(25);

/// Times that one line may come in that time: immediately, and after 10 s.
const REPEATS_MAX: usize = 2;

/// The control group's leader loses its followers.
pub fn lost_by_leader(stage: &Stage) -> Outcome {
    left_alone(stage, Cluster::control_leader)
}

/// A follower, which keeps its leader until others would vote for it.
pub fn lost_by_follower(stage: &Stage) -> Outcome {
    left_alone(stage, Cluster::follower)
}

/// A member loses both others, which are killed, and gets them back.
fn left_alone(stage: &Stage, choose: fn(&Cluster) -> Outcome<usize>) -> Outcome {
    let mut cluster = Cluster::start(stage.plan(3))?;
    let writers = unkeyed::Writers::start(&cluster)?;
    let who = choose(&cluster)?;
    let others: Vec<usize> = cluster.running().into_iter().filter(|index| *index != who).collect();
    let names = others.iter().map(|index| Ok(cluster.member(*index)?.name())).collect::<Outcome<Vec<_>>>()?;
    let lines_before = repeated(cluster.member(who)?)?;

    others.iter().try_for_each(|index| cluster.kill9(*index))?;
    stage.timeline.step(&format!("SIGKILL to {}", names.join(" and ")));
    let begun = Instant::now();
    let member = cluster.member(who)?;

    wait::until("the member that is left to say what is missing", NOTICED, || {
        let health = member.request("GET", "/health", "")?;
        let problems = member.json("/kapacitor/v1/cluster")?["problems"].to_string();
        let status = problems.contains("1 of 3 voters is available, 2 are needed");
        let named = names.iter().all(|name| health.body.contains(name) && problems.contains(name));
        if health.status == 503 && status && named {
            Ok(())
        } else {
            Err(format!("{} {} {problems}", health.status, health.body))
        }
    })?;

    stage.timeline.step("/health is 503, and it names the quorum");
    wait::until("the member to be alone for a while", ALONE * 2, || match begun.elapsed() {
        passed if passed < ALONE => Err(format!("{passed:?} passed")),
        _ => Ok(()),
    })?;

    for (line, times) in repeated(member)? {
        let times = times - lines_before.get(&line).copied().unwrap_or_default();
        if times > REPEATS_MAX {
            return Err(Failure::broken(format!("{times} times in {ALONE:?}: {line}")));
        }
    }

    stage.timeline.step("its log does not repeat itself");
    let returned = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
    cluster.start_all()?;
    wait::until("the cluster to have a quorum again", NOTICED, || {
        for member in cluster.running_members() {
            let health = member.request("GET", "/health", "")?;
            if health.status != 200 {
                return Err(format!("{}: {}", member.name(), health.body));
            }

            let status = member.json("/kapacitor/v1/cluster")?;
            let mut returned_members = status["members"]
                .as_array()
                .into_iter()
                .flatten()
                .filter(|other| names.iter().any(|name| other["name"] == **name));

            if !returned_members
                .all(|other| other["since"].as_u64().is_some_and(|since| since + 1 >= returned))
            {
                return Err(format!(
                    "{} shows members that just came back as there for longer: {status}",
                    member.name()
                ));
            }
        }
        Ok(())
    })?;

    stage.timeline.step("everybody is back, and shown as there since then");
    writers.finish()?.verify(&cluster, &stage.timeline)
}

/// Counts each line of a member's log, without its time.
fn repeated(member: &Member) -> Outcome<BTreeMap<String, usize>> {
    let log = std::fs::read_to_string(member.log()).trying("read a member's log")?;
    let mut times = BTreeMap::new();
    for line in log.lines().filter_map(|line| Some(line.split_once(' ')?.1)) {
        let line = line.split(" repeated=").next().unwrap_or_default();
        *times.entry(line.to_owned()).or_default() += 1;
    }
    Ok(times)
}
