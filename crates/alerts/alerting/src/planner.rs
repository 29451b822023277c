//! Runs `plan` for the receivers that a member owns, whenever a group's inputs change or its timer is due. A group has at most
//! one pending notification. The sender retries it, and the planner replaces it when the state changes.

mod agenda;
mod holds;
mod late;
mod overdue;
mod takeover;

use crate::log::{Failure, GroupKey, ReceiverId};
use crate::plan::{
    Action, Context, LatestValues, Plan, PlannedNotification, Reason, firing_alerts, plan, underlying_alerts,
};
use crate::results::{Content, Outcome, PlanResult};
use crate::{Alert, Alerting, Changes, Hold};
use agenda::{Agenda, Trigger, Watch};
use alert_types::{Delivery, DeliveryId, DropReason};
use holds::UnreportedHolds;
use model::Time;
use model::units::MINUTE;
use std::collections::{BTreeMap, BTreeSet};

/// Groups that one run plans, so that it does not keep commands from being applied.
const PLANNED_MAX: usize = 1000;

/// While a group waits to notify, further changes are planned after this time for each of its alerts. A storm would otherwise
/// cost the square of its size.
const DEFERRAL_PER_ALERT: Time = 100_000;

/// A routed alert that is younger is sent with the values of its event, so that a storm asks nothing of the shards.
const VALUES_AGE_MAX: Time = MINUTE;
/// Due whatever the clock says.
const IMMEDIATELY: Time = Time::MIN;

pub trait Sender {
    /// Whether this member makes the deliveries of a topic.
    fn owns(&self, topic: &str) -> bool;

    fn submit(&mut self, delivery: Delivery);

    /// Takes a delivery back. Returns false if an attempt is in flight or has not been reported to the planner.
    fn withdraw(&mut self, delivery: &Delivery) -> bool;

    /// Observes each decision, so that it can be logged.
    fn decided(&self, _key: &GroupKey, _plan: &Plan) {}
}

/// The end of an attempt.
#[derive(Clone, Debug)]
pub enum Attempt {
    Delivered,
    /// The sender retries it.
    Failed {
        attempts: u32,
        next_at: Time,
        error: String,
        may_have_arrived: bool,
    },
    Dropped(DropReason, String),
}

#[derive(Debug)]
struct PendingNotification {
    delivery: Delivery,
    content: Content,
    may_have_arrived: bool,
}

#[derive(Debug, Default)]
pub struct Planner {
    agenda: Agenda,
    pending: BTreeMap<GroupKey, PendingNotification>,
    by_id: BTreeMap<DeliveryId, GroupKey>,
    /// The groups with results that the state does not have yet, and the number of those. They are not planned meanwhile.
    committing: BTreeMap<GroupKey, usize>,
    results: Vec<PlanResult>,
    holds: UnreportedHolds,
    owned: BTreeSet<ReceiverId>,
    /// The receivers that were taken over since the last run.
    gained: BTreeSet<ReceiverId>,
    submitted: u64,
    last_run: Time,
}

impl Planner {
    /// Plans everything again, after a start or a change of owners.
    pub fn reassign(&mut self, state: &Alerting, now: Time, sender: &mut impl Sender) {
        let owned = state.log.receivers().iter().filter(|(_, receiver)| sender.owns(&receiver.topic));
        let before = std::mem::replace(&mut self.owned, owned.map(|(id, _)| *id).collect());
        let gained: BTreeSet<ReceiverId> = self.owned.difference(&before).copied().collect();
        for key in self.agenda.keys().cloned().collect::<Vec<_>>() {
            self.agenda.wake(&key, IMMEDIATELY);
        }
        for key in self.owned.iter().flat_map(|id| takeover::groups_of(state, *id)) {
            self.agenda.wake(&key, IMMEDIATELY).is_inherited |= gained.contains(&key.receiver);
        }

        self.gained.extend(gained);
        self.withdraw_misdirected(state, now, sender);
    }

    /// Schedules the groups whose inputs have changed.
    pub fn note(&mut self, state: &Alerting, changes: Changes, now: Time, sender: &mut impl Sender) {
        let Changes { mut groups, receivers, holds, alerts } = changes;
        for id in &receivers {
            if state.subscription(*id).is_some_and(|subscription| sender.owns(subscription.topic)) {
                self.owned.insert(*id);
                groups.extend(takeover::groups_of(state, *id));
            } else {
                self.owned.remove(id);
            }
        }

        if !receivers.is_empty() {
            self.withdraw_misdirected(state, now, sender);
        }
        if !holds.is_empty() {
            groups.extend(self.pending.keys().cloned());
        }

        for trigger in holds.into_iter().map(Trigger::Hold).chain(alerts.into_iter().map(Trigger::Alert)) {
            groups.extend(self.agenda.waiting_for(&trigger));
        }

        for key in groups {
            if self.owned.contains(&key.receiver) || self.agenda.get(&key).is_some() {
                self.agenda.wake(&key, self.replan_at(state, &key, now));
            }
        }
    }

