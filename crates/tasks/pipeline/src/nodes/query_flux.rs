//! `|queryFlux()`: queries InfluxDB 2 or 3 on a schedule, and sends each table of the response on as a batch.

use super::query::runs::{self, QueryTemplate, Runner};
use super::query::schedule::Timing;
use crate::args::Duration;
use crate::cadence::Cadence;
use crate::edge::EdgeKind;
use crate::group::GroupBy;
use crate::node::needs::Need;
use crate::node::{AnyNode, Build, Definition, Influx, Kind};
use crate::properties;
use model::Time;

pub static KIND: Kind = Kind {
    name: "queryFlux",
    stem: "queryFlux",
    go: "QueryFluxNode",
    wants: Some(EdgeKind::Batch),
    provides: Some(EdgeKind::Batch),
    joins: false,
    grouped: false,
    create: |args| Ok(Box::new(QueryFlux { text: args.one()?, ..QueryFlux::default() })),
    properties: properties!(QueryFlux {
        // A Flux query names its own range. Kapacitor takes the property and ignores it.
        "period" => |_node, args| { args.set::<Duration>()?; },
        "every" => |node, args| node.timing.every = args.set::<Duration>()?.0,
        "align" => |node, args| node.timing.align = args.flag()?,
        "cron" => |node, args| node.timing.cron = args.set()?,
        "offset" => |node, args| node.timing.offset = args.set::<Duration>()?.0,
        "catchUp" => |node, args| node.timing.catch_up = args.flag()?,
        "cluster" => |node, args| node.cluster = args.set()?,
        "org" => |node, args| node.org = args.set()?,
        "orgID" => |node, args| node.org_id = args.set()?,
    }),
    counters: runs::COUNTERS,
};

#[derive(Clone, Debug, Default)]
pub struct QueryFlux {
    text: String,
    timing: Timing,
    cluster: String,
    org: String,
    org_id: String,
}

impl Definition for QueryFlux {
    fn cadence(&self, _parents: &[Cadence], _edge: EdgeKind) -> Cadence {
        self.timing.cadence()
    }

    fn has_own_rhythm(&self) -> bool {
        self.timing.every > 0 && !self.timing.align
    }

    fn influxdb(&self) -> Option<&str> {
        Some(&self.cluster)
    }

    fn validate(&self, _parents: usize) -> Result<(), String> {
        self.timing.validate()
    }

    /// The query, not the script, decides the group key of each table.
    fn group_by(&self, _parents: &[GroupBy]) -> GroupBy {
        GroupBy { all: true, ..GroupBy::default() }
    }

    fn is_stateful(&self) -> bool {
        true
    }

    /// One shard makes all queries of a task.
    fn spans_groups(&self, _edge: EdgeKind) -> bool {
        true
    }

    /// Responses are addressed to the node by name.
    fn is_known_by_name(&self) -> bool {
        true
    }

    fn need(&self, _cx: &Build<'_>, _index: usize) -> Result<Option<Need>, String> {
        Ok(Some(Need::Query(Box::new(Runner::new(self.clone(), &self.timing, &self.cluster)?))))
    }

    fn build(&self, _cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        Ok(Box::new(Runner::new(self.clone(), &self.timing, &self.cluster)?))
    }
}

impl QueryTemplate for QueryFlux {
    fn at(&self, stop: Time) -> Influx {
        let query = self.text.clone();
        let org = self.org.clone();
        let org_id = self.org_id.clone();
        Influx::Flux { query, org, org_id, now: stop }
    }

    fn batch_time(&self, stop: Time, last: Option<Time>) -> Time {
        last.unwrap_or(stop.saturating_add(self.timing.offset))
    }
}
