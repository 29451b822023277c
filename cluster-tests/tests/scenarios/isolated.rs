//! Members without quorum continue, notify in time, and backfill the points that they accepted. The final state is the
//! same as without the fault.

use cluster_tests::cluster::Cluster;
use cluster_tests::failure::IoContext;
use cluster_tests::member::Plan;
use cluster_tests::network::Network;
use cluster_tests::run::{Run, SUDDEN, Stage};
use cluster_tests::tasks::SIDE;
use cluster_tests::{Failure, Outcome, catalogs, oracle, wait};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// Longest time until writes are accepted and notifications sent.
const IN_TIME: Duration = Duration::from_secs(15);

/// Longest wait for members to rejoin and backfill.
const BACK: Duration = Duration::from_mins(1);

fn start(stage: &Stage, members: usize) -> Outcome<Run> {
    Run::with(stage, Cluster::prepare(Plan { continues_without_quorum: true, ..stage.plan(members) }))
}

/// Two of three members die, and return.
pub fn two_of_three_die(stage: &Stage) -> Outcome {
    let mut run = start(stage, 3)?;
    let who = run.cluster.follower()?;
    left_alone(&mut run, who, false)?;
    run.verify()
}

/// One of two workers dies. The other keeps quorum with the witness.
pub fn one_of_two_with_a_witness_dies(stage: &Stage) -> Outcome {
    let mut cluster = Cluster::prepare(stage.plan(3));
    cluster.member(2)?.set_role("witness");
    let mut run = Run::with(stage, cluster)?;
    for who in [0, 1] {
        run.crash("kill -9 of a member with a witness", SUDDEN, |cluster| cluster.kill9(who))?;
        run.wait_for_writes(100)?;
        run.act("it returns", None, |cluster| cluster.start_member(who))?;
        run.wait_for_writes(100)?;
    }

    let roles = run.cluster.roles()?;
    let witness = run.cluster.member(2)?.name();
    if roles.shards.iter().flatten().chain(&roles.control).any(|leader| *leader == witness) {
        return Err(Failure::broken(format!("the witness leads: {roles:?}")));
    }
    run.verify()
}

/// Two of three never come back. The third begins a new cluster, and others join it with new disks.
pub fn recovered(stage: &Stage) -> Outcome {
    let mut run = start(stage, 3)?;
    let refused = run.cluster.member(0)?.request("POST", "/kapacitor/v1/cluster/recover", "{}");
    let refused = refused.map_err(Failure::Broken)?;
    if refused.status != 400 {
        return Err(Failure::broken(format!(
            "a member that is not alone recovers: {} {}",
            refused.status, refused.body
        )));
    }

    run.crash("kill -9 of two members, which do not return", Some(IN_TIME), |cluster| {
        [1, 2].iter().try_for_each(|index| cluster.kill9(*index))
    })?;
    run.wait_for_writes(100)?;

    run.act("the third begins a new cluster", None, |cluster| {
        let member = cluster.member(0)?;
        wait::until("the member to recover", BACK, || {
            match member.request("POST", "/kapacitor/v1/cluster/recover", "{}")? {
                response if response.status == 204 => Ok(()),
                response => Err(response.body),
            }
        })
    })?;

    run.wait_for_writes(100)?;
    run.act("the others come with empty disks", None, |cluster| {
        for index in [1, 2] {
            let data = cluster.member(index)?.data();
            std::fs::remove_dir_all(data).trying("empty a data directory")?;
            cluster.start_member(index)?;
        }
        Ok(())
    })?;

    run.wait_for_writes(200)?;
    run.verify()
}

/// Either member of a pair dies, and returns. The second time the one that is left dies, too.
pub fn either_of_a_pair_dies(stage: &Stage) -> Outcome {
    let mut run = start(stage, 2)?;
    for who in [0, 1] {
        left_alone(&mut run, who, who == 1)?;
    }
    run.verify()
}

