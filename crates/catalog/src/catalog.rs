//! The catalog and how commands change it.

use crate::key::Key;
use crate::sessions::EndedSessions;
use crate::{
    Cluster, Command, ConfigOverrides, Dropped, FluxRuns, FluxTask, LoadDir, Member, MemberId, Recording,
    Rejection, Removed, Replay, Run, ShardPlace, Task, Template, User,
};
use alerting::{Alerting, Published, TaskChange};
use model::Name;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Clone, Debug, Default)]
pub struct Catalog {
    pub(crate) applied: u64,
    /// The cluster version. `None` until it is first raised, because older builds refuse its key.
    pub(crate) version: Option<u32>,
    pub(crate) tasks: BTreeMap<Name, Arc<Task>>,
    pub(crate) templates: BTreeMap<Name, Arc<Template>>,
    /// Not stored: see [`Catalog::task_bytes`].
    pub(crate) task_bytes: usize,
    pub(crate) recordings: BTreeMap<Name, Arc<Recording>>,
    pub(crate) replays: BTreeMap<Name, Arc<Replay>>,
    pub(crate) alerting: Alerting,
    /// What the current command has done to tasks, for the alert state.
    pub(crate) task_changes: Vec<TaskChange>,
    pub retired: crate::retired::Retired,
    pub(crate) tables: crate::tables::Tables,
    pub(crate) cluster: Option<Cluster>,
    pub(crate) members: BTreeMap<MemberId, Member>,
    /// Members that run, but cannot write to their disks.
    pub(crate) stalled: BTreeSet<MemberId>,
    pub(crate) removed: BTreeMap<MemberId, Removed>,
    pub(crate) places: BTreeMap<u32, ShardPlace>,
    pub(crate) runs: BTreeMap<Name, Run>,
    pub(crate) ending: BTreeMap<Name, u64>,
    pub(crate) load_dir: LoadDir,
    pub(crate) users: BTreeMap<Name, Arc<User>>,
    pub(crate) subscription_key: Option<Vec<u8>>,
    pub(crate) ended_sessions: EndedSessions,
    pub(crate) config_overrides: ConfigOverrides,
    pub(crate) flux_tasks: BTreeMap<u64, Arc<FluxTask>>,
    /// By task.
    pub(crate) flux_runs: BTreeMap<u64, Arc<FluxRuns>>,
    pub(crate) dirty: BTreeSet<Key>,
}

#[derive(Clone, Debug)]
pub enum Outcome {
    /// The log index was applied before, so nothing has changed.
    Repeated,
    Done,
    /// The task after the command.
    Task(Arc<Task>),
    Published(Published),
    Dropped(Vec<Dropped>),
    Started {
        /// Index of the start in the catalog's log.
        revision: u64,
    },
}

impl Catalog {
    pub fn new() -> Catalog {
        Catalog::default()
    }

    /// A catalog of the newest version with an alert state and nothing else.
    pub fn of_alerting(alerting: Alerting) -> Catalog {
        Catalog { alerting, version: Some(crate::version::SUPPORTED), ..Catalog::default() }
    }

    /// Applies the command at an index of the log. Indexes start at 1 and grow; one that was
    /// applied before is skipped, so that a log may be replayed over stored state. A rejection
    /// changes nothing but the index. The commands of a log that may have an earlier version go through `frozen::apply`.
    pub fn apply(&mut self, index: u64, command: &Command) -> Result<Outcome, Rejection> {
        if self.advance(index) { self.execute(command) } else { Ok(Outcome::Repeated) }
    }

    /// The first half of [`Self::apply`]. Returns false if the index was applied before.
    pub fn advance(&mut self, index: u64) -> bool {
        if index <= self.applied {
            return false;
        }
        (self.applied, self.alerting.revision) = (index, index);
        self.dirty.insert(Key::Meta);
        true
    }

    fn execute(&mut self, command: &Command) -> Result<Outcome, Rejection> {
        let (outcome, changes) = self.define(command)?;
        changes.into_iter().for_each(|change| self.alerting.follow_task(change));
        match command {
            Command::Recover { .. } => self.alerting.end_isolation(),
            Command::SetRoutes { .. } => _ = self.dirty.insert(Key::Tree),
            _ => {}
        }
        Ok(outcome)
    }

