//! Passes the commands about alerts to the [`Facts`].

use crate::{Catalog, Command, MemberId, OutboxLimits, Outcome, PublishedEvent, Rejection};
use alert_types::{Delivery, DeliveryId, History, Inhibitors, Role, Silences};
use alerting::record::SelectedAlert;
use alerting::rejoin::REJOIN_MAX;
use alerting::resets::Resets;
use alerting::scripts::DELETED;
use alerting::{
    Alerting, ApplyContext, Changes, Decision, Disposition, Facts, Order, QueueChanges, Topic, Trial,
};
use model::{Event, Identity, Level, Name, Time};
use routing::Routes;
use std::collections::BTreeMap;
use std::sync::Arc;

fn context(now: &Time, limits: &OutboxLimits) -> ApplyContext {
    ApplyContext { now: *now, limits: *limits }
}

fn of_all_sources(alerts: &[(Name, Name, Level)]) -> Vec<SelectedAlert> {
    alerts.iter().cloned().map(|(topic, id, level)| SelectedAlert { topic, id, task: None, level }).collect()
}

impl Catalog {
    /// Executes the commands that may queue events, and passes on all others.
    pub(crate) fn publish(&mut self, command: &Command) -> Result<Outcome, Rejection> {
        let state: &mut Facts = &mut self.alerting;
        Ok(Outcome::Published(match command {
            Command::Publish { order, events, now, limits } => {
                self.publish_events(*order, events, context(now, limits))
            }
            Command::RecordPlans { member, results, now, limits } => {
                state.record(*member, results, context(now, limits))
            }
            Command::ReplaceHandler { topic, id, handler, now, limits } => {
                state.replace_handler(topic, id, handler, context(now, limits))?
            }
            Command::DeleteHandler { topic, id, now, limits } => {
                state.delete_handler(topic, id, context(now, limits))
            }
            Command::ReceiveAlerts { alerts, now, limits } => state.receive(alerts, context(now, limits))?,
            Command::EndReceived { now, limits } => {
                // After a restart, this shows how much time the other alerts had left.
                state.clock = *now;
                state.expire_received(context(now, limits))
            }
            Command::Resolve { alerts, author, comment, now, limits } => {
                state.resolve(&of_all_sources(alerts), author, comment, context(now, limits))?
            }
            Command::ResolveSelected { alerts, author, comment, now, limits } => {
                state.resolve(alerts, author, comment, context(now, limits))?
            }
            Command::EndOrphans { orphans, now, limits } => state.end_orphans(orphans, context(now, limits)),
            Command::Isolate { member, now, limits } => state.isolate(member, context(now, limits)),
            Command::EndRejoin { member, now, limits } => state.end_rejoin(*member, context(now, limits)),
            Command::Reconcile { now, limits } => self.time_rejoins(context(now, limits)),
            Command::BeginTrial { now } => return Ok(self.begin_trial(*now)),
            other => return self.change_alerts(other),
        }))
    }

