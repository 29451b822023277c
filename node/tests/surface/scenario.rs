//! Runs `scenario.txt` against a real one-member cluster, and records what the server and the programs return.

use super::commands::program;
use super::routes::{Operation, operations};
use super::{Facts, add_fields, source};
use crate::support::{LIMIT, Server, Site, free_port};
use serde_json::Value;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

const SCENARIO: &str = "node/tests/surface/scenario.txt";

/// Operations with a JSON response that the scenario cannot obtain. Their fields are pinned as declared.
const UNREACHABLE: [&str; 5] = [
    // Needs a trial, in which nothing is delivered.
    "POST /kapacitor/v1/trial/end",
    // Needs a second member.
    "POST /kapacitor/v1/cluster/members",
    // Needs a lost shard.
    "POST /kapacitor/v1/cluster/shards/recover",
    // These two are pinned as routes.
    "GET /kapacitor/v1/openapi.json",
    "GET /kapacitor/v1/:routes",
];

#[derive(Default)]
pub struct Observations {
    pub openapi: Value,
    /// The status and the fields of each response.
    pub responses: Facts,
    /// The exit code of each command, and the fields of its output if that is JSON.
    pub results: Facts,
    /// A scrape after the last step.
    pub metrics: String,
}

/// A request or a command, with the lines below it.
#[derive(Default)]
struct Step<'a> {
    line: &'a str,
    until: Vec<&'a str>,
    /// Names, and JSON pointers into the response.
    captures: Vec<(&'a str, &'a str)>,
}

/// The scenario runs once for all tests.
pub fn observed() -> &'static Observations {
    static OBSERVED: OnceLock<Observations> = OnceLock::new();
    OBSERVED.get_or_init(run)
}

/// A member that waits for `members` to bootstrap a cluster. It acts as its own InfluxDB and Prometheus, which reject all queries.
fn start(members: u32) -> (Site, Server) {
    let site = Site::new();
    let load = site.path("load");
    let replay = site.path("replay");
    let api = site.port();
    std::fs::create_dir(&load).expect("a directory");

    let gossip = free_port();
    let rpc = free_port();
    let udp = free_port();
    site.configure(&format!(
        "[cluster]\nenabled = true\nbind-address = '127.0.0.1:{gossip}'\nbootstrap-expect = {members}\nshards = 2\n\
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

fn run() -> Observations {
    let (site, server) = start(1);
    let (waiting, _waiting_server) = start(3);
    let openapi = server.request("GET", "/kapacitor/v1/openapi.json", "").body;
    let openapi: Value = serde_json::from_str(&openapi).expect("the OpenAPI description");
    let operations = operations(&openapi);
    let url = |port: u16| format!("http://127.0.0.1:{port}");
    let scenario = source::read(SCENARIO);

    let mut variables = vec![
        ("DIR", site.path("").display().to_string()),
        ("URL", url(site.port())),
        ("WAITING", url(waiting.port())),
        ("CLOSED", url(free_port())),
    ];

    let mut observed = Observations::default();
    for step in steps(&scenario) {
        let expand = |line: String, (name, value): &(&str, String)| line.replace(&format!("${name}"), value);
        let line = variables.iter().fold(step.line.to_owned(), expand);
        let (first, rest) = line.split_once(' ').expect(step.line);
        let (target, content) = rest.split_once(' ').unwrap_or((rest, ""));
        if first == "file" {
            let path = site.path(target);
            std::fs::create_dir_all(path.parent().expect("a directory")).expect("created");
            std::fs::write(path, content.replace("\\n", "\n")).expect("written");
        } else if first == "run" {
            let name = step.line.trim_start_matches("run ");
            run_command(&mut observed.results, &site, name, rest);
        } else {
            let (status, body) = request(&server, &step, first, target, content);
            let path = target.split('?').next().unwrap_or_default();
            let operation = operations.iter().find(|operation| operation.matches(first, path));
            let name = operation.map_or_else(|| format!("{first} {path}"), Operation::name);
            let prefix = format!("{name} {status}");

            for (name, pointer) in &step.captures {
                let value = body.as_ref().and_then(|body| body.pointer(pointer)?.as_str());
                variables.push((
                    name,
                    value.unwrap_or_else(|| panic!("{line}: no {pointer} in {body:?}")).to_owned(),
                ));
            }

            if let Some(body) = body {
                add_fields(&mut observed.responses, &prefix, &body);
            }
            observed.responses.insert(prefix);
        }
    }

    check_coverage(&operations, &observed.responses);
    observed.metrics = server.request("GET", "/metrics", "").body;
    Observations { openapi, ..observed }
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

/// `line` has environment variables, a program and its arguments, as in a shell without quoting.
fn run_command(facts: &mut Facts, site: &Site, name: &str, line: &str) {
    let words: Vec<&str> = line.split(' ').collect();
    let environment: Vec<(&str, &str)> = words.iter().map_while(|word| word.split_once('=')).collect();
    let mut command = program(words[environment.len()]);
    command.args(&words[environment.len() + 1..]).current_dir(site.path(""));
    command.env("KAPACITOR_URL", format!("http://127.0.0.1:{}", site.port())).envs(environment);

    let output = command.output().expect("the program starts");
    facts.insert(format!("{name}: exit code {}", output.status.code().expect("no signal")));
    if let Ok(json) = serde_json::from_slice(&output.stdout) {
        add_fields(facts, &format!("{name}: prints"), &json);
    }
}

/// A new route must be added to the scenario, or the next release would not pin its response.
fn check_coverage(operations: &[Operation<'_>], responses: &Facts) {
    let has_json =
        |operation: &&Operation<'_>| operation.responses().any(|(status, _)| status.starts_with('2'));
    let is_covered = |name: &String| {
        UNREACHABLE.contains(&name.as_str())
            || responses.iter().any(|fact| fact.starts_with(&format!("{name} 2")))
    };
    let missing: Vec<String> =
        operations.iter().filter(has_json).map(Operation::name).filter(|name| !is_covered(name)).collect();
    assert!(missing.is_empty(), "{SCENARIO} has no successful request for {missing:#?}");
}
