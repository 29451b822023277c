//! Health and readiness, for load balancers and orchestrators.

use crate::engine::Engine;
use alert_types::ReceiverKind;
use status::problems::services;
use status::{ClusterError, Health, Problem, ShardRecovery, State, StopCheck};

/// The status names a receiver that has failed for this long. A few retries are normal.
const FAILING_SECONDS_MIN: i64 = 30;

/// An outage of one service can affect the handlers of thousands of tasks.
const FAILING_RECEIVERS_MAX: usize = 20;

impl Engine {
    /// Whether this member accepts writes now.
    pub fn health(&self) -> Health {
        let mut health = self.cluster.as_deref().map_or_default(|member| member.health());
        if self.cluster.is_none()
            && let Some(error) = self.disk_failure()
        {
            // On a full disk, writes may still fit into the log. The API reports those that do not.
            let reasons = if self.is_disk_hung() { &mut health.failures } else { &mut health.warnings };
            reasons.push(format!("this server cannot write to its disk: {error}"));
        }

        if self.is_isolated() {
            // An isolated member accepts writes without the cluster, so writers must not be sent elsewhere.
            health.warnings.append(&mut health.failures);
            health
                .warnings
                .push("this member is isolated: it alerts on the points that it receives itself".to_owned());
            if self.has_partial_view() {
                health.warnings.push(
                    "it has a partial view, so it only opens incidents and raises their levels".to_owned(),
                );
            }
        }

        health.warnings.extend(self.inspector.cardinality.refusal("this server").map(|problem| problem.what));
        for problem in self.host.effects.influx.load().subscription_problems() {
            health.warnings.push(format!("{}; {}", problem.what, problem.advice));
        }
        health
    }

    /// Whether other members do this member's work, because it is stalled. An isolated member works on its own.
    pub fn has_lost_duties(&self) -> bool {
        !self.is_isolated() && self.cluster.as_ref().is_some_and(|member| member.has_lost_duties())
    }

    /// The receivers of the routing tree and the handlers whose notifications keep failing.
    pub(crate) fn failing_receivers(&self) -> Vec<Problem> {
        let now = self.options().clock.wall();
        let catalog = self.catalog();
        let failing = catalog.alerting().health(now).into_iter().filter_map(|((topic, handler), health)| {
            let error = health.retrying?;
            let seconds = now.saturating_sub(health.since?) / 1_000_000_000;
            let receiver = match ReceiverKind::of(topic).routed_name() {
                Some(name) => format!("receiver {name}"),
                None => format!("handler {topic}/{handler}"),
            };
            (seconds >= FAILING_SECONDS_MIN).then(|| services::failing(&receiver, seconds, error))
        });
        failing.take(FAILING_RECEIVERS_MAX).collect()
    }

    /// This server's state and cluster ID. A member has no cluster ID until it has joined.
    pub fn identity(&self) -> (State, Option<String>) {
        let Some(member) = &self.cluster else {
            return (State::Standalone, Some(self.options().server.cluster_id.clone()));
        };
        let id = member.cluster_id();
        (if id.is_some() { State::Initialized } else { State::Uninitialized }, id)
    }

    /// Why this member should get no traffic and a rollout should wait for it. Empty when it is ready.
    pub fn unready(&self) -> Vec<String> {
        if self.host.is_stopping() {
            return vec!["the server is stopping".to_owned()];
        }

        let Some(member) = &self.cluster else { return Vec::new() };
        if let Some(why) = member.starting() {
            return vec![why];
        }

        // The last survivor stays in the load balancer while it waits to continue in isolation.
        let after = self.options().isolation.as_ref().and_then(|isolation| isolation.after);
        let will_isolate =
            after.is_some() && self.membership.lost().is_some() && member.disk_failure().is_none();
        if will_isolate { Vec::new() } else { self.health().failures }
    }

    /// Whether stopping a member now keeps quorum and every shard.
    pub async fn can_stop(&self, id_or_name: &str) -> Result<StopCheck, ClusterError> {
        self.cluster()?.can_stop(id_or_name).await
    }

    /// Plans the recovery of a lost shard, and carries it out if `confirmed`.
    pub async fn recover_shard(&self, shard: u32, confirmed: bool) -> Result<ShardRecovery, ClusterError> {
        self.cluster()?.recover_shard(shard, confirmed).await
    }
}