    fn change_alerts(&mut self, command: &Command) -> Result<Outcome, Rejection> {
        let state: &mut Facts = &mut self.alerting;
        let dropped = |dropped: Option<_>| Ok(Outcome::Dropped(Vec::from_iter(dropped)));
        match command {
            Command::SetTopicHandlers { topic, handlers } => {
                state.open_topic(topic, state.checked_handlers(topic, handlers)?)
            }
            Command::CloseTopic { topic } => state.close_topic(topic),
            Command::MoveTopic { topic, to } => state.move_topic(topic, to),
            Command::DeleteTopic { topic } => state.delete_topic(topic),
            Command::SetEventState { topic, state: event } => state.import(topic, event, None),
            Command::RestoreEvent { topic, state: event, now } => state.import(topic, event, Some(*now)),
            Command::EndTrial { shown, now } => state.end_trial(shown, *now),
            Command::RenewReceived { deadlines } => state.deadlines.postpone(deadlines),
            Command::LimitAlerts { member, bytes_max } => {
                let limits = self.alert_limits_with(*member, *bytes_max);
                self.alerting.limit_alerts(limits);
            }
            Command::RelistAlerts { events, revision, now } => state.relist(events, *revision, *now),
            Command::EndOverflow { account, revision } => state.end_overflow(account, *revision),
            Command::DefineHandler { topic, handler } => state.define_handler(topic, handler)?,
            Command::SetRoutes { json, .. } => state.set_routes(json.as_deref()),

            Command::Delivered { ids } => state.delivered(ids, 0, 0),
            Command::DeliveredAt { ids, member, now } => state.delivered(ids, *member, *now),
            Command::DeliveredLate { deliveries } => state.delivered_late(deliveries),
            Command::DeliveryFailed { id, attempts, next_at, error } => {
                state.delivery_failed(*id, *attempts, *next_at, error)
            }
            Command::DropDelivery { id, reason } => return dropped(state.drop_delivery(*id, *reason, None)),
            Command::GiveUp { id, reason, error } => {
                return dropped(state.drop_delivery(*id, *reason, Some(error)));
            }
            Command::MergeIsolation { member, fork, reports, now } => {
                state.merge(*member, *fork, reports, *now)
            }
            Command::AdoptAlerts { fork, alerts } => state.adopt_unreproduced(*fork, alerts),

            Command::PutSilence { silence, size, now } => state.put_silence(silence, *size, *now)?,
            Command::EndSilence { id, now } => state.end_silence(id, *now),
            Command::Acknowledge { alerts, author, comment, now } => {
                state.acknowledge(&of_all_sources(alerts), author, comment, *now)?
            }
            Command::AcknowledgeSelected { alerts, author, comment, now } => {
                state.acknowledge(alerts, author, comment, *now)?
            }
            Command::Unacknowledge { alerts } => state.unacknowledge(alerts),
            Command::UnacknowledgeSelected { alerts, now } => state.unacknowledge_selected(alerts, *now),
            _ => return Err(Rejection::Retired),
        }
        Ok(Outcome::Done)
    }

    /// The members' memory for alerts after a [`Command::LimitAlerts`]. Removed members no longer count.
    pub fn alert_limits_with(&self, member: MemberId, bytes_max: u64) -> BTreeMap<MemberId, u64> {
        let mut limits = self.alerting.capacity.limits.clone();
        limits.retain(|id, _| self.member(*id).is_some());
        limits.insert(member, bytes_max);
        limits
    }

    /// The events of lost entries count as replays, and leave the marks as they are.
    fn publish_events(
        &mut self,
        order: Order,
        events: &[PublishedEvent],
        context: ApplyContext,
    ) -> QueueChanges {
        let mut kept = Vec::with_capacity(events.len());
        let mut lost = Vec::new();
        for (at, published) in events.iter().enumerate() {
            let identity = published.event.identity;
            if published.term.is_some_and(|term| self.is_entry_lost(identity, term)) {
                lost.push((at, identity));
            } else {
                kept.push(self.with_present_topic(published));
            }
        }

        // Callers match decisions to events by position.
        let mut changes = self.alerting.publish(order, &kept, context);
        for (at, identity) in lost {
            let decision = Decision { identity, reason: Disposition::Replay, topics: Vec::new() };
            changes.decisions.insert(at, decision);
        }

        for (decision, published) in changes.decisions.iter().zip(events) {
            self.alerting.count_superseded(decision, published.superseded);
        }
        changes
    }

    /// A later start of the event's task may have renamed or removed its anonymous topic.
    fn with_present_topic(&self, PublishedEvent { event, revision, .. }: &PublishedEvent) -> Arc<Event> {
        let mut event = event.clone();
        if let Some(revision) = *revision
            && self.run(&event.task).is_none_or(|run| run.revision != revision)
            && let Some(name) = event.topics.first()
            && let present = self.alerting.scripts.renames.present_name(name, revision)
            && present != *name
        {
            Arc::make_mut(&mut event).topics.splice(..1, (!present.starts_with(DELETED)).then_some(present));
        }
        event
    }

    /// The rejoins that need a deadline, and those of unavailable members, each with the time at which
    /// [`Command::Reconcile`] is due for it. A live member ends its own rejoin, however long that takes or the clocks jump.
    pub fn rejoin_timers(&self) -> impl Iterator<Item = (MemberId, Time)> {
        let members = self
            .alerting
            .rejoins
            .members
            .iter()
            .filter(|(id, until)| until.is_none() || !self.is_available(**id));
        members.map(|(id, until)| (*id, until.unwrap_or(Time::MIN)))
    }

