//! The commands that change the catalog.

use crate::{
    FluxRun, FluxStatus, FluxTask, FoundRecording, JobEnd, LoadedFile, Member, MemberId, MemberStatus,
    OutboxLimits, Recording, Replay, Task, TaskPatch, Template, TemplateUpdate, User, UserPatch,
};
use alert_types::silence::MatcherSize;
use alert_types::{DeliveryId, DropReason, HandlerSpec, SilenceSpec};
use alerting::record::SelectedAlert;
use alerting::rejoin::Report;
use alerting::results::PlanResult;
use alerting::{Order, Orphan};
use model::{Event, EventState, Level, Name, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A change of the catalog. `now` is the proposer's clock, because applying a command must not read one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Defines a task. `created`, `modified` and `last_enabled` are set from `now`.
    CreateTask {
        task: Task,
        now: Time,
    },
    /// Changes a task; a new id renames it and its anonymous topics.
    UpdateTask {
        /// The task's ID before the change.
        id: Name,
        patch: TaskPatch,
        now: Time,
    },
    /// Deletes a task and its anonymous topics; a missing one is no error.
    DeleteTask {
        id: Name,
    },
    /// Records why a task failed; empty when it runs again.
    SetTaskError {
        id: Name,
        error: String,
    },
    /// Publishes events: updates their topics and fills the outbox.
    Publish {
        order: Order,
        /// The events of one shard must be in the order of their identities.
        events: Vec<PublishedEvent>,
        now: Time,
        /// The limits for one handler. They travel with the command because members may be configured differently.
        limits: OutboxLimits,
    },
    /// Replaces the handlers of a topic and opens it.
    SetTopicHandlers {
        topic: Name,
        handlers: Vec<HandlerSpec>,
    },
    /// Closes a topic whose task stopped: its handlers are removed, and the levels of its events stay.
    CloseTopic {
        topic: Name,
    },
    /// Forgets the events of a topic. Its handlers stay and see the next event.
    DeleteTopic {
        topic: Name,
    },
    /// Sets the state of an event without any handler seeing it.
    SetEventState {
        topic: Name,
        state: EventState,
    },
    /// [`Command::DeliveredAt`] without a member and a time.
    Delivered {
        /// Unknown ones are ignored.
        ids: Vec<DeliveryId>,
    },
    /// A delivery that failed and is to be tried again.
    DeliveryFailed {
        id: DeliveryId,
        /// Attempts so far.
        attempts: u32,
        /// Not again before this time.
        next_at: Time,
        error: String,
    },
    DropDelivery {
        id: DeliveryId,
        reason: DropReason,
    },
    /// Bootstraps the cluster, once. Doing it again with the same id is no error and changes nothing.
    Found {
        cluster: String,
        /// Never changes. At least 1.
        shards: u32,
        /// The number of replicas of each shard. At least 1.
        replication: u32,
        /// The first member; its dates and status are set from `now`.
        member: Member,
        now: Time,
    },
    /// Adds a member, or updates its addresses and version when it comes back. Another member with its name
    /// has lost its disk, and is removed.
    PutMember {
        /// The member's dates and status are set from `now` and from what is known of it.
        member: Member,
        now: Time,
    },
    SetMemberStatus {
        id: MemberId,
        status: MemberStatus,
        now: Time,
    },
    /// Removes a member permanently. Its data directory may not come back.
    RemoveMember {
        id: MemberId,
        now: Time,
    },
    /// Assigns the replicas and the leader of each shard.
    Place {
        /// The epoch that the placement was computed for. It is refused in any other.
        epoch: u64,
        /// For each shard, in order, the replicas and the one of them that is to lead.
        shards: Vec<(Vec<MemberId>, MemberId)>,
    },
    /// Reports the voters of a shard's Raft group. Its leader proposes this.
    ShardVoters {
        shard: u32,
        voters: Vec<MemberId>,
    },
    /// Starts a task everywhere, in place of its earlier run. Its error is forgotten.
    StartTask {
        id: Name,
        /// If given, the task continues from the state of its earlier run. Of each pair of topics, the second takes
        /// over the levels of the first one's events.
        continues: Option<Vec<(Name, Name)>>,
        /// Opaque to the catalog.
        definition: Vec<u8>,
        /// The task's anonymous topics and all their handlers.
        topics: Vec<(Name, Vec<HandlerSpec>)>,
    },
    /// Stops a task everywhere; one that does not run is no error. Its topics stay open until they
    /// are closed, because events may still be in flight.
    StopTask {
        id: Name,
    },
    /// Removes a topic whose events go to another one, which takes over their levels.
    MoveTopic {
        topic: Name,
        to: Name,
    },
    /// Adds a handler to a topic, in addition to those of a script.
    DefineHandler {
        topic: Name,
        handler: HandlerSpec,
    },
    /// Changes a handler that was put on a topic. If this ends an aggregate, the events that wait for it
    /// become its last event.
    ReplaceHandler {
        topic: Name,
        /// The handler's ID before the change.
        id: Name,
        handler: HandlerSpec,
        now: Time,
        limits: OutboxLimits,
    },
    /// Removes a handler from a topic; a missing one is no error. The events that wait for an aggregate become
    /// its last event. Other pending deliveries are still carried out.
    DeleteHandler {
        topic: Name,
        id: Name,
        now: Time,
        limits: OutboxLimits,
    },
    /// Deletes a task that has just stopped. Its topics stay for the events that are on their way to
    /// them, until [`Command::EndTask`].
    RetireTask {
        id: Name,
    },
    /// Closes the anonymous topics of a task that has stopped, once its last events are in them, and removes
    /// its inhibitors. The topics are deleted if the task was. If it runs again, nothing happens.
    EndTask {
        id: Name,
        topics: Vec<Name>,
    },
    /// Defines a template. `created` and `modified` are set from `now`.
    CreateTemplate {
        template: Template,
        now: Time,
    },
    /// Changes a template together with its tasks. Refused if any of them has changed since they were checked.
    UpdateTemplate {
        update: TemplateUpdate,
        now: Time,
    },
    /// Deletes a template; a missing one is no error. Its tasks stay as they are, without a template.
    DeleteTemplate {
        id: Name,
    },
    BeginRecording {
        recording: Recording,
    },
    EndRecording {
        id: Name,
        /// Bytes of the file.
        size: u64,
        end: JobEnd,
    },
    /// Forgets a recording whose file is gone; a missing one is no error.
    DeleteRecording {
        id: Name,
    },
    /// A member has started, and has these recordings. The jobs that it was running have failed.
    FoundRecordings {
        member: MemberId,
        found: Vec<FoundRecording>,
        now: Time,
    },
    BeginReplay {
        replay: Replay,
    },
    EndReplay {
        id: Name,
        end: JobEnd,
        /// Opaque to the catalog.
        outcome: Arc<[u8]>,
    },
    /// Forgets a replay; a missing one is no error.
    DeleteReplay {
        id: Name,
    },
    /// A member is about to load its load directory. Refused while another one does.
    BeginLoad {
        member: MemberId,
        now: Time,
    },
    /// A member has finished loading. Files that it could not load are left out.
    EndLoad {
        member: MemberId,
        files: Vec<LoadedFile>,
    },
    /// Defines a silence, in place of an earlier one with its id.
    PutSilence {
        silence: SilenceSpec,
        #[serde(default)]
        size: MatcherSize,
        now: Time,
    },
    /// Ends a silence; a missing one is no error. One that has expired is removed.
    EndSilence {
        id: Name,
        now: Time,
    },
    /// Runs the [timers of rejoins](crate::Catalog::rejoin_timers).
    Reconcile {
        now: Time,
        limits: OutboxLimits,
    },
    /// Acknowledges alerts, so that they are not repeated until their level changes.
    Acknowledge {
        /// Topic, event id, and the level that the user saw. An alert that has another one by now is left out.
        alerts: Vec<(Name, Name, Level)>,
        author: String,
        comment: String,
        now: Time,
    },
    /// Withdraws acknowledgements; a missing one is no error.
    Unacknowledge {
        /// Topic and event id.
        alerts: Vec<(Name, Name)>,
    },
    /// Accepts alerts from another program. Each fires until its deadline, unless it is sent again.
    ReceiveAlerts {
        alerts: Vec<(Arc<Event>, Time)>,
        now: Time,
        limits: OutboxLimits,
    },
    /// Resolves the received alerts whose deadline has passed.
    EndReceived {
        now: Time,
        limits: OutboxLimits,
    },
    /// Drops a delivery whose last attempt has failed.
    GiveUp {
        id: DeliveryId,
        reason: DropReason,
        error: String,
    },
    /// Ends alerts, and resets their alert nodes.
    Resolve {
        /// Topic, event id, and the level that the user saw. An alert that has another one by now is left out.
        alerts: Vec<(Name, Name, Level)>,
        author: String,
        comment: String,
        now: Time,
        limits: OutboxLimits,
    },
    /// The points of a rejoining member are processed. Receivers that got another level from it are corrected.
    EndRejoin {
        member: MemberId,
        now: Time,
        limits: OutboxLimits,
    },
    /// Continues with the data of a member whose cluster will not come back, as a new cluster of this one member.
    Recover {
        member: MemberId,
        cluster: String,
        now: Time,
    },
    CreateUser {
        user: User,
    },
    UpdateUser {
        name: Name,
        patch: UserPatch,
    },
    /// Deletes a user; a missing one is no error.
    DeleteUser {
        name: Name,
    },
    /// Sets the key that signs the tokens of subscriptions. Does nothing if there is one.
    SetSubscriptionKey {
        key: Vec<u8>,
    },
    /// Replaces all overrides of the configuration.
    SetConfigOverrides {
        /// The revision that they were made from.
        before: u64,
        json: String,
    },
    /// Defines a Flux task, or changes the one with its id. Refused if that has another revision.
    PutFluxTask {
        task: FluxTask,
        now: Time,
    },
    /// Deletes a Flux task and its runs; a missing one is no error.
    DeleteFluxTask {
        id: u64,
    },
    /// Begins, changes or ends a run of a Flux task.
    PutFluxRun {
        task: u64,
        run: FluxRun,
        /// The run's status and its member, as the proposer read them. Refused if either has changed since.
        /// `None` for a new run.
        before: Option<(FluxStatus, Option<MemberId>)>,
    },
    /// Sets the state of an event that another server had, without any handler seeing it.
    RestoreEvent {
        topic: Name,
        state: EventState,
        now: Time,
    },
    /// Ends a session of the console before it expires.
    EndSession {
        user: Name,
        begun: Time,
        /// Sessions that began earlier have expired.
        oldest: Time,
    },
    /// Raises the cluster version. Refused if a member does not support it; a lower version changes nothing.
    RaiseVersion {
        version: u32,
    },
    /// Enters deliveries in the notification log.
    DeliveredAt {
        /// Unknown ones are ignored.
        ids: Vec<DeliveryId>,
        /// The member that has made them.
        member: MemberId,
        now: Time,
    },
    /// The first command in the copy of the catalog that an isolated member continues with.
    Isolate {
        /// The name of the member.
        member: Name,
        now: Time,
        limits: OutboxLimits,
    },
    /// Reports deliveries that were no longer pending when they succeeded, because another member had made them too or they
    /// were withdrawn. They may have reached their receivers after later ones.
    DeliveredLate {
        /// Topic, handler and event.
        deliveries: Vec<(Name, Arc<HandlerSpec>, Arc<Event>)>,
    },
    /// Replaces the list of members that make no progress. They keep their replicas, but own no duties.
    SetStalled {
        members: BTreeSet<MemberId>,
    },
    /// Replaces or deletes the routing tree.
    SetRoutes {
        /// A checked [`routing::Routes::document`].
        json: Option<String>,
        now: Time,
    },
    /// Merges rows into a table, which is created if necessary. Null deletes a row or a value.
    ChangeTable {
        name: Name,
        /// A JSON object.
        rows: String,
        /// The table loses its other rows and values.
        replaces: bool,
    },
    /// Deletes a table; a missing one is no error.
    DeleteTable {
        name: Name,
    },
    /// Enters the results of a member's plans in the notification log.
    RecordPlans {
        member: MemberId,
        results: Vec<PlanResult>,
        now: Time,
        limits: OutboxLimits,
    },
    /// Resolves alerts whose sources are gone.
    EndOrphans {
        orphans: Vec<Orphan>,
        now: Time,
        limits: OutboxLimits,
    },
    /// [`Command::Acknowledge`] for the alerts of certain sources.
    AcknowledgeSelected {
        alerts: Vec<SelectedAlert>,
        author: String,
        comment: String,
        now: Time,
    },
    /// [`Command::Resolve`] for the alerts of certain sources.
    ResolveSelected {
        alerts: Vec<SelectedAlert>,
        author: String,
        comment: String,
        now: Time,
        limits: OutboxLimits,
    },
    /// Postpones the expiry of received alerts, by ID.
    RenewReceived {
        deadlines: Vec<(Name, Time)>,
    },
    /// Only the first one counts. It is declined if the cluster [may notify](crate::Catalog::may_notify).
    BeginTrial {
        now: Time,
    },
    /// Does nothing unless a trial is running.
    EndTrial {
        /// The topics and states of the alerts that fire on the other server.
        shown: Vec<(Name, EventState)>,
        now: Time,
    },
    /// Merges what an isolated member has seen and delivered. Its points come next, and then [`Command::EndRejoin`].
    MergeIsolation {
        member: MemberId,
        /// The last command that both the member and the cluster had applied before the isolation.
        fork: u64,
        reports: Vec<Report>,
        now: Time,
    },
    /// Takes over alerts of a rejoining member, each with its topic.
    AdoptAlerts {
        fork: u64,
        alerts: Vec<(Name, alerting::Alert)>,
    },
    /// Records where a shard's log ended when its leader began: see [`crate::terms`].
    BeginTerm {
        shard: u32,
        term: u64,
        last_index: u64,
        /// The clock of the log's last entry.
        clock: Time,
    },
    /// Like [`Command::Unacknowledge`], but leaves the alerts of other tasks with these IDs.
    UnacknowledgeSelected {
        alerts: Vec<SelectedAlert>,
        now: Time,
    },
    /// Sets a member's memory for alerts, and evicts the recovered alerts that exceed the smallest limit.
    LimitAlerts {
        member: MemberId,
        bytes_max: u64,
    },
    /// Lists firing alerts for which there was no capacity.
    RelistAlerts {
        events: Vec<Event>,
        /// The last command that the proposer had applied before it read its shards.
        revision: u64,
        now: Time,
    },
    /// Ends the search for unlisted alerts, unless one has changed after `revision`.
    EndOverflow {
        account: alerting::capacity::Account,
        revision: u64,
    },
    /// One part of the converted catalog that all members adopt. Only a catalog that awaits its conversion accepts it.
    ReplaceCatalog {
        /// The index of the previous part. For the first part, the index of the last command that the catalog has.
        after: u64,
        is_first: bool,
        bytes: Vec<u8>,
        /// The last part has the cluster version that the catalog gets.
        version: Option<u32>,
    },
}

