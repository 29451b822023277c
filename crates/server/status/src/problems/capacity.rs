//! Finds the shards whose core limits a member's throughput.

use super::format::warning;
use crate::Problem;

/// The share of a core from which a shard has too little headroom for bursts and replays.
const UTILIZATION_MAX: f64 = 0.8;

/// `utilizations` has the share of a core that each shard uses on the member.
pub fn busy_shards(member: &str, utilizations: &[f64]) -> Vec<Problem> {
    let busy = utilizations.iter().enumerate().filter(|(_, share)| **share >= UTILIZATION_MAX);
    let problem = |(shard, share): (usize, &f64)| {
        warning(
            format!(
                "{member}: shard {shard} is busy {:.0} % of the time, and cannot use a second core",
                share * 100.0
            ),
            "find the slow task with kapacitor show TASK, and group it so that all shards share it; \
             if all shards are busy, restore a backup with more shards",
        )
    };
    busy.map(problem).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_shard_near_its_limit_has_a_warning() {
        let found: Vec<String> =
            busy_shards("m1", &[0.1, 0.93, 0.79]).into_iter().map(|problem| problem.what).collect();
        assert_eq!(found, ["m1: shard 1 is busy 93 % of the time, and cannot use a second core"]);
    }
}
