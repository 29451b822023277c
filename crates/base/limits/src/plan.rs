//! Divides the memory of the process among its consumers.
//!
//! Each share has a reservation, and the reservations add up to less than the memory. A share may borrow beyond its
//! reservation, up to its maximum, while the process has memory to spare. Shares that hold state borrow nothing, because
//! they could only return it by losing data.

use crate::process::{is_memory_short, memory_bytes};
use std::sync::LazyLock;

/// Memory that the server needs for itself, unless that is more than half.
const SERVER_BYTES: u64 = 256 << 20;

const INPUT_BYTES_MAX: u64 = 1 << 30;
/// The end of a task waits for the events before it, so they must not take a minute to commit.
const EVENTS_BYTES_MAX: u64 = 64 << 20;
/// Bounds what charts add to checkpoints.
const CHARTS_BYTES_MAX: u64 = 64 << 20;
const SUMMARIES_BYTES_MAX: u64 = 256 << 20;
/// The history is replicated, so it cannot depend on the memory of one member.
pub const HISTORY_BYTES: u64 = 16 << 20;
const OUTBOX_BYTES_MIN: u64 = 128 << 20;
const OUTBOX_BYTES_MAX: u64 = 1 << 30;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Share {
    /// The state of all tasks. Enforced only while memory is short.
    TaskState,
    Series,
    /// The alerts in all topics.
    Alerts,
    /// The events of pending deliveries.
    Outbox,
    ScrapeTargets,
    /// Request bodies, datagrams, lines and scrapes that are not yet written.
    Input,
    /// Large API responses that clients are still reading.
    Responses,
    InfluxResponses,
    /// Scripts while they are parsed and compiled.
    Compilation,
    /// The compiled scripts of running tasks. A regular expression can take thousands of times its length.
    CompiledTasks,
    /// The scripts of tasks and templates. A task takes about ten times the length of its script.
    Scripts,
    FluxScripts,
    Handlers,
    /// Configuration overrides. Each change makes a few copies of the whole configuration.
    Overrides,
    /// The events of an alert storm that wait for their topics. Only further ones count in the write queue.
    Events,
    /// The recent values of alert nodes, for charts.
    Charts,
    /// The last day of each series and group, for `kapacitor why`.
    Summaries,
    /// The level changes of alerts, with their timelines.
    History,
}

impl Share {
    /// Every share with its label in `/metrics`, in the order of the variants.
    pub const ALL: [(Share, &str); 18] = [
        (Share::TaskState, "task_state"),
        (Share::Series, "series"),
        (Share::Alerts, "alerts"),
        (Share::Outbox, "outbox"),
        (Share::ScrapeTargets, "scrape_targets"),
        (Share::Input, "input"),
        (Share::Responses, "responses"),
        (Share::InfluxResponses, "influxdb_responses"),
        (Share::Compilation, "compilation"),
        (Share::CompiledTasks, "compiled_tasks"),
        (Share::Scripts, "scripts"),
        (Share::FluxScripts, "flux_scripts"),
        (Share::Handlers, "handlers"),
        (Share::Overrides, "overrides"),
        (Share::Events, "events"),
        (Share::Charts, "charts"),
        (Share::Summaries, "summaries"),
        (Share::History, "history"),
    ];

