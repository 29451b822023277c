//! Runs `scenario.txt` against a real one-member cluster, so that its metrics have samples. Each operation of the API must
//! succeed in it.

use super::routes::{Operation, operations};
use super::source;
use crate::support::{LIMIT, Server, Site, free_port};
use serde_json::Value;
use std::collections::BTreeSet;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

const SCENARIO: &str = "node/tests/surface/scenario.txt";

/// Operations with a JSON response that the scenario cannot obtain.
const UNREACHABLE: [&str; 5] = [
    // Needs a trial, in which nothing is delivered.
    "POST /kapacitor/v1/trial/end",
    // Needs a second member.
    "POST /kapacitor/v1/cluster/members",
    // Needs a lost shard.
    "POST /kapacitor/v1/cluster/shards/recover",
    // The responses of these two are descriptions of the API itself.
    "GET /kapacitor/v1/openapi.json",
    "GET /kapacitor/v1/:routes",
];

/// A request or a file, with the lines below it.
#[derive(Default)]
struct Step<'a> {
    line: &'a str,
    until: Vec<&'a str>,
    /// Names, and JSON pointers into the response.
    captures: Vec<(&'a str, &'a str)>,
}

/// `/metrics` after the last step. The scenario runs once for all tests.
pub fn scrape() -> &'static str {
    static SCRAPE: OnceLock<String> = OnceLock::new();
    SCRAPE.get_or_init(run)
}

/// The server acts as its own InfluxDB and Prometheus, which reject all queries.
fn start() -> (Site, Server) {
    let site = Site::new();
    let load = site.path("load");
    let replay = site.path("replay");
    let api = site.port();
    std::fs::create_dir(&load).expect("a directory");

    let gossip = free_port();
    let rpc = free_port();
    let udp = free_port();
    site.configure(&format!(
        "[cluster]\nenabled = true\nbind-address = '127.0.0.1:{gossip}'\nbootstrap-expect = 1\nshards = 2\n\
         shared-secret = '0f7b1c9d2e8a4536b7c8d9e0f1a2b3c4'\n\
         [rpc]\nbind-address = '127.0.0.1:{rpc}'\n\
         [[udp]]\nenabled = true\nbind-address = '127.0.0.1:{udp}'\ndatabase = 'db'\n\
         [[influxdb]]\nurls = ['http://127.0.0.1:{api}']\ndisable-subscriptions = true\n\
         [[prometheus]]\nurl = 'http://127.0.0.1:{api}'\n\
         [auth]\nenabled = true\nbcrypt-cost = 4\n[fluxtask]\nenabled = true\ntask-run-influxdb = 'none'\n\
         [load]\nenabled = true\ndir = {load:?}\n[replay]\ndir = {replay:?}\n"
    ));

    let server = site.start();
    (site, server)
}

fn steps(scenario: &str) -> Vec<Step<'_>> {
    let mut steps: Vec<Step<'_>> = Vec::new();
    for line in scenario.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        match (line.strip_prefix("  ").and_then(|line| line.split_once(' ')), steps.last_mut()) {
            (Some(("until", text)), Some(step)) => step.until.push(text),
            (Some(("let", capture)), Some(step)) => {
                step.captures.push(capture.split_once(" = ").expect(line))
            }
            _ => steps.push(Step { line, ..Step::default() }),
        }
    }
    steps
}

fn run() -> String {
    let (site, server) = start();
    let openapi = server.request("GET", "/kapacitor/v1/openapi.json", "").body;
    let openapi: Value = serde_json::from_str(&openapi).expect("the OpenAPI description");
    let operations = operations(&openapi);
    let scenario = source::read(SCENARIO);

    let mut variables = vec![("DIR", site.path("").display().to_string())];
    let mut succeeded = BTreeSet::new();
    for step in steps(&scenario) {
        let expand = |line: String, (name, value): &(&str, String)| line.replace(&format!("${name}"), value);
        let line = variables.iter().fold(step.line.to_owned(), expand);
        let (first, rest) = line.split_once(' ').expect(step.line);
        let (target, content) = rest.split_once(' ').unwrap_or((rest, ""));
        if first == "file" {
            let path = site.path(target);
            std::fs::create_dir_all(path.parent().expect("a directory")).expect("created");
            std::fs::write(path, content.replace("\\n", "\n")).expect("written");
        } else {
            let (status, body) = request(&server, &step, first, target, content);
            let path = target.split('?').next().unwrap_or_default();
            let operation = operations.iter().find(|operation| operation.matches(first, path));
            if (200..300).contains(&status) {
                succeeded.extend(operation.map(Operation::name));
            }

            for (name, pointer) in &step.captures {
                let value = body.as_ref().and_then(|body| body.pointer(pointer)?.as_str());
                variables.push((
                    name,
                    value.unwrap_or_else(|| panic!("{line}: no {pointer} in {body:?}")).to_owned(),
                ));
            }
        }
    }

    check_coverage(&operations, &succeeded);
    server.request("GET", "/metrics", "").body
}

/// Repeats a request until the response contains what the step waits for.
fn request(server: &Server, step: &Step<'_>, method: &str, target: &str, body: &str) -> (u16, Option<Value>) {
    let deadline = Instant::now() + LIMIT;
    loop {
        let response = server.request(method, target, body);
        let json: Option<Value> = serde_json::from_str(&response.body).ok();
        let compact = json.as_ref().map_or(response.body, Value::to_string);
        let Some(missing) = step.until.iter().find(|text| !compact.contains(**text)) else {
            return (response.status, json);
        };
        assert!(Instant::now() < deadline, "{method} {target} never returned {missing}: {compact}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

fn check_coverage(operations: &[Operation<'_>], succeeded: &BTreeSet<String>) {
    let names = operations.iter().filter(|operation| operation.returns_json()).map(Operation::name);
    let missing: Vec<String> =
        names.filter(|name| !succeeded.contains(name) && !UNREACHABLE.contains(&name.as_str())).collect();
    assert!(missing.is_empty(), "{SCENARIO} has no successful request for {missing:#?}");
}
