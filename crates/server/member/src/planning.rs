//! Drives this member's [`Planner`]: gives it the catalog's changes and the clock, and sends what it plans. The crate `notifier`
//! commits the results.

use alert_types::{Delivery, DeliveryId};
use alerting::log::GroupKey;
use alerting::plan::{LatestValues, Plan};
use alerting::planner::{Attempt, Sender};
use alerting::results::PlanResult;
use alerting::{Alert, Alerting, Changes, Hold, Planner};
use catalog::{Catalog, Duty, MemberId};
use handler::Deliverer;
use model::Time;
use parking_lot::Mutex;
use shard::clock::Clock;
use std::sync::Arc;
use tokio::sync::Notify;

/// Methods that take the catalog need its read lock for the whole call, so that no later event overtakes what they submit.
pub struct Planning {
    me: MemberId,
    deliverer: Deliverer,
    pub clock: Arc<Clock>,
    state: Mutex<State>,
    /// Notified when a group may be due earlier.
    pub due: Notify,
    pub has_results: Notify,
}

#[derive(Default)]
struct State {
    planner: Planner,
    changes: Changes,
    /// This member may deliver.
    is_active: bool,
}

struct Owner<'a> {
    planning: &'a Planning,
    catalog: &'a Catalog,
    is_active: bool,
}

impl Sender for Owner<'_> {
    fn owns(&self, topic: &str) -> bool {
        self.is_active && self.catalog.is_owner(self.planning.me, Duty::Topic(topic))
    }

    fn submit(&mut self, delivery: Delivery) {
        self.planning.deliverer.submit(delivery);
    }

    fn withdraw(&mut self, delivery: &Delivery) -> bool {
        self.planning.deliverer.withdraw(delivery)
    }

    fn decided(&self, key: &GroupKey, plan: &Plan) {
        let Some(receiver) = self.catalog.alerting().log.receivers().get(&key.receiver) else { return };
        tracing::debug!(
            topic = &*receiver.topic,
            handler = &*receiver.handler,
            group = &*key.group,
            action = plan.action.name(),
            reason = plan.reason.name(),
            hold = plan.holds.first().map(describe_hold),
            "notification decision"
        );
    }
}

/// A hold and its cause, for the log.
fn describe_hold(hold: &Hold) -> String {
    match hold {
        Hold::Acknowledged => "acknowledged".to_owned(),
        Hold::Silenced(id) => format!("silenced by {id}"),
        Hold::Inhibited(inhibitor) => format!("inhibited in category {}", inhibitor.category),
        Hold::InhibitedByRule { rule, .. } => format!("inhibited by rule {} of inhibit_rules", rule + 1),
        Hold::Muted(intervals) => format!("muted by {}", intervals.join(", ")),
        Hold::Stopped(task) => format!("task {task} is stopped"),
        Hold::Unconfirmed => "a member is isolated or rejoining".to_owned(),
        Hold::Unreported => "its source has not reported since the downtime".to_owned(),
    }
}

impl Planning {
    pub fn new(me: MemberId, deliverer: Deliverer, clock: Arc<Clock>) -> Planning {
        Planning {
            me,
            deliverer,
            clock,
            state: Mutex::default(),
            due: Notify::new(),
            has_results: Notify::new(),
        }
    }

    /// Takes the changes of commands before anybody can read them.
    pub fn collect(&self, catalog: &mut Catalog) {
        catalog.alerting_mut().forget_disproved_downtime(self.clock.wall());
        self.state.lock().changes.append(catalog.take_plan_inputs());
    }

    /// Passes the collected changes to the planner.
    pub fn follow(&self, catalog: &Catalog) {
        self.with_catalog(catalog, |_, _, _| ());
    }

    /// Plans everything again, because owners or the whole catalog may have changed.
    pub fn reassign(&self, catalog: &Catalog, may_deliver: bool) {
        self.with_state(|State { planner, is_active, .. }| {
            *is_active = may_deliver;
            planner.reassign(
                catalog.alerting(),
                self.clock.wall(),
                &mut Owner { planning: self, catalog, is_active: *is_active },
            );
        });
        self.follow(catalog);
    }

    pub fn reminded(&self, catalog: &Catalog, now: Time) -> Vec<Alert> {
        self.state.lock().planner.reminded(catalog.alerting(), now).into_iter().cloned().collect()
    }

    /// Returns when to run next.
    pub fn run(&self, catalog: &Catalog, now: Time, latest: &LatestValues) -> Option<Time> {
        self.with_catalog(catalog, |planner, state, owner| planner.run(state, now, latest, owner));
        self.state.lock().planner.next()
    }

    pub fn attempted(&self, id: DeliveryId, attempt: Attempt) {
        self.with_state(|state| state.planner.attempted(id, attempt, self.clock.wall()));
    }

    pub fn results(&self) -> Vec<PlanResult> {
        self.state.lock().planner.results().to_vec()
    }

    /// Notes that this member's catalog has the first `count` results.
    pub fn committed(&self, count: usize) {
        self.with_state(|state| state.planner.committed(count));
    }

    pub fn uncertain(&self) -> Vec<GroupKey> {
        self.state.lock().planner.uncertain()
    }

    pub fn has_handed_over(&self) -> bool {
        self.state.lock().planner.has_handed_over()
    }

    fn with_catalog(&self, catalog: &Catalog, act: impl FnOnce(&mut Planner, &Alerting, &mut Owner<'_>)) {
        self.with_state(|State { planner, changes, is_active }| {
            let mut owner = Owner { planning: self, catalog, is_active: *is_active };
            planner.note(catalog.alerting(), std::mem::take(changes), self.clock.wall(), &mut owner);
            // Only now: a new tree may have given the name of one endpoint to another.
            self.deliverer.set_routes(catalog.routes());
            act(planner, catalog.alerting(), &mut owner);
        });
    }

    fn with_state(&self, act: impl FnOnce(&mut State)) {
        let mut state = self.state.lock();
        let before = state.planner.next().unwrap_or(Time::MAX);
        act(&mut state);
        if state.planner.next().is_some_and(|next| next < before) {
            self.due.notify_one();
        }
        if !state.planner.results().is_empty() {
            self.has_results.notify_one();
        }
    }
}
