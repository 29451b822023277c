//! A store that responds to each expression with the series that a test has set, and keeps what is written to it.

use crate::support::until;
use prost::Message;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use test_support::http::{Request, Response, Server};

const STALE_BITS: u64 = 0x7ff0_0000_0000_0002;

/// The messages of the remote write specification.
#[derive(Message)]
struct WriteRequest {
    #[prost(message, repeated, tag = "1")]
    timeseries: Vec<TimeSeries>,
}

#[derive(Message)]
struct TimeSeries {
    #[prost(message, repeated, tag = "1")]
    labels: Vec<Label>,
    #[prost(message, repeated, tag = "2")]
    samples: Vec<Sample>,
}

#[derive(Message)]
struct Label {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(string, tag = "2")]
    value: String,
}

#[derive(Message)]
struct Sample {
    #[prost(double, tag = "1")]
    value: f64,
}

#[derive(Default)]
struct State {
    /// Hosts and values, by expression.
    results: BTreeMap<String, Vec<(String, f64)>>,
    queries: BTreeMap<String, usize>,
    query_failure: Option<u16>,
    write_failure: Option<u16>,
    /// The last value of each series.
    written: BTreeMap<String, String>,
    /// As a Prometheus with rules of its own.
    rules: Vec<Value>,
    alerts: Vec<Value>,
    /// The next request for the rules gets 503.
    is_starting: bool,
}

pub struct FakeStore {
    server: Server,
    state: Arc<Mutex<State>>,
}

fn success(data: Value) -> Response {
    Response::new(200, &[], json!({"status": "success", "data": data}).to_string())
}

impl State {
    fn respond(&mut self, request: &Request) -> Response {
        match request.target().split('?').next().unwrap() {
            "/api/v1/query" => self.query(request, "vector"),
            "/api/v1/query_range" => self.query(request, "matrix"),
            "/api/v1/write" => self.write(request),
            "/api/v1/rules" if std::mem::take(&mut self.is_starting) => Response::status(503),
            "/api/v1/rules" => success(json!({"groups": [{"interval": 1, "rules": self.rules}]})),
            "/api/v1/alerts" => success(json!({"alerts": self.alerts})),
            _ => Response::new(404, &[], "404 page not found\n"),
        }
    }

    fn query(&mut self, request: &Request, kind: &str) -> Response {
        let form = request.text().split('&').find_map(|pair| pair.strip_prefix("query=")).unwrap();
        let expr = gofmt::url::unescape(form, true).unwrap().into_owned();
        *self.queries.entry(expr.clone()).or_default() += 1;
        if let Some(status) = self.query_failure {
            return Response::new(status, &[], json!({"status": "error", "error": "it fails"}).to_string());
        }

        let now = jiff::Timestamp::now().as_second();
        let series = |(host, value): &(String, f64)| {
            let [earlier, latest] = [now - 15, now].map(|time| json!([time, value.to_string()]));
            match kind {
                "vector" => json!({"metric": {"host": host}, "value": latest}),
                _ => json!({"metric": {"host": host}, "values": [earlier, latest]}),
            }
        };
        let result: Vec<Value> = self.results.get(&expr).into_iter().flatten().map(series).collect();
        success(json!({"resultType": kind, "result": result}))
    }

    fn write(&mut self, request: &Request) -> Response {
        if let Some(status) = self.write_failure {
            return Response::status(status);
        }

        let body = snap::raw::Decoder::new().decompress_vec(&request.body).unwrap();
        for TimeSeries { labels, samples } in WriteRequest::decode(&body[..]).unwrap().timeseries {
            assert!(labels.is_sorted_by_key(|label| &label.name));
            let others: Vec<String> =
                labels[1..].iter().map(|label| format!("{}={}", label.name, label.value)).collect();
            let value = samples[0].value;
            let value = if value.to_bits() == STALE_BITS { "stale".to_owned() } else { value.to_string() };
            self.written.insert(format!("{}{{{}}}", labels[0].value, others.join(",")), value);
        }
        Response::status(204)
    }
}

impl FakeStore {
    pub fn start() -> FakeStore {
        let state: Arc<Mutex<State>> = Arc::default();
        let shared = state.clone();
        FakeStore { server: Server::start(move |request| shared.lock().unwrap().respond(request)), state }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    pub fn url(&self) -> String {
        self.server.url().trim_end_matches('/').to_owned()
    }

    /// The part of a configuration that names it.
    pub fn section(&self) -> String {
        let url = self.url();
        format!(
            "[[influxdb]]\nenabled = false\n[[prometheus]]\nurl = '{url}'\nremote-write-url = '{url}/api/v1/write'\n\
             external-labels = {{dc = 'eu'}}\nheaders = {{X-Scope-OrgID = 'tenant'}}\n"
        )
    }

    pub fn set(&self, expr: &str, series: &[(&str, f64)]) {
        let series = series.iter().map(|(host, value)| ((*host).to_owned(), *value)).collect();
        self.state().results.insert(expr.to_owned(), series);
    }

    pub fn set_firing(&self, rule: &str, hosts: &[&str]) {
        let alert = |host| {
            let labels = json!({"alertname": rule, "host": host, "severity": "warning"});
            json!({"state": "firing", "activeAt": "2026-01-01T00:00:00Z", "labels": labels})
        };
        let mut state = self.state();
        state.rules = vec![json!({"name": rule})];
        state.alerts = hosts.iter().map(alert).collect();
    }

    pub fn refuse_rules_once(&self) {
        self.state().is_starting = true;
    }

    pub fn fail_queries(&self, status: Option<u16>) {
        self.state().query_failure = status;
    }

    pub fn fail_writes(&self, status: Option<u16>) {
        self.state().write_failure = status;
    }

    pub fn has_writes(&self) -> bool {
        !self.state().written.is_empty()
    }

    pub fn last_header(&self, name: &str) -> Option<String> {
        self.server.requests().last()?.header(name).map(str::to_owned)
    }

    pub fn expect_written(&self, series: &str, value: &str) {
        until(&format!("{series} to be {value}"), || {
            let written = &self.state().written;
            written.get(series).filter(|last| *last == value).map(drop).ok_or_else(|| format!("{written:?}"))
        });
    }

    /// Waits until an expression has been queried so many more times.
    pub fn await_evaluations(&self, expr: &str, count: usize) {
        let queried = || self.state().queries.get(expr).copied().unwrap_or_default();
        let before = queried();
        until("further evaluations", || queried() >= before + count);
    }
}
