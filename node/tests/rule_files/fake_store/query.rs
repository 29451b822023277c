//! The requests and responses of Prometheus' query API.

use super::data::{Matrix, Millis};
use super::now;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use test_support::http::{Request, Response};

/// Prometheus refuses a range query with more steps.
const STEPS_MAX: Millis = 11_000;

pub struct Query {
    pub expr: String,
    /// One for an instant query, and one for each step of a range query.
    pub times: Vec<Millis>,
    pub is_instant: bool,
    /// Whether the query has `partial_response=false`.
    pub is_strict: bool,
}

impl Query {
    /// Returns `None` where Prometheus responds with 400.
    pub fn parse(request: &Request) -> Option<Query> {
        let (path, in_url) = request.target().split_once('?').unwrap_or((request.target(), ""));
        let parameters: BTreeMap<&str, String> = (in_url.split('&').chain(request.text().split('&')))
            .filter_map(|pair| pair.split_once('='))
            .map(|(name, value)| (name, gofmt::url::unescape(value, true).unwrap().into_owned()))
            .collect();

        let is_instant = path == "/api/v1/query";
        let times = if is_instant {
            vec![parameters.get("time").map_or(Some(now()), |text| time(text))?]
        } else {
            steps(&parameters)?
        };
        let is_strict = parameters.get("partial_response").is_some_and(|value| value == "false");
        let expr = parameters.get("query").filter(|expr| !expr.is_empty())?.clone();
        Some(Query { expr, times, is_instant, is_strict })
    }

    pub fn respond(&self, matrix: &Matrix, warning: Option<&str>) -> Response {
        let mut result = Vec::new();
        for (labels, values) in matrix {
            let points: Vec<Value> = values
                .iter()
                .map(|(time, value)| json!([*time as f64 / 1000.0, value.to_string()]))
                .collect();
            result.push(if self.is_instant {
                json!({"metric": labels, "value": points[0]})
            } else {
                json!({"metric": labels, "values": points})
            });
        }

        let kind = if self.is_instant { "vector" } else { "matrix" };
        let mut body = json!({"status": "success", "data": {"resultType": kind, "result": result}});
        if let Some(warning) = warning {
            body["warnings"] = json!([warning]);
        }
        Response::new(200, &[], body.to_string())
    }
}

pub fn error(status: u16, why: &str) -> Response {
    error_at(now(), status, why)
}

/// An error whose header `Date` has the given time.
pub fn error_at(time: Millis, status: u16, why: &str) -> Response {
    let time = jiff::Timestamp::from_millisecond(time).unwrap();
    let date = time.strftime("%a, %d %b %Y %H:%M:%S GMT").to_string();
    Response::new(status, &[("Date", &date)], json!({"status": "error", "error": why}).to_string())
}

fn steps(parameters: &BTreeMap<&str, String>) -> Option<Vec<Millis>> {
    let start = time(parameters.get("start")?)?;
    let end = time(parameters.get("end")?)?;
    let step = seconds(parameters.get("step")?)?;
    let is_valid = step > 0 && start <= end && (end - start) / step <= STEPS_MAX;
    is_valid.then(|| (start..=end).step_by(step as usize).collect())
}

fn time(text: &str) -> Option<Millis> {
    text.parse::<jiff::Timestamp>().ok().map(|time| time.as_millisecond()).or_else(|| seconds(text))
}

fn seconds(text: &str) -> Option<Millis> {
    text.parse::<f64>().ok().map(|seconds| (seconds * 1000.0).round() as Millis)
}
