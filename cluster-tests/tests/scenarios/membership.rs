//! Members that join, leave, or lose their data.

use cluster_tests::cluster::Cluster;
use cluster_tests::member::Member;
use cluster_tests::run::{Run, Stage};
use cluster_tests::{Failure, Outcome, http, wait};
use std::time::Duration;

/// Longest wait until a change of members has come through.
const CHANGE: Duration = Duration::from_mins(1);

/// A member loses its disk and comes back as a new one.
pub fn wipe(stage: &Stage) -> Outcome {
    let mut run = Run::start(stage, 3)?;
    let who = run.cluster.shard_leader()?;
    let name = run.cluster.member(who)?.name();
    let id = |cluster: &Cluster| -> Outcome<Option<String>> {
        Ok(cluster.roles()?.member(&name).map(|member| member.id.clone()))
    };
    let before = id(&run.cluster)?;

    run.crash(&format!("kill -9 of {name}, and its disk is lost"), None, |cluster| {
        cluster.kill9(who)?;
        cluster.member(who)?.wipe()
    })?;
    run.wait_for_writes(100)?;
    run.act(&format!("{name} comes back with nothing"), None, |cluster| cluster.start_member(who))?;

    wait::until("it to be accepted as another member", CHANGE, || {
        let roles = run.cluster.roles().map_err(|failure| failure.to_string())?;
        match roles.member(&name) {
            Some(member) if Some(&member.id) == before.as_ref() => Err("it has its old id".to_owned()),
            Some(member) if member.status == "alive" && member.replicas > 0 => Ok(()),
            _ => Err(roles.list()),
        }
    })?;

    run.step("it is taken in as another member, and keeps shards");
    run.wait_for_writes(100)?;
    run.verify()
}

/// All members are replaced by empty ones, each as soon as `/ready` of the last one is 200.
pub fn replaced_when_ready(stage: &Stage) -> Outcome {
    replace_in_turn(stage, |member| member.json("/ready").map(drop))
}

/// The same, paced by the status of the cluster.
pub fn replaced_when_healthy(stage: &Stage) -> Outcome {
    replace_in_turn(stage, |member| match member.json("/kapacitor/v1/cluster")? {
        status if status["healthy"] == true => Ok(()),
        status => Err(status["problems"].to_string()),
    })
}

fn replace_in_turn(stage: &Stage, gate: fn(&Member) -> Result<(), String>) -> Outcome {
    let mut run = Run::start(stage, 3)?;
    run.define_bulk()?;
    run.write_bulk(0, 10)?;
    for who in 0..3 {
        let name = run.cluster.member(who)?.name();
        run.act(&format!("{name} is replaced by an empty member"), None, |cluster| {
            cluster.shut_down(who)?;
            cluster.member(who)?.wipe()?;
            cluster.start_member(who)?;
            let member = cluster.member(who)?;
            wait::until("the replacement to report that it is complete", CHANGE, || gate(member))
        })?;
    }

    run.wait_for_writes(100)?;
    run.verify()
}

/// From three to five, and back to three, of which one is new.
pub fn grow_and_shrink(stage: &Stage) -> Outcome {
    let mut run = Run::start(stage, 3)?;
    for _ in 0..2 {
        let who = run.cluster.add();
        let name = run.cluster.member(who)?.name();
        run.act(&format!("{name} joins"), None, |cluster| cluster.start_member(who))?;
        wait::until("it to keep shards", CHANGE, || {
            let roles = run.cluster.roles().map_err(|failure| failure.to_string())?;
            match roles.member(&name) {
                Some(member) if member.status == "alive" && member.replicas > 0 => Ok(()),
                _ => Err(roles.list()),
            }
        })?;

        run.set_targets(run.cluster.targets());
        run.wait_for_writes(100)?;
    }

    run.cluster.wait_until_formed()?;
    run.step("five members are a whole cluster");
    for who in [run.cluster.control_leader()?, 3] {
        let name = run.cluster.member(who)?.name();
        let left = run.cluster.targets().into_iter().filter(|target| target.ip().to_string() != name);
        run.set_targets(left.collect());
        run.act(&format!("{name} is removed"), None, |cluster| {
            remove(cluster, who)?;
            // A removed member ends by itself, with any exit status.
            cluster.member(who)?.ends_by_itself().map(drop)
        })?;

        run.step(&format!("{name} has ended"));
        run.wait_for_writes(50)?;
    }
    run.verify()
}

/// A member dies while it copies its shards, and is removed. No shard may keep waiting for it.
pub fn removed_while_it_copies(stage: &Stage) -> Outcome {
    let mut run = Run::start(stage, 3)?;
    run.define_bulk()?;
    run.write_bulk(0, 40)?;

    let who = run.cluster.add();
    let name = run.cluster.member(who)?.name();
    run.crash(&format!("{name} joins, and dies while it copies"), None, |cluster| {
        cluster.launch(who)?;
        wait::until("it to copy a shard", CHANGE, || {
            let kept = cluster.seen_by(0)?.member(&name).is_some_and(|member| member.replicas > 0);
            if kept || learners(cluster)? > 0 { Ok(()) } else { Err("it does not yet".to_owned()) }
        })?;
        cluster.kill9(who)
    })?;

    run.act(&format!("{name} is removed"), None, |cluster| remove(cluster, who))?;
    wait::until("no shard to wait for it", CHANGE, || match learners(&run.cluster)? {
        0 => Ok(()),
        waiting => Err(format!("{waiting} do")),
    })?;
    run.wait_for_writes(100)?;
    run.verify()
}

/// Shards with members that have no vote yet.
fn learners(cluster: &Cluster) -> Result<usize, String> {
    let status = cluster.running_members().next().ok_or("nobody runs")?.json("/kapacitor/v1/cluster")?;
    let shards = status["shards"].as_array().ok_or("no shards")?;
    let has_learners =
        |group: &serde_json::Value| group["learners"].as_array().is_some_and(|all| !all.is_empty());
    Ok(shards.iter().filter(|shard| has_learners(&shard["group"])).count())
}

/// Asks another member to remove one, and waits until it leads and keeps nothing.
fn remove(cluster: &mut Cluster, who: usize) -> Outcome {
    let name = cluster.member(who)?.name();
    let id = cluster.roles()?.member(&name).map_or_default(|member| member.id.clone());
    let via = cluster.running().into_iter().find(|index| *index != who).unwrap_or(who);
    let path = format!("/kapacitor/v1/cluster/members/{id}");
    let response =
        http::request(cluster.member(via)?.api(), "DELETE", &path, "", CHANGE).map_err(Failure::Broken)?;

    if response.status != 204 {
        return Err(Failure::broken(format!("{name} is not removed: {} {}", response.status, response.body)));
    }

    wait::until("the removed member to be gone", CHANGE, || {
        let roles = cluster.seen_by(via)?;
        let gone = roles.member(&name).is_none_or(|member| !member.voter && member.replicas == 0);
        if gone && roles.leads(&name) == 0 { Ok(()) } else { Err(roles.list()) }
    })
}