    /// See [`DEFERRAL_PER_ALERT`].
    fn replan_at(&self, state: &Alerting, key: &GroupKey, now: Time) -> Time {
        let is_waiting =
            self.agenda.get(key).is_some_and(|watch| watch.reason.is_change() || watch.is_held());
        if !is_waiting || self.pending.contains_key(key) {
            return IMMEDIATELY;
        }

        let Some(group) = state.routed_group(key) else { return IMMEDIATELY };
        now.saturating_add(group.alerts.len() as Time * DEFERRAL_PER_ALERT)
    }

    /// Takes back the deliveries whose receivers were renamed, removed or given to another member.
    fn withdraw_misdirected(&mut self, state: &Alerting, now: Time, sender: &mut impl Sender) {
        let misdirected =
            self.pending.iter().filter(|(key, pending)| !self.is_addressed(state, key, &pending.delivery));
        for key in misdirected.map(|(key, _)| key.clone()).collect::<Vec<_>>() {
            self.withdraw(&key, now, sender);
            self.agenda.wake(&key, IMMEDIATELY);
        }
    }

    fn is_addressed(&self, state: &Alerting, key: &GroupKey, delivery: &Delivery) -> bool {
        let Some(receiver) = state.log.receivers().get(&key.receiver) else { return false };
        self.owned.contains(&key.receiver)
            && receiver.topic == delivery.topic
            && receiver.handler == delivery.handler.id
    }

    /// When [`Self::run`] has something to do.
    pub fn next(&self) -> Option<Time> {
        if !self.gained.is_empty() {
            return Some(IMMEDIATELY);
        }
        self.agenda.next().into_iter().chain(self.holds.due()).min()
    }

