//! The local copy of the catalog, and the side effects of changing it: deliveries, handler updates and handler warnings.

use crate::catalog_lock::CatalogLock;
use crate::catalog_store::{CatalogStore, UNSAVED_ALERTS_MAX};
use crate::commits::{ChangedHandlers, HandlerWarnings, inhibited};
use crate::in_flight::InFlightElsewhere;
use crate::leases::Leases;
use crate::planning::Planning;
use crate::timers::{self, Observation, Timers};
use crate::wire::AppliedCommand;
use alert_types::{Delivery, DeliveryId, DropReason};
use alerting::Topic;
use alerting::view::{PartialView, Writers};
use catalog::received::RECEIVED;
use catalog::{Catalog, Command, DroppedDelivery, Duty, OutboxLimits, Outcome, Rejection};
use cluster::MemberId;
use handler::Deliverer;
use limits::Failure;
use model::Name;
use parking_lot::Mutex;
use shard::clock::Clock;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use tokio::sync::{Notify, watch};

const RETRY_DELAY: Duration = Duration::from_millis(500);

const FINISH_POLL_INTERVAL: Duration = Duration::from_millis(20);

pub struct ReplicatedState {
    pub me: MemberId,
    pub catalog: CatalogLock,
    pub(crate) store: CatalogStore,
    pub leases: Leases,
    pub(crate) in_flight: InFlightElsewhere,
    /// Why this build cannot apply the catalog's log any further. The member must stop.
    pub unreadable: OnceLock<String>,
    pub deliverer: Deliverer,
    pub planning: Planning,
    /// In an isolated member, the queued events of which a failed attempt may have arrived. Its rejoin doubts them.
    pub uncertain_deliveries: Mutex<BTreeSet<DeliveryId>>,
    /// The last entry of the catalog's log that was applied.
    pub applied: watch::Sender<u64>,
    /// Like `applied`, but it skips alert traffic, unless that changes the resets of alert nodes.
    pub defined: watch::Sender<u64>,
    /// Notified when duties may have new owners, or a peer may have become reachable, unreachable or reconfigured.
    pub members_changed: watch::Sender<()>,
    /// The ids of the tasks whose runs have changed, until the host takes them.
    pub changed_runs: Mutex<BTreeSet<Name>>,
    /// Set while deliveries are allowed, which requires an up-to-date catalog.
    delivering: AtomicBool,
    /// Serializes submitting and cancelling deliveries, so that a stale view cannot undo a later change.
    owning: Mutex<()>,
    /// Number of failed writes.
    pub failures: AtomicU64,
    handler_warnings: HandlerWarnings,
    /// Set while this member is the one that expires received alerts.
    observation: Mutex<Option<Observation>>,
    /// Notified when the pending [`timers`] or their owners may have changed.
    pub timers_changed: Notify,
    /// Notified when runs of Flux tasks may have to begin or end.
    pub flux_changed: Notify,
    /// Notified when the next checkpoint must not wait for its interval.
    pub(crate) save_due: Notify,
}

/// Work that is left after commands were applied to the catalog.
#[derive(Default)]
struct FollowUps {
    outcomes: Vec<Outcome>,
    retired: Vec<Name>,
    /// Deliveries that this member's reports removed from the outbox.
    delivered: Vec<DeliveryId>,
    /// Topic, handler id and number of deliveries that were superseded or moved.
    withdrawn: Vec<(Name, Name, DeliveryId)>,
    changed_handlers: ChangedHandlers,
    /// Set if topics may have new owners.
    owners: bool,
    /// Set if Flux tasks or their runs have changed.
    flux: bool,
    /// Set if this member cannot reach the catalog that the others have.
    unreadable: Option<String>,
}

pub(crate) fn is_alert_traffic(commands: &[(u64, Command)]) -> bool {
    !commands.is_empty() && commands.iter().all(|(_, command)| command.is_alert_traffic())
}

