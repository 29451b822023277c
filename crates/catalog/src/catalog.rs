//! The catalog and how commands change it.

use crate::key::Key;
use crate::outbox::Outbox;
use crate::received::Deadlines;
use crate::rejoin::Journal;
use crate::resets::Resets;
use crate::sessions::EndedSessions;
use crate::{
    Cluster, Command, ConfigOverrides, Dropped, FluxRuns, FluxTask, LaneState, LoadDir, Member, MemberId,
    OutboxLimits, Recording, Rejection, Removed, Replay, Run, ShardPlace, Task, Template, User,
};
use alert::{Decision, Delivery, DeliveryId, History, Role, Topic, Topics};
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
    pub(crate) topics: Topics,
    pub(crate) retired: crate::retired::Retired,
    pub(crate) history: History,
    pub(crate) outbox: Outbox,
    /// Not stored: see [`Catalog::take_withdrawn`].
    pub(crate) withdrawn: Vec<(Name, Name, DeliveryId)>,
    pub(crate) resets: Arc<Resets>,
    pub(crate) journal: Journal,
    /// The latest renames of anonymous topics: index of the command, old name, new name.
    pub(crate) renamed: Vec<(u64, Name, Name)>,
    pub(crate) deadlines: Deadlines,
    pub(crate) tables: crate::tables::Tables,
    pub(crate) dispatcher: routing::Dispatcher,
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

#[derive(Clone, Debug, Default)]
pub struct Published {
    /// One for each event, in their order.
    pub decisions: Vec<Decision>,
    /// Deliveries to be carried out, in order.
    pub deliveries: Vec<Delivery>,
    /// Deliveries that had to make room. The deliverer must forget them.
    pub dropped: Vec<Dropped>,
}

impl Published {
    pub(crate) fn append(&mut self, outcome: Outcome) {
        if let Outcome::Published(more) = outcome {
            self.decisions.extend(more.decisions);
            self.deliveries.extend(more.deliveries);
            self.dropped.extend(more.dropped);
        }
    }
}

impl Catalog {
    pub fn new() -> Catalog {
        Catalog::default()
    }

    /// A catalog of the newest version with topics and nothing else.
    pub fn of_topics(topics: Topics) -> Catalog {
        Catalog { topics, version: Some(crate::version::SUPPORTED), ..Catalog::default() }
    }

    /// Applies the command at an index of the log. Indexes start at 1 and grow; one that was
    /// applied before is skipped, so that a log may be replayed over stored state. A rejection
    /// changes nothing but the index. The commands of an [outdated](Self::is_outdated) log go through `frozen::apply`.
    pub fn apply(&mut self, index: u64, command: &Command) -> Result<Outcome, Rejection> {
        if self.advance(index) { self.execute(command) } else { Ok(Outcome::Repeated) }
    }

    /// The first half of [`Self::apply`]. Returns false if the index was applied before.
    pub fn advance(&mut self, index: u64) -> bool {
        if index <= self.applied {
            return false;
        }
        self.applied = index;
        self.dirty.insert(Key::Meta);
        true
    }

    /// The second half of [`Self::apply`]: executes a command at the current index.
    pub fn execute(&mut self, command: &Command) -> Result<Outcome, Rejection> {
        let outcome = self.dispatch(self.applied, command);
        let unsettled = self.topics.unsettled.take_changed();
        self.dirty.extend(unsettled.into_iter().map(|(topic, id)| Key::Unsettled(topic, id)));
        let routed = self.dispatcher.take_changed();
        self.dirty.extend(routed.alerts.into_iter().map(|(topic, id)| Key::Routed(topic, id)));
        self.dirty.extend(routed.groups.into_iter().map(Key::Group));
        outcome
    }

