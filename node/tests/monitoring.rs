//! Checks `/metrics`, and the alerting rules and the dashboard in `deploy/monitoring`, with Prometheus' `promtool`.

use crate::surface::{metrics, scenario, source};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::io::{Seek, Write};
use std::process::Command;

const RULES: &str = "deploy/monitoring/farad.rules.yml";
const DASHBOARD: &str = "deploy/monitoring/farad.dashboard.json";

/// Runs `promtool` in `deploy/monitoring`. Returns whether it succeeded and what it printed, or `None` if it is missing.
fn promtool(arguments: &[&str], input: &str) -> Option<(bool, String)> {
    if !test_support::has_program("prometheus", "promtool", &["--version"]) {
        return None;
    }

    let mut stdin = tempfile::tempfile().expect("a file");
    stdin.write_all(input.as_bytes()).and_then(|()| stdin.rewind()).expect("written");
    let mut command = Command::new("promtool");
    command.args(arguments).current_dir(source::path("deploy/monitoring")).stdin(stdin);

    let output = command.output().expect("promtool runs");
    Some((output.status.success(), String::from_utf8_lossy_owned([output.stdout, output.stderr].concat())))
}

#[test]
fn promtool_accepts_all_metrics() {
    let Some((success, report)) = promtool(&["check", "metrics"], scenario::scrape()) else { return };
    assert!(success, "{report}");
}

#[test]
fn the_rules_pass_their_tests() {
    for arguments in [["check", "rules", "farad.rules.yml"], ["test", "rules", "farad.rules.test.yml"]] {
        let Some((success, report)) = promtool(&arguments, "") else { return };
        assert!(success, "{report}");
    }
}

#[test]
fn the_rules_and_the_dashboard_query_only_current_metrics() {
    let current: BTreeSet<String> = metrics::server().into_iter().map(|family| family.name).collect();
    for file in [RULES, DASHBOARD] {
        let names = source::captures::<1>(r"\b((?:farad|process)_\w+)", &source::read(file));
        assert!(!names.is_empty(), "{file} queries nothing");
        let unknown: Vec<&String> = names.iter().flatten().filter(|name| !current.contains(*name)).collect();
        assert!(unknown.is_empty(), "{file} queries {unknown:?}");
    }
}

#[test]
fn the_queries_of_the_dashboard_parse() {
    let dashboard: Value = serde_json::from_str(&source::read(DASHBOARD)).expect("JSON");
    let panels =
        dashboard["panels"].as_array().expect("panels").iter().filter(|panel| panel["type"] != "row");
    let targets = panels.flat_map(|panel| panel["targets"].as_array().expect("queries"));

    // promtool parses expressions only as part of rules. Grafana's other variables are inside string literals.
    let rule = |(number, target): (usize, &Value)| {
        let expression = target["expr"].as_str().expect("an expression").replace("$__rate_interval", "5m");
        json!({"record": format!("query_{number}"), "expr": expression})
    };
    let rules: Vec<Value> = targets.enumerate().map(rule).collect();
    assert!(!rules.is_empty(), "the dashboard has no queries");

    let file = json!({"groups": [{"name": "dashboard", "rules": rules}]}).to_string();
    let Some((success, report)) = promtool(&["check", "rules", "/dev/stdin"], &file) else { return };
    assert!(success && report.contains(&format!(" {} rules found", rules.len())), "{report}");
}
