//! The state that a cluster agrees on: its members and the placement of shards, tasks and which of
//! them run, recordings and replays, topics with their events, and the outbox of deliveries. It is a
//! deterministic state machine: every member applies the same [`Command`]s in the same order, and gets the same
//! [`Outcome`]s and changed keys. No clock, no I/O, no randomness.

mod alerts;
pub mod catalog;
pub mod codec;
pub mod command;
mod command_codec;
mod config_overrides;
mod conversion;
pub mod duties;
mod error;
pub mod flux;
#[cfg(test)]
mod golden;
pub mod key;
mod load;
pub mod load_dir;
pub mod maxima;
pub mod members;
mod outcome;
mod queries;
pub mod recordings;
mod records;
pub mod tables;
pub mod task;
mod tasks;
pub mod terms;
mod users;
pub mod vars;
pub mod version;
pub mod version_5;

pub use alerting::outbox::{DroppedDelivery, LaneState, OutboxLimits};
pub use alerting::{QueueChanges, capacity, received, rejoin, resets, resolved_state};
pub use catalog::Catalog;
pub use command::{Command, PublishedEvent};
pub use config_overrides::ConfigOverrides;
pub use duties::Duty;
pub use error::{Error, Rejection};
pub use flux::{FluxLog, FluxRun, FluxRuns, FluxStatus, FluxTask};
pub use load_dir::{Definition, Freshness, LoadDir, LoadedFile};
pub use members::placement::ShardPlace;
pub use members::{CONTROL_VOTERS_MAX, Cluster, Member, MemberId, MemberStatus, Removed, WITNESS};
pub use outcome::Outcome;
pub use recordings::{FoundRecording, JobEnd, JobStatus, Recording, Replay, Selector};
pub use stored::Encoding;
pub use task::{Dbrp, Status, Task, TaskKind, TaskPatch, TemplateChange, Var, VarKind, task_bytes};
pub use tasks::runs::Run;
pub use tasks::templates::{TaskStart, Template, TemplateTask, TemplateUpdate};
pub use users::{Permission, User, UserPatch};

/// A key of the control state and its new value; `None` deletes it.
pub type Change = (Vec<u8>, Option<Vec<u8>>);
