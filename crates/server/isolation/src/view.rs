//! Decides whether an isolated member has a full view, and applies the limits of a partial one ([`alerting::view`]).

use crate::copy;
use crate::coverage::Coverage;
use crate::{Engine, Isolator};
use alert_types::DropReason;
use alerting::view::{PartialView, Writers};
use catalog::Command;
use limits::Failure;
use member::host::Host;
use member::membership::Membership;
use model::{Name, Time};
use pipeline::evidence::Evidence;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use store::{Batch, Family};
use tokio::task::block_in_place;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Without a write for this long, the member's writers have left.
const IDLE_AFTER: Time = 60_000_000_000;

/// Writers that use this member have been waiting for it, and retry within this time.
const FIRST_WRITE_TIMEOUT: Duration = Duration::from_secs(15);

/// This key exists while the view is full. A single server does not otherwise use the Raft family.
const FULL_VIEW: &[u8] = b"full-view";

const PARTIAL_VIEW_MESSAGE: &str =
    "this isolated member has a partial view: it only opens incidents and raises their levels";

struct ViewMonitor {
    /// The isolated engine's host and membership.
    host: Arc<Host>,
    membership: Arc<dyn Membership>,
    cluster: Arc<dyn Membership>,
    coverage: Coverage,
    started: Instant,
}

/// Gives an isolated engine its first view, and keeps it up to date until that engine is closed.
pub(super) fn start<E: Engine>(isolated: &Isolator<E>, cluster: Arc<dyn Membership>) -> Result<(), Failure> {
    let host = &isolated.host;
    let baseline = copy::baseline(&host.recovery.state)?;
    tracing::info!(series = baseline.len(), "judging this member's view by the series that wrote regularly");
    if baseline.is_empty() {
        // There is no stream of which it could get a part.
        return Ok(());
    }

    let was_full = host.recovery.state.get(Family::Raft, FULL_VIEW).map_err(Failure::transient)?.is_some();
    if !was_full {
        let fork = host.catalog().alerting().rejoins.fork.unwrap_or_default();
        host.replicated.set_partial_view(Some(partial_view(host, fork)));
    }

    if !isolated.host.options.is_quiet() {
        let coverage =
            Coverage::new(baseline, &host.recovery.log, host.options.shards, host.recovery.clock.now());
        let monitor = ViewMonitor {
            host: host.clone(),
            membership: isolated.membership.clone(),
            cluster,
            coverage,
            started: Instant::now(),
        };
        monitor.update_view()?;
        if host.catalog().alerting().local.partial_view.is_some() {
            tracing::warn!("{PARTIAL_VIEW_MESSAGE}");
        }
        host.spawn(monitor.run());
    }
    Ok(())
}

/// Notes that points have bypassed an isolated engine.
pub(super) fn interrupt_observations(host: &Host) {
    let now = host.recovery.clock.wall();
    host.replicated.catalog.write().alerting_mut().interrupt_observations(now);
}

/// The evidence of the running alert nodes, by task and node.
pub(super) fn evidence(host: &Host) -> BTreeMap<(Name, Name), Evidence> {
    let mut by_node = BTreeMap::new();
    for task in host.router.tasks().iter() {
        for (node, evidence) in task.evidence() {
            by_node.insert((task.id.clone(), node), evidence);
        }
    }
    by_node
}

fn partial_view(host: &Host, since: u64) -> PartialView {
    let mut nodes = evidence(host);
    nodes.retain(|_, evidence| *evidence == Evidence::Count);
    PartialView {
        since,
        began: host.recovery.clock.wall(),
        writers: Writers::Unknown,
        counting_nodes: nodes.into_keys().collect(),
    }
}

impl ViewMonitor {
    async fn run(mut self) {
        loop {
            limits::pulse(POLL_INTERVAL).await;
            if let Err(why) = self.poll().await {
                tracing::warn!(%why, "cannot update the view of this isolated member; retrying");
            }
        }
    }

    async fn poll(&mut self) -> Result<(), Failure> {
        block_in_place(|| {
            self.coverage.read_new_entries(&self.host.recovery.log);
            self.update_view()
        })?;

        let clock = &self.host.recovery.clock;
        let Some(selection) = self.host.catalog().alerting().select_queued(clock.wall()) else {
            return Ok(());
        };
        let drop = |id| self.membership.change(Command::DropDelivery { id, reason: DropReason::Removed });
        futures::future::try_join_all(selection.obsolete.into_iter().map(drop)).await?;

        let now = clock.now();
        let gets_points = self.coverage.written_at.is_some_and(|at| now - at < IDLE_AFTER);
        let has_no_writers = !gets_points && self.started.elapsed() >= FIRST_WRITE_TIMEOUT;

        let writers = if self.coverage.count_series(now).is_mostly_shared() {
            Writers::Shared
        } else if has_no_writers {
            Writers::Gone
        } else {
            Writers::Unknown
        };
        block_in_place(|| self.host.replicated.follow_observations(gets_points, writers));
        Ok(())
    }

    fn update_view(&self) -> Result<(), Failure> {
        let was_full = self.host.catalog().alerting().local.partial_view.is_none();
        if self.is_full(was_full) == was_full {
            return Ok(());
        }

        let mut batch = Batch::new();
        if was_full {
            tracing::warn!("{PARTIAL_VIEW_MESSAGE}");
            let applied = self.host.catalog().applied();
            self.host.replicated.set_partial_view(Some(partial_view(&self.host, applied)));
            batch.delete_prefix(Family::Raft, FULL_VIEW);
        } else {
            tracing::warn!(
                "this isolated member has a full view: it also sends recoveries, reminders and deadman alerts, but keeps routed groups open"
            );
            self.host.replicated.set_partial_view(None);
            batch.put(Family::Raft, FULL_VIEW, Vec::new());
        }
        self.host.recovery.state.write(&batch, true).map_err(Failure::transient)
    }

    fn is_full(&self, was_full: bool) -> bool {
        let now = self.host.recovery.clock.now();
        let counts = self.coverage.count_series(now);
        if self.cluster.is_last_running() {
            return true;
        }
        if !was_full {
            return counts.is_mostly_complete() || self.coverage.is_only_sporadic(now);
        }

        // Silence is what deadmen must report, so it does not end a full view. During a rejoin it does, because a proxy then moves
        // the writers to the other members.
        let is_rejoining = self.cluster.lost().is_none();
        if is_rejoining { !counts.is_mostly_incomplete() } else { !counts.is_mostly_shared() }
    }
}
