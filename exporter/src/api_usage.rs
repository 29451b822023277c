//! Parses Docker's response to `GET /containers/ID/stats`. Missing values and unexpected types are skipped, because
//! responses differ between versions of Docker, cgroup versions and states of the container.

use crate::metrics::{self as m, Family};
use crate::usage::Usage;
use serde_json::Value;

/// Docker's names of network counters.
pub static NETWORK: [(&str, &Family); 8] = [
    ("rx_bytes", &m::RX_BYTES),
    ("rx_packets", &m::RX_PACKETS),
    ("rx_errors", &m::RX_ERRORS),
    ("rx_dropped", &m::RX_DROPPED),
    ("tx_bytes", &m::TX_BYTES),
    ("tx_packets", &m::TX_PACKETS),
    ("tx_errors", &m::TX_ERRORS),
    ("tx_dropped", &m::TX_DROPPED),
];

/// Docker's names of operations on devices, and the typed metrics of reads and writes.
static DEVICES: [(&str, &Family, &Family); 2] =
    [("io_service_bytes", &m::READ_BYTES, &m::WRITTEN_BYTES), ("io_serviced", &m::READS, &m::WRITES)];

pub fn read(stats: &Value) -> Usage {
    let mut usage = Usage::default();
    if let Some(value) = stats["cpu_stats"]["system_cpu_usage"].as_u64() {
        usage.set("system_cpu_usage", None, value);
    }

    // The original had both names, one after the other.
    for (name, value) in numbers(&stats["cpu_stats"]["cpu_usage"]) {
        usage.set(&format!("cpu_usage_{name}"), None, value);
        usage.set(&format!("cpu_{name}"), None, value);
    }

    for (cpu, value) in elements(&stats["cpu_stats"]["cpu_usage"]["percpu_usage"]).iter().enumerate() {
        if let Some(value) = value.as_u64() {
            usage.set("cpu_percpu_usage", Some(("cpu", cpu.to_string())), value);
        }
    }

    for (prefix, object) in [
        ("cpu_throttling_data", &stats["cpu_stats"]["throttling_data"]),
        ("pids_stats", &stats["pids_stats"]),
        ("memory_stats", &stats["memory_stats"]),
        ("memory_stats", &stats["memory_stats"]["stats"]),
    ] {
        for (name, value) in numbers(object) {
            usage.set(&format!("{prefix}_{name}"), None, value);
        }
    }

    networks(&mut usage, &stats["networks"]);
    devices(&mut usage, &stats["blkio_stats"]);
    usage.complete(None);
    usage
}

fn networks(usage: &mut Usage, networks: &Value) {
    for (interface, counters) in networks.as_object().into_iter().flatten() {
        for (name, value) in numbers(counters) {
            usage.set(&format!("networks_{interface}_{name}"), None, value);
            usage.set(&format!("network_{name}"), Some(("interface", interface.clone())), value);
        }
        for (name, family) in NETWORK {
            if let Some(value) = counters[name].as_u64() {
                usage.sample(family, interface, value);
            }
        }
    }
}

fn devices(usage: &mut Usage, stats: &Value) {
    for (name, reads, writes) in DEVICES {
        for entry in elements(&stats[format!("{name}_recursive")]) {
            let (Some(operation), Some(value)) = (entry["op"].as_str(), entry["value"].as_u64()) else {
                continue;
            };

            // With cgroup v2, Docker writes them in lower case.
            let operation = operation.to_ascii_lowercase();
            let device = format!("{}:{}", entry["major"], entry["minor"]);
            match operation.as_str() {
                "read" => usage.sample(reads, &device, value),
                "write" => usage.sample(writes, &device, value),
                _ => {}
            }

            usage.add(&format!("blkio_stats_{name}_{operation}"), value);
        }
    }
}

fn numbers(object: &Value) -> impl Iterator<Item = (&str, u64)> {
    let entries = object.as_object().into_iter().flatten();
    entries.filter_map(|(name, value)| Some((name.as_str(), value.as_u64()?)))
}

fn elements(array: &Value) -> &[Value] {
    array.as_array().map_or(&[], Vec::as_slice)
}
