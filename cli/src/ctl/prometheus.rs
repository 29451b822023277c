//! Reads the rules and alerts of a Prometheus that Farad replaces. Farad has the same routes. It makes only GET requests.

use crate::client::{BASE, Client, ClientError};
use model::TagSet;
use reqwest::StatusCode;
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Farad responds with 503 until a rule group that was just applied, or has moved, runs in its shard.
const UNAVAILABLE_MAX: Duration = Duration::from_secs(5);

const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Whether a server lacks Kapacitor's API, and has that of Prometheus.
pub fn is_prometheus(client: &Client) -> bool {
    let topics = client.json(&format!("{BASE}/alerts/topics"), &[("pattern", "none")]);
    matches!(
        topics,
        Err(ClientError::Refused { status: StatusCode::NOT_FOUND | StatusCode::BAD_REQUEST, .. })
    ) && client.json("/api/v1/alerts", &[]).is_ok_and(|response| response["status"] == "success")
}

/// The firing alerts, by their labels.
pub fn firing(client: &Client) -> Result<BTreeMap<TagSet, Value>, ClientError> {
    let mut alerts = active(client)?;
    alerts.retain(|_, alert| is_firing(alert));
    Ok(alerts)
}

/// The firing and pending alerts, by their labels.
pub fn active(client: &Client) -> Result<BTreeMap<TagSet, Value>, ClientError> {
    let mut alerts = list(client, "/api/v1/alerts", "alerts", &[])?;
    // Two rules may produce the same labels. The last alert is kept.
    alerts.sort_by_key(is_firing);
    Ok(alerts.into_iter().map(|alert| (labels(&alert), alert)).collect())
}

pub fn is_firing(alert: &Value) -> bool {
    alert["state"] == "firing"
}

/// The alerting rules, each with the interval of its group in seconds.
pub fn alerting_rules(client: &Client) -> Result<Vec<(Value, f64)>, ClientError> {
    let mut rules = Vec::new();
    for group in list(client, "/api/v1/rules", "groups", &[("type", "alert"), ("exclude_alerts", "true")])? {
        let interval = group["interval"].as_f64().unwrap_or_default();
        rules.extend(group["rules"].as_array().into_iter().flatten().map(|rule| (rule.clone(), interval)));
    }
    Ok(rules)
}

/// The names of the rules whose last evaluation has failed.
pub fn failing_rules(client: &Client) -> Result<Vec<String>, ClientError> {
    let groups = list(client, "/api/v1/rules", "groups", &[("exclude_alerts", "true")])?;
    let rules = groups.iter().filter_map(|group| group["rules"].as_array()).flatten();
    let failing = rules.filter(|rule| rule["health"] == "err");
    Ok(failing.filter_map(|rule| rule["name"].as_str()).map(str::to_owned).collect())
}

fn list(client: &Client, path: &str, name: &str, query: &[(&str, &str)]) -> Result<Vec<Value>, ClientError> {
    let deadline = Instant::now() + UNAVAILABLE_MAX;
    loop {
        let response = client.json(path, query);
        let is_unavailable =
            matches!(response, Err(ClientError::Refused { status: StatusCode::SERVICE_UNAVAILABLE, .. }));
        if !is_unavailable || Instant::now() >= deadline {
            return crate::client::decode(response?["data"][name].take());
        }
        std::thread::sleep(RETRY_DELAY);
    }
}

fn labels(alert: &Value) -> TagSet {
    let pairs = alert["labels"].as_object().into_iter().flatten();
    TagSet::new(pairs.filter_map(|(name, value)| Some((name, value.as_str()?))))
}
