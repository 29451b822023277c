//! Decides when the shards that this member leads, and its router, free their series. Freeing drops all series, and each one
//! that is still written is defined again, so it is done only when most of them are probably unused.

use crate::host::Host;
use futures::future::join_all;
use pipeline::SeriesUse;
use shard::queue::Job;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The cluster version from which a shard's log may free its series.
const FREEING_VERSION: u32 = 3;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A shard without quorum must not hold up the others for longer.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(2);

/// A shard with fewer series frees them only when memory is short.
const SERIES_MIN: u64 = 1024;

/// Time within which nearly all live series are written.
const WARM_UP: Duration = Duration::from_secs(600);

/// The number of live series of a shard, estimated as all that it had after the warm-up.
struct Baseline {
    since: Instant,
    series: Option<u64>,
}

/// Whether most series may have no group that needs them.
fn is_reclaimable(figures: SeriesUse) -> bool {
    figures.series > 2 * figures.groups
}

fn is_due(figures: SeriesUse, baseline: Option<u64>, is_at_limit: bool) -> bool {
    let is_large = figures.series >= SERIES_MIN;
    let has_doubled = baseline.is_some_and(|baseline| figures.series > 2 * baseline);
    let is_orphaned = 2 * figures.orphaned >= figures.series;
    is_large && is_orphaned || is_reclaimable(figures) && (is_at_limit || is_large && has_doubled)
}

/// Runs for the lifetime of the member. Not for an isolated engine, whose log must stay readable for the backfill.
pub async fn free_unused_series(host: Arc<Host>) {
    let mut baselines: BTreeMap<u32, Baseline> = BTreeMap::new();
    let memory = &host.router.memory;
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        if host.catalog().version() < FREEING_VERSION || host.is_isolated() {
            memory.series.set_reclaimable(false);
            continue;
        }
        let (led, now) = (host.led(), Instant::now());
        let is_at_limit = memory.series.is_at_limit() || memory.logged.is_at_limit();
        let mut due = Vec::new();
        for &shard in &led {
            let figures = host.statuses.series_use(shard);
            let baseline = baselines.entry(shard).or_insert(Baseline { since: now, series: None });
            if now - baseline.since >= WARM_UP {
                baseline.series.get_or_insert(figures.series);
            }
            due.extend(is_due(figures, baseline.series, is_at_limit).then_some(shard));
        }
        baselines.retain(|shard, _| led.contains(shard) && !due.contains(shard));
        let can_free = |shard| due.contains(&shard) || is_reclaimable(host.statuses.series_use(shard));
        memory.series.set_reclaimable(is_router_unused(&host, &led, can_free));
        let frees_router =
            (is_at_limit || !due.is_empty()) && is_router_unused(&host, &led, |shard| due.contains(&shard));
        if frees_router {
            host.router.free_series();
        }
        join_all(due.iter().map(|&shard| tokio::time::timeout(COMMIT_TIMEOUT, host.free_series(shard))))
            .await;
    }
}

/// Whether most of the router's series are unused if the shards for which `is_freed` holds free theirs. The shards that this
/// member leads are a sample of all.
fn is_router_unused(host: &Host, led: &[u32], is_freed: impl Fn(u32) -> bool) -> bool {
    let kept = led.iter().filter(|shard| !is_freed(**shard)).filter_map(|shard| host.replica(*shard));
    let kept: u64 = kept.map(|replica| u64::from(replica.intake.series())).sum();
    let needed = kept * u64::from(host.options.shards) / led.len().max(1) as u64;
    host.router.series().into_iter().map(u64::from).sum::<u64>() > 2 * needed
}

impl Host {
    /// Frees the series of a shard, if this member leads it, and waits until the shard has done so.
    pub async fn free_series(&self, shard: u32) {
        let Some(Ok(pending)) = self.replica(shard).map(|replica| replica.intake.free_series()) else {
            return;
        };
        if pending.await.is_ok() {
            let (done, passed) = tokio::sync::oneshot::channel();
            self.worker(shard).push(Job::Passed { done });
            let _ = passed.await;
            tracing::debug!(shard, "freed the series");
        }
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
            ("an empty shard", (0, 0, 0), None, true, false),
        ] {
            assert_eq!(
                is_due(SeriesUse { series, groups, orphaned }, baseline, is_at_limit),
                expected,
                "{case}"
            );
        }
    }
}
