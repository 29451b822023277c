//! Statistics of the engine for the API.

use crate::engine::Engine;
use catalog::Duty;
use catalog::MemberId;
use member::host::queries::GetTaskStats;
use member::task_stats::Ingress;
use shard::entry::group;
use status::InfluxView;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// Statistics of the engine as a whole.
#[derive(Clone, Debug)]
pub struct EngineStats {
    /// Since the engine was opened.
    pub uptime: Duration,
    /// Queued bytes.
    pub waiting: QueuedBytes,
    /// Bytes of points and events above which writers wait.
    pub queue_bytes_max: usize,
    /// Writes refused because the tasks did not keep up.
    pub writes_refused: u64,
    /// Accepted points that reach no task, by database and reason.
    pub unread: Vec<(model::Name, crate::unread::Reason, u64)>,
    /// Entries of the log that were skipped because they could not be run.
    pub entries_skipped: u64,
    /// Failed attempts to write the control state.
    pub control_failures: u64,
    /// Series by shard.
    pub series: Vec<u32>,
    /// Groups that the tasks know, in the shards that are run here.
    pub groups: u64,
    /// Groups that were forgotten because they were idle, since the process started.
    pub groups_expired: u64,
    /// Next index of the log by shard.
    pub next_index: Vec<u64>,
    /// The log.
    pub log: store::LogStats,
    /// The deliveries' lanes.
    pub lanes: Vec<handler::LaneStats>,
}

/// Queued bytes, by stage between a write and the handlers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QueuedBytes {
    /// Points, for the tasks.
    pub points: usize,
    /// Alert events, for their topics.
    pub events: usize,
    /// Alert events, for the handlers.
    pub deliveries: usize,
    /// Points that tasks wrote, to be written back.
    pub loopback: usize,
}

impl QueuedBytes {
    /// All together.
    pub fn total(&self) -> usize {
        self.points + self.events + self.deliveries + self.loopback
    }
}

impl Engine {
    /// Accepted points, by measurement, over all members.
    pub async fn ingress(&self) -> Vec<Ingress> {
        let mut all = Vec::<Ingress>::new();
        let mut positions = BTreeMap::new();
        for ingress in self.ingress_by_member().await.into_iter().flat_map(|(_, ingress)| ingress) {
            let key = (ingress.db.clone(), ingress.rp.clone(), ingress.measurement.clone());
            let position = *positions.entry(key).or_insert(all.len());
            match all.get_mut(position) {
                Some(sum) => sum.points += ingress.points,
                None => all.push(ingress),
            }
        }
        all
    }

    /// Points accepted by this member and by each other one that responds.
    pub async fn ingress_by_member(&self) -> Vec<(MemberId, Vec<Ingress>)> {
        // No task has an empty id, so this requests only the ingress.
        let others = self.membership.call_all(&GetTaskStats(vec![String::new()])).await.received;
        let others = others.into_iter().map(|(id, (_, ingress))| (id, ingress));
        std::iter::once((self.host.replicated.me, self.local_ingress())).chain(others).collect()
    }

    /// Points accepted by this member, by measurement.
    pub fn local_ingress(&self) -> Vec<Ingress> {
        self.host.ingress()
    }

    /// Each InfluxDB as this member sees it.
    pub fn influx_views(&self) -> Vec<InfluxView> {
        self.host.effects.influx_views()
    }

    /// The number of InfluxDB subscriptions that this member maintains.
    pub fn subscriptions(&self) -> usize {
        self.host.effects.influx.load().iter().map(|(_, named)| named.subscribed.load(Relaxed)).sum()
    }

    /// Queued bytes.
    pub fn waiting(&self) -> QueuedBytes {
        QueuedBytes {
            points: self.host.backlog.entry_bytes(),
            events: self.host.backlog.event_bytes(),
            deliveries: usize::try_from(self.catalog().alerting().outbox.bytes).unwrap_or(usize::MAX),
            loopback: self.host.effects.loopback_bytes(),
        }
    }

    /// Statistics of the engine as a whole.
    pub fn stats(&self) -> EngineStats {
        let host = &self.host;
        let (groups, groups_expired) = host.statuses.groups();
        let next_index = |shard| {
            let bounds = host.recovery.log.bounds(group(shard));
            bounds.last.max(bounds.purged).map_or(0, |last| last + 1)
        };

        EngineStats {
            groups,
            groups_expired,
            uptime: self.started.elapsed(),
            waiting: self.waiting(),
            queue_bytes_max: host.options.queue_bytes_max,
            writes_refused: self.refused.load(Relaxed),
            unread: self.unread.counts(),
            entries_skipped: host.recovery.crashes.skipped(),
            control_failures: host.replicated.failures.load(Relaxed),
            series: host.router.series(),
            next_index: (0..host.options.shards).map(next_index).collect(),
            log: host.recovery.log.stats(),
            lanes: self.deliverer.stats().into_iter().chain(self.waiting_lanes()).collect(),
        }
    }

    /// The lanes of handlers that alerts wait for, such as aggregates. The deliverer does not know them.
    fn waiting_lanes(&self) -> Vec<handler::LaneStats> {
        let catalog = self.catalog();
        let lanes = catalog.alerting().outbox.lanes.iter().filter_map(|((topic, id), lane)| {
            let kind = &catalog.topic(topic)?.handler(id)?.spec.kind;
            let is_ours = alert_types::waits(kind) && self.host.replicated.owns(&catalog, Duty::Topic(topic));
            is_ours.then(|| handler::LaneStats {
                topic: topic.clone(),
                handler: id.clone(),
                kind: kind.clone(),
                delivered: 0,
                fallbacks: 0,
                failed: 0,
                retried: 0,
                dropped: lane.dropped.values().sum(),
                queued: lane.pending.len(),
                queued_bytes: lane.bytes,
                in_flight: 0,
                oldest: None,
                last_error: String::new(),
            })
        });
        lanes.collect()
    }
}
