//! The built-in templates for common rules, and sets of tasks for common agents. Their files and rule tests are in `library/`,
//! in the layout of a load directory.

use serde_json::{Map, Value};
use std::collections::BTreeSet;

/// Names, each with the text of its file.
pub type Files = &'static [(&'static str, &'static str)];

macro_rules! files {
    ($directory:literal $extension:literal: $($name:literal)*) => {
        &[$(($name, include_str!(concat!("../library/", $directory, "/", $name, $extension)))),*]
    };
}

/// The templates that suit any one measurement, and that the console's rule builder offers. The first line of a script
/// describes what it detects.
pub const GENERAL: Files = files!("templates" ".tick": "burn_rate" "disk_full_soon" "disk_usage" "error_ratio" "silent_host" "threshold" "week_over_week");

const SPECIALIZED: Files = files!("templates" ".tick": "condition" "container_usage" "counter_ratio" "cpu_usage" "field_ratio"
    "histogram_quantile" "metric_ratio" "metric_sum" "node_cpu" "node_disk_usage" "node_forecast" "percentile");

/// Tasks for the metrics of one agent.
pub struct Set {
    pub name: &'static str,
    /// Where the agent's points usually are.
    pub database: &'static str,
    /// One that only this agent writes, and always does.
    pub measurement: &'static str,
    /// Task files without `dbrps`.
    pub tasks: Files,
}

impl Set {
    /// The names of the templates of its tasks.
    pub fn templates(&self) -> BTreeSet<&'static str> {
        let lines = self.tasks.iter().flat_map(|(_, text)| text.lines());
        lines.filter_map(|line| line.strip_prefix("template-id: ")).collect()
    }
}

/// The fields of the request that defines a task of a set.
pub fn task_request(file: &str) -> Result<Map<String, Value>, String> {
    let document = files::Document::from_yaml(file).map_err(|error| error.to_string())?;
    Ok(config::task_file::read(document).values.into_iter().collect())
}

pub const SETS: &[Set] = &[
    Set {
        name: "telegraf",
        database: "telegraf",
        measurement: "system",
        tasks: files!("tasks" ".yaml": "telegraf-cpu" "telegraf-disk" "telegraf-disk-forecast" "telegraf-inodes"
            "telegraf-load" "telegraf-memory" "telegraf-silent"),
    },
    Set {
        name: "node-exporter",
        database: "prometheus",
        measurement: "node_cpu_seconds_total",
        tasks: files!("tasks" ".yaml": "node-cpu" "node-disk" "node-disk-forecast" "node-inodes" "node-memory" "target-down"),
    },
    Set {
        name: "containers",
        database: "telegraf",
        measurement: "docker_container_status",
        tasks: files!("tasks" ".yaml": "container-failed" "container-memory" "container-oom" "container-restarts"
            "container-unhealthy"),
    },
];

/// What earlier releases installed and the sets no longer have: a task, a variable or `template-id`, and its value, in JSON
/// unless it is a string. Installing again replaces these, and keeps any other difference as the user's.
pub const SUPERSEDED: &[(&str, &str, &str)] = &[
    ("node-cpu", "template-id", "metric_sum"),
    ("node-cpu", "cumulative", "true"),
    ("node-cpu", "filter", r#""mode" == 'idle'"#),
    ("node-cpu", "groups", r#"[{"type":"string","value":"instance"}]"#),
    ("node-cpu", "subject", r#"CPU usage on {{ index .Tags "instance" }}"#),
    ("node-cpu", "value", r#"100.0 * (1.0 - "sum" / float("count"))"#),
    ("telegraf-cpu", "template-id", "threshold"),
    ("telegraf-cpu", "value", r#"100.0 - "usage_idle""#),
    ("telegraf-disk", "template-id", "threshold"),
    ("telegraf-disk", "filter", r#"(!isPresent("mode") OR "mode" != 'ro')"#),
    ("telegraf-disk-forecast", "filter", r#"(!isPresent("mode") OR "mode" != 'ro')"#),
    ("telegraf-inodes", "template-id", "threshold"),
    ("telegraf-inodes", "filter", r#"(!isPresent("mode") OR "mode" != 'ro') AND "inodes_total" > 0"#),
];

/// The table in which templates look for the thresholds of single hosts.
pub const TABLE: &str = "thresholds";

/// All templates, by name.
pub fn templates() -> Vec<(&'static str, &'static str)> {
    let mut all = [GENERAL, SPECIALIZED].concat();
    all.sort_unstable();
    all
}

pub fn template(name: &str) -> Option<&'static str> {
    GENERAL.iter().chain(SPECIALIZED).find(|(known, _)| *known == name).map(|(_, script)| *script)
}

/// Whether a script needs [`TABLE`].
pub fn reads_table(script: &str) -> bool {
    script.contains(&format!("'table://{TABLE}'"))
}
