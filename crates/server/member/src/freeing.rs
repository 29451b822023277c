//! Decides when the shards that this member leads, and its router, free their series. Freeing drops all series, and each one
//! that is still written is defined again, so it is done only when most of them are probably unused.

use crate::host::Host;
use crate::replica::Replica;
use futures::FutureExt;
use futures::future::join_all;
use model::Series;
use pipeline::SeriesUse;
use shard::directory::{Directory, SharedDirectory};
use shard::queue::Job;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Changes of the series within this time share a check. Also the interval at the memory limit, where series can be refused.
const CHECK_INTERVAL_MIN: Duration = Duration::from_millis(200);

/// Without changes, checks retry failures, and notice deadlines, an isolation, and series that a busy worker has not reported.
const CHECK_INTERVAL_MAX: Duration = Duration::from_secs(1);

/// A shard without quorum must not hold up the others for longer.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(2);

/// A shard with fewer series frees them only when memory is short.
const SERIES_MIN: u64 = 1024;

/// Time within which nearly all live series are written.
const WARM_UP: Duration = Duration::from_mins(10);

/// Minimum time until series are freed again at the memory limit, if that was futile the last time.
const FUTILE_PAUSE: Duration = Duration::from_mins(1);

/// Series that are remembered to detect whether freeing was futile.
const SAMPLE_SIZE: usize = 32;

/// The time since a shard's series were last freed, or since this member has led it.
struct Period {
    since: Instant,
    /// The number of live series, estimated as all that the shard had after the warm-up.
    baseline: Option<u64>,
    /// Some of the series that were freed.
    sample: Vec<Series>,
}

/// The inputs to the decision whether a shard frees its series.
#[derive(Clone, Copy)]
struct Evidence {
    usage: SeriesUse,
    baseline: Option<u64>,
    is_at_limit: bool,
    /// The time since the series were freed, if nearly all have returned.
    futile_for: Option<Duration>,
}

impl Period {
    fn new(sample: Vec<Series>) -> Period {
        Period { since: Instant::now(), baseline: None, sample }
    }

    fn after_freeing(directory: &Directory) -> Period {
        let all = directory.table().since(0);
        Period::new(all.iter().step_by(all.len() / SAMPLE_SIZE + 1).cloned().collect())
    }

    fn evidence(&mut self, directory: &mut Directory, usage: SeriesUse, is_at_limit: bool) -> Evidence {
        let age = self.since.elapsed();
        if age >= WARM_UP {
            self.baseline.get_or_insert(usage.series);
        }
        let returned =
            self.sample.iter().filter(|series| directory.find(&series.origin, &series.tags).is_some());
        let futile_for = (4 * returned.count() > 3 * self.sample.len()).then_some(age);
        Evidence { usage, baseline: self.baseline, is_at_limit, futile_for }
    }
}

/// Whether most series may have no group that needs them.
fn is_reclaimable(usage: SeriesUse) -> bool {
    usage.series > 2 * usage.groups
}

impl Evidence {
    fn is_due(self) -> bool {
        let Evidence { usage, baseline, is_at_limit, futile_for } = self;
        let SeriesUse { series, orphaned, .. } = usage;
        let has_doubled = is_reclaimable(usage) && baseline.is_some_and(|baseline| series > 2 * baseline);
        let is_orphaned = 2 * orphaned >= series && futile_for.is_none();
        let frees_capacity = (is_reclaimable(usage) || 16 * orphaned > series)
            && futile_for.is_none_or(|age| age >= FUTILE_PAUSE);
        (series >= SERIES_MIN && (has_doubled || is_orphaned)) || (is_at_limit && frees_capacity)
    }
}

/// Runs for the lifetime of the member. Not for an isolated engine, whose log must stay readable for the backfill.
pub(crate) async fn free_unused_series(host: Arc<Host>) {
    let mut collector = Collector::default();
    let quota = &host.router.memory.series;
    loop {
        let interval = if quota.is_at_limit() { CHECK_INTERVAL_MIN } else { CHECK_INTERVAL_MAX };
        tokio::select! {
            () = quota.changed.notified() => limits::pulse(CHECK_INTERVAL_MIN).await,
            () = host.statuses.series_changed.notified() => limits::pulse(CHECK_INTERVAL_MIN).await,
            () = limits::pulse(interval) => {}
        }
        collector.poll(&host).await;
    }
}

#[derive(Default)]
pub struct Collector {
    periods: BTreeMap<u32, Period>,
}

