//! Writes a snapshot in Prometheus' text format.

use crate::collector::Snapshot;
use crate::container::Container;
use crate::metrics::{Family, Kind, LAST_SEEN, NETWORK, Unit};
use crate::push::Counters;
use crate::settings::Names;
use std::collections::{BTreeMap, HashSet};
use std::fmt::{Display, Write};
use std::sync::atomic::Ordering::Relaxed;
use std::time::UNIX_EPOCH;

/// The lines of each family, which must be contiguous, by prefix and name.
#[derive(Default)]
struct Text<'a>(BTreeMap<(&'static str, &'a str), String>);

impl<'a> Text<'a> {
    /// Adds a sample under a name of the original exporter, which have no type.
    fn original(&mut self, name: &'a str, labels: &str, value: u64) {
        let family = self.0.entry(("docker_stats_", name)).or_default();
        // Writing to a String cannot fail, here and below.
        let _ = writeln!(family, "docker_stats_{name}{{{labels}}} {value}");
    }

    fn typed(&mut self, family: &'static Family, labels: &str, value: u64) {
        let lines =
            self.0.entry(("", family.name)).or_insert_with(|| header(family.name, family.kind, family.help));
        let value = if family.unit == Unit::Nanoseconds { value as f64 / 1e9 } else { value as f64 };
        let _ = writeln!(lines, "{}{{{labels}}} {value}", family.name);
    }
}

/// The metrics of all containers, and those of the exporter itself.
pub fn text(snapshot: &Snapshot, names: Names, pushed: &Counters) -> String {
    let mut text = Text::default();
    for container in &snapshot.containers {
        if names.original {
            let identity = labels([("container", container.name.as_str())]);
            for ((name, label), value) in &container.usage.original {
                match label {
                    None => text.original(name, &identity, *value),
                    Some((label, label_value)) => {
                        text.original(name, &format!("{identity},{}", labels([(label, label_value)])), *value)
                    }
                }
            }
        }

        if names.typed {
            typed(&mut text, container, snapshot);
        }
    }

    let mut out: String = text.0.into_values().collect();
    exporter_metrics(&mut out, snapshot, pushed);
    out
}

fn typed(text: &mut Text<'_>, container: &Container, snapshot: &Snapshot) {
    let mut identity =
        labels([("name", &container.name), ("id", &container.id), ("image", &container.image)]);
    let mut names = HashSet::new();
    for (name, value) in &container.labels {
        let name: String = name.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '_' }).collect();
        // As in cAdvisor, the first of several labels with one name counts.
        if names.insert(name.clone()) {
            let _ = write!(identity, ",{}", labels([(&format!("container_label_{name}"), value)]));
        }
    }

    for ((_, part), (family, value)) in &container.usage.typed {
        let name = if family.measurement == NETWORK { "interface" } else { "device" };
        match part.as_str() {
            "" => text.typed(family, &identity, *value),
            part => text.typed(family, &format!("{identity},{}", labels([(name, part)])), *value),
        }
    }

    let time = snapshot.time.duration_since(UNIX_EPOCH).unwrap_or_default();
    text.typed(&LAST_SEEN, &identity, time.as_nanos() as u64);
}

fn exporter_metrics(out: &mut String, snapshot: &Snapshot, pushed: &Counters) {
    let mut single = |name: &str, kind, help, value: &dyn Display| {
        let name = format!("docker_stats_exporter_{name}");
        let _ = writeln!(out, "{}{name} {value}", header(&name, kind, help));
    };
    single("containers", Kind::Gauge, "Containers that were read.", &snapshot.containers.len());

    single(
        "containers_failed",
        Kind::Gauge,
        "Containers about which something is missing.",
        &snapshot.failed,
    );

    single("collect_seconds", Kind::Gauge, "Time that reading took.", &snapshot.duration.as_secs_f64());
    single("pushed_lines_total", Kind::Counter, "Lines that Farad accepted.", &pushed.accepted.load(Relaxed));
    single("dropped_lines_total", Kind::Counter, "Lines that were dropped.", &pushed.dropped.load(Relaxed));
}

fn header(name: &str, kind: Kind, help: &str) -> String {
    let kind = if kind == Kind::Counter { "counter" } else { "gauge" };
    format!("# HELP {name} {help}\n# TYPE {name} {kind}\n")
}

/// `name="web",id="f00"`, with the values escaped.
fn labels<const N: usize>(labels: [(&str, &str); N]) -> String {
    let escaped = |text: &str| text.replace('\\', r"\\").replace('"', "\\\"").replace('\n', r"\n");
    labels.map(|(name, text)| format!("{name}=\"{}\"", escaped(text))).join(",")
}
