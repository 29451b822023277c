//! Requests of all kinds, made by schemathesis from the description of the API. None may fail in the server, hang, or be
//! given an undocumented response, and the server must not grow.
//!
//! It runs for 15 seconds, for a minute with `FARAD_TEST_ALL=1`, or for `FARAD_FUZZ_SECONDS`.

use crate::support;
use crate::support::{LIMIT, Site};
use std::process::Command;

/// Handlers that would write files or run programs of random names.
const DISABLED: &str = "exec,log,sideload,post,tcp";

/// Memory that the server may take in the end. After 15,000 requests it took 50 MB.
const MEMORY_BYTES_MAX: f64 = 5e8;

const RUN: &str = "from schemathesis.cli import schemathesis; schemathesis()";

/// Left out: streams without an end, profiles that take their time, tests that call other services, and binary formats.
const LEFT_OUT: &str = "/(logs|debug/pprof/profile|service-tests/.*|api/v1/prom/write|v1/metrics)$";

fn memory(server: &support::Server) -> f64 {
    let metrics = server.request("GET", "/metrics", "").body;
    let line = metrics.lines().find_map(|line| line.strip_prefix("process_resident_memory_bytes "));
    line.and_then(|bytes| bytes.parse().ok()).expect("the memory of the server")
}

#[test]
fn no_request_harms_the_server() {
    let default = if test_support::is_full_run() { "60" } else { "15" };
    let seconds = std::env::var("FARAD_FUZZ_SECONDS").unwrap_or_else(|_| default.to_owned());
    let site = Site::new();
    let load = site.path("load");

    // A directory that cannot be loaded makes `/-/reload` respond with 500, as in Alertmanager.
    std::fs::create_dir_all(load.join("tasks")).expect("a directory");

    // There are users, but nobody asks for passwords.
    site.configure(&format!(
        "[auth]\nenabled = true\nbcrypt-cost = 4\n[load]\nenabled = true\ndir = {load:?}\n[[influxdb]]\nenabled = false\n"
    ));

    let server = site.start_with(&["-disable-handlers", DISABLED]);
    let begin = memory(&server);
    let url = format!("http://127.0.0.1:{}", site.port());
    let mut python = Command::new("python3");
    python.env("PYTHONPATH", std::env::home_dir().unwrap_or_default().join(".cache/farad/python"));
    python.current_dir(site.path("")).args(["-c", RUN, "run", &format!("{url}/kapacitor/v1/openapi.json")]);
    python.args(["--url", &url, "--max-time", &seconds, "--exclude-path-regex", LEFT_OUT]);
    python.args(["--continue-on-failure", "--request-timeout", &LIMIT.as_secs().to_string()]);
    python.args(["--suppress-health-check", "all", "--warnings", "off", "--checks"]);
    python.arg("not_a_server_error,content_type_conformance,response_schema_conformance");

    let ended = python.output().expect("python3");
    let out = String::from_utf8_lossy(&ended.stdout);
    let errors = String::from_utf8_lossy(&ended.stderr);
    if errors.contains("ModuleNotFoundError") {
        let text = "schemathesis is missing; sh tools/ci/prerequisites.sh test installs it";
        return test_support::skip(text);
    }

    assert!(ended.status.success(), "{out}\n{errors}");
    let end = memory(&server);
    assert!(end < MEMORY_BYTES_MAX, "the server has grown from {begin} to {end} bytes");
    assert!(!site.log().contains("failed because of a bug in Farad"), "{}", site.log());
}