impl Collector {
    /// Frees the series that are due, and decides whether the router may exceed its limit until the next poll.
    pub async fn poll(&mut self, host: &Host) {
        let periods = &mut self.periods;
        let memory = &host.router.memory;
        if host.is_isolated() {
            memory.series.set_reclaimable(false);
            return;
        }

        let led = host.led();
        periods.retain(|shard, _| led.contains(shard));
        let is_at_limit = memory.series.is_at_limit() || memory.logged.is_at_limit();

        let mut due = BTreeMap::new();
        for &shard in &led {
            let Some(directory) = host.directory(shard) else { continue };
            let usage = host.statuses.series_use(shard);
            let mut directory = directory.lock();
            let period = periods.entry(shard).or_insert_with(|| Period::new(Vec::new()));
            if period.evidence(&mut directory, usage, is_at_limit).is_due() {
                due.insert(shard, Period::after_freeing(&directory));
            }
        }

        let can_free = |shard| due.contains_key(&shard) || is_reclaimable(host.statuses.series_use(shard));
        memory.series.set_reclaimable(is_router_unused(host, &led, can_free));
        let is_unused = is_router_unused(host, &led, |shard| due.contains_key(&shard));

        // Refusals depend on the router, so at its limit it frees whatever it can.
        let frees_router =
            if due.is_empty() { is_at_limit && is_unused } else { is_unused || memory.series.is_at_limit() };
        if frees_router {
            host.router.free_series();
        }

        let free = |(shard, next): (u32, Period)| {
            let freeing = tokio::time::timeout(COMMIT_TIMEOUT, host.free_series(shard));
            freeing.map(move |is_freed| (is_freed != Ok(false)).then_some((shard, next)))
        };
        periods.extend(join_all(due.into_iter().map(free)).await.into_iter().flatten());
    }
}

/// Whether most of the router's series are unused if the shards for which `is_freed` holds free theirs. The shards that this
/// member leads are a sample of all. Series in flight are left out, because their shards may not have them yet.
fn is_router_unused(host: &Host, led: &[u32], is_freed: impl Fn(u32) -> bool) -> bool {
    // Read first: a write that ends in between must not count only in the router.
    let settled: u64 =
        host.router.directories().iter().map(|directory| u64::from(directory.lock().settled())).sum();
    let kept = led.iter().filter(|shard| !is_freed(**shard)).filter_map(|shard| host.replica(*shard));
    let kept: u64 = kept.map(|replica| u64::from(replica.intake.series())).sum();
    let needed = kept * u64::from(host.options.shards) / led.len().max(1) as u64;
    settled > 2 * needed
}

impl Host {
    fn directory(&self, shard: u32) -> Option<SharedDirectory> {
        self.replica(shard)?.intake.with(|open| open.sequencer.directory.clone())
    }

    /// The clock from which on the logs of all shards that this member leads can be read.
    pub fn numbered_since(&self) -> model::Time {
        let since = |replica: Arc<Replica>| replica.intake.with(|open| open.sequencer.numbered_since());
        self.replicas().into_iter().filter_map(since).max().unwrap_or(model::Time::MIN)
    }

    /// Frees the series of a shard, and waits until the shard has done so. Returns false if its log has not accepted that.
    pub async fn free_series(&self, shard: u32) -> bool {
        let Some(Ok(pending)) = self.replica(shard).map(|replica| replica.intake.free_series()) else {
            return false;
        };
        if pending.await.is_err() {
            return false;
        }

        let (done, passed) = tokio::sync::oneshot::channel();
        self.worker(shard).push(Job::Passed { done });
        let _ = passed.await;
        tracing::debug!(shard, "freed the series");
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn series_are_freed_when_most_are_probably_unused() {
        for (case, (series, groups, orphaned), baseline, is_at_limit, expected) in [
            ("a stable fleet", (50_000, 2_000, 0), Some(50_000), false, false),
            ("a fleet that warms up", (50_000, 2_000, 0), None, false, false),
            ("churn in a tag that no task groups by", (50_000, 2_000, 0), Some(20_000), false, true),
            ("the same at the limit", (500, 20, 0), None, true, true),
            ("half of the groups have ended", (50_000, 25_000, 25_000), None, false, true),
            ("a few groups have ended", (50_000, 45_000, 5_000), None, false, false),
            ("a small shard", (500, 0, 500), Some(10), false, false),
            ("groups need the series", (50_000, 50_000, 0), Some(100), true, false),
            ("a few groups have ended at the limit", (50_000, 45_000, 5_000), None, true, true),
            ("an empty shard", (0, 0, 0), None, true, false),
        ] {
            let usage = SeriesUse { series, groups, orphaned };
            assert_eq!(
                Evidence { usage, baseline, is_at_limit, futile_for: None }.is_due(),
                expected,
                "{case}"
            );
        }
    }

    #[test]
    fn series_that_have_returned_are_freed_again_only_at_the_limit_and_after_a_pause() {
        let origin = Arc::new(model::Origin { db: "db".into(), rp: "rp".into(), name: "m".into() });
        let directory = |hosts: std::ops::Range<u32>| {
            let mut directory = Directory::default();
            for host in hosts {
                directory.add(&origin, &model::TagSet::new([("host", &*host.to_string())]));
            }
            directory
        };

        let usage = SeriesUse { series: 2000, groups: 0, orphaned: 2000 };
        let mut period = Period::after_freeing(&directory(0..2000));
        assert!(period.evidence(&mut directory(1000..3000), usage, false).is_due());

        let returned = period.evidence(&mut directory(0..2000), usage, false);
        let at_limit = |age| Evidence { is_at_limit: true, futile_for: Some(age), ..returned };
        assert!(!returned.is_due() && !at_limit(Duration::ZERO).is_due() && at_limit(FUTILE_PAUSE).is_due());
    }
}
