//! Points whose times are far ahead of the clock. They reach no task.

use crate::engine::Engine;
use crate::unread::Reason;
use model::{Name, SourceRun, Time};
use std::collections::{BTreeMap, BTreeSet};

impl Engine {
    /// Drops points so far ahead of the clock that they would stall windows, joins and other nodes that follow the newest
    /// time.
    pub(crate) fn drop_far_ahead(&self, lanes: &mut Vec<(u32, Vec<SourceRun>)>) {
        let limit = i64::try_from(self.host.options.future_limit.as_nanos()).unwrap_or(i64::MAX);
        if limit == 0 {
            return;
        }

        let latest = shard::clock::wall().saturating_add(limit);
        let is_ahead = |run: &SourceRun| run.times.iter().copied().max().is_some_and(|last| last > latest);
        let mut runs = lanes.iter_mut().flat_map(|(_, runs)| runs);
        if !runs.any(|run| is_ahead(run)) {
            return;
        }

        // A point can go to several shards.
        let mut dropped: BTreeMap<Name, BTreeSet<u32>> = BTreeMap::new();
        for (_, runs) in &mut *lanes {
            for run in runs.iter_mut().filter(|run| is_ahead(run)) {
                dropped.entry(run.origin.db.clone()).or_default().extend(keep_until(run, latest));
            }
            runs.retain(|run| !run.times.is_empty());
        }

        lanes.retain(|(_, runs)| !runs.is_empty());
        for (db, points) in dropped {
            if self.unread.add(&db, Reason::FarAhead, points.len() as u64) {
                tracing::warn!(
                    database = &*db,
                    points = points.len(),
                    limit = ?self.host.options.future_limit,
                    "points are too far ahead of the server's clock and reach no task: check the writer's clock and precision, or raise [farad] future-limit"
                );
            }
        }
    }
}

/// Removes the points after `latest` from a run, and returns their ordinals.
fn keep_until(run: &mut SourceRun, latest: Time) -> Vec<u32> {
    let (kept, dropped): (Vec<u32>, Vec<u32>) =
        (0..run.times.len() as u32).partition(|&row| run.times[row as usize] <= latest);
    let ordinals = dropped.iter().map(|&row| run.ordinals[row as usize]).collect();
    run.times = kept.iter().map(|&row| run.times[row as usize]).collect();
    run.series = kept.iter().map(|&row| run.series[row as usize]).collect();
    run.ordinals = kept.iter().map(|&row| run.ordinals[row as usize]).collect();

    for (_, column) in run.fields.iter_mut() {
        *column = column.gather(&kept);
    }

    run.fields.retain(|(_, column)| column.mask.count() > 0);
    ordinals
}
