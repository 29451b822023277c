//! A store whose series and faults a test sets. It responds to each query as of the query's time, and serves what is
//! written to it.

mod data;
mod query;
mod remote_write;

use crate::support::until;
pub use data::Millis;
use data::{Data, Labels, Visible};
use query::{Query, error, error_at};
use remote_write::WrittenSample;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use test_support::chance::Chance;
use test_support::http::{Request, Response, Server};

#[derive(Clone, Copy, Debug)]
pub enum QueryFault {
    /// All queries fail with this status.
    Error(u16),
    /// The queries of one expression fail with this status.
    ErrorOf(&'static str, u16),
    /// The queries of one expression get no response.
    Hanging(&'static str),
    /// Every second query of each expression fails.
    EverySecondQuery,
    /// All instant queries for every second time fail, so that a retry does not help.
    EverySecondEvaluation,
    /// Results are complete, but have a warning.
    Warning,
    /// Results lack the series of this host, and have a warning.
    Partial(&'static str),
    /// Thanos has no stores: queries with `partial_response=false` fail, and the others see no series.
    NoStores,
    /// A balancer sends a random one of so many queries to a replica without data.
    EmptyReplica { one_in: u64 },
}

#[derive(Clone, Copy, Debug)]
pub enum WriteFault {
    /// All writes fail with this status.
    Error(u16),
    /// The first attempt of each write fails with this status.
    FirstAttempt(u16),
    /// A request with a series that matches this selector gets 400, and none of its samples is stored.
    Refusing(&'static str),
}

#[derive(Default)]
struct State {
    data: Data,
    query_fault: Option<QueryFault>,
    write_fault: Option<WriteFault>,
    /// The times of the instant queries, by expression, including those that failed.
    slots: BTreeMap<String, BTreeSet<Millis>>,
    /// The number of queries of any kind, by expression.
    queries: BTreeMap<String, usize>,
    /// The bodies that [`WriteFault::FirstAttempt`] has failed.
    attempted: BTreeSet<Vec<u8>>,
    /// The last written value of each series.
    written: BTreeMap<String, String>,
    /// As a Prometheus with rules of its own.
    rules: Vec<Value>,
    alerts: Vec<Value>,
    /// The next request for the rules gets 503.
    is_starting: bool,
    /// How far the `Date` of a refused query is ahead, as behind a proxy with a wrong clock.
    proxy_lead: Millis,
}

pub struct FakeStore {
    server: Server,
    state: Arc<Mutex<State>>,
}

/// The time on the clock that the store shares with the server.
pub fn now() -> Millis {
    jiff::Timestamp::now().as_millisecond()
}

/// The first time that no query has asked for, so that a change from then on contradicts no response.
fn next_time() -> Millis {
    now() + 1
}

fn success(data: Value) -> Response {
    Response::new(200, &[], json!({"status": "success", "data": data}).to_string())
}

impl State {
    fn respond(&mut self, request: &Request, balancer: &Chance) -> Response {
        match request.target().split('?').next().unwrap() {
            "/api/v1/query" | "/api/v1/query_range" => match Query::parse(request) {
                Some(query) => self.query(&query, balancer),
                None => error_at(now() + self.proxy_lead, 400, "invalid parameters"),
            },
            "/api/v1/write" => self.write(request),
            "/api/v1/rules" if std::mem::take(&mut self.is_starting) => Response::status(503),
            "/api/v1/rules" => success(json!({"groups": [{"interval": 1, "rules": self.rules}]})),
            "/api/v1/alerts" => success(json!({"alerts": self.alerts})),
            _ => Response::new(404, &[], "404 page not found\n"),
        }
    }

    fn query(&mut self, query: &Query, balancer: &Chance) -> Response {
        let queries = self.queries.entry(query.expr.clone()).or_default();
        *queries += 1;
        let is_second_query = queries.is_multiple_of(2);

        let slots = self.slots.entry(query.expr.clone()).or_default();
        if query.is_instant {
            slots.insert(query.times[0]);
        }
        let is_second_evaluation = query.is_instant && slots.len().is_multiple_of(2);

        let result = |visible, warning| {
            query.respond(&self.data.evaluate(&query.expr, &query.times, visible), warning)
        };
        let Some(fault) = self.query_fault else { return result(Visible::All, None) };
        match fault {
            QueryFault::Error(status) => error(status, "it fails"),
            QueryFault::ErrorOf(expr, status) if expr == query.expr => error(status, "it fails"),
            QueryFault::Hanging(expr) if expr == query.expr => Response::never(),
            QueryFault::EverySecondQuery if is_second_query => error(503, "it fails"),
            QueryFault::EverySecondEvaluation if is_second_evaluation => error(503, "it fails"),
            QueryFault::Warning => result(Visible::All, Some("remote_read: connection refused")),
            QueryFault::Partial(host) => {
                result(Visible::AllButHost(host), Some("store-1: connection refused"))
            }
            QueryFault::NoStores if query.is_strict => error(422, "No StoreAPIs available"),
            QueryFault::NoStores => result(Visible::Nothing, None),
            QueryFault::EmptyReplica { one_in } if balancer.one_in(one_in) => result(Visible::Nothing, None),
            _ => result(Visible::All, None),
        }
    }

    fn write(&mut self, request: &Request) -> Response {
        let samples = remote_write::decode(&request.body);
        let contains = |selector| samples.iter().any(|sample| data::matches(selector, &sample.labels));
        match self.write_fault {
            Some(WriteFault::Error(status)) => return Response::status(status),
            Some(WriteFault::FirstAttempt(status)) if self.attempted.insert(request.body.clone()) => {
                return Response::status(status);
            }
            Some(WriteFault::Refusing(selector)) if contains(selector) => {
                return Response::new(400, &[], "out of order sample\n");
            }
            _ => {}
        }

        for WrittenSample { labels, time, value } in samples {
            let shown = value.map_or_else(|| "stale".to_owned(), |value| value.to_string());
            self.written.insert(series_name(&labels), shown);
            self.data.recorded.entry(labels).or_default().insert(time, value);
        }
        Response::status(204)
    }
}

/// Such as `host:load{dc=eu,host=db1}`.
fn series_name(labels: &Labels) -> String {
    let others = labels.iter().filter(|(name, _)| *name != "__name__");
    let others: Vec<String> = others.map(|(name, value)| format!("{name}={value}")).collect();
    format!("{}{{{}}}", labels["__name__"], others.join(","))
}

fn of_hosts(series: &[(&str, f64)]) -> Vec<(Labels, f64)> {
    series.iter().map(|(host, value)| (to_labels(&[("host", host)]), *value)).collect()
}

fn to_labels(pairs: &[(&str, &str)]) -> Labels {
    pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

impl FakeStore {
    pub fn start() -> FakeStore {
        let state: Arc<Mutex<State>> = Arc::default();
        let shared = state.clone();
        let balancer = Chance::new(0);
        let server = Server::start(move |request| shared.lock().unwrap().respond(request, &balancer));
        FakeStore { server, state }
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

    /// Sets the hosts and values of an expression's result from the present on, and returns that time. Queries for
    /// earlier times get the earlier results.
    pub fn set(&self, expr: &str, series: &[(&str, f64)]) -> Millis {
        let mut state = self.state();
        let time = next_time();
        state.data.define(expr, time, of_hosts(series));
        time
    }

    /// Like [`Self::set`], for series with any labels.
    pub fn set_labeled(&self, expr: &str, series: &[(&[(&str, &str)], f64)]) {
        let series = series.iter().map(|(labels, value)| (to_labels(labels), *value)).collect();
        self.state().data.define(expr, next_time(), series);
    }

    /// Sets the result of an expression for all times before the first [`Self::set`].
    pub fn set_history(&self, expr: &str, series: &[(&str, f64)]) {
        self.state().data.define(expr, Millis::MIN, of_hosts(series));
    }

    /// Like [`Self::set`], as after samples that have arrived so late. They replace the results since then.
    pub fn set_late(&self, expr: &str, delay: Millis, series: &[(&str, f64)]) {
        self.state().data.define(expr, now() - delay, of_hosts(series));
    }

    /// Ends the recorded series that match a selector until they are written again, as five minutes without samples do.
    pub fn expire(&self, selector: &str) {
        self.state().data.expire(selector, next_time());
    }

    /// No series has a value from the present until [`Self::resume_scrapes`]. Returns the present.
    pub fn pause_scrapes(&self) -> Millis {
        let mut state = self.state();
        let time = next_time();
        state.data.blanks.push(time..Millis::MAX);
        time
    }

    /// Like [`Self::pause_scrapes`], but the store also loses all its past.
    pub fn wipe(&self) -> Millis {
        let mut state = self.state();
        state.data.recorded.clear();
        state.data.blanks.push(Millis::MIN..Millis::MAX);
        next_time()
    }

    /// Returns the time from which series have values again.
    pub fn resume_scrapes(&self) -> Millis {
        let mut state = self.state();
        let time = next_time();
        state.data.blanks.last_mut().expect("a pause or a wipe").end = time;
        time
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

    pub fn set_proxy_lead(&self, lead: Millis) {
        self.state().proxy_lead = lead;
    }

    pub fn refuse_rules_once(&self) {
        self.state().is_starting = true;
    }

    pub fn set_query_fault(&self, fault: Option<QueryFault>) {
        self.state().query_fault = fault;
    }

    pub fn set_write_fault(&self, fault: Option<WriteFault>) {
        self.state().write_fault = fault;
    }

    pub fn fail_queries(&self, status: Option<u16>) {
        self.set_query_fault(status.map(QueryFault::Error));
    }

    pub fn fail_writes(&self, status: Option<u16>) {
        self.set_write_fault(status.map(WriteFault::Error));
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

    /// Waits until an expression has been queried for `count` slots after `time`, and returns the last of them. A group
    /// has one evaluation at a time, so the evaluations of the others are complete.
    pub fn await_slots_after(&self, expr: &str, time: Millis, count: usize) -> Millis {
        until(&format!("{count} evaluations of {expr}"), || {
            self.state().slots.get(expr)?.range(time + 1..).nth(count - 1).copied()
        })
    }

    /// [`Self::await_slots_after`] the present.
    pub fn await_evaluations(&self, expr: &str, count: usize) {
        self.await_slots_after(expr, now(), count);
    }
}
