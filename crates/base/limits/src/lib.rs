//! Shared mechanisms that keep a server within its resources: the memory plan and its budgets, admission of requests and
//! connections, retryable errors, retry delays, periodic timers and log throttling.

mod backoff;
pub mod budget;
mod connections;
pub mod cpu;
mod failure;
pub mod fair_queue;
mod plan;
pub mod process;
mod pulse;
mod throttle;

pub use backoff::Backoff;
pub use budget::MemoryBudget;
pub use connections::ConnectionLimit;
pub use failure::Failure;
pub use plan::{HISTORY_BYTES, MemoryPlan, Share};
pub use pulse::pulse;
pub use throttle::LogThrottle;
