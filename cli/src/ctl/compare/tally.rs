//! Follows the alerts of both servers, and sums their outcomes for each task.

use super::episode::{Allowance, Episode, Observation, Outcome, Side};
use jiff::Timestamp;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The differences of one task that are listed. Further ones are only counted.
const LISTED_MAX: usize = 100;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key {
    pub topic: String,
    pub id: String,
}

pub type Firing = BTreeMap<Key, Observation>;

/// A task that runs on the new server.
pub struct Task {
    pub id: String,
    pub topics: Vec<String>,
    pub allowance: Allowance,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Verdict {
    Agrees,
    Differs,
    /// It runs only on the old server.
    Missing,
    WarmingUp,
    #[default]
    Unproven,
    /// It has no alert node with a handler or topic, or runs only on the new server.
    NotCompared,
}

#[derive(Clone, Debug, Default)]
pub struct TaskResult {
    pub verdict: Verdict,
    pub same: usize,
    pub undecided: usize,
    pub only_old: usize,
    pub only_new: usize,
    pub level: usize,
    pub timing: usize,
    /// The longest time for which an alert that fired on both had different levels.
    pub lag: Duration,
    pub differences: Vec<(Key, Episode)>,
}

pub type Results = BTreeMap<String, TaskResult>;

pub struct Tally {
    /// The tasks that run on both servers, by each of their topics.
    by_topic: BTreeMap<String, Vec<(String, Allowance)>>,
    open: BTreeMap<Key, Episode>,
    /// Without the open episodes.
    ended: Results,
    /// The time of the last reading.
    pub watched: Duration,
}

impl TaskResult {
    fn add(&mut self, key: &Key, episode: &Episode) {
        let outcome = episode.outcome();
        let counter = match outcome {
            Outcome::Same => &mut self.same,
            Outcome::Undecided => &mut self.undecided,
            Outcome::OnlyOn(Side::Old) => &mut self.only_old,
            Outcome::OnlyOn(Side::New) => &mut self.only_new,
            Outcome::Level => &mut self.level,
            Outcome::Timing => &mut self.timing,
        };
        *counter += 1;

        if episode.missing_on().is_none() {
            self.lag = self.lag.max(episode.lag);
        }
        if !matches!(outcome, Outcome::Same | Outcome::Undecided) && self.differences.len() < LISTED_MAX {
            self.differences.push((key.clone(), episode.clone()));
        }
    }

    fn judge(&self, is_warm: bool) -> Verdict {
        if !self.differences.is_empty() {
            Verdict::Differs
        } else if self.same > 0 && (is_warm || self.undecided == 0) {
            Verdict::Agrees
        } else if is_warm {
            Verdict::Unproven
        } else {
            Verdict::WarmingUp
        }
    }
}

impl Tally {
    /// `on_old` are the IDs of the tasks that the old server runs.
    pub fn new(tasks: Vec<Task>, on_old: BTreeSet<String>) -> Tally {
        let result = |verdict| TaskResult { verdict, ..TaskResult::default() };
        let mut ended: Results = on_old.iter().map(|id| (id.clone(), result(Verdict::Missing))).collect();
        let mut by_topic: BTreeMap<String, Vec<_>> = BTreeMap::new();
        for Task { id, topics, allowance } in tasks {
            if on_old.contains(&id) {
                for topic in BTreeSet::from_iter(topics) {
                    by_topic.entry(topic).or_default().push((id.clone(), allowance));
                }
            }
            ended.insert(id, result(Verdict::NotCompared));
        }

        Tally { by_topic, open: BTreeMap::new(), ended, watched: Duration::ZERO }
    }

    pub fn has_topic(&self, topic: &str) -> bool {
        self.by_topic.contains_key(topic)
    }

    /// Takes a reading of the old server and the new one. `last_event` asks a server for the time of an alert's last event.
    pub fn observe(
        &mut self,
        now: Duration,
        firing: [&Firing; 2],
        mut last_event: impl FnMut(Side, &Key) -> Option<Timestamp>,
    ) {
        self.watched = now;
        for (key, observation) in firing.into_iter().flatten() {
            let Some(allowance) = self.allowance(&key.topic, observation.task.as_ref()) else { continue };
            let episode =
                self.open.entry(key.clone()).or_insert_with(|| Episode::new(allowance, observation.time));
            if observation.task.is_some() {
                episode.allowance = allowance;
            }
        }

        for (key, episode) in &mut self.open {
            episode.observe(now, firing.map(|side| side.get(key)));
        }

        let resolved: Vec<_> = self.open.extract_if(.., |_, episode| episode.is_resolved()).collect();
        for (key, mut episode) in resolved {
            let recovered = episode.missing_on().and_then(|side| last_event(side, &key));
            if recovered.is_some_and(|recovered| recovered >= episode.time) {
                episode.assume_on_both();
            }
            for task in self.tasks_of(&key, &episode) {
                self.ended.entry(task).or_default().add(&key, &episode);
            }
        }
    }

