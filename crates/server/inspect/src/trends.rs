//! Points and errors of each task over the last hour, for charts. Each member counts what it runs.

use member::router::Router;
use parking_lot::Mutex;
use pipeline::task::Task;
use serde::{Deserialize, Serialize};
use shard::clock::wall;
use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

pub const INTERVAL: Duration = Duration::from_secs(30);

/// One hour.
pub const SAMPLES_MAX: usize = 120;

/// Points received and node errors during one interval.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Sample {
    pub points: f32,
    pub errors: f32,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Trend {
    /// Number of the interval of the last sample, counted from the Unix epoch.
    pub last: i64,
    /// One sample for each interval, the oldest first.
    pub samples: VecDeque<Sample>,
}

/// The trends of the tasks that run here.
#[derive(Default)]
pub struct Trends(Mutex<BTreeMap<String, TrendCounter>>);

struct TrendCounter {
    trend: Trend,
    /// All points and errors at the end of the last interval.
    total: (u64, u64),
}

impl Trend {
    fn push(&mut self, interval: i64, sample: Sample) {
        if self.samples.is_empty() {
            self.samples.reserve_exact(SAMPLES_MAX);
            self.last = interval - 1;
        }

        // A timer that fires early samples the same interval twice. An empty sample would look like an outage.
        if let Some(last) = self.samples.back_mut()
            && interval == self.last
        {
            *last = Sample { points: last.points + sample.points, errors: last.errors + sample.errors };
            return;
        }

        // The machine may have slept.
        let missed = (interval - self.last - 1).clamp(0, SAMPLES_MAX as i64 - 1);
        for sample in (0..missed).map(|_| Sample::default()).chain([sample]) {
            if self.samples.len() == SAMPLES_MAX {
                self.samples.pop_front();
            }
            self.samples.push_back(sample);
        }
        self.last = interval;
    }

    /// Adds what another member has counted.
    pub fn add(&mut self, other: &Trend) {
        let last = if self.samples.is_empty() { other.last } else { self.last.max(other.last) };
        let at = |trend: &Trend, interval: i64| {
            let index = trend.samples.len() as i64 - 1 - (trend.last - interval);
            usize::try_from(index).ok().and_then(|index| trend.samples.get(index)).copied()
        };
        let first = last - SAMPLES_MAX as i64 + 1;

        let sum = |interval| match (at(self, interval), at(other, interval)) {
            (None, None) => None,
            (left, right) => {
                let left = left.unwrap_or_default();
                let right = right.unwrap_or_default();
                Some(Sample { points: left.points + right.points, errors: left.errors + right.errors })
            }
        };
        let samples = (first..=last).map(sum).skip_while(Option::is_none).map(Option::unwrap_or_default);
        *self = Trend { last, samples: samples.collect() };
    }
}

impl Trends {
    fn sample(&self, tasks: &[std::sync::Arc<Task>], interval: i64) {
        let mut trends = self.0.lock();
        trends.retain(|id, _| tasks.binary_search_by(|task| (*task.id).cmp(id)).is_ok());
        for task in tasks {
            let total = totals(task);
            match trends.get_mut(&*task.id) {
                Some(counted) => {
                    // Counters reset when a task restarts.
                    let since = |now: u64, before: u64| now.checked_sub(before).unwrap_or(now) as f32;
                    let points = since(total.0, counted.total.0);
                    let errors = since(total.1, counted.total.1);
                    counted.trend.push(interval, Sample { points, errors });
                    counted.total = total;
                }
                None => {
                    trends.insert(task.id.to_string(), TrendCounter { trend: Trend::default(), total });
                }
            }
        }
    }

    pub fn of(&self, tasks: &[String]) -> BTreeMap<String, Trend> {
        let trends = self.0.lock();
        let trend = |id: &String| Some((id.clone(), trends.get(id)?.trend.clone()));
        tasks.iter().filter_map(trend).collect()
    }
}

fn totals(task: &Task) -> (u64, u64) {
    let errors = (0..task.names.len()).map(|node| task.stats(node).errors.load(Relaxed)).sum();
    (task.source_stats.collected.get(), errors)
}

/// Takes a sample now and at the end of each interval.
pub(crate) async fn sample(trends: &Trends, router: &Router) {
    let length = INTERVAL.as_nanos() as i64;
    loop {
        // The timer may be a little early.
        trends.sample(&router.tasks(), (wall() + length / 2) / length);
        let left = length - wall().rem_euclid(length);
        tokio::time::sleep(Duration::from_nanos(left.unsigned_abs())).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn trend(samples: &[(i64, f32)]) -> Trend {
        let mut trend = Trend::default();
        for &(interval, points) in samples.iter() {
            trend.push(interval, Sample { points, errors: 1.0 });
        }
        trend
    }

    fn points(trend: &Trend) -> Vec<f32> {
        trend.samples.iter().map(|sample| sample.points).collect()
    }

    #[test]
    fn members_add_up_by_interval() {
        let mut all = Trend::default();
        all.add(&trend(&[(10, 1.0), (11, 2.0), (12, 3.0)]));
        all.add(&trend(&[(12, 10.0), (13, 20.0)]));
        assert_eq!((points(&all), all.last), (vec![1.0, 2.0, 13.0, 20.0], 13));
        all.add(&trend(&[(8, 5.0)]));
        assert_eq!(points(&all), [5.0, 0.0, 1.0, 2.0, 13.0, 20.0]);
        all.add(&trend(&[(500, 7.0)]));
        assert_eq!(points(&all), [7.0], "what is older than an hour is gone");
    }

    #[test]
    fn an_interval_has_one_sample() {
        assert_eq!(points(&trend(&[(10, 144.0), (11, 140.0), (11, 4.0)])), [144.0, 144.0]);
    }

    #[test]
    fn an_hour_takes_a_kilobyte() {
        let samples: Vec<(i64, f32)> = (0..1000).map(|interval| (interval, interval as f32)).collect();
        let mut trend = trend(&samples);
        assert_eq!(trend.samples.len(), SAMPLES_MAX);
        let bytes = size_of::<TrendCounter>() + trend.samples.capacity() * size_of::<Sample>();
        assert!(bytes <= 1100, "{bytes}");
        trend.push(1002, Sample::default());
        assert_eq!(points(&trend)[SAMPLES_MAX - 4..], [999.0, 0.0, 0.0, 0.0][..], "a gap counts as nothing");
        trend.push(i64::MAX, Sample::default());
        assert_eq!((trend.samples.len(), trend.last), (SAMPLES_MAX, i64::MAX));
    }
}
