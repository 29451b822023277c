//! The resource usage of a container: values under the original exporter's names, and typed samples derived from them.

use crate::metrics::{self as m, Family};
use std::collections::BTreeMap;

/// Maximum number of values and samples of one container. Real ones have about 150.
const VALUES_MAX: usize = 5000;

/// Limits above this mean that there is none.
const UNLIMITED: u64 = 1 << 62;

/// A label's name and value.
pub type Label = (&'static str, String);

#[derive(Debug, Default)]
pub struct Usage {
    /// By name, without `docker_stats_`.
    pub original: BTreeMap<(String, Option<Label>), u64>,
    /// By name and by the interface or device that it belongs to, if it belongs to one.
    pub typed: BTreeMap<(&'static str, String), (&'static Family, u64)>,
}

/// Values that have another name with cgroup v2: the new name, a factor, and the names of v1 that it serves. Files
/// come first, then the Docker API.
const V2: &[(&str, u64, &[&str])] = &[
    ("cpu_stat_usage_usec", 1000, &["cpuacct_usage"]),
    ("cpu_stat_user_usec", 1000, &["cpuacct_usage_user"]),
    ("cpu_stat_system_usec", 1000, &["cpuacct_usage_sys"]),
    ("cpu_stat_throttled_usec", 1000, &["cpu_stat_throttled_time"]),
    ("memory_current", 1, &["memory_usage_in_bytes"]),
    ("memory_max", 1, &["memory_limit_in_bytes"]),
    ("memory_peak", 1, &["memory_max_usage_in_bytes"]),
    ("memory_events_max", 1, &["memory_failcnt"]),
    ("memory_events_oom_kill", 1, &["memory_oom_control_oom_kill"]),
    ("memory_swap_current", 1, &["memory_stat_swap", "memory_stat_total_swap"]),
    ("memory_stat_anon", 1, &["memory_stat_rss", "memory_stat_total_rss"]),
    ("memory_stat_file", 1, &["memory_stat_cache", "memory_stat_total_cache"]),
    ("memory_stat_file_mapped", 1, &["memory_stat_mapped_file", "memory_stat_total_mapped_file"]),
    ("memory_stat_file_dirty", 1, &["memory_stat_dirty", "memory_stat_total_dirty"]),
    ("memory_stat_file_writeback", 1, &["memory_stat_writeback", "memory_stat_total_writeback"]),
    ("memory_stat_active_anon", 1, &["memory_stat_total_active_anon"]),
    ("memory_stat_inactive_anon", 1, &["memory_stat_total_inactive_anon"]),
    ("memory_stat_active_file", 1, &["memory_stat_total_active_file"]),
    ("memory_stat_inactive_file", 1, &["memory_stat_total_inactive_file"]),
    ("memory_stat_unevictable", 1, &["memory_stat_total_unevictable"]),
    ("memory_stat_pgfault", 1, &["memory_stat_total_pgfault"]),
    ("memory_stat_pgmajfault", 1, &["memory_stat_total_pgmajfault"]),
    ("memory_stats_anon", 1, &["memory_stats_rss", "memory_stats_total_rss"]),
    ("memory_stats_file", 1, &["memory_stats_cache", "memory_stats_total_cache"]),
    ("memory_stats_file_mapped", 1, &["memory_stats_mapped_file", "memory_stats_total_mapped_file"]),
    ("memory_stats_file_dirty", 1, &["memory_stats_dirty", "memory_stats_total_dirty"]),
    ("memory_stats_file_writeback", 1, &["memory_stats_writeback", "memory_stats_total_writeback"]),
    ("memory_stats_active_anon", 1, &["memory_stats_total_active_anon"]),
    ("memory_stats_inactive_anon", 1, &["memory_stats_total_inactive_anon"]),
    ("memory_stats_active_file", 1, &["memory_stats_total_active_file"]),
    ("memory_stats_inactive_file", 1, &["memory_stats_total_inactive_file"]),
    ("memory_stats_unevictable", 1, &["memory_stats_total_unevictable"]),
    ("memory_stats_pgfault", 1, &["memory_stats_total_pgfault"]),
    ("memory_stats_pgmajfault", 1, &["memory_stats_total_pgmajfault"]),
];

/// Typed metrics, and the original names that they are read from: from files, and from the Docker API.
static TYPED: &[(&Family, &str, &str)] = &[
    (&m::CPU_USAGE, "cpuacct_usage", "cpu_usage_total_usage"),
    (&m::CPU_USER, "cpuacct_usage_user", "cpu_usage_usage_in_usermode"),
    (&m::CPU_SYSTEM, "cpuacct_usage_sys", "cpu_usage_usage_in_kernelmode"),
    (&m::PERIODS, "cpu_stat_nr_periods", "cpu_throttling_data_periods"),
    (&m::THROTTLED_PERIODS, "cpu_stat_nr_throttled", "cpu_throttling_data_throttled_periods"),
    (&m::THROTTLED, "cpu_stat_throttled_time", "cpu_throttling_data_throttled_time"),
    (&m::THREADS, "pids_current", "pids_stats_current"),
    (&m::MEMORY_USAGE, "memory_usage_in_bytes", "memory_stats_usage"),
    (&m::MEMORY_MAX, "memory_max_usage_in_bytes", "memory_stats_max_usage"),
    (&m::MEMORY_FAILURES, "memory_failcnt", "memory_stats_failcnt"),
    (&m::OOM_KILLS, "memory_oom_control_oom_kill", ""),
    (&m::RSS, "memory_stat_total_rss", "memory_stats_total_rss"),
    (&m::CACHE, "memory_stat_total_cache", "memory_stats_total_cache"),
    (&m::SWAP, "memory_stat_total_swap", "memory_stats_total_swap"),
];

impl Usage {
    /// Keeps the first value of a name.
    pub fn set(&mut self, name: &str, label: Option<Label>, value: u64) {
        if self.original.len() < VALUES_MAX {
            self.original.entry((original_name(name), label)).or_insert(value);
        }
    }

    /// Adds up the values of a name, such as those of several devices.
    pub fn add(&mut self, name: &str, value: u64) {
        if self.original.len() < VALUES_MAX {
            let sum = self.original.entry((original_name(name), None)).or_default();
            *sum = sum.saturating_add(value);
        }
    }

    fn get(&self, name: &str) -> Option<u64> {
        self.original.get(&(name.to_owned(), None)).copied()
    }

    pub fn sample(&mut self, family: &'static Family, part: &str, value: u64) {
        if self.typed.len() < VALUES_MAX {
            self.typed.insert((family.name, part.to_owned()), (family, value));
        }
    }

    /// Gives the values of cgroup v2 their names of v1 as well, and makes the typed samples. `memory_max` is the memory
    /// of the machine.
    pub fn complete(&mut self, memory_max: Option<u64>) {
        for (new, factor, old) in V2 {
            if let Some(value) = self.get(new) {
                for old in old.iter() {
                    self.set(old, None, value.saturating_mul(*factor));
                }
            }
        }

        for (family, of_files, of_api) in TYPED {
            if let Some(value) = self.get(of_files).or_else(|| self.get(of_api)) {
                self.sample(family, "", value);
            }
        }

        let either = |of_files, of_api| self.get(of_files).or_else(|| self.get(of_api));
        let limit = either("memory_limit_in_bytes", "memory_stats_limit").filter(|limit| *limit < UNLIMITED);
        let limit = limit.into_iter().chain(memory_max).min();
        let inactive = either("memory_stat_total_inactive_file", "memory_stats_total_inactive_file");

        let used = either("memory_usage_in_bytes", "memory_stats_usage");
        if let Some(used) = used {
            self.sample(&m::WORKING_SET, "", used.saturating_sub(inactive.unwrap_or(0)));
        }
        if let Some(limit) = limit {
            self.sample(&m::MEMORY_LIMIT, "", limit);
        }
    }
}

/// The name as the original writes it: in lower case, with `_` for everything that Prometheus does not allow.
fn original_name(name: &str) -> String {
    let allowed = |c: char| if c.is_ascii_alphanumeric() || c == ':' { c.to_ascii_lowercase() } else { '_' };
    name.chars().map(allowed).collect()
}