/// All members but one die, and return after a while. With `dies` that one is killed before they do.
fn left_alone(run: &mut Run, who: usize, dies: bool) -> Outcome {
    let others: Vec<usize> = run.cluster.running().into_iter().filter(|index| *index != who).collect();
    let name = run.cluster.member(who)?.name();
    run.crash(&format!("kill -9 of all but {name}"), Some(IN_TIME), |cluster| {
        others.iter().try_for_each(|index| cluster.kill9(*index))
    })?;
    run.wait_for_writes(200)?;
    run.step("the member that is left takes points");

    // The others hold writes for only ten seconds. On a slow machine, theirs would then overtake the backfill.
    run.set_targets(run.cluster.targets());

    if dies {
        run.crash("kill -9 of the last one, which restarts immediately", None, |cluster| {
            cluster.kill9(who)?;
            cluster.launch(who)
        })?;
    }

    run.act("the others return", None, |cluster| others.iter().try_for_each(|index| cluster.launch(*index)))?;
    run.wait_for_writes(100)?;
    brought(run, who)?;

    run.set_targets(run.cluster.targets());
    run.wait_for_writes(100)
}

/// The status reports what the member has backfilled.
fn brought(run: &mut Run, who: usize) -> Outcome {
    let member = run.cluster.member(who)?;
    wait::until("the points to be with the others", BACK, || {
        let problems = member.json("/kapacitor/v1/cluster")?["problems"].to_string();
        let has_rejoined = problems.contains(" was isolated ") && !problems.contains(" has been isolated ");
        if has_rejoined { Ok(()) } else { Err(problems) }
    })
}

/// Two members do not reach each other, and both get points and find alerts.
pub fn data_on_both_sides(stage: &Stage) -> Outcome {
    let network = Network::open()?;
    let mut run = start(stage, 2)?;
    oracle::define_one(&run.cluster, &SIDE.request(&run.receiver.url()))?;
    catalogs::equal_tasks(&run.cluster)?;

    let members = run.cluster.targets();
    run.set_targets(vec![members[0]]);
    let side = Side { to: members[1], points: 0 };
    let mut side = side.level(&run, 1)?;
    let first_ip = run.cluster.member(0)?.ip();
    let second_ip = run.cluster.member(1)?.ip();
    run.crash("the members do not reach each other", Some(IN_TIME), |_| network.cut(first_ip, second_ip))?;

    let begun = Instant::now();
    side = side.level(&run, 99)?;
    wait_for_notifications(&run, &["CRITICAL"])?;
    run.step(&format!("an alert of one side is delivered after {:.1} s", begun.elapsed().as_secs_f64()));

    if begun.elapsed() > IN_TIME {
        return Err(Failure::broken(format!("an alert was delivered after {:?}", begun.elapsed())));
    }

    run.wait_for_writes(200)?;
    side = side.level(&run, 1)?;
    run.act("they reach each other again", None, |_| network.heal())?;
    for who in [0, 1] {
        brought(&mut run, who)?;
    }

    side = side.level(&run, 99)?;
    wait_for_notifications(&run, &["CRITICAL", "OK", "CRITICAL"])?;
    let count =
        format!("\"n\"],\"values\":[[\"2023-11-14T22:13:{:02}Z\",{}]]", 20 + side.points, side.points);
    let member = run.cluster.member(0)?;
    wait::until("all points of the other side to be counted", BACK, || {
        let response = member.request("GET", "/kapacitor/v1/tasks/side/counts", "")?.body;
        if response.replace(['\n', ' '], "").contains(&count) { Ok(()) } else { Err(response) }
    })?;
    run.set_targets(members);
    run.receiver.forget(SIDE.id);
    run.verify()
}

/// A separate writer to one member.
struct Side {
    to: std::net::SocketAddr,
    points: u64,
}

impl Side {
    /// Writes some points with a value, each until it is accepted.
    fn level(mut self, run: &Run, value: u64) -> Outcome<Side> {
        (0..3).try_for_each(|_| self.write(run, value))?;
        Ok(self)
    }

    fn write(&mut self, run: &Run, value: u64) -> Outcome {
        self.points += 1;
        let line = format!("side,host=a v={value} {}000000000\n", 1_700_000_000 + self.points);
        let key = format!("side-{}", self.points);
        wait::until("a point to be accepted", IN_TIME * 2, || run.write_to(self.to, &key, &line))
    }
}

/// Waits for these levels, each under its own key.
fn wait_for_notifications(run: &Run, levels: &[&str]) -> Outcome {
    wait::until("the alerts of one side", BACK, || {
        let mut keys = BTreeSet::new();
        let deliveries = run.receiver.deliveries();
        let of_side = deliveries.iter().filter(|delivery| delivery.task == SIDE.id);
        let found: Vec<&str> = of_side
            .filter(|delivery| keys.insert(&delivery.key))
            .filter_map(|delivery| delivery.event["level"].as_str())
            .collect();
        if found == levels { Ok(()) } else { Err(format!("{found:?}")) }
    })
}