/// An event in a [`Command::Publish`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PublishedEvent {
    pub event: Arc<Event>,
    /// The revision of the run that made the event. A later start of its task may have renamed its anonymous topic.
    pub revision: Option<u64>,
    /// The term of the shard's leader that made the event. The event is ignored if a later leader lacks its entry.
    pub term: Option<u64>,
    /// The number of earlier events that only refreshed the same alert, and that this one stands for.
    pub superseded: u32,
}

impl From<Arc<Event>> for PublishedEvent {
    fn from(event: Arc<Event>) -> PublishedEvent {
        PublishedEvent { event, revision: None, term: None, superseded: 0 }
    }
}

impl Command {
    /// Publishes events that no run of a task has made.
    pub fn publish(events: Vec<Arc<Event>>, now: Time, limits: OutboxLimits) -> Command {
        let events = events.into_iter().map(PublishedEvent::from).collect();
        Command::Publish { order: Order::Shard, events, now, limits }
    }

    /// True if it carries events of the shards.
    pub fn publishes_events(&self) -> bool {
        matches!(self, Command::Publish { .. })
    }

    /// True if it records the results of notifications.
    pub fn is_report(&self) -> bool {
        matches!(self, Command::DeliveredAt { .. } | Command::RecordPlans { .. })
    }

    /// True for the commands that may be proposed while the catalog is outdated.
    pub fn is_allowed_while_outdated(&self) -> bool {
        use Command::*;
        matches!(
            self,
            PutMember { .. }
                | SetMemberStatus { .. }
                | RemoveMember { .. }
                | ShardVoters { .. }
                | RaiseVersion { .. }
                | ReplaceCatalog { .. }
        )
    }

    /// True for the frequent commands that alerts and their notifications cause, and for the start of a term, which
    /// must not make a failover wait until the catalog is saved.
    pub fn is_alert_traffic(&self) -> bool {
        use Command::*;

        self.publishes_events()
            || matches!(
                self,
                ReceiveAlerts { .. }
                    | BeginTerm { .. }
                    | RenewReceived { .. }
                    | EndReceived { .. }
                    | Reconcile { .. }
                    | Delivered { .. }
                    | DeliveredAt { .. }
                    | DeliveredLate { .. }
                    | DeliveryFailed { .. }
                    | DropDelivery { .. }
                    | GiveUp { .. }
                    | MergeIsolation { .. }
                    | AdoptAlerts { .. }
                    | LimitAlerts { .. }
                    | RelistAlerts { .. }
                    | RecordPlans { .. }
            )
    }
}
