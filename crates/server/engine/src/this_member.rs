//! What the API, the console and the built-in alerts ask about this member alone.

use crate::engine::Engine;
use catalog::{Catalog, Duty, MemberId, OutboxLimits};
use effects::clusters::Clusters;
use inspect::targets::Targets;
use pipeline::{Server, Task};
use status::Problem;
use std::sync::Arc;

impl Engine {
    pub fn member_id(&self) -> MemberId {
        self.host.replicated.me
    }

    pub fn is_stopping(&self) -> bool {
        self.host.is_stopping()
    }

    /// Runs a background task until this member is closed.
    pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.host.spawn(task);
    }

    /// True if there is quorum and this member's catalog is up to date.
    pub async fn is_caught_up(&self) -> bool {
        self.membership.is_caught_up().await
    }

    /// Whether this member owns a duty and is up to date, so that it may act on it.
    pub fn owns(&self, catalog: &Catalog, duty: Duty<'_>) -> bool {
        self.host.replicated.owns(catalog, duty)
    }

    pub fn outbox_limits(&self) -> OutboxLimits {
        self.host.replicated.outbox_limits()
    }

    pub fn running_tasks(&self) -> Arc<[Arc<Task>]> {
        self.host.router.tasks()
    }

    /// The InfluxDB clients of the current configuration.
    pub fn influxdbs(&self) -> Arc<Clusters> {
        self.host.effects.influx.load_full()
    }

    /// The server settings that tasks are built with, including overrides.
    pub fn server(&self) -> Arc<Server> {
        self.host.configuration.server.load_full()
    }

    /// The scrapes that this member has made, and the failed ones that Prometheus has reported to it.
    pub fn own_targets(&self) -> &Targets {
        &self.inspector.targets
    }

    /// The warning about this member's disk, if its flushes are slow. `name` is the member's.
    pub fn slow_disk(&self, name: &str) -> Option<Problem> {
        self.inspector.slow_disk(name)
    }
}
