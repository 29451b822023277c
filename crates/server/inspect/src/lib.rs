//! What each member observes of the data that passes through it, and the calls that gather this from all members: summaries,
//! samples, trends, charts, scrape targets, cardinality and the statuses of rule groups. Nothing here is stored.

pub mod calls;
pub mod cardinality;
pub mod charts;
pub mod rule_groups;
pub mod samples;
pub mod summaries;
pub mod table_rows;
pub mod targets;
pub mod trends;
pub mod trial;

use calls::{GetArrivals, GetCardinality, GetRecent, GetTrends};
use cardinality::Cardinality;
use member::calls::Call;
use member::host::Host;
use pipeline::endpoint::EndpointRow;
use samples::{Arrivals, WatchedNodes};
use status::Problem;
use status::problems::{capacity, format::warning, services};
use std::sync::Arc;
use std::time::Instant;
use targets::{GetFailedScrapes, GetTargets, Targets};
use tokio::runtime::Handle;
use trends::Trends;

/// The observations of one member.
pub struct Inspector {
    host: Arc<Host>,
    pub trends: Trends,
    pub cardinality: Cardinality,
    /// The nodes whose results a user is watching.
    watched: WatchedNodes,
    pub arrivals: Arrivals,
    pub targets: Targets,
}

impl Inspector {
    /// Also begins to serve the calls of peers.
    pub fn new(host: &Arc<Host>) -> Arc<Inspector> {
        let inspector = Arc::new(Inspector {
            host: host.clone(),
            trends: Trends::default(),
            cardinality: Cardinality::default(),
            watched: WatchedNodes::default(),
            arrivals: Arrivals::default(),
            targets: Targets::default(),
        });
        inspector.serve();
        inspector
    }

    /// Starts the periodic samples. Call this once the member has begun, because the first sample is the baseline of its tasks.
    pub fn start_sampling(self: &Arc<Self>) {
        if self.host.options.is_quiet() {
            return;
        }

        let runtime = Handle::current();
        let own = self.clone();
        self.host.spawn_on(&runtime, async move { trends::sample(&own.trends, &own.host.router).await });
        let own = self.clone();
        self.host.spawn_on(&runtime, async move { own.cardinality.watch(&own.host.router).await });
    }

    fn serve(self: &Arc<Self>) {
        let calls = &self.host.calls;
        calls.serve(self, |own, GetCardinality| async move { own.cardinality_report() });
        calls.serve(self, |own, GetTargets| async move { own.targets.all() });
        calls.serve(self, |own, GetFailedScrapes(times)| async move { own.targets.failed_scrapes(&times) });
        calls.serve(self, |own, GetTrends(tasks)| async move { own.trends.of(&tasks) });
        calls.serve(self, |own, GetRecent(task, node)| async move { own.recent(&task, node) });
        calls.serve(self, |own, GetArrivals| async move { own.arrivals.all() });

        charts::serve(&self.host);
        rule_groups::serve(&self.host);
        summaries::serve(&self.host);
        table_rows::serve(&self.host);
        trial::serve(&self.host);
    }

    /// A node's latest results on this member. Also makes the node retain all results for a while.
    pub fn recent(&self, task: &str, node: usize) -> Vec<EndpointRow> {
        let running = self.host.router.task(task).filter(|running| node < running.names.len());
        let Some(running) = running else { return Vec::new() };
        let stats = running.stats(node);
        self.watched.watch(stats);
        stats.recent.results()
    }

    /// The warning about this member's disk, if its flushes are slow. `name` is the member's.
    pub fn slow_disk(&self, name: &str) -> Option<Problem> {
        capacity::slow_disk(name, self.host.recovery.log.flushes().typical())
    }

    pub fn cardinality_report(&self) -> <GetCardinality as Call>::Response {
        let name = &self.host.options.server.hostname;
        let mut problems = self.cardinality.problems(name);
        problems.extend(capacity::busy_shards(name, &self.host.statuses.utilizations(Instant::now())));
        problems.extend(self.slow_disk(name));
        for problem in self.host.effects.influx.load().subscription_problems() {
            problems.push(Problem { what: format!("{name}: {}", problem.what), ..problem });
        }

        let unreachable = self.host.replicated.deliverer.unreachable();
        problems.extend(
            unreachable.iter().map(|(address, handlers)| services::unreachable(name, address, handlers)),
        );
        problems.extend(self.host.recovery.state.damage().map(|damage| warning(format!("{name} has a damaged state file: {damage}"),
"check its disk; a member fetches its replicas again once the others have quorum without it, and a single server needs a backup")));
        (problems, self.host.numbered_since())
    }
}
