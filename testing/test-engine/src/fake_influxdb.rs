//! A fake InfluxDB for Flux queries. It records requests, and returns the responses that the test has queued.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use test_support::http::{Request, Response, Server};

#[derive(Clone, Debug)]
pub struct Query {
    /// The path with its parameters.
    pub path: String,
    /// Empty if there is none.
    pub authorization: String,
    pub query: String,
    /// In seconds since the Unix epoch.
    pub now: i64,
}

#[derive(Default)]
pub struct State {
    pub queries: Vec<Query>,
    /// Status and body of the next responses. Without one, the response is empty.
    pub responses: Vec<(u16, String)>,
    /// Queries wait for ever.
    pub silent: bool,
    /// Responses to queries are one line that does not end.
    pub endless: bool,
    /// The version that it reports.
    pub version: String,
    /// Path and body of each write.
    pub writes: Vec<(String, String)>,
    /// Status and body of the next responses to other requests than queries and pings. Without one, it is 204.
    pub others: Vec<(u16, String)>,
}

pub struct FakeInfluxdb {
    pub url: String,
    state: Arc<Mutex<State>>,
    _server: Server,
}

impl FakeInfluxdb {
    pub fn start() -> FakeInfluxdb {
        let state: Arc<Mutex<State>> = Arc::default();
        let served = state.clone();
        let server = Server::start(move |request| respond(request, &mut served.lock().expect("no panics")));
        FakeInfluxdb { url: server.url(), state, _server: server }
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no panics")
    }

    /// What `now()` was in each query, in their order.
    pub fn times(&self) -> Vec<i64> {
        self.state().queries.iter().map(|query| query.now).collect()
    }
}

fn respond(request: &Request, state: &mut State) -> Response {
    let path = request.target().trim_end_matches('?').to_owned();
    let mut status = 204;
    let mut text = String::new();
    if path.starts_with("/api/v2/query") {
        let json = request.json();
        let now: jiff::Timestamp = json["now"].as_str().and_then(|now| now.parse().ok()).expect("a time");
        let query = json["query"].as_str().expect("a query").to_owned();
        let authorization = request.header("authorization").unwrap_or_default().to_owned();
        state.queries.push(Query { path, authorization, query, now: now.as_second() });
        (status, text) =
            if state.responses.is_empty() { (200, "\r\n".into()) } else { state.responses.remove(0) };

        if state.silent {
            return Response::never();
        }

        if state.endless {
            let head = Response::raw("HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n");
            return head.then_repeat(vec![b'x'; 1 << 16], Duration::ZERO);
        }
    } else if path != "/ping" {
        state.writes.push((path, request.text().to_owned()));
        if !state.others.is_empty() {
            (status, text) = state.others.remove(0);
        }
    }

    Response::new(status, &[("X-Influxdb-Version", &state.version)], text)
}