impl ReplicatedState {
    pub fn new(
        me: MemberId,
        catalog: Catalog,
        leases: Leases,
        store: CatalogStore,
        deliverer: Deliverer,
        clock: Arc<Clock>,
    ) -> ReplicatedState {
        deliverer.gate().set_closed(catalog.trial().is_running());
        ReplicatedState {
            me,
            applied: watch::Sender::new(catalog.applied()),
            defined: watch::Sender::new(catalog.applied()),
            members_changed: watch::Sender::default(),
            changed_runs: Mutex::new(catalog.runs().map(|(id, _)| id.clone()).collect()),
            leases,
            in_flight: InFlightElsewhere::new(me),
            uncertain_deliveries: Mutex::default(),
            catalog: CatalogLock::new(catalog),
            store,
            unreadable: OnceLock::new(),
            planning: Planning::new(me, deliverer.clone(), clock),
            deliverer,
            delivering: AtomicBool::new(false),
            owning: Mutex::default(),
            failures: AtomicU64::new(0),
            handler_warnings: HandlerWarnings::default(),
            observation: Mutex::default(),
            timers_changed: Notify::new(),
            flux_changed: Notify::new(),
            save_due: Notify::new(),
        }
    }

    /// Applies `commands`, with their indexes, up to entry `upto`, then runs the side effects. `locked` is called before the
    /// changes become visible. With `saves_later`, the changes are left to the next checkpoint.
    pub fn apply(
        &self,
        upto: u64,
        commands: &[(u64, Command)],
        saves_later: bool,
        locked: impl FnOnce(),
    ) -> Vec<Result<AppliedCommand, Failure>> {
        let mut follow_ups = FollowUps::default();
        let mut responses = Vec::with_capacity(commands.len());

        // Raft's threads call this, and must not wait for a long read.
        let mut catalog =
            self.catalog.try_write().unwrap_or_else(|| tokio::task::block_in_place(|| self.catalog.write()));
        let resets = catalog.resets().clone();
        let version = catalog.version();

        for (index, command) in commands {
            convert::prepare(&mut catalog, command);
            self.in_flight.follow(&catalog, *index, command, self.planning.clock.wall());
            responses.push(follow_ups.apply(&mut catalog, self.me, *index, command));
            self.leases.follow(&catalog, command);
        }

        if let Some(why) = follow_ups.unreadable.take() {
            self.unreadable.get_or_init(|| why);
        }

        let is_traffic = is_alert_traffic(commands);
        let defines = !is_traffic || !Arc::ptr_eq(&resets, catalog.resets());
        follow_ups.withdrawn = std::mem::take(&mut catalog.alerting_mut().outbox.withdrawn);
        follow_ups.owners |= catalog.version() != version;

        // Under the lock: a notification that is planned after the trial's end must not be withheld.
        self.deliverer.gate().set_closed(catalog.trial().is_running());
        self.planning.collect(&mut catalog);
        locked();
        self.note_runs(&catalog);

        if catalog.alerting().topics.changed_alerts.len() >= UNSAVED_ALERTS_MAX {
            self.save_due.notify_waiters();
        }

        drop(catalog);
        if !saves_later {
            self.retry(|| self.store.save(&self.catalog));
        }

        self.execute(follow_ups);
        if defines {
            self.defined.send_replace(upto);
        }

        self.applied.send_replace(upto);
        responses
    }

    /// Replaces the catalog with another member's snapshot at entry `upto`.
    pub fn replace(
        &self,
        upto: u64,
        entries: Vec<(Vec<u8>, Vec<u8>)>,
        position: cluster::raft::Position,
    ) -> Result<(), catalog::Error> {
        let loaded = convert::load(&entries)?;
        if loaded.awaits_conversion() {
            self.retry(|| self.store.install_old_checkpoint(&entries, &position));
        }
        drop(entries);

        let mut catalog = self.catalog.write();
        let before: Vec<Delivery> = catalog.deliveries().collect();
        catalog.replace(loaded);
        self.deliverer.gate().set_closed(catalog.trial().is_running());

        let pending: BTreeSet<(Name, DeliveryId)> =
            catalog.deliveries().map(|delivery| (delivery.topic, delivery.id)).collect();
        let gone: Vec<&Delivery> = before
            .iter()
            .filter(|delivery| !pending.contains(&(delivery.topic.clone(), delivery.id)))
            .collect();
        self.note_runs(&catalog);
        self.store.set_applied(position);
        drop(catalog);

        self.retry(|| self.store.save(&self.catalog));
        self.deliverer
            .cancel(gone.iter().map(|delivery| (&delivery.topic, &delivery.handler.id, delivery.id)));
        self.sync_ownership();
        self.defined.send_replace(upto);
        self.applied.send_replace(upto);
        Ok(())
    }

