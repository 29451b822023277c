//! The Prometheus metrics of the server, from a real scrape, and of the exporter, from its declarations.

use super::scenario;
use super::source::{captures, code, files};

pub struct Family {
    pub name: String,
    pub kind: String,
    pub help: String,
    /// `None` if the scrape had no sample.
    pub labels: Option<Vec<String>>,
}

/// In the order of `/metrics`.
pub fn server() -> Vec<Family> {
    let scrape = scenario::scrape();
    let declared = captures(r"(?m)^# HELP (\S+) ?(.*)\n# TYPE \S+ (\w+)$", scrape);
    let family = |[name, help, kind]: [String; 3]| {
        let sample = scrape
            .lines()
            .find_map(|line| line.strip_prefix(&name).filter(|rest| rest.starts_with(['{', ' '])));
        let labels = sample.map(|sample| {
            captures::<1>(r#"(\w+)="(?:[^"\\]|\\.)*""#, sample).into_iter().flatten().collect()
        });
        Family { name, kind, help, labels }
    };
    let families: Vec<Family> = declared.into_iter().map(family).collect();

    for file in files("crates/http/api/src/routes", ".rs").iter().filter(|file| file.contains("/metrics")) {
        for [name] in captures(r#""((?:farad|process)_[a-z_]+)""#, &code(file)) {
            let is_scraped = families.iter().any(|family| family.name == name);
            assert!(is_scraped, "{name} of {file} does not appear in the scrape of surface/scenario.rs");
        }
    }
    families
}

/// The typed metrics. The untyped `docker_stats_*` ones are named after whatever Docker reports.
pub fn exporter() -> Vec<Family> {
    let of_containers = r#"(?m)^ +\w+ "(\w+)" (Counter|Gauge) \w+ \w+ "\w*" "(.*)"$"#;
    let of_itself = r#"single\(\s*"(\w+)",\s*Kind::(\w+),\s*"([^"]*)""#;
    let mut families = Vec::new();
    for (prefix, pattern, file) in [
        ("", of_containers, "exporter/src/metrics.rs"),
        ("docker_stats_exporter_", of_itself, "exporter/src/prometheus.rs"),
    ] {
        for [name, kind, help] in captures(pattern, &code(file)) {
            families.push(Family {
                name: format!("{prefix}{name}"),
                kind: kind.to_lowercase(),
                help,
                labels: None,
            });
        }
    }
    families
}