    fn dispatch(&mut self, index: u64, command: &Command) -> Result<Outcome, Rejection> {
        match command {
            Command::CreateTask { task, now } => self.create_task(task, *now),
            Command::UpdateTask { id, patch, now } => self.update_task(id, patch, *now),
            Command::DeleteTask { id } => Ok(self.delete_task(id)),
            Command::SetTaskError { id, error } => self.set_task_error(id, error),
            Command::PublishEvents { events, now, limits } => Ok(self.publish(events, *now, limits)),
            Command::SetTopicHandlers { topic, handlers } => self.set_topic_handlers(topic, handlers),
            Command::CloseTopic { topic } => Ok(self.close_topic(topic)),
            Command::MoveTopic { topic, to } => Ok(self.move_topic(topic, to)),
            Command::DeleteTopic { topic } => Ok(self.delete_topic(topic)),
            Command::SetEventState { topic, state } => Ok(self.set_event_state(topic, state)),
            Command::Delivered { ids } => Ok(self.delivered(ids, 0, 0)),
            Command::DeliveredAt { ids, member, now } => Ok(self.delivered(ids, *member, *now)),
            Command::DeliveryFailed { id, attempts, next_at, error } => {
                self.outbox.failed(*id, *attempts, *next_at, error, &mut self.dirty);
                Ok(Outcome::Done)
            }
            Command::DropDelivery { id, reason } => Ok(self.give_up(*id, *reason, None)),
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
            Command::DefineHandler { topic, handler } => self.define_handler(topic, handler),
            Command::ReplaceHandler { topic, id, handler, now, limits } => {
                self.replace_handler(topic, id, handler, (*now, limits))
            }
            Command::DeleteHandler { topic, id, now, limits } => {
                Ok(self.delete_handler(topic, id, (*now, limits)))
            }
            Command::CloseWindow { topic, handler, now, limits } => {
                Ok(self.close_due_window(topic, handler, (*now, limits)))
            }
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
            Command::PutSilence { silence, now } => self.put_silence(silence, *now),
            Command::PutZonedSilence { silence, zone, now } => {
                self.put_silence(&alert::SilenceSpec { zone: Some(zone.clone()), ..silence.clone() }, *now)
            }
            Command::EndSilence { id, now } => Ok(self.end_silence(id, *now)),
            Command::Reconcile { now, limits } => Ok(self.reconcile_due((*now, limits))),
            Command::Acknowledge { alerts, author, comment, now } => {
                self.acknowledge(alerts, author, comment, *now)
            }
            Command::Unacknowledge { alerts } => Ok(self.unacknowledge(alerts)),
            Command::ReceiveAlerts { alerts, now, limits } => self.receive_alerts(alerts, (*now, limits)),
            Command::EndReceived { now, limits } => Ok(self.end_received((*now, limits))),
            Command::GiveUp { id, reason, error } => Ok(self.give_up(*id, *reason, Some(error))),
            Command::Resolve { alerts, author, comment, now, limits } => {
                self.resolve(alerts, (author, comment), (*now, limits))
            }
            Command::Hear { heard } => Ok(self.merge_heard(heard)),
            Command::Isolate { member, now, limits } => Ok(self.isolate(member, (*now, limits))),
            Command::Merge { member, fork, alerts } => Ok(self.merge(*member, *fork, alerts)),
            Command::DeliveredLate { deliveries } => Ok(self.delivered_late(deliveries)),
            Command::PublishEventsOfRuns { events, now, limits } => {
                Ok(self.publish_of_runs(alert::Order::Shard, events, (*now, limits)))
            }
            Command::PublishEventsAhead { events, now, limits } => {
                Ok(self.publish_of_runs(alert::Order::Task, events, (*now, limits)))
            }
            Command::EndRejoin { member, now, limits } => Ok(self.end_rejoin(*member, (*now, limits))),
            Command::Recover { member, cluster, now } => self.recover(*member, cluster, *now),
            Command::CreateUser { user } => self.create_user(user),
            Command::UpdateUser { name, patch } => self.update_user(name, patch),
            Command::DeleteUser { name } => Ok(self.delete_user(name)),
            Command::SetSubscriptionKey { key } => Ok(self.set_subscription_key(key)),
            Command::SetConfigOverrides { before, json } => self.set_config_overrides(index, *before, json),
            Command::PutFluxTask { task, now } => self.put_flux_task(index, task, *now),
            Command::DeleteFluxTask { id } => Ok(self.delete_flux_task(*id)),
            Command::PutFluxRun { task, run, before } => self.put_flux_run(*task, run, *before),
            Command::RestoreEvent { topic, state, now } => Ok(self.restore_event(topic, state, *now)),
            Command::EndSession { user, begun, oldest } => Ok(self.end_session(user, *begun, *oldest)),
            Command::ForgetAlerts { bytes_max } => Ok(self.forget_alerts(*bytes_max)),
            Command::ChangeTable { name, rows, replaces } => self.change_table(name, rows, *replaces),
            Command::DeleteTable { name } => Ok(self.delete_table(name)),
            Command::SetRoutes { json, now } => Ok(self.set_routes(json.as_deref(), *now)),
            Command::FlushGroups { intervals, now, limits } => {
                Ok(self.flush_groups(intervals, (*now, limits)))
            }
            Command::RaiseVersion { version } => self.raise_version(*version),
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

    /// The open topics, sorted by name, without those of the routing tree's receivers.
    pub fn topics(&self) -> impl Iterator<Item = (&Name, &Topic)> {
        self.topics
            .iter()
            .filter(|(name, topic)| topic.is_open() && !name.starts_with(alert::RECEIVER_PREFIX))
    }

    /// One topic, even when it is closed.
    pub fn topic(&self, name: &str) -> Option<&Topic> {
        self.topics.get(name)
    }

    /// Takes events of a shard behind `index` again.
    pub fn forget_taken_behind(&mut self, shard: u32, index: u64) {
        if self.topics.forget_taken_behind(shard, index) {
            self.dirty.extend([Key::Taken(shard), Key::Ahead(shard)]);
        }
    }

    /// Whether publishing the event would change nothing, because it is a replay.
    pub fn is_taken(&self, event: &model::Event) -> bool {
        self.topics.is_taken(event)
    }

    /// The last log entry of a shard from which an event was taken; 0 if there is none.
    pub fn last_taken_index(&self, shard: u32) -> u64 {
        self.topics.last_taken_index(shard)
    }

    /// The event of a shard up to which all were taken.
    pub fn taken_of(&self, shard: u32) -> Option<model::Identity> {
        self.topics.taken_of(shard)
    }

    /// The pending deliveries in the order in which they must be handed out, each with the current definition
    /// of its handler (the last one, when the handler is gone). Those that wait for an aggregate are left out.
    pub fn deliveries(&self) -> impl Iterator<Item = Delivery> {
        let deliveries = self.outbox.deliveries.keys().filter_map(|id| self.outbox.delivery(*id));
        deliveries.filter(|delivery| !alert::waits(&delivery.handler.kind)).map(|mut delivery| {
            let topic = self.topics.get(&delivery.topic);
            let now = topic.and_then(|topic| topic.handler(&delivery.handler.id));
            if let Some(now) = now.filter(|handler| matches!(handler.role, Role::Deliver)) {
                delivery.handler = now.spec.clone();
            }
            delivery
        })
    }

    /// Memory of the events that topics remember, about.
    pub fn alert_bytes(&self) -> u64 {
        (self.topics.bytes() + self.dispatcher.bytes()) as u64
    }

    /// Bytes of the events that wait for handlers.
    pub fn outbox_bytes(&self) -> u64 {
        self.outbox.bytes
    }

    /// The current limits of the outbox for one handler, when it may have `bytes_max` of events for all together. They go
    /// into commands that add deliveries.
    pub fn outbox_limits(&self, bytes_max: u64) -> OutboxLimits {
        self.outbox.limits(bytes_max)
    }

    pub fn inhibitors(&self) -> &alert::Inhibitors {
        &self.topics.inhibitors
    }

    /// Topic, handler id and state of each lane.
    pub fn lanes(&self) -> impl Iterator<Item = (&Name, &Name, &LaneState)> {
        self.outbox.lanes.iter().map(|((topic, handler), lane)| (topic, handler, lane))
    }
}