    /// The alerts of tasks whose latest values the next run should get: those of reminders, old ones of routed groups, and
    /// those that need a confirmation.
    pub fn reminded<'a>(&self, state: &'a Alerting, now: Time) -> Vec<&'a Alert> {
        let context = Context { now, released: None, latest: &LatestValues::new() };
        let mut found = Vec::new();
        for key in self.agenda.due(now).take(PLANNED_MAX).filter(|key| !self.pending.contains_key(key)) {
            if self
                .agenda
                .get(key)
                .is_some_and(|watch| watch.triggers.contains(&Trigger::Hold(Hold::Unreported)))
            {
                found.extend(underlying_alerts(state, key, context));
                continue;
            }

            let is_reminder = self.agenda.get(key).is_some_and(|watch| watch.reason == Reason::Reminder);
            let is_old = |alert: &Alert| {
                alert.phase.routed.is_some() && now.saturating_sub(alert.phase.since) > VALUES_AGE_MAX
            };
            let mut alerts = firing_alerts(state, key);
            alerts.retain(|alert| !alert.source.task.is_empty() && (is_reminder || is_old(alert)));
            if !alerts.is_empty() && matches!(plan(state, key, context).action, Action::Send(_)) {
                found.extend(alerts);
            }
        }
        found
    }

    /// Plans groups that are due.
    pub fn run(&mut self, state: &Alerting, now: Time, latest: &LatestValues, sender: &mut impl Sender) {
        self.follow_clock(now);

        // With the state that is planned below. An alert that has ended since the takeover would otherwise escape both.
        let gained = &std::mem::take(&mut self.gained) & &self.owned;
        for PlanResult { key, outcome, .. } in takeover::doubts(state, &gained, now) {
            self.record(&key, outcome, now);
        }

        for key in self.agenda.due(now).take(PLANNED_MAX).cloned().collect::<Vec<_>>() {
            let before = self.agenda.take(&key);
            if !self.owned.contains(&key.receiver) {
                self.withdraw(&key, now, sender);
                continue;
            }

            if self.committing.contains_key(&key) && !self.pending.contains_key(&key) {
                self.agenda.put(&key, Watch { due: None, ..before });
                continue;
            }

            let (plan, watch) =
                decide(state, &key, &before, Context { now, released: before.released, latest });
            sender.decided(&key, &plan);
            if watch.is_held() || before.is_held() || before.is_inherited {
                self.holds.observe(state, &key, now);
            }
            self.act(state, &key, plan.action, now, sender);

            // The previous owner may have sent the same notification.
            if let Some(pending) = self.pending.get_mut(&key) {
                pending.may_have_arrived |= before.is_inherited;
            }
            if watch.due.is_some() || !watch.triggers.is_empty() || self.pending.contains_key(&key) {
                self.agenda.put(&key, watch);
            }
        }

        if let Some(key) = self.holds.overdue(now) {
            self.record_holds(&key, now);
        }

        debug_assert_eq!(self.pending.len(), self.by_id.len(), "every pending notification is indexed");
    }

    /// Plans everything again if the clock was set back. Otherwise each timer would wait until the clock had caught up.
    fn follow_clock(&mut self, now: Time) {
        let last_run = std::mem::replace(&mut self.last_run, now);
        if now >= last_run {
            return;
        }

        for key in self.agenda.keys().cloned().collect::<Vec<_>>() {
            let watch = self.agenda.wake(&key, IMMEDIATELY);
            watch.released = watch.released.map(|released| released.min(now));
        }
    }

    /// Carries out a decision. A pending notification with the same content stays, so that its retries keep their key.
    fn act(&mut self, state: &Alerting, key: &GroupKey, action: Action, now: Time, sender: &mut impl Sender) {
        let mut replaced = None;
        if let Some(pending) = self.pending.get(key) {
            let is_unchanged =
                matches!(&action, Action::Send(new) if new.content.history == pending.content.history);
            if is_unchanged && self.is_addressed(state, key, &pending.delivery) {
                return;
            }

            replaced = self.withdraw(key, now, sender);
            // The end of the attempt, or the commit of its result, wakes the group again.
            if replaced.is_none() || self.committing.contains_key(key) {
                return;
            }
        }

        match action {
            Action::Send(planned) => self.submit(state, key, *planned, replaced, now, sender),
            Action::Record(outcome) => self.record(key, outcome, now),
            _ if state.log.get(key).failure.is_some() && !state.has_queued(key) => {
                self.record(key, Outcome::Failing(None), now)
            }
            Action::WaitUntil(_) | Action::Nothing => {}
        }
    }

    /// A notification keeps the backoff of the one that it replaces.
    fn submit(
        &mut self,
        state: &Alerting,
        key: &GroupKey,
        planned: PlannedNotification,
        replaced: Option<Delivery>,
        now: Time,
        sender: &mut impl Sender,
    ) {
        let Some(subscription) = state.subscription(key.receiver) else { return };
        let PlannedNotification { event, previous_level, variant, group, content } = planned;
        let id = DeliveryId(DeliveryId::FIRST_PLANNED.0 + self.submitted);
        self.submitted += 1;

        let mut delivery = Delivery {
            id,
            event,
            topic: subscription.topic.clone(),
            handler: subscription.handler.spec.clone(),
            previous_level,
            created: now,
            attempts: 0,
            next_at: 0,
            provisional: false,
            variant,
            group,
        };

        if let Some(replaced) = replaced {
            delivery.created = replaced.created;
            delivery.attempts = replaced.attempts;
            delivery.next_at = replaced.next_at;
        } else if let Some(failure) = &state.log.get(key).failure
            && failure.is_of_event
        {
            delivery.attempts = failure.attempts;
        }

        sender.submit(delivery.clone());
        self.by_id.insert(id, key.clone());
        self.pending.insert(key.clone(), PendingNotification { delivery, content, may_have_arrived: false });
    }

    fn withdraw(&mut self, key: &GroupKey, now: Time, sender: &mut impl Sender) -> Option<Delivery> {
        if !sender.withdraw(&self.pending.get(key)?.delivery) {
            return None;
        }
        let PendingNotification { delivery, content, may_have_arrived } = self.pending.remove(key)?;
        self.by_id.remove(&delivery.id);
        if may_have_arrived {
            self.record(key, Outcome::Uncertain(content), now);
        }
        Some(delivery)
    }

    pub fn attempted(&mut self, id: DeliveryId, attempt: Attempt, now: Time) {
        let Some((key, mut pending)) = self.by_id.remove(&id).and_then(|key| self.pending.remove_entry(&key))
        else {
            return;
        };

        match attempt {
            Attempt::Delivered => self.record(&key, Outcome::Delivered(pending.content), now),
            Attempt::Dropped(reason, error) => {
                self.record(&key, Outcome::Dropped(pending.content, reason, error), now)
            }
            Attempt::Failed { attempts, next_at, error, may_have_arrived } => {
                // A dead receiver must not fill the replicated log.
                if attempts.is_power_of_two() {
                    let failure =
                        Failure { since: pending.delivery.created, attempts, error, is_of_event: false };
                    self.record(&key, Outcome::Failing(Some(failure)), now);
                }

                pending.delivery = Delivery { attempts, next_at, ..pending.delivery };
                pending.may_have_arrived |= may_have_arrived;
                self.agenda.wake(&key, IMMEDIATELY);
                self.by_id.insert(id, key.clone());
                self.pending.insert(key, pending);
            }
        }
    }

    fn record(&mut self, key: &GroupKey, outcome: Outcome, at: Time) {
        self.record_holds(key, at);
        self.add_result(key, outcome, at);
    }

    fn record_holds(&mut self, key: &GroupKey, at: Time) {
        if let Some(changes) = self.holds.take() {
            self.add_result(key, Outcome::Holds(changes), at);
        }
    }

    fn add_result(&mut self, key: &GroupKey, outcome: Outcome, at: Time) {
        *self.committing.entry(key.clone()).or_default() += 1;
        self.results.push(PlanResult { key: key.clone(), at, outcome });
    }

    /// The results that must be committed, in order.
    pub fn results(&self) -> &[PlanResult] {
        &self.results
    }

    /// Notes that the state has the first `count` results.
    pub fn committed(&mut self, count: usize) {
        for PlanResult { key, .. } in self.results.drain(..count) {
            self.agenda.wake(&key, IMMEDIATELY);
            if let Some(left @ 2..) = self.committing.remove(&key) {
                self.committing.insert(key, left - 1);
            }
        }
    }

    /// The groups of which a failed attempt may have arrived.
    pub fn uncertain(&self) -> Vec<GroupKey> {
        let uncertain = self.pending.iter().filter(|(_, pending)| pending.may_have_arrived);
        uncertain.map(|(key, _)| key.clone()).collect()
    }

    /// Whether nothing is in flight or uncommitted for receivers that other members own.
    pub fn has_handed_over(&self) -> bool {
        self.pending.keys().chain(self.committing.keys()).all(|key| self.owned.contains(&key.receiver))
    }
}

