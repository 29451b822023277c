//! Samples of the data for the console, gathered from all members: the latest results of a node, the measurements that
//! arrive, scrape targets, and trends.

use crate::engine::Engine;
use inspect::calls::{GetArrivals, GetRecent, GetTrends};
use inspect::samples::{Measurement, Place};
use inspect::summaries::{self, GetSummary, TaskSummary};
use inspect::targets::{GetTargets, Scrape};
use inspect::trends::Trend;
use member::membership::Responses;
use pipeline::endpoint::EndpointRow;
use std::collections::{BTreeMap, BTreeSet};

impl Engine {
    /// The latest results of a node, the oldest first. All results are kept for a while from now on.
    pub async fn recent(&self, task: &str, node: usize) -> Vec<EndpointRow> {
        let mut all = self.inspector.recent(task, node);
        all.extend(self.membership.call_all(&GetRecent(task.to_owned(), node)).await.values().flatten());
        all.sort_by_key(|result| result.since);
        all
    }

    /// A task's summary, gathered from the shards of all members. The request's matchers must be valid.
    pub async fn summary(&self, request: &GetSummary) -> TaskSummary {
        summaries::gather(&self.host, &*self.membership, request).await
    }

    /// See [`summaries::watchers()`].
    pub async fn watchers(&self, matchers: &[String]) -> Option<BTreeSet<String>> {
        summaries::watchers(&self.host, &*self.membership, matchers).await
    }

    pub async fn alert_chart(&self, topic: &str, id: &str) -> Option<chart::Chart> {
        inspect::charts::alert_chart(&self.host, &*self.membership, topic, id).await
    }

    /// The measurements that were written to any member.
    pub async fn arrivals(&self) -> BTreeMap<Place, Measurement> {
        let mut all: BTreeMap<Place, Measurement> = self.inspector.arrivals.all().into_iter().collect();
        for (place, other) in self.membership.call_all(&GetArrivals).await.values().flatten() {
            let known = all.entry(place).or_default();
            known.tags.extend(other.tags);
            known.fields.extend(other.fields);
        }
        all
    }

    /// The latest scrape of each target, the failed ones first, and the members that did not respond.
    pub async fn targets(&self) -> (Vec<Scrape>, Vec<String>) {
        let Responses { received, missing } = self.membership.call_all(&GetTargets).await;
        let mut all = self.inspector.targets.all();
        all.extend(received.into_iter().flat_map(|(_, scrapes)| scrapes));

        // A target that has just moved is reported by two members.
        all.sort_by(|a, b| {
            (&a.scraper, &a.tags, &a.address, b.time).cmp(&(&b.scraper, &b.tags, &b.address, a.time))
        });
        all.dedup_by(|a, b| (&a.scraper, &a.tags, &a.address) == (&b.scraper, &b.tags, &b.address));
        all.sort_by_key(|scrape| scrape.error.is_empty());
        (all, missing)
    }

    pub async fn trends(&self, tasks: &[String]) -> BTreeMap<String, Trend> {
        let mut all = self.inspector.trends.of(tasks);
        for (id, trend) in self.membership.call_all(&GetTrends(tasks.to_vec())).await.values().flatten() {
            all.entry(id).or_default().add(&trend);
        }
        all
    }
}
