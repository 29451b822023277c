//! Compares with a Prometheus. Each alerting rule's name takes the place of a task, and of its topic.

use super::episode::{Allowance, Observation};
use super::tally::{Firing, Key, Tally, Task};
use crate::client::{Client, ClientError};
use crate::ctl::prometheus;
use model::Level;
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::Duration;

pub fn tally([old, new]: [&Client; 2], tolerance: Duration) -> Result<Tally, ClientError> {
    let name = |rule: &Value| rule["name"].as_str().unwrap_or_default().to_owned();
    let seconds = |seconds: f64| Duration::try_from_secs_f64(seconds).unwrap_or_default();

    // The two servers evaluate a group at different moments of its interval.
    let mut allowances: BTreeMap<String, Allowance> = BTreeMap::new();
    for (rule, interval) in prometheus::alerting_rules(new)? {
        let allowance = allowances.entry(name(&rule)).or_default();
        allowance.tolerance = allowance.tolerance.max(tolerance + seconds(interval));
        allowance.warm_at = allowance.warm_at.max(seconds(rule["duration"].as_f64().unwrap_or_default()));
    }

    let tasks =
        allowances.into_iter().map(|(id, allowance)| Task { topics: vec![id.clone()], id, allowance });
    let on_old = prometheus::alerting_rules(old)?.iter().map(|(rule, _)| name(rule)).collect();
    Ok(Tally::new(tasks.collect(), on_old))
}

pub fn observe(tally: &mut Tally, [old, new]: [&Client; 2], now: Duration) -> Result<(), ClientError> {
    tally.observe(now, [&firing(old)?, &firing(new)?], |_, _| None);
    Ok(())
}

/// Prometheus has no levels: a different severity is a different alert.
fn firing(client: &Client) -> Result<Firing, ClientError> {
    let mut found = Firing::new();
    for (labels, alert) in prometheus::firing(client)? {
        let rule = labels.get("alertname").unwrap_or_default().to_owned();
        let time = alert["activeAt"].as_str().and_then(|time| time.parse().ok()).unwrap_or_default();
        let observation = Observation { level: Level::Critical, time, task: Some(rule.clone()) };
        found.insert(Key { topic: rule, id: prometheus_rules::alert_id(&labels) }, observation);
    }
    Ok(found)
}
