//! Limits the scripts that are parsed, checked and compiled concurrently.

use limits::fair_queue::FairQueue;
use limits::{MemoryPlan, Share};
use std::thread::available_parallelism;
use tokio::sync::{Semaphore, SemaphorePermit};

/// Memory that one script may take with its variables. The crate `tick` bounds its text, its tokens and its values.
pub const SCRIPT_BYTES_MAX: u64 = 128 << 20;

/// Maximum concurrent script checks. Further checks queue, so that a flood of them does not delay changes.
const CHECKS_MAX: usize = 4;

/// Requests of one client that change or check definitions at the same time.
const CLIENT_ADMITTED_MAX: usize = 4;

#[derive(Debug)]
pub struct ScriptQueue {
    plan: MemoryPlan,
    slots: u32,
    compiling: Semaphore,
    pub checks: Semaphore,
    pub clients: FairQueue,
}

impl ScriptQueue {
    pub fn new(plan: MemoryPlan) -> ScriptQueue {
        let processors = available_parallelism().map_or(1, usize::from);
        let slots = (plan.max(Share::Compilation) / SCRIPT_BYTES_MAX).clamp(1, processors as u64) as u32;
        ScriptQueue {
            plan,
            slots,
            compiling: Semaphore::new(slots as usize),
            checks: Semaphore::new(CHECKS_MAX),
            clients: FairQueue::new(CLIENT_ADMITTED_MAX),
        }
    }

    /// Waits until there is memory to compile a script.
    pub async fn slot(&self) -> Option<SemaphorePermit<'_>> {
        // The semaphore is never closed.
        self.compiling.acquire_many(self.plan.weight(Share::Compilation).min(self.slots)).await.ok()
    }
}
