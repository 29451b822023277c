//! Alerts delay checkpoints, and then a leader dies. The next one has only the last checkpoint and the log
//! after it.

use cluster_tests::Outcome;
use cluster_tests::run::{Run, SUDDEN, Stage};
use cluster_tests::sums::{self, Sums};

/// More than the control group takes between two checkpoints.
const ALERTS: u64 = 100_000;

/// Writes to the sums between two events.
const WRITES: u64 = 20;

/// Storms of alerts, each followed by the death of a member that leads shards.
pub fn of_alerts_and_a_kill(stage: &Stage) -> Outcome {
    let mut run = Run::start(stage, 3)?;
    let sums = Sums::start(&run)?;
    for turn in 0..2 {
        run.step(&format!("{ALERTS} alerts in one burst"));
        sums::storm(&run, turn, ALERTS)?;
        sums.wait_for_writes(WRITES)?;
        sums::checkpointed(&run.cluster)?;

        let who = run.cluster.shard_leader()?;
        run.crash("kill -9 of a leader of shards", SUDDEN, |cluster| cluster.kill9(who))?;
        sums.wait_for_writes(WRITES)?;
        run.act("the member returns", None, |cluster| cluster.start_member(who))?;
        run.cluster.wait_until_formed()?;

        let points = sums.check(&run.cluster)?;
        run.step(&format!("{} sums hold {points} points, each once", sums::GROUPS));
    }

    drop(sums);
    run.verify()
}