/// Plans a group, and notes what the plan waits for.
fn decide(state: &Alerting, key: &GroupKey, before: &Watch, mut context: Context<'_>) -> (Plan, Watch) {
    let now = context.now;
    let mut decision = plan(state, key, context);

    // The end of a hold restarts the group's delay, unless a change is already waiting.
    if held_count(&decision) < before.held && !before.reason.is_change() {
        context.released = Some(before.held_until.map_or(now, |until| until.min(now)));
        decision = plan(state, key, context);
    }

    // The latest values are fetched only for reminders that were expected. The next run has them.
    let is_unexpected_reminder = decision.reason == Reason::Reminder && before.reason != Reason::Reminder;
    if is_unexpected_reminder && matches!(decision.action, Action::Send(_)) {
        decision.action = Action::WaitUntil(now);
    }

    let watch = watch_of(state, &decision, context);
    (decision, watch)
}

/// Nobody attends to an alert just because it is unconfirmed, so that hold restarts no delay and is not counted.
fn held_count(plan: &Plan) -> usize {
    plan.holds.iter().filter(|hold| !matches!(hold, Hold::Unconfirmed | Hold::Unreported)).count()
}

fn watch_of(state: &Alerting, plan: &Plan, context: Context<'_>) -> Watch {
    let holds = BTreeSet::from_iter(&plan.holds);
    let held_until = holds.iter().filter_map(|hold| state.end_of_hold(hold, context.now)).min();
    let timer = if let Action::WaitUntil(due) = plan.action { Some(due) } else { None };

    let mut triggers: Vec<Trigger> = holds.into_iter().cloned().map(Trigger::Hold).collect();
    triggers.extend(plan.awaited.iter().cloned().map(Trigger::Alert));

    Watch {
        due: held_until.into_iter().chain(timer).min(),
        triggers,
        reason: plan.reason,
        held: held_count(plan),
        held_until,
        released: context.released,
        is_inherited: false,
    }
}

impl Alerting {
    pub fn may_need_plans(&self, receiver: ReceiverId) -> bool {
        !takeover::groups_of(self, receiver).is_empty()
    }

    /// The groups whose receivers lack a change, now or once a hold ends. It plans all groups.
    pub fn unsettled(&self, now: Time) -> Vec<GroupKey> {
        let context = Context { now, released: None, latest: &LatestValues::new() };
        let groups = self.log.receivers().keys().flat_map(|id| takeover::groups_of(self, *id));
        let is_behind = |key: &GroupKey| self.log.get(key).is_behind();
        groups.filter(|key| is_behind(key) || plan(self, key, context).reason.is_change()).collect()
    }
}
