//! Members that cannot reach each other. Writers and the receiver reach everybody.

use cluster_tests::failure::IoContext;
use cluster_tests::network::Network;
use cluster_tests::run::{Run, Stage};
use cluster_tests::{Failure, Outcome, wait};
use std::net::UdpSocket;
use std::time::Duration;

/// Longest wait until a member is missed.
const MISSED: Duration = Duration::from_secs(30);

/// The goal for the pause in writes while a relay is found.
const RELAYED: Option<Duration> = Some(Duration::from_secs(5));

/// The rules themselves: packets are lost only where they are cut.
pub fn rules(stage: &Stage) -> Outcome {
    let network = Network::open()?;
    let plan = stage.plan(3);
    let sockets = (0..3).map(|index| UdpSocket::bind((plan.ip(index), 9090))).collect::<Result<Vec<_>, _>>();
    let sockets = sockets.trying("bind three addresses")?;

    let arrives = |from: usize, to: usize| -> Outcome<bool> {
        let sender = &sockets[from];
        let receiver = &sockets[to];
        receiver.set_read_timeout(Some(Duration::from_millis(200))).trying("set a limit")?;
        sender.send_to(b"x", (plan.ip(to), 9090)).trying("send a datagram")?;
        Ok(receiver.recv(&mut [0; 8]).is_ok())
    };

    let expect = |what: &str, expected: [bool; 3]| -> Outcome {
        let found = [arrives(0, 1)?, arrives(1, 0)?, arrives(0, 2)?];
        stage.timeline.step(&format!("{what}: {found:?}"));
        if found == expected { Ok(()) } else { Err(Failure::broken(format!("{expected:?} was expected"))) }
    };
    expect("everybody reaches everybody", [true; 3])?;
    network.cut(plan.ip(0), plan.ip(1))?;
    expect("the first two are cut", [false, false, true])?;
    network.heal()?;
    network.cut_one_way(plan.ip(0), (plan.ip(1), 9091).into())?;
    expect("the first cannot call the second", [false, true, true])?;
    network.heal()?;
    expect("everybody reaches everybody again", [true; 3])
}

/// The control group's leader is cut off from both others.
pub fn leader(stage: &Stage) -> Outcome {
    let network = Network::open()?;
    let mut run = Run::start(stage, 3)?;
    let who = run.cluster.control_leader()?;
    let name = run.cluster.member(who)?.name();
    let ip = run.cluster.member(who)?.ip();
    run.crash(&format!("the control group's leader, {name}, is cut off"), None, |cluster| {
        others(cluster.running(), who).try_for_each(|other| network.cut(ip, cluster.member(other)?.ip()))
    })?;
    run.wait_for_writes(100)?;

    wait::until("the others to have another leader", MISSED, || {
        for other in others(run.cluster.running(), who) {
            let roles = run.cluster.seen_by(other)?;
            if roles.control.is_none_or(|leader| leader == name) {
                return Err("it still leads".to_owned());
            }
        }
        Ok(())
    })?;

    run.step("the others have another leader");
    run.wait_for_writes(50)?;
    run.act("everybody reaches everybody again", None, |_| network.heal())?;
    run.wait_for_writes(100)?;
    run.verify()
}

/// The link between the control group's leader and a follower fails, while the third member reaches both.
pub fn two_of_three(stage: &Stage) -> Outcome {
    broken_link(stage, |leader, followers| [leader, followers[0]])
}

/// The link between the control group's followers fails.
pub fn followers(stage: &Stage) -> Outcome {
    broken_link(stage, |_, followers| [followers[0], followers[1]])
}

fn broken_link(stage: &Stage, choose: fn(usize, &[usize]) -> [usize; 2]) -> Outcome {
    let network = Network::open()?;
    let mut run = Run::start(stage, 3)?;
    let leader = run.cluster.control_leader()?;
    let [first, second] = choose(leader, &Vec::from_iter(others(run.cluster.running(), leader)));
    let first_ip = run.cluster.member(first)?.ip();
    let second_ip = run.cluster.member(second)?.ip();
    run.crash(&format!("{first_ip} and {second_ip} do not reach each other"), RELAYED, |_| {
        network.cut(first_ip, second_ip)
    })?;

    for target in run.cluster.targets() {
        run.set_targets(vec![target]);
        run.wait_for_writes(60)?;
    }

    run.set_targets(run.cluster.targets());
    wait::until("every member to be healthy, and to name the link", MISSED, || {
        run.cluster.running_members().try_for_each(|member| {
            let health = member.json("/health")?;
            let status = member.json("/kapacitor/v1/cluster")?;
            let is_named = status["problems"].to_string().contains("relays their traffic");
            if health["status"] == "pass" && is_named {
                Ok(())
            } else {
                Err(format!("{health} {}", status["problems"]))
            }
        })
    })?;

    run.act("everybody reaches everybody again", None, |_| network.heal())?;
    run.wait_for_writes(100)?;
    run.verify()
}

/// The leader can be called, but cannot call.
pub fn one_way(stage: &Stage) -> Outcome {
    let network = Network::open()?;
    let mut run = Run::start(stage, 3)?;
    let who = run.cluster.control_leader()?;
    let name = run.cluster.member(who)?.name();
    let ip = run.cluster.member(who)?.ip();
    run.crash(&format!("the control group's leader, {name}, cannot call anybody"), None, |cluster| {
        others(cluster.running(), who)
            .try_for_each(|other| network.cut_one_way(ip, cluster.member(other)?.rpc()))
    })?;
    run.wait_for_writes(200)?;
    run.act("everybody reaches everybody again", None, |_| network.heal())?;
    run.wait_for_writes(100)?;
    run.verify()
}

fn others(all: Vec<usize>, but: usize) -> impl Iterator<Item = usize> {
    all.into_iter().filter(move |index| *index != but)
}
