//! Warnings about unbounded tags: series that this member refuses, and tasks whose groups only grow.

use member::router::Router;
use model::Name;
use parking_lot::Mutex;
use pipeline::task::Task;
use status::Problem;
use status::problems::format::{list, warning};
use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

pub const REFUSAL_ADVICE: &str = "let idle groups expire with from().groupTTL() or [farad] group-ttl, stop writing ever new \
                                  tag values or measurements, or raise [farad] series-memory-max";

const GROWTH_ADVICE: &str =
    "if their groups come and go, let idle ones expire with from().groupTTL() or [farad] group-ttl";

/// How long a refusal is reported.
const REFUSAL_REPORTED_FOR: Duration = Duration::from_mins(5);

const SAMPLE_INTERVAL: Duration = Duration::from_mins(10);

/// A task is reported when its groups have never fallen, have risen this often, have doubled, and are at least `GROUPS_MIN`.
const RISES_MIN: u32 = 6;
const GROUPS_MIN: u64 = 1000;

/// Maximum tasks that a warning names.
const NAMED_MAX: usize = 10;

pub fn describe_refusal(server: &str, db: &str) -> String {
    format!("{server} refuses new series of database {db}: series names have reached their memory limit")
}

#[derive(Default)]
pub struct Cardinality {
    /// The last refusal, and its database.
    refused: Mutex<Option<(Instant, Name)>>,
    growth: Mutex<BTreeMap<Name, Growth>>,
}

/// The number of groups of a task since it last fell.
#[derive(Clone, Copy)]
struct Growth {
    first: u64,
    last: u64,
    rises: u32,
}

impl Growth {
    fn next(before: Option<Growth>, groups: u64) -> Growth {
        match before.filter(|before| groups >= before.last) {
            Some(Growth { first, last, rises }) => {
                Growth { first, last: groups, rises: rises + u32::from(groups > last) }
            }
            None => Growth { first: groups, last: groups, rises: 0 },
        }
    }

    fn is_unbounded(self) -> bool {
        self.rises >= RISES_MIN && self.last >= GROUPS_MIN.max(2 * self.first)
    }
}

impl Cardinality {
    pub fn note_refusal(&self, db: &Name) {
        *self.refused.lock() = Some((Instant::now(), db.clone()));
    }

    /// The warning that `server` has recently refused series.
    pub fn refusal(&self, server: &str) -> Option<Problem> {
        let (_, db) = self.refused.lock().clone().filter(|(at, _)| at.elapsed() < REFUSAL_REPORTED_FOR)?;
        Some(warning(describe_refusal(server, &db), REFUSAL_ADVICE))
    }

    pub fn problems(&self, server: &str) -> Vec<Problem> {
        let growth = self.growth.lock();
        let growing = growth.iter().filter(|(_, growth)| growth.is_unbounded()).take(NAMED_MAX);
        let tasks: Vec<String> =
            growing.map(|(task, growth)| format!("{task} ({} groups)", growth.last)).collect();
        let what = || format!("the groups of these tasks only grow on {server}: {}", list(&tasks, "and"));
        let growing = (!tasks.is_empty()).then(|| warning(what(), GROWTH_ADVICE));
        self.refusal(server).into_iter().chain(growing).collect()
    }

    fn sample(&self, groups: impl Iterator<Item = (Name, u64)>) {
        let mut growth = self.growth.lock();
        let mut next = BTreeMap::new();
        for (task, groups) in groups {
            let before = growth.get(&task).copied();
            let now = Growth::next(before, groups);
            if now.is_unbounded() && !before.is_some_and(Growth::is_unbounded) {
                tracing::warn!(task = &*task, groups, "the groups of a task only grow: {GROWTH_ADVICE}");
            }
            next.insert(task, now);
        }
        *growth = next;
    }

    /// Samples the groups of the running tasks for the lifetime of the member.
    pub(crate) async fn watch(&self, router: &Router) {
        loop {
            tokio::time::sleep(SAMPLE_INTERVAL).await;
            self.sample(router.tasks().iter().map(|task| (task.id.clone(), groups_of(task))));
        }
    }
}

/// The groups of the task's node that has most, in the shards that run here.
fn groups_of(task: &Task) -> u64 {
    let of_node = |node| task.stats(node).groups.iter().map(|groups| groups.load(Relaxed)).sum();
    (0..task.names.len()).map(of_node).max().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_groups_that_keep_growing_are_reported() {
        let cardinality = Cardinality::default();
        for sample in 0..20 {
            let groups = [
                ("churn", 2000 + 500 * (sample / 2)),
                ("stable", 5000),
                ("slowly-growing-fleet", 5000 + sample),
                ("expiring", 2000 + 3000 * (sample % 4)),
                ("small", 10 * sample),
            ];
            cardinality.sample(groups.into_iter().map(|(task, groups)| (task.into(), groups)));
        }

        let [problem] = &cardinality.problems("a")[..] else { panic!("one warning") };
        assert_eq!(problem.what, "the groups of these tasks only grow on a: churn (6500 groups)");
        assert!(problem.advice.contains("groupTTL"));
    }
}
