//! A rule about points queued for InfluxDB.

use super::format::{count, list, span, warning};
use crate::{ClusterStatus, InfluxView, Problem};
use std::collections::BTreeMap;

/// Warning threshold, longer than a restart of InfluxDB takes.
const WAITING_SECONDS_MAX: u64 = 60;

pub(super) fn waiting(status: &ClusterStatus, found: &mut Vec<Problem>) {
    let mut by_name: BTreeMap<&str, Vec<(&str, &InfluxView)>> = BTreeMap::new();
    for member in &status.members {
        for influxdb in
            member.influxdb.iter().filter(|influxdb| influxdb.waiting_seconds >= WAITING_SECONDS_MAX)
        {
            by_name.entry(&influxdb.name).or_default().push((status.name(&member.id), influxdb));
        }
    }

    for (name, waiting) in by_name {
        let members: Vec<&str> = waiting.iter().map(|(member, _)| *member).collect();
        let points: u64 = waiting.iter().map(|(_, influxdb)| influxdb.points_waiting).sum();
        let longest = waiting.iter().map(|(_, influxdb)| influxdb.waiting_seconds).max().unwrap_or_default();
        let silent = waiting.iter().any(|(_, influxdb)| influxdb.answers == Some(false));
        let why = if silent { "which is not responding" } else { "which does not accept them" };

        found.push(warning(
            format!(
                "{} on {} {} waited for InfluxDB {name} for {}, {why}",
                count(points as usize, "point"),
                list(&members, "and"),
                if points == 1 { "has" } else { "have" },
                span(longest as i64)
            ),
            "start it, or correct the urls in its [[influxdb]] section; the server's log has its errors. \
             Points are kept until a task has 64 MiB of them in a shard",
        ));
    }
}
