//! How many objects the catalog accepts. `apply` enforces these, so a change needs a cluster version.

pub const FLUX_TASKS_MAX: usize = 1000;

/// Limits the queued and running runs of a task.
pub const OPEN_FLUX_RUNS_MAX: usize = 200;

/// Further recordings are refused until some are deleted.
pub const RECORDINGS_MAX: usize = 1000;

/// A new replay takes the place of the oldest one that has ended.
pub const REPLAYS_MAX: usize = 200;

/// Bytes of one table as JSON. A change logs the whole table in each shard, for each node that reads it.
pub const TABLE_BYTES_MAX: usize = 1 << 20;

pub const TABLES_MAX: usize = 100;

pub const USERS_MAX: usize = 10_000;
