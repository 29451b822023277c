//! Read access to the catalog's definitions and membership.

use crate::key::Key;
use crate::tables::Tables;
use crate::users::sessions::ENDED_MAX;
use crate::{
    Catalog, Cluster, ConfigOverrides, FluxRuns, FluxTask, LoadDir, Member, MemberId, Recording, Removed,
    Replay, Run, ShardPlace, Task, Template, User,
};
use model::{Name, Time};
use std::collections::BTreeMap;
use std::sync::Arc;
use stored::Encoding;

impl Catalog {
    /// The tasks in order of their ids.
    pub fn tasks(&self) -> impl Iterator<Item = &Arc<Task>> {
        self.definitions.tasks.values()
    }

    pub fn task(&self, id: &str) -> Option<&Arc<Task>> {
        self.definitions.tasks.get(id)
    }

    pub fn version(&self) -> u32 {
        self.roster.version()
    }

    /// Whether the commands, calls and log entries that cluster version 6 adds may be used.
    pub fn has_version_6(&self) -> bool {
        self.version() >= 6
    }

    /// The encoding that all members can read.
    pub fn encoding(&self) -> Encoding {
        if self.has_version_6() { Encoding::Current } else { Encoding::Version5 }
    }

    /// Whether the catalog has applied no version yet: its cluster has not formed, or this member has not received the log.
    pub fn is_new(&self) -> bool {
        self.roster.version.is_none()
    }

    /// Whether the version must rise before this build can do more than follow the log and manage members.
    pub fn is_outdated(&self) -> bool {
        self.is_new() || self.awaits_conversion()
    }

    /// `None` before the cluster is bootstrapped.
    pub fn cluster(&self) -> Option<&Cluster> {
        self.roster.cluster.as_ref()
    }

    /// The members in order of their numbers.
    pub fn members(&self) -> impl Iterator<Item = &Member> {
        self.roster.members.values()
    }

    pub fn member(&self, id: MemberId) -> Option<&Member> {
        self.roster.members.get(&id)
    }

    pub fn member_named(&self, name: &str) -> Option<&Member> {
        self.roster.members.values().find(|member| &*member.name == name)
    }

    pub fn removed(&self, id: MemberId) -> Option<&Removed> {
        self.roster.removed.get(&id)
    }

    pub fn removed_members(&self) -> impl Iterator<Item = &Removed> {
        self.roster.removed.values()
    }

    /// `None` before the shard is placed.
    pub fn place(&self, shard: u32) -> Option<&ShardPlace> {
        self.roster.places.get(&shard)
    }

    /// The shards that were placed, in order.
    pub fn places(&self) -> impl Iterator<Item = (u32, &ShardPlace)> {
        self.roster.places.iter().map(|(shard, place)| (*shard, place))
    }

    /// The sum of [`Task::bytes`] of all tasks.
    pub fn task_bytes(&self) -> usize {
        self.definitions.task_bytes
    }

    /// Sorted by task id.
    pub fn runs(&self) -> impl Iterator<Item = (&Name, &Run)> {
        self.definitions.runs.iter()
    }

    /// The ids of the tasks that were started or stopped since the last [`Catalog::take_changes`].
    pub fn changed_runs(&self) -> impl Iterator<Item = &Name> {
        let replaced =
            self.dirty.iter().filter_map(|key| if let Key::Run(id) = key { Some(id) } else { None });
        self.definitions.runs.changed().chain(replaced)
    }

    pub fn run(&self, id: &str) -> Option<&Run> {
        self.definitions.runs.get(id)
    }

    /// The tasks of a cluster that have stopped and whose last events may be on their way, each with the index
    /// of its stop in the catalog's log.
    pub fn ending(&self) -> &BTreeMap<Name, u64> {
        &self.definitions.ending
    }

    /// Sorted by id.
    pub fn templates(&self) -> impl Iterator<Item = &Arc<Template>> {
        self.definitions.templates.values()
    }

    pub fn template(&self, id: &str) -> Option<&Arc<Template>> {
        self.definitions.templates.get(id)
    }

    /// The tasks that were made from a template, sorted by id.
    pub fn tasks_of_template<'c>(&'c self, id: &'c str) -> impl Iterator<Item = &'c Arc<Task>> {
        self.definitions.tasks_of_template(id)
    }

    /// The users in order of their names.
    pub fn users(&self) -> impl Iterator<Item = &Arc<User>> {
        self.accounts.users.values()
    }

    pub fn user(&self, name: &str) -> Option<&Arc<User>> {
        self.accounts.users.get(name)
    }

    pub fn subscription_key(&self) -> Option<&[u8]> {
        self.accounts.subscription_key.as_deref()
    }

    pub fn is_session_ended(&self, user: &str, begun: Time) -> bool {
        self.accounts.ended_sessions.get(user).is_some_and(|ended| {
            let is_before_all = || ended.first().is_some_and(|first| begun < *first);
            ended.contains(&begun) || (ended.len() == ENDED_MAX && is_before_all())
        })
    }

    /// The Flux tasks with their runs, the oldest first.
    pub fn flux_tasks(&self) -> impl Iterator<Item = (&Arc<FluxTask>, &Arc<FluxRuns>)> {
        self.flux.tasks.values().filter_map(|task| Some((task, self.flux.runs.get(&task.id)?)))
    }

    pub fn flux_task(&self, id: u64) -> Option<(&Arc<FluxTask>, &Arc<FluxRuns>)> {
        Some((self.flux.tasks.get(&id)?, self.flux.runs.get(&id)?))
    }

    /// Sorted by id.
    pub fn recordings(&self) -> impl Iterator<Item = &Arc<Recording>> {
        self.jobs.recordings.values()
    }

    pub fn recording(&self, id: &str) -> Option<&Arc<Recording>> {
        self.jobs.recordings.get(id)
    }

    /// Sorted by id.
    pub fn replays(&self) -> impl Iterator<Item = &Arc<Replay>> {
        self.jobs.replays.values()
    }

    pub fn replay(&self, id: &str) -> Option<&Arc<Replay>> {
        self.jobs.replays.get(id)
    }

    pub fn load_dir(&self) -> &LoadDir {
        &self.load_dir
    }

    pub fn config_overrides(&self) -> &ConfigOverrides {
        &self.config_overrides
    }

    pub fn tables(&self) -> &Tables {
        &self.tables.all
    }
}
