//! Finds what limits a member's throughput: the core of a shard, or the disk.

use super::format::warning;
use crate::Problem;
use std::time::Duration;

/// The share of a core from which a shard has too little headroom for bursts and replays.
const UTILIZATION_MAX: f64 = 0.8;

/// Slower flushes bring a write close to the timeouts of clients, because it waits for several of them.
const FLUSH_TIME_MAX: Duration = Duration::from_millis(500);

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

/// `flush_time` is the typical time of the member's last flushes.
pub fn slow_disk(member: &str, flush_time: Duration) -> Option<Problem> {
    (flush_time >= FLUSH_TIME_MAX).then(|| {
        warning(
            format!("{member} has a slow disk: a flush takes {:.1}s", flush_time.as_secs_f64()),
            "writes and notifications wait for flushes, so check what else uses the disk, or move the data directory to a faster one",
        )
    })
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

    #[test]
    fn only_a_slow_disk_has_a_warning() {
        let what = |millis| slow_disk("m1", Duration::from_millis(millis)).map(|problem| problem.what);
        assert_eq!(what(50), None);
        assert_eq!(what(1040).as_deref(), Some("m1 has a slow disk: a flush takes 1.0s"));
    }
}