    fn time_rejoins(&mut self, context: ApplyContext) -> QueueChanges {
        let mut published = QueueChanges::default();
        for (member, _) in self.rejoin_timers().filter(|(_, due)| *due <= context.now).collect::<Vec<_>>() {
            match self.alerting.rejoins.members[&member] {
                None => {
                    self.alerting.rejoins.set_deadline(member, Some(context.now.saturating_add(REJOIN_MAX)))
                }
                Some(_) => published.append(self.alerting.end_rejoin(member, context)),
            }
        }
        published
    }

    /// A trial must not mute a cluster on which somebody may rely.
    fn begin_trial(&mut self, now: Time) -> Outcome {
        if self.trial() == Trial::None {
            *self.alerting.trial.edit() =
                if self.may_notify() { Trial::Declined } else { Trial::Running { since: now } };
        }
        Outcome::Done
    }

    /// Whether it has a definition that can cause a notification or another side effect.
    pub fn may_notify(&self) -> bool {
        self.tasks().next().is_some()
            || self.flux_tasks().next().is_some()
            || self.routes().is_some()
            || self.alerting.topics.iter().any(|(_, topic)| !topic.handlers().is_empty())
    }

    pub fn trial(&self) -> Trial {
        *self.alerting.trial
    }

    pub fn alerting(&self) -> &Alerting {
        &self.alerting
    }

    /// For a member's own knowledge, and for the changes of a catalog that no other member shares.
    pub fn alerting_mut(&mut self) -> &mut Alerting {
        &mut self.alerting
    }

    /// The changes since the last call that affect planning.
    pub fn take_plan_inputs(&mut self) -> Changes {
        self.alerting.take_changes()
    }

    /// The open topics, sorted by name.
    pub fn topics(&self) -> impl Iterator<Item = (&Name, &Topic)> {
        self.alerting.topics.iter().filter(|(_, topic)| topic.is_open())
    }

    /// One topic, even when it is closed.
    pub fn topic(&self, name: &str) -> Option<&Topic> {
        self.alerting.topics.get(name)
    }

    pub fn history(&self) -> &History {
        &self.alerting.history
    }

    pub fn silences(&self) -> &Silences {
        &self.alerting.holds.silences
    }

    pub fn inhibitors(&self) -> &Inhibitors {
        &self.alerting.holds.inhibitors
    }

    pub fn routes(&self) -> Option<&Arc<Routes>> {
        Some(&self.alerting.tree.as_ref()?.routes)
    }

    pub fn resets(&self) -> &Arc<Resets> {
        self.alerting.resets.all()
    }

    /// When a received alert ends unless it is renewed.
    pub fn deadline(&self, id: &str) -> Option<Time> {
        self.alerting.deadlines.get(&id.into())
    }

    pub fn is_rejoining(&self, member: MemberId) -> bool {
        self.alerting.rejoins.members.contains_key(&member)
    }

    /// The identity for the next event that does not come from a shard.
    pub fn next_identity(&self) -> Identity {
        self.alerting.marks.next_identity(self.applied)
    }

    /// The queued events in order, each with the current definition of its handler, or the last one if the handler is gone.
    /// Those that wait for an aggregate are left out.
    pub fn deliveries(&self) -> impl Iterator<Item = Delivery> {
        let outbox = &self.alerting.outbox;
        let deliveries = outbox.deliveries.keys().filter_map(|id| outbox.delivery(*id));
        deliveries.filter(|delivery| !alert_types::waits(&delivery.handler.kind)).map(|mut delivery| {
            let current = self.alerting.handler(&delivery.topic, &delivery.handler.id);
            if let Some(current) = current.filter(|handler| matches!(handler.role, Role::Deliver)) {
                delivery.handler = current.spec.clone();
            }
            delivery
        })
    }

    /// The topic of a delivery, while it is queued.
    pub fn pending_in(&self, id: DeliveryId) -> Option<&Name> {
        self.alerting.outbox.deliveries.get(&id.0).map(|stored| &stored.topic)
    }
}
