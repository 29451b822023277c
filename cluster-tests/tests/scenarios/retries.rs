//! Writes that nobody confirms, because two of three members are gone. They are sent again under their
//! `Idempotency-Key` when the members are back, and must count once, even if the third had them in its log.

use cluster_tests::cluster::Cluster;
use cluster_tests::http::{self, WriteLimits};
use cluster_tests::points::DATABASE;
use cluster_tests::run::{Run, Stage};
use cluster_tests::tasks::WRITERS;
use cluster_tests::{Failure, Outcome, catalogs, oracle, wait};
use serde_json::Value;
use std::net::SocketAddr;
use std::time::Duration;

/// Times that the majority is lost.
const TURNS: u64 = 6;

/// Writers, each with one write per turn.
const COUNT: u64 = 16;

/// Time between two of them: some write before the leader knows that it is alone, some after.
const PACE: Duration = Duration::from_millis(150);

/// Nobody can confirm them, so they need not wait for long.
const HASTY: WriteLimits = WriteLimits { wanted: Duration::from_secs(1), response: Duration::from_secs(1) };

/// Longest wait for a write to be accepted, and to be counted.
const WAIT_MAX: Duration = Duration::from_secs(40);

/// Leaders lose their majority again and again.
pub fn after_a_lost_quorum(stage: &Stage) -> Outcome {
    let mut run = Run::start(stage, 3)?;
    oracle::define_one(&run.cluster, &WRITERS.request(""))?;
    catalogs::equal_tasks(&run.cluster)?;
    for turn in 0..TURNS {
        let stays = run.cluster.shard_leader()?;
        let to = run.cluster.member(stays)?.api();
        run.crash("kill -9 of all but a leader of shards", None, |cluster| {
            let others: Vec<usize> = cluster.running().into_iter().filter(|who| *who != stays).collect();
            others.into_iter().try_for_each(|who| cluster.kill9(who))
        })?;
        write_all(to, turn);
        run.act("they return, and all is sent again", None, Cluster::start_all)?;

        for writer in 0..COUNT {
            let (key, line) = write(turn, writer);
            wait::until("a write to be accepted", WAIT_MAX, || run.write(&key, &line))?;
        }
        counted(&run, turn + 1)?;
    }

    run.step(&format!("{} writes count once each", TURNS * COUNT));
    run.verify()
}

/// The writes of a turn, to a member that cannot confirm them.
fn write_all(to: SocketAddr, turn: u64) {
    let path = format!("/kapacitor/v1/write?db={DATABASE}&rp=autogen");
    std::thread::scope(|scope| {
        for writer in 0..COUNT {
            let path = &path;
            scope.spawn(move || {
                let (key, line) = write(turn, writer);
                http::write(to, path, &key, &line, HASTY)
            });
            std::thread::sleep(PACE);
        }
    });
}

fn write(turn: u64, writer: u64) -> (String, String) {
    (format!("again-{turn}-{writer}"), format!("again,writer=w{writer} v=1i\n"))
}

/// Every writer must have so many points.
fn counted(run: &Run, wanted: u64) -> Outcome {
    let counts = || -> Result<Vec<u64>, String> {
        let member = run.cluster.running_members().next().ok_or("no member runs")?;
        let shown: Value = member.json(&format!("/kapacitor/v1/tasks/{}/n", WRITERS.id))?;
        let series = shown["series"].as_array().into_iter().flatten();
        Ok(series.filter_map(|row| row["values"][0][1].as_u64()).collect())
    };

    let counts = wait::until("all writers to be counted", WAIT_MAX, || {
        let counts = counts()?;
        let all = counts.len() as u64 == COUNT && counts.iter().all(|count| *count >= wanted);
        if all { Ok(counts) } else { Err(format!("{counts:?} of {wanted}")) }
    })?;

    if counts.iter().all(|count| *count == wanted) {
        Ok(())
    } else {
        Err(Failure::broken(format!("each wrote {wanted} points, counted are {counts:?}")))
    }
}
