//! Real Prometheus servers, and the exporter that they scrape.

use crate::support::{ChildGuard, Site, free_port, start, try_request, until};
use serde_json::Value;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use test_support::http::{self, Response};

/// Serves the metric `broken` of the hosts that the test sets.
pub struct Exporter {
    state: Arc<Mutex<ExporterState>>,
    server: http::Server,
}

#[derive(Default)]
struct ExporterState {
    broken: BTreeSet<String>,
    /// The name of the Prometheus whose scrapes fail. Each scrapes the path with its name.
    refused: Option<&'static str>,
}

impl Exporter {
    pub fn start() -> Exporter {
        let state: Arc<Mutex<ExporterState>> = Arc::default();
        let shared = state.clone();
        let server = http::Server::start(move |request| {
            let state = shared.lock().unwrap();
            if state.refused.is_some_and(|name| request.target().ends_with(name)) {
                return Response::status(503);
            }
            let lines: String =
                state.broken.iter().map(|host| format!("broken{{host=\"{host}\"}} 1\n")).collect();
            Response::new(200, &[("Content-Type", "text/plain; version=0.0.4")], lines)
        });
        Exporter { state, server }
    }

    pub fn break_host(&self, host: &str) {
        self.state.lock().unwrap().broken.insert(host.to_owned());
    }

    pub fn repair(&self, host: &str) {
        self.state.lock().unwrap().broken.remove(host);
    }

    /// Returns the hosts that were broken.
    pub fn repair_all(&self) -> BTreeSet<String> {
        std::mem::take(&mut self.state.lock().unwrap().broken)
    }

    pub fn refuse(&self, prometheus: Option<&'static str>) {
        self.state.lock().unwrap().refused = prometheus;
    }
}

pub struct Prometheus {
    pub name: &'static str,
    /// `None` while it is stopped.
    process: Option<ChildGuard>,
    port: u16,
    site: Site,
}

impl Prometheus {
    /// Returns `None` where Prometheus is not installed.
    pub fn start(exporter: &Exporter, name: &'static str) -> Option<Prometheus> {
        // A scrape that timed out on a busy machine would end the series.
        let job = format!(
            "{{job_name: fleet, scrape_interval: 2s, metrics_path: /{name}, static_configs: [{{targets: ['{}']}}]}}",
            exporter.server.address()
        );
        let site = Site::new();
        site.save("prometheus.yml", &format!("scrape_configs: [{job}]"));

        let mut prometheus = Prometheus { name, process: None, port: free_port(), site };
        prometheus.restart();
        prometheus.process.is_some().then_some(prometheus)
    }

    pub fn restart(&mut self) {
        let arguments = [
            format!("--config.file={}", self.site.path("prometheus.yml").display()),
            format!("--storage.tsdb.path={}", self.site.path("tsdb").display()),
            format!("--web.listen-address=127.0.0.1:{}", self.port),
            "--web.enable-remote-write-receiver".to_owned(),
        ];
        self.stop();
        self.process = start("prometheus", "prometheus", &arguments);
    }

    /// Kills the process.
    pub fn stop(&mut self) {
        self.process = None;
    }

    /// Stops the process, and deletes its data.
    pub fn wipe(&mut self) {
        self.stop();
        std::fs::remove_dir_all(self.site.path("tsdb")).unwrap();
    }

    pub fn url(&self) -> String {
        format!("http://127.0.0.1:{}", self.port)
    }

    /// Waits until a metric has the series of exactly these hosts.
    pub fn await_hosts(&self, metric: &str, hosts: &[&str]) {
        let expected: BTreeSet<String> = hosts.iter().map(|host| (*host).to_owned()).collect();
        until(&format!("{metric} of {hosts:?} in {}", self.name), || {
            let found = self.hosts(metric);
            (found.as_ref() == Some(&expected)).then_some(()).ok_or(found)
        });
    }

    /// Returns `None` until the server is ready.
    fn hosts(&self, metric: &str) -> Option<BTreeSet<String>> {
        let response = try_request(self.port, "GET", &format!("/api/v1/query?query={metric}"), "")?;
        let body: Value = serde_json::from_str(&response.body).ok()?;
        let host = |series: &Value| series["metric"]["host"].as_str().map(str::to_owned);
        body["data"]["result"].as_array()?.iter().map(host).collect()
    }
}
