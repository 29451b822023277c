//! Rejections of commands, and errors in stored state.

use model::Time;
use template::number::format_time_rfc3339nano;

/// A command that the catalog refuses. It has changed nothing.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Rejection {
    #[error("task {0} already exists")]
    TaskExists(String),
    #[error("no task exists")]
    NoTask(String),
    /// The task was disabled while it was being started.
    #[error("task {0} was disabled in the meantime: enable it again")]
    Disabled(String),
    #[error("template {0} already exists")]
    TemplateExists(String),
    #[error("unknown template {0}: err: no template exists")]
    NoTemplate(String),
    #[error("template ID must contain only letters, numbers, '-', '.' and '_'. {0:?}")]
    TemplateId(String),
    /// A concurrent change was applied first.
    #[error("template {0} or one of its tasks was changed concurrently: review it and try again")]
    TemplateChanged(String),
    #[error("recording ID must contain only letters, numbers, '-', '.' and '_'. {0:?}")]
    RecordingId(String),
    #[error("recording {0} already exists: delete it, or choose another ID")]
    RecordingExists(String),
    #[error("there are {max} recordings: delete some", max = crate::maxima::RECORDINGS_MAX)]
    TooManyRecordings,
    #[error("replay ID must contain only letters, numbers, '-', '.' and '_'. {0:?}")]
    ReplayId(String),
    #[error("replay {0} already exists: delete it, or choose another ID")]
    ReplayExists(String),
    #[error("user already exists")]
    UserExists,
    #[error("no user exists")]
    NoUser,
    #[error("there are {max} users: delete some", max = crate::maxima::USERS_MAX)]
    TooManyUsers,
    #[error("the configuration was changed concurrently: review it and try again")]
    ConfigChanged,
    #[error("task not found")]
    NoFluxTask,
    #[error("the task was changed concurrently: review it and try again")]
    FluxTaskChanged,
    #[error("there are {max} Flux tasks: delete some", max = crate::maxima::FLUX_TASKS_MAX)]
    TooManyFluxTasks,
    /// Another member was faster, or the run was canceled.
    #[error("the run was changed concurrently: review it and try again")]
    FluxRunChanged,
    #[error("run already queued")]
    FluxRunQueued,
    #[error("{max} runs of this task are queued: try again when some have ended", max = crate::maxima::OPEN_FLUX_RUNS_MAX)]
    TooManyFluxRuns,
    #[error("another member is loading its load directory")]
    Loading,
    #[error("{max} replays are running: wait, or delete some", max = crate::maxima::REPLAYS_MAX)]
    TooManyReplays,
    /// A task, topic or handler has a name that is not allowed, or a match expression is wrong.
    #[error(transparent)]
    Invalid(#[from] alert_types::DefinitionError),
    #[error(transparent)]
    Alerting(#[from] alerting::Error),
    #[error("the cluster version has just risen: try again")]
    Retired,
    #[error("another command has come between the parts of the converted catalog")]
    InterruptedConversion,
    #[error("the converted catalog cannot be read: {0}")]
    UnreadableConversion(String),
    #[error("the cluster has left its version {0} by a conversion that this release cannot repeat")]
    ConvertedByEarlierRelease(u32),
    #[error(
        "there can be {} tables of {} bytes each: delete some tables or rows",
        crate::maxima::TABLES_MAX,
        crate::maxima::TABLE_BYTES_MAX
    )]
    TableLimit,
    #[error(
        "this is cluster {0} already: wipe the data directory of a member that is to bootstrap another one"
    )]
    AlreadyBootstrapped(String),
    #[error(
        "cannot bootstrap a cluster with id {id:?}, {shards} shards and replication factor {replication}: \
         the id must not be empty, and both numbers must be at least 1"
    )]
    NoCluster { id: String, shards: u32, replication: u32 },
    #[error("the cluster is not bootstrapped yet: try again when its first members have found each other")]
    NotBootstrapped,
    #[error(
        "member {name} was removed from this cluster on {}; wipe its data directory to join as a new member",
        date(*when)
    )]
    Removed { name: String, when: Time },
    /// Two data directories got the same number.
    #[error(
        "the number of the new member belongs to member {name} (id {uuid}): wipe the new member's data directory to get another"
    )]
    MemberIdTaken { name: String, uuid: String },
    #[error("no member has the number {0}: list the members to see who is there")]
    NoMember(u64),
    #[error("member {0} is the last one and cannot be removed: stop it, and wipe its data directory instead")]
    LastMember(String),
    /// A placement that was computed before the last one was applied.
    #[error("the placement was worked out for epoch {epoch}, and now is epoch {current}: work it out again")]
    Stale { epoch: u64, current: u64 },
    #[error("the placement cannot be: {0}; work it out again")]
    BadPlacement(String),
    #[error("shard {0} has no place yet: place the shards first")]
    NoShard(u32),
    #[error(
        "member {name} supports cluster version {supported}, but the cluster needs version {version}: \
         upgrade that member"
    )]
    OldMember { name: String, supported: u32, version: u32 },
}

fn date(when: Time) -> String {
    let mut text = String::new();
    format_time_rfc3339nano(&mut text, when);
    text
}

/// Bytes that are not a command, or stored state that cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error(
        "{what} has format {found}, this version reads formats up to {known}: start the newer version again"
    )]
    Version { what: &'static str, found: u8, known: u8 },
    #[error(
        "the data needs cluster version {0}, but this build supports versions up to {supported}: install a \
         release that supports version {0}",
        supported = crate::version::SUPPORTED
    )]
    ClusterVersion(u32),
    #[error(
        "cannot read {what}: {reason}; the control state is damaged, restore it from a backup or from another member"
    )]
    Damaged { what: &'static str, reason: String },
}

impl Error {
    pub fn damaged(what: &'static str, reason: impl ToString) -> Error {
        Error::Damaged { what, reason: reason.to_string() }
    }
}