    pub fn outbox_limits(&self) -> OutboxLimits {
        timers::outbox_limits(&self.catalog.read())
    }

    /// Waits until the catalog's log is applied up to `index`.
    pub async fn wait_applied(&self, index: u64) {
        // The sender lives as long as `self`.
        let _ = self.applied.subscribe().wait_for(|applied| *applied >= index).await;
    }

    /// Resumes or pauses deliveries.
    pub fn set_delivering(&self, delivering: bool) {
        if delivering && !self.is_delivering() {
            let downtime = self.catalog.read().alerting().find_downtime(self.planning.clock.wall());
            if let Some(downtime) = downtime {
                tracing::warn!(
                    "notifications are long overdue; firing alerts page only after their next report"
                );
                self.catalog.write().alerting_mut().resume_after(downtime);
            }
        }

        if self.delivering.swap(delivering, Relaxed) != delivering {
            self.sync_ownership();
        }
    }

    /// Pauses deliveries and waits up to `limit` for those in flight.
    pub async fn finish_deliveries(&self, limit: Duration) {
        self.set_delivering(false);
        let deadline = Instant::now() + limit;
        loop {
            let is_finished = self.deliverer.is_idle() || Instant::now() >= deadline;
            // Also leaves time to read the last reports.
            tokio::time::sleep(FINISH_POLL_INTERVAL).await;
            if is_finished {
                return;
            }
        }
    }

    /// Waits until the deliveries that this member has begun for topics of other members have ended and are reported.
    pub async fn released(&self) {
        let is_own = |delivery: &Delivery| self.owns(&self.catalog.read(), Duty::Topic(&delivery.topic));
        while self.deliverer.has_cancelled()
            || !self.planning.has_handed_over()
            || !self.deliverer.unreported().iter().all(is_own)
        {
            tokio::time::sleep(FINISH_POLL_INTERVAL).await;
        }
    }

    /// Whether this member owns `duty` and is up to date, so that it may act on it.
    pub fn owns(&self, catalog: &Catalog, duty: Duty<'_>) -> bool {
        self.is_delivering() && catalog.is_owner(self.me, duty)
    }

    /// Submits the deliveries of topics that this member owns, and cancels all others.
    fn sync_ownership(&self) {
        let _guard = self.owning.lock();
        let catalog = self.catalog.read();
        self.planning.reassign(&catalog, self.is_delivering());

        if self.owns(&catalog, Duty::Topic(RECEIVED)) {
            self.observation.lock().get_or_insert_with(Observation::begin);
        } else {
            *self.observation.lock() = None;
        }
        drop(catalog);
        self.sync_queues();

        self.timers_changed.notify_one();
        self.flux_changed.notify_one();
        self.members_changed.send_replace(());
    }

    /// Sets how much this isolated member sees. `None` is a full view.
    pub fn set_partial_view(&self, view: Option<PartialView>) {
        let _guard = self.owning.lock();
        self.catalog.write().alerting_mut().local.partial_view = view;
        self.planning.reassign(&self.catalog.read(), self.is_delivering());
        self.sync_queues();
    }

    /// Plans again if the value changes. A snapshot resets it, so call this periodically.
    pub fn set_may_have_isolated_peer(&self, value: bool) {
        if self.catalog.read().alerting().local.may_have_isolated_peer == value {
            return;
        }

        let _guard = self.owning.lock();
        self.catalog.write().alerting_mut().local.may_have_isolated_peer = value;
        self.planning.reassign(&self.catalog.read(), self.is_delivering());
    }

    /// Sends what the evidence of a partial view allows now, and withdraws what it no longer does.
    pub fn follow_observations(&self, gets_points: bool, writers: Writers) {
        let mut catalog = self.catalog.write();
        if let Some(view) = &mut catalog.alerting_mut().local.partial_view {
            view.writers = writers;
        }
        catalog.alerting_mut().age_observations(self.planning.clock.wall(), gets_points);
        self.planning.collect(&mut catalog);
        drop(catalog);

        let _guard = self.owning.lock();
        self.planning.follow(&self.catalog.read());
        self.sync_queues();
    }

