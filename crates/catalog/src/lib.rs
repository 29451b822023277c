//! The state that a cluster agrees on: its members and the placement of shards, tasks and which of
//! them run, recordings and replays, topics with their events, and the outbox of deliveries. It is a
//! deterministic state machine: every member applies the same [`Command`]s in the same order, and gets the same
//! [`Outcome`]s and changed keys. No clock, no I/O, no randomness.

mod aggregates;
mod alerts;
pub mod catalog;
mod codec;
pub mod command;
mod config_overrides;
pub mod duties;
mod error;
mod escalations;
pub mod explain;
pub mod flux;
#[cfg(test)]
mod golden;
mod handlers;
mod history;
pub mod key;
mod load;
pub mod load_dir;
mod lost;
pub mod members;
mod moved;
mod notifications;
pub mod outbox;
pub mod placement;
pub mod received;
pub mod recordings;
pub mod rejoin;
pub mod resets;
mod resolved;
pub mod retired;
mod routes;
pub mod runs;
mod script_topics;
mod sessions;
pub mod silences;
pub mod tables;
pub mod task;
mod tasks;
pub mod templates;
mod users;
pub mod vars;
pub mod version;

pub use aggregates::Window;
pub use catalog::{Catalog, Outcome, Published};
pub use command::{Command, TaskPatch};
pub use config_overrides::ConfigOverrides;
pub use duties::Duty;
pub use error::{Error, Rejection};
pub use flux::{FluxLog, FluxRun, FluxRuns, FluxStatus, FluxTask};
pub use load_dir::{Definition, Freshness, LoadDir, LoadedFile};
pub use lost::Failing;
pub use members::{CONTROL_VOTERS_MAX, Cluster, Member, MemberId, MemberStatus, Removed, WITNESS};
pub use notifications::REJOIN_MAX;
pub use outbox::{Dropped, LaneState, OutboxLimits};
pub use placement::ShardPlace;
pub use recordings::{FoundRecording, JobEnd, JobStatus, Recording, Replay, Selector};
pub use resolved::resolved_state;
pub use runs::Run;
pub use task::{Dbrp, Status, Task, TaskKind, Var, VarKind, task_bytes};
pub use templates::{TaskStart, Template, TemplateTask, TemplateUpdate};
pub use users::{Permission, User, UserPatch};

/// A key of the control state and its new value; `None` deletes it.
pub type Change = (Vec<u8>, Option<Vec<u8>>);
