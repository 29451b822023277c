//! SIGSTOP: a leader that neither works nor dies, and comes back with stale state.

use cluster_tests::run::{Run, Stage};
use cluster_tests::{Failure, Outcome, wait};
use std::time::{Duration, Instant};

/// Long enough that it is voted out and thought dead.
const PAUSE: Duration = Duration::from_secs(20);

/// The control group's leader.
pub fn leader(stage: &Stage) -> Outcome {
    let mut run = Run::start(stage, 3)?;
    let who = run.cluster.control_leader()?;
    let name = run.cluster.member(who)?.name();
    let begun = Instant::now();
    run.crash(&format!("SIGSTOP to the control group's leader, {name}"), None, |cluster| {
        cluster.member(who)?.stop()
    })?;
    run.wait_for_writes(100)?;
    run.step("the other two continue");
    wait::until("the pause to end", PAUSE * 2, || match begun.elapsed() {
        passed if passed < PAUSE => Err(format!("{passed:?} passed")),
        _ => Ok(()),
    })?;
    run.act(&format!("SIGCONT to {name}"), None, |cluster| cluster.member(who)?.resume())?;
    run.wait_for_writes(100)?;
    run.cluster.wait_until_formed()?;

    for member in run.cluster.running_members() {
        // Calls that members gave up during the pause must not be reported as an attack.
        let status = member.json("/kapacitor/v1/cluster").map_err(Failure::broken)?;
        let problems = status["problems"].to_string();
        if problems.contains("refused") {
            return Err(Failure::broken(format!("{} warns of other members: {problems}", member.name())));
        }
    }

    run.step("nobody takes another member for a stranger");
    run.verify()
}