    /// The caller holds `owning`.
    fn sync_queues(&self) {
        let catalog = self.catalog.read();
        let selection = catalog.alerting().select_queued(self.planning.clock.wall());
        let (mine, others): (Vec<_>, Vec<_>) = catalog.deliveries().partition(|delivery| {
            self.owns(&catalog, Duty::Topic(&delivery.topic))
                && selection.as_ref().is_none_or(|selection| selection.sendable.contains(&delivery.id))
        });
        drop(catalog);

        self.deliverer
            .cancel(others.iter().map(|delivery| (&delivery.topic, &delivery.handler.id, delivery.id)));

        for delivery in mine {
            self.deliverer.submit(convert::with_group(delivery));
        }
    }

    /// Finds the due timers that this member owns.
    pub fn due_timers(&self, is_isolated: bool) -> Timers {
        let now = self.planning.clock.wall.read().earliest;
        let catalog = self.catalog.read();
        let pending = timers::pending(&catalog, now);
        let observed = match &mut *self.observation.lock() {
            Some(observation) => observation.extend(now, !pending.is_empty()),
            None => Duration::ZERO,
        };

        // While this member is isolated, clients may be renewing their alerts on the others.
        let may_expire = !is_isolated && observed >= timers::RENEWAL_GRACE_PERIOD;
        let is_expiry = |command: &Command| matches!(command, Command::EndReceived { .. });
        let mut due = timers::check(pending, now, |command| {
            self.owns(&catalog, timers::duty(command)) && (may_expire || !is_expiry(command))
        });

        if due.commands.iter().any(is_expiry) {
            due.commands.splice(..0, self.leases.commands(&catalog, now, observed));
        }
        due
    }

    pub fn is_delivering(&self) -> bool {
        self.delivering.load(Relaxed)
    }

    pub fn forget_reported(&self, ids: Vec<DeliveryId>) {
        if !ids.is_empty() {
            // A concurrent `sync_ownership` may have read them as pending.
            let _guard = self.owning.lock();
            self.deliverer.forget(ids);
        }
    }

    fn note_runs(&self, catalog: &Catalog) {
        self.changed_runs.lock().extend(catalog.changed_runs().cloned());
    }

    /// Brings the stored catalog up to date. Blocks until that is durable.
    pub fn save(&self) -> store::Result<()> {
        let saved = self.store.save(&self.catalog);
        if saved.is_err() {
            self.failures.fetch_add(1, Relaxed);
        }
        saved
    }

    /// Like [`Self::save`], for callers that must not block.
    pub async fn checkpoint(self: &Arc<Self>) -> Result<(), Failure> {
        let this = self.clone();
        tokio::task::spawn_blocking(move || this.save())
            .await
            .map_err(Failure::permanent)?
            .map_err(Failure::transient)
    }

    /// Repeats a write until it succeeds.
    pub(crate) fn retry(&self, write: impl Fn() -> store::Result<()>) {
        while let Err(error) = write() {
            self.failures.fetch_add(1, Relaxed);
            tracing::error!(%error, "cannot write the control state; tasks and alerts of this member wait until it can be written");
            std::thread::sleep(RETRY_DELAY);
        }
    }

    fn execute(&self, follow_ups: FollowUps) {
        self.forget_reported(follow_ups.delivered);
        self.deliverer.cancel(follow_ups.withdrawn.iter().map(|(topic, handler, id)| (topic, handler, *id)));
        if follow_ups.owners || !follow_ups.withdrawn.is_empty() {
            tokio::task::block_in_place(|| self.sync_ownership());
        }

        self.planning.follow(&self.catalog.read());
        if follow_ups.flux {
            self.flux_changed.notify_one();
        }

        follow_ups.changed_handlers.execute(&self.catalog, &self.deliverer);
        for outcome in follow_ups.outcomes {
            match outcome {
                Outcome::Published(published) => {
                    let mine = |topic: &Name| self.owns(&self.catalog.read(), Duty::Topic(topic));
                    self.handler_warnings.log(&published.decisions, mine);
                    self.submit_owned(published.deliveries);
                    self.report_dropped(&published.dropped);
                }
                Outcome::Dropped(dropped) => {
                    self.deliverer.cancel(
                        dropped.iter().map(|delivery| (&delivery.topic, &delivery.handler, delivery.id)),
                    );
                }
                _ => {}
            }
        }

        for topic in follow_ups.retired {
            self.deliverer.retire(&topic);
        }

        let catalog = self.catalog.read();
        if !timers::pending(&catalog, self.planning.clock.wall()).is_empty() {
            self.timers_changed.notify_one();
        }
    }

