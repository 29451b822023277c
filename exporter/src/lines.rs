//! Writes a snapshot as line protocol, with the measurements, tags and fields of Telegraf's Docker input.

use crate::collector::Snapshot;
use crate::container::Container;
use crate::metrics::{self as m, Family, Unit};
use std::collections::{BTreeMap, HashSet};
use std::fmt::Write;
use std::time::UNIX_EPOCH;

/// One line for each container and measurement, and for each interface and device. Rates need the snapshot before.
pub fn lines(snapshot: &Snapshot, previous: Option<&Snapshot>, host: &str) -> Vec<String> {
    let time = snapshot.time.duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos();
    let of_container = |container| {
        let cpu_percent = previous.and_then(|previous| cpu_percent(snapshot, previous, container));
        points(container, cpu_percent).into_iter().map(move |(point, fields)| {
            let (measurement, _) = point;
            let tags = tags(container, host, point);
            format!("{measurement}{tags} {} {time}\n", fields.join(","))
        })
    };
    snapshot.containers.iter().flat_map(of_container).collect()
}

/// A measurement, and the interface or device.
type Point<'a> = (&'static str, &'a str);

fn points(container: &Container, cpu_percent: Option<f64>) -> BTreeMap<Point<'_>, Vec<String>> {
    let mut points: BTreeMap<Point<'_>, Vec<String>> = BTreeMap::new();
    for ((_, part), (family, value)) in &container.usage.typed {
        if !family.field.is_empty() {
            let value =
                if family.unit == Unit::Flag { (*value == 1).to_string() } else { format!("{value}i") };
            points.entry((family.measurement, part)).or_default().push(format!("{}={value}", family.field));
        }
    }

    let mut add_field = |measurement, field: String| points.entry((measurement, "")).or_default().push(field);
    if let Some(percent) = cpu_percent {
        add_field(m::CPU, format!("usage_percent={percent}"));
    }

    if let (Some(used), Some(limit @ 1..)) =
        (value(container, &m::WORKING_SET), value(container, &m::MEMORY_LIMIT))
    {
        add_field(m::MEMORY, format!("usage_percent={}", used as f64 / limit as f64 * 100.0));
    }

    if let Some(health) = &container.health {
        add_field(m::HEALTH, format!("health_status=\"{}\"", health.replace(['"', '\\', '\n'], "_")));
    }
    points
}

fn value(container: &Container, family: &Family) -> Option<u64> {
    container.usage.typed.get(&(family.name, String::new())).map(|(_, value)| *value)
}

/// The share of one processor since the snapshot before: 200 is two processors.
fn cpu_percent(now: &Snapshot, before: &Snapshot, container: &Container) -> Option<f64> {
    let at = before.containers.binary_search_by(|other| other.name.cmp(&container.name)).ok()?;
    let other = before.containers.get(at).filter(|other| other.id == container.id)?;
    // The counter is reset when the container restarts.
    let used = value(container, &m::CPU_USAGE)?.checked_sub(value(other, &m::CPU_USAGE)?)?;
    let elapsed = now.time.duration_since(before.time).ok().filter(|elapsed| !elapsed.is_zero())?;
    Some(used as f64 / elapsed.as_nanos() as f64 * 100.0)
}

fn tags(container: &Container, host: &str, (measurement, part): Point<'_>) -> String {
    let (image, version) = image(&container.image);
    let part = match measurement {
        m::CPU => ("cpu", "cpu-total"),
        m::NETWORK => ("network", part),
        _ => ("device", part),
    };

    let identity = [
        ("container_image", image),
        ("container_name", &container.name),
        ("container_status", &container.status),
        ("container_version", version),
        ("engine_host", host),
        part,
    ];

    let labels = container.labels.iter().map(|(name, text)| (name.as_str(), text.as_str()));
    let mut tags = String::new();
    let mut names = HashSet::new();

    // No tag can be empty, or come twice.
    for (name, text) in identity.into_iter().chain(labels).filter(|(_, text)| !text.is_empty()) {
        let name = escaped(name);
        if !names.contains(&name) {
            let _ = write!(tags, ",{name}={}", escaped(text));
            names.insert(name);
        }
    }
    tags
}

/// Name and version of an image: `registry:5000/web` and `1.2` of `registry:5000/web:1.2`.
fn image(image: &str) -> (&str, &str) {
    match image.rsplit_once(':') {
        Some((name, version)) if !version.contains('/') => (name, version),
        _ => (image, "unknown"),
    }
}

/// Line protocol has no form for control characters, and none for a backslash before what is escaped.
fn escaped(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            ',' | '=' | ' ' => escaped.extend(['\\', c]),
            '\\' => escaped.push('_'),
            c if c.is_control() => escaped.push('_'),
            c => escaped.push(c),
        }
    }
    escaped
}