    /// An alert's task or, while that is unknown, all tasks of its topic.
    fn candidates(&self, topic: &str, task: Option<&String>) -> impl Iterator<Item = &(String, Allowance)> {
        self.by_topic
            .get(topic)
            .into_iter()
            .flatten()
            .filter(move |(id, _)| task.is_none_or(|task| task == id))
    }

    /// The longest among the candidates.
    fn allowance(&self, topic: &str, task: Option<&String>) -> Option<Allowance> {
        self.candidates(topic, task).map(|(_, allowance)| *allowance).reduce(|longest, other| Allowance {
            tolerance: longest.tolerance.max(other.tolerance),
            warm_at: longest.warm_at.max(other.warm_at),
        })
    }

    /// Notes that a reading has failed.
    pub fn skip(&mut self) {
        for episode in self.open.values_mut() {
            episode.interrupt();
        }
    }

    /// An alert of an unknown task in a shared topic proves none of them, and casts doubt on all.
    fn tasks_of(&self, key: &Key, episode: &Episode) -> Vec<String> {
        let tasks: Vec<String> =
            self.candidates(&key.topic, episode.task.as_ref()).map(|(task, _)| task.clone()).collect();
        if tasks.len() > 1 && episode.outcome() == Outcome::Same { Vec::new() } else { tasks }
    }

    pub fn results(&self) -> Results {
        let mut results = self.ended.clone();
        for (key, episode) in &self.open {
            for task in self.tasks_of(key, episode) {
                results.entry(task).or_default().add(key, episode);
            }
        }

        for (task, allowance) in self.by_topic.values().flatten() {
            let result = results.entry(task.clone()).or_default();
            result.verdict = result.judge(self.watched >= allowance.warm_at);
        }
        results
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Level;

    fn firing(alerts: &[(&str, &str, Option<&str>)]) -> Firing {
        let alert = |&(topic, id, task): &(&str, &str, Option<&str>)| {
            let observation = Observation {
                level: Level::Critical,
                time: Timestamp::UNIX_EPOCH,
                task: task.map(str::to_owned),
            };
            (Key { topic: topic.to_owned(), id: id.to_owned() }, observation)
        };
        alerts.iter().map(alert).collect()
    }

    #[test]
    fn only_a_tasks_own_alerts_prove_it() {
        let task = |id: &str, topics: &[&str], warm_at| Task {
            id: id.to_owned(),
            topics: topics.iter().map(|topic| (*topic).to_owned()).collect(),
            allowance: Allowance { tolerance: Duration::ZERO, warm_at: Duration::from_secs(warm_at) },
        };

        let tasks = vec![
            task("a", &["shared"], 0),
            task("b", &["shared"], 0),
            task("brief", &["brief"], 0),
            task("cold", &["cold", "shared"], 60),
            task("lost", &["lost"], 0),
            task("new", &["shared"], 0),
            task("rollup", &[], 0),
        ];

        let on_old = ["a", "b", "brief", "cold", "gone", "lost", "rollup"].map(str::to_owned);
        let mut tally = Tally::new(tasks, on_old.into());
        let old =
            firing(&[("shared", "1", None), ("cold", "1", None), ("brief", "1", None), ("lost", "1", None)]);
        let new = firing(&[("shared", "1", Some("a")), ("shared", "2", Some("new"))]);
        tally.observe(Duration::ZERO, [&old, &new], |_, _| None);

        let old = firing(&[("shared", "1", None), ("cold", "1", None)]);
        let last_event =
            |side, key: &Key| (side == Side::New && key.topic == "brief").then_some(Timestamp::MAX);
        tally.observe(Duration::from_secs(5), [&old, &new], last_event);

        let verdicts: Vec<String> =
            tally.results().iter().map(|(id, result)| format!("{id} {:?}", result.verdict)).collect();
        assert_eq!(
            verdicts.join(", "),
            "a Agrees, b Unproven, brief Agrees, cold WarmingUp, gone Missing, lost Differs, new NotCompared, rollup NotCompared"
        );
    }
}
