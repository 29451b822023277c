//! The catalog and how commands change it.

use crate::flux::Flux;
use crate::key::Key;
use crate::members::Roster;
use crate::recordings::Jobs;
use crate::tables::StoredTables;
use crate::tasks::Definitions;
use crate::users::Accounts;
use crate::{Command, ConfigOverrides, LoadDir, Outcome, Rejection, Removed};
use alert_types::TrackedValue;
use alerting::{Alerting, TaskChange};
use model::Time;
use std::collections::BTreeSet;

/// Each part executes its own commands and tracks its changes.
#[derive(Clone, Debug, Default)]
pub struct Catalog {
    pub(crate) applied: u64,
    pub(crate) roster: Roster,
    pub(crate) definitions: Definitions,
    pub(crate) alerting: Alerting,
    pub(crate) accounts: Accounts,
    pub(crate) jobs: Jobs,
    pub(crate) flux: Flux,
    pub(crate) tables: StoredTables,
    pub(crate) load_dir: TrackedValue<LoadDir>,
    pub(crate) config_overrides: TrackedValue<ConfigOverrides>,
    /// The parts so far of a [`Command::ReplaceCatalog`]. They are not stored, because neither is the catalog that awaits them.
    pub(crate) replacement: Vec<u8>,
    /// Keys to store in addition to those that the parts report.
    pub(crate) dirty: BTreeSet<Key>,
}

impl Catalog {
    pub fn new() -> Catalog {
        Catalog::default()
    }

    /// A catalog of the newest version with an alert state and nothing else.
    pub fn of_alerting(alerting: Alerting) -> Catalog {
        let mut catalog = Catalog { alerting, ..Catalog::default() };
        *catalog.roster.version.edit() = Some(crate::version::SUPPORTED);
        catalog
    }

    /// Applies the command at an index of the log. Indexes start at 1 and grow; one that was
    /// applied before is skipped, so that a log may be replayed over stored state. A rejection
    /// changes nothing but the index.
    pub fn apply(&mut self, index: u64, command: &Command) -> Result<Outcome, Rejection> {
        let previous = self.applied;
        if index <= previous {
            return Ok(Outcome::Repeated);
        }

        self.advance(index);
        if let Command::ReplaceCatalog { after, is_first, bytes, version } = command {
            return self.add_replacement_part(*after == previous, *is_first, bytes, *version);
        }

        let encoding = self.encoding();
        let outcome = self.execute(command);
        self.alerting.follow_facts();
        if self.encoding() != encoding {
            self.mark_all();
        }
        outcome
    }

    pub(crate) fn advance(&mut self, index: u64) {
        self.applied = index;
        self.alerting.revision = index;
        self.dirty.insert(Key::Meta);
    }

    fn execute(&mut self, command: &Command) -> Result<Outcome, Rejection> {
        let (outcome, changes) = self.define(command)?;
        for change in changes {
            self.alerting.follow_task(change);
        }

        match command {
            Command::Found { .. } if self.definitions.tasks.is_empty() => {
                *self.roster.prefers_locality.edit() = true
            }
            Command::Recover { .. } => self.alerting.end_isolation(),
            // The task's end may have come first, and none follows then.
            Command::RetireTask { id } | Command::StopTask { id }
                if self.task(id).is_none() && !self.ending().contains_key(id) =>
            {
                self.alerting.follow_task(TaskChange::Deleted(id.clone()))
            }
            Command::SetRoutes { .. } => _ = self.dirty.insert(Key::Tree),
            _ => {}
        }
        Ok(outcome)
    }

    /// Executes a command at the current index, except for what its changes of tasks do to alerts.
    fn define(&mut self, command: &Command) -> Result<(Outcome, Vec<TaskChange>), Rejection> {
        let clock = self.alerting.clock;
        self.definitions.applied = self.applied;
        let outcome = self.dispatch(self.applied, command);

        for Removed { id, name, when, .. } in std::mem::take(&mut self.roster.departures) {
            self.jobs.lose_recordings(id, &name, when);
            self.load_dir.edit().lose_load_dir(id);
            if self.is_rejoining(id) {
                self.alerting.rejoins.set_deadline(id, Some(Time::MIN));
            }
        }

        if self.alerting.clock != clock {
            self.dirty.insert(Key::Clock);
        }
        Ok((outcome?, std::mem::take(&mut self.definitions.task_changes)))
    }

