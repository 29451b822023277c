//! The owner of all receivers: a planner, and the deliveries that it has submitted.

use super::Member;
use alert_types::{Delivery, DeliveryId};
use alerting::Planner;
use alerting::planner::{Attempt, Sender};
use catalog::{Command, OutboxLimits};
use std::collections::BTreeMap;

#[derive(Default)]
pub struct Owner {
    pub id: u64,
    pub planner: Planner,
    pub submitted: FakeSender,
    has_started: bool,
}

#[derive(Default)]
pub struct FakeSender {
    pending: BTreeMap<DeliveryId, Delivery>,
    pub withdrawn: Vec<Delivery>,
}

impl Sender for FakeSender {
    fn owns(&self, _: &str) -> bool {
        true
    }

    fn submit(&mut self, delivery: Delivery) {
        self.pending.insert(delivery.id, delivery);
    }

    fn withdraw(&mut self, delivery: &Delivery) -> bool {
        self.withdrawn.push(delivery.clone());
        self.pending.remove(&delivery.id).is_some()
    }
}

impl Owner {
    pub fn new(id: u64) -> Owner {
        Owner { id, ..Owner::default() }
    }

    /// Plans and commits until nothing more is due.
    pub fn plan(&mut self, member: &mut Member, now: i64) {
        if !std::mem::replace(&mut self.has_started, true) {
            self.planner.reassign(member.catalog.alerting(), now, &mut self.submitted);
        }

        for round in 0..20 {
            let results = self.planner.results().to_vec();
            if !results.is_empty() {
                self.planner.committed(results.len());
                member
                    .apply(&Command::RecordPlans {
                        member: self.id,
                        results,
                        now,
                        limits: OutboxLimits::default(),
                    })
                    .unwrap();
            }

            let state = member.catalog.alerting();
            self.planner.note(state, std::mem::take(&mut member.inputs), now, &mut self.submitted);

            // A member also runs its planner when nothing is due, which shows it a clock that was set back.
            if round > 0 && self.planner.next().is_none_or(|due| due > now) {
                return;
            }
            self.planner.run(state, now, &Default::default(), &mut self.submitted);
        }

        panic!("the planner does not come to rest: {:?}", self.planner);
    }

    /// The planned deliveries, then the queued ones.
    pub fn deliveries(&self, member: &Member) -> Vec<Delivery> {
        self.submitted.pending.values().cloned().chain(member.catalog.deliveries()).collect()
    }

    pub fn delivered(&mut self, member: &mut Member, id: DeliveryId, now: i64) {
        if self.submitted.pending.remove(&id).is_some() {
            self.planner.attempted(id, Attempt::Delivered, now);
        } else {
            member.apply(&Command::DeliveredAt { ids: vec![id], member: self.id, now }).unwrap();
        }
    }
}