    /// The reservation and the maximum in a process with `total` bytes.
    fn size(self, total: u64) -> (u64, u64) {
        let fixed = |bytes| (bytes, bytes);
        let borrowing = |reserved: u64, max: u64| (reserved.min(max), max);
        let optional = |max: u64| fixed((total.saturating_sub(3 * SERVER_BYTES) / 64).clamp(1 << 20, max));
        let history = HISTORY_BYTES.min(total / 16);

        match self {
            // Buffers may take twice what is counted, and as much again while they are saved.
            Share::TaskState => fixed((total - SERVER_BYTES.min(total / 2)) / 4),
            Share::Series | Share::Alerts | Share::ScrapeTargets => fixed(total / 8),
            Share::Outbox => fixed((total / 16).clamp(OUTBOX_BYTES_MIN, OUTBOX_BYTES_MAX)),
            Share::Input => borrowing((total / 8) - history, (total / 4).min(INPUT_BYTES_MAX)),
            Share::InfluxResponses => borrowing(total / 32, (total / 8).min(INPUT_BYTES_MAX / 2)),
            Share::Responses | Share::Compilation => borrowing(total / 32, total / 8),
            Share::CompiledTasks => borrowing(total / 32, total / 4),
            Share::Scripts | Share::FluxScripts | Share::Handlers => borrowing(total / 128, total / 32),
            Share::Overrides => fixed(total / 256),
            Share::Events => fixed((total.saturating_sub(SERVER_BYTES) / 64).min(EVENTS_BYTES_MAX)),
            Share::Charts => optional(CHARTS_BYTES_MAX),
            Share::Summaries => optional(SUMMARIES_BYTES_MAX),
            Share::History => fixed(HISTORY_BYTES),
        }
    }
}

/// All sizes are in bytes.
#[derive(Clone, Copy, Debug)]
pub struct MemoryPlan {
    total: u64,
    sizes: [(u64, u64); Share::ALL.len()],
}

impl MemoryPlan {
    pub fn new(total: u64) -> MemoryPlan {
        MemoryPlan { total, sizes: Share::ALL.map(|(share, _)| share.size(total)) }
    }

    /// The plan for the memory of the machine or control group. Unlimited if the system does not report that.
    pub fn of_process() -> &'static MemoryPlan {
        static PLAN: LazyLock<MemoryPlan> =
            LazyLock::new(|| MemoryPlan::new(memory_bytes().unwrap_or(u64::MAX)));
        &PLAN
    }

    pub fn total(&self) -> u64 {
        self.total
    }

    /// Sets a share to a fixed, configured size.
    pub fn set(&mut self, share: Share, bytes: u64) {
        self.sizes[share as usize] = (bytes, bytes);
    }

    pub fn reserved(&self, share: Share) -> u64 {
        self.sizes[share as usize].0
    }

    pub fn max(&self, share: Share) -> u64 {
        self.sizes[share as usize].1
    }

    /// The size to which a share may grow now.
    pub fn limit(&self, share: Share) -> u64 {
        if is_memory_short() { self.reserved(share) } else { self.max(share) }
    }

    /// For a share that is counted by a semaphore of its maximum size: the factor by which a request must overstate its
    /// need now, so that the share stays within [`Self::limit`].
    pub fn weight(&self, share: Share) -> u32 {
        (self.max(share) / self.limit(share).max(1)).clamp(1, u32::MAX.into()) as u32
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    #[test]
    fn reservations_add_up_to_less_than_the_memory() {
        for total in [768, 1 << 10, 2 << 10, 3_000, 4 << 10, 16 << 10, 1 << 20].map(|mib| mib * MIB) {
            let plan = MemoryPlan::new(total);
            let sum: u64 = Share::ALL.iter().map(|(share, _)| plan.reserved(*share)).sum();
            assert!(sum < total, "{sum} of {total} bytes are reserved");
            assert!(Share::ALL.iter().all(|(share, _)| plan.reserved(*share) <= plan.max(*share)));
        }
    }

    #[test]
    fn shares_may_grow_as_large_as_in_release_08c927d9() {
        let plan = MemoryPlan::new(4096 * MIB);
        let maxima = Share::ALL.map(|(share, _)| plan.max(share) / MIB);
        assert_eq!(
            maxima,
            [960, 512, 512, 256, 512, 1024, 512, 512, 512, 1024, 128, 128, 128, 16, 60, 52, 52, 16]
        );
    }

    #[test]
    fn the_list_is_in_the_order_of_the_variants() {
        assert!(Share::ALL.iter().enumerate().all(|(index, (share, _))| *share as usize == index));
    }
}