    fn dispatch(&mut self, index: u64, command: &Command) -> Result<Outcome, Rejection> {
        let Catalog {
            roster,
            definitions,
            alerting,
            accounts,
            jobs,
            flux,
            tables,
            load_dir,
            config_overrides,
            ..
        } = self;

        match command {
            Command::CreateTask { task, now } => definitions.create_task(task, *now),
            Command::UpdateTask { id, patch, now } => definitions.update_task(id, patch, *now),
            Command::DeleteTask { id } => Ok(definitions.delete_task(id)),
            Command::SetTaskError { id, error } => definitions.set_task_error(id, error),
            Command::Found { cluster, shards, replication, member, now } => {
                roster.bootstrap(cluster, *shards, *replication, member, *now)
            }
            Command::PutMember { member, now } => roster.put_member(member, *now),
            Command::SetMemberStatus { id, status, now } => roster.set_member_status(*id, *status, *now),
            Command::SetStalled { members } => Ok(roster.set_stalled(members)),
            Command::RemoveMember { id, now } => roster.remove_member(*id, *now),
            Command::Place { epoch, shards } => roster.place_shards(*epoch, shards),
            Command::ShardVoters { shard, voters } => roster.set_voters(*shard, voters),
            Command::BeginTerm { shard, term, last_index, clock } => {
                Ok(self.begin_term(*shard, *term, *last_index, *clock))
            }
            Command::StartTask { id, continues, definition, topics } => {
                definitions.start_task(alerting, id, continues.as_deref(), definition, topics)
            }
            Command::StopTask { id } => Ok(definitions.stop_task(id)),
            Command::RetireTask { id } => Ok(definitions.retire_task(id)),
            Command::EndTask { id, topics } => Ok(definitions.end_task(id, topics)),
            Command::CreateTemplate { template, now } => definitions.create_template(template, *now),
            Command::UpdateTemplate { update, now } => definitions.update_template(alerting, update, *now),
            Command::DeleteTemplate { id } => Ok(definitions.delete_template(id)),
            Command::BeginRecording { recording } => jobs.begin_recording(recording),
            Command::EndRecording { id, size, end } => Ok(jobs.end_recording(id, *size, end)),
            Command::DeleteRecording { id } => Ok(jobs.delete_recording(id)),
            Command::FoundRecordings { member, found, now } => {
                Ok(jobs.found_recordings(*member, found, *now))
            }
            Command::BeginReplay { replay } => jobs.begin_replay(replay),
            Command::EndReplay { id, end, outcome } => Ok(jobs.end_replay(id, end, outcome)),
            Command::DeleteReplay { id } => Ok(jobs.delete_replay(id)),
            Command::BeginLoad { member, now } => load_dir.edit().begin_load(*member, *now),
            Command::EndLoad { member, files } => Ok(load_dir.edit().end_load(*member, files)),
            Command::Recover { member, cluster, now } => roster.recover(*member, cluster, *now),
            Command::CreateUser { user } => accounts.create_user(user),
            Command::UpdateUser { name, patch } => accounts.update_user(name, patch),
            Command::DeleteUser { name } => Ok(accounts.delete_user(name)),
            Command::SetSubscriptionKey { key } => Ok(accounts.set_subscription_key(key)),
            Command::SetConfigOverrides { before, json } => {
                config_overrides.edit().set_config_overrides(index, *before, json)
            }
            Command::PutFluxTask { task, now } => flux.put_flux_task(index, task, *now),
            Command::DeleteFluxTask { id } => Ok(flux.delete_flux_task(*id)),
            Command::PutFluxRun { task, run, before } => flux.put_flux_run(*task, run, *before),
            Command::EndSession { user, begun, oldest } => Ok(accounts.end_session(user, *begun, *oldest)),
            Command::ChangeTable { name, rows, replaces } => tables.change_table(name, rows, *replaces),
            Command::DeleteTable { name } => Ok(tables.delete_table(name)),
            Command::RaiseVersion { version } => roster.raise_version(*version),
            about_alerts => self.publish(about_alerts),
        }
    }

    /// Whether the cluster began without tasks, and with a release that has a default locality tag.
    pub fn prefers_locality(&self) -> bool {
        *self.roster.prefers_locality
    }

    /// Index of the last command applied; 0 before the first.
    pub fn applied(&self) -> u64 {
        self.applied
    }
}