    /// Reports deliveries dropped from a full queue. The deliverer does not know those that waited for an aggregate.
    fn report_dropped(&self, dropped: &[DroppedDelivery]) {
        let mut waited: BTreeMap<(&Name, &Name, DropReason), usize> = BTreeMap::new();
        for DroppedDelivery { id, topic, handler, reason, waited: has_waited, .. } in dropped {
            if *has_waited {
                *waited.entry((topic, handler, *reason)).or_default() += 1;
            } else {
                self.deliverer.evict(topic, handler, *id, *reason);
            }
        }

        for ((topic, handler, reason), count) in waited {
            if self.owns(&self.catalog.read(), Duty::Topic(topic)) {
                tracing::error!(%topic, %handler, %reason, count, "queued notifications were dropped: the queue is full, or receivers are not responding");
            }
        }
    }

    fn submit_owned(&self, mut deliveries: Vec<Delivery>) {
        if deliveries.is_empty() {
            return;
        }

        let _guard = self.owning.lock();
        let catalog = self.catalog.read();
        if catalog.alerting().local.partial_view.is_some() {
            // `follow_observations` selects among them.
            return;
        }

        // A later command of the same batch may have withdrawn it.
        deliveries.retain(|delivery| {
            self.owns(&catalog, Duty::Topic(&delivery.topic))
                && catalog.pending_in(delivery.id) == Some(&delivery.topic)
        });
        drop(catalog);

        for delivery in deliveries {
            self.deliverer.submit(convert::with_group(delivery));
        }
    }
}

impl FollowUps {
    fn apply(
        &mut self,
        catalog: &mut Catalog,
        me: MemberId,
        index: u64,
        command: &Command,
    ) -> Result<AppliedCommand, Failure> {
        self.owners |= matches!(
            command,
            Command::Found { .. }
                | Command::PutMember { .. }
                | Command::SetMemberStatus { .. }
                | Command::SetStalled { .. }
                | Command::RemoveMember { .. }
        );

        self.flux |= matches!(
            command,
            Command::PutFluxTask { .. } | Command::DeleteFluxTask { .. } | Command::PutFluxRun { .. }
        );

        match command {
            Command::CloseTopic { topic } | Command::MoveTopic { topic, .. } => {
                self.retired.push(topic.clone())
            }
            Command::EndTask { topics, .. } => self.retired.extend(topics.iter().cloned()),
            Command::DeliveredAt { ids, member, .. } if *member == me => {
                self.delivered.extend(ids.iter().filter(|id| catalog.pending_in(**id).is_some()));
            }
            _ => {}
        }

        self.changed_handlers.note(command);
        let outcome = catalog.apply(index, command);
        if let Err(rejection @ Rejection::ConvertedByEarlierRelease(_)) = &outcome {
            self.unreadable = Some(format!(
                "{rejection}. Start this member with the previous release, wait until it is ready, and then upgrade it. Or empty its \
                 data directory once an upgraded member leads. See docs/manual/operate/upgrade.md"
            ));
        }

        let outcome = outcome.map_err(Failure::permanent)?;
        let mut applied = AppliedCommand { index, ..AppliedCommand::default() };
        match &outcome {
            Outcome::Published(published) => {
                applied.inhibited = inhibited(&published.decisions);
                if matches!(
                    command,
                    Command::Resolve { .. } | Command::ResolveSelected { .. } | Command::EndOrphans { .. }
                ) {
                    // The handlers of a stopped task receive nothing after the alert resolves.
                    let topics = published.deliveries.iter().map(|delivery| &delivery.topic);
                    let closed = topics.filter(|name| !catalog.topic(name).is_some_and(Topic::is_open));
                    self.retired.extend(closed.cloned());
                }
            }
            Outcome::Task(task) => applied.task = Some(catalog::Task::clone(task)),
            _ => {}
        }

        self.outcomes.push(outcome);
        Ok(applied)
    }
}
