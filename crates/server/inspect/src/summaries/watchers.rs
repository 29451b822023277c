//! Finds the tasks that may have had points with some tags, in one pass over the series and groups of each shard.

use super::{WORKER_TIMEOUT, has_tags, parse_matchers};
use alert_types::labels::Matcher;
use futures::future::join;
use member::calls::{Call, kind};
use member::host::Host;
use member::membership::Membership;
use pipeline::summary::Summary;
use pipeline::{Shard, Task};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

#[derive(Clone, Serialize, Deserialize)]
pub struct GetWatchers {
    matchers: Vec<String>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Watchers {
    /// The number of shards that have responded.
    shards: u32,
    /// Includes the tasks whose records are incomplete.
    tasks: BTreeSet<String>,
}

impl Call for GetWatchers {
    type Response = Watchers;
    const KIND: u32 = kind::WATCHERS;
}

fn of_shard(shard: &Shard, matchers: &[(String, Matcher)]) -> Vec<String> {
    let Some(arrivals) = shard.arrivals().filter(|arrivals| !arrivals.is_partial()) else {
        return shard.tasks().map(|task| task.id.to_string()).collect();
    };

    let numbers = arrivals.iter().map(|(number, _)| number).filter(|number| *number < shard.series().len());
    let matching =
        numbers.map(|number| shard.series().get(number)).filter(|series| has_tags(matchers, &series.tags));
    let mut origins: Vec<_> = matching.map(|series| &series.origin).collect();
    origins.sort_by_key(|origin| Arc::as_ptr(origin));
    origins.dedup_by_key(|origin| Arc::as_ptr(origin));

    let has_series = |task: &Task| {
        let is_read =
            |origin| task.sources.iter().any(|source| source.matches(origin)) && task.in_dbrps(origin);
        origins.iter().any(|origin| is_read(origin))
    };
    let has_group = |task: &Task| {
        shard.summaries(&task.id).into_iter().any(|(_, summary, table)| {
            let Summary::Alert(records) = summary else { return false };
            let mut groups = records.iter().map(|(group, _)| group).filter(|group| *group < table.end());
            records.is_partial() || groups.any(|group| has_tags(matchers, &table.get(group).tags))
        })
    };
    shard.tasks().filter(|task| has_series(task) || has_group(task)).map(|task| task.id.to_string()).collect()
}

async fn of_shards(host: &Host, request: &GetWatchers) -> Watchers {
    let matchers = parse_matchers(&request.matchers);
    let found = host.read_shards(WORKER_TIMEOUT, move |shard| of_shard(shard, &matchers)).await;
    Watchers { shards: found.len() as u32, tasks: found.into_iter().flat_map(|(_, tasks)| tasks).collect() }
}

pub(super) fn serve(host: &Arc<Host>) {
    host.calls.serve(host, |host, request: GetWatchers| async move { of_shards(&host, &request).await });
}

/// The running tasks that may have had matching points. `None` unless all shards respond. The matchers must be valid.
pub async fn watchers(
    host: &Host,
    membership: &dyn Membership,
    matchers: &[String],
) -> Option<BTreeSet<String>> {
    let request = GetWatchers { matchers: matchers.to_vec() };
    let (mut all, responses) = join(of_shards(host, &request), membership.call_all(&request)).await;
    for found in responses.values() {
        all.shards += found.shards;
        all.tasks.extend(found.tasks);
    }
    (all.shards >= host.options.shards).then_some(all.tasks)
}