    /// Executes a command at the current index, except for what its changes of tasks do to alerts.
    pub fn define(&mut self, command: &Command) -> Result<(Outcome, Vec<TaskChange>), Rejection> {
        let clock = self.alerting.clock;
        let outcome = self.dispatch(self.applied, command);
        self.dirty.extend((self.alerting.clock != clock).then_some(Key::Clock));
        Ok((outcome?, std::mem::take(&mut self.task_changes)))
    }

    fn dispatch(&mut self, index: u64, command: &Command) -> Result<Outcome, Rejection> {
        match command {
            Command::CreateTask { task, now } => self.create_task(task, *now),
            Command::UpdateTask { id, patch, now } => self.update_task(id, patch, *now),
            Command::DeleteTask { id } => Ok(self.delete_task(id)),
            Command::SetTaskError { id, error } => self.set_task_error(id, error),
            Command::Found { cluster, shards, replication, member, now } => {
                self.found(cluster, (*shards, *replication), member, *now)
            }
            Command::PutMember { member, now } => self.put_member(member, *now),
            Command::SetMemberStatus { id, status, now } => self.set_member_status(*id, *status, *now),
            Command::SetStalled { members } => Ok(self.set_stalled(members)),
            Command::RemoveMember { id, now } => self.remove_member(*id, *now),
            Command::Place { epoch, shards } => self.place_shards(*epoch, shards),
            Command::ShardVoters { shard, voters } => self.set_voters(*shard, voters),
            Command::StartTask { id, continues, definition, topics } => {
                self.start_task(index, id, continues.as_deref(), definition, topics)
            }
            Command::StopTask { id } => Ok(self.stop_task(id)),
            Command::RetireTask { id } => Ok(self.retire_task(id)),
            Command::EndTask { id, topics } => Ok(self.end_task(id, topics)),
            Command::CreateTemplate { template, now } => self.create_template(template, *now),
            Command::UpdateTemplate { update, now } => self.update_template(index, update, *now),
            Command::DeleteTemplate { id } => Ok(self.delete_template(id)),
            Command::BeginRecording { recording } => self.begin_recording(recording),
            Command::EndRecording { id, size, end } => Ok(self.end_recording(id, *size, end)),
            Command::DeleteRecording { id } => Ok(self.delete_recording(id)),
            Command::FoundRecordings { member, found, now } => {
                Ok(self.found_recordings(*member, found, *now))
            }
            Command::BeginReplay { replay } => self.begin_replay(replay),
            Command::EndReplay { id, end, outcome } => Ok(self.end_replay(id, end, outcome)),
            Command::DeleteReplay { id } => Ok(self.delete_replay(id)),
            Command::BeginLoad { member, now } => self.begin_load(*member, *now),
            Command::EndLoad { member, files } => Ok(self.end_load(*member, files)),
            Command::Recover { member, cluster, now } => self.recover(*member, cluster, *now),
            Command::CreateUser { user } => self.create_user(user),
            Command::UpdateUser { name, patch } => self.update_user(name, patch),
            Command::DeleteUser { name } => Ok(self.delete_user(name)),
            Command::SetSubscriptionKey { key } => Ok(self.set_subscription_key(key)),
            Command::SetConfigOverrides { before, json } => self.set_config_overrides(index, *before, json),
            Command::PutFluxTask { task, now } => self.put_flux_task(index, task, *now),
            Command::DeleteFluxTask { id } => Ok(self.delete_flux_task(*id)),
            Command::PutFluxRun { task, run, before } => self.put_flux_run(*task, run, *before),
            Command::EndSession { user, begun, oldest } => Ok(self.end_session(user, *begun, *oldest)),
            Command::ChangeTable { name, rows, replaces } => self.change_table(name, rows, *replaces),
            Command::DeleteTable { name } => Ok(self.delete_table(name)),
            Command::RaiseVersion { version } => self.raise_version(*version),
            about_alerts => self.publish(about_alerts),
        }
    }

    /// Index of the last command applied; 0 before the first.
    pub fn applied(&self) -> u64 {
        self.applied
    }

    /// The tasks in order of their ids.
    pub fn tasks(&self) -> impl Iterator<Item = &Arc<Task>> {
        self.tasks.values()
    }

    pub fn task(&self, id: &str) -> Option<&Arc<Task>> {
        self.tasks.get(id)
    }
}
