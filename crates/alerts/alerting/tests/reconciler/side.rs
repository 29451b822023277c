//! One side of a partition: a catalog, the alert node that feeds it, and the deliverer that empties its outbox.

use crate::common::owner::Owner;
use crate::common::{Member, event};
use alert_types::{Delivery, DropReason};
use catalog::{Command, OutboxLimits};
use model::{Event, Level, Name, TagSet, Time};
use std::collections::BTreeMap;
use std::sync::Arc;

pub const SECOND: Time = 1_000_000_000;

pub struct Side {
    pub member: Member,
    pub owner: Owner,
    /// Nanoseconds by which its clock is wrong.
    pub skew: Time,
    pub limits: OutboxLimits,
    /// The anonymous topic of the running task.
    pub topic: Option<Name>,
    /// The index of the start whose script the node runs.
    pub revision: u64,
    /// A `stateChangesOnly()` node: level, time of the last event and start of the alert, by host.
    pub node: BTreeMap<&'static str, (Level, Time, Time)>,
}

impl Side {
    pub fn apply(&mut self, command: Command) {
        self.member.apply(&command).unwrap_or_else(|rejection| panic!("{command:?}: {rejection}"));
    }

    pub fn publish(&mut self, event: Event, now: Time) {
        let identity = model::Identity { shard: 0, index: self.member.index + 1, sequence: 0 };
        let events = vec![catalog::PublishedEvent {
            revision: Some(self.revision),
            ..Arc::new(Event { identity, ..event }).into()
        }];
        let limits = self.limits;
        self.apply(Command::Publish { order: alerting::Order::Shard, events, now: now + self.skew, limits });
    }

    /// The level of the node, after any reset.
    pub fn node_level(&mut self, host: &'static str) -> Level {
        let (level, last, begun) = self.node.entry(host).or_insert((Level::Ok, Time::MIN, 0));
        let key =
            self.topic.clone().map(|topic| alerting::AlertKey { topic, id: host.into(), task: "t".into() });
        let reset = key.and_then(|key| self.member.catalog.alerting().resets.get(&key));
        if let Some(reset) = reset.filter(|reset| reset.after == *last) {
            (*level, *last, *begun) =
                (reset.level, if reset.level == Level::Ok { Time::MIN } else { *last }, reset.begun);
        }
        *level
    }

    pub fn point(&mut self, host: &'static str, level: Level, time: Time, now: Time) {
        let previous_level = self.node_level(host);
        let Some(topic) = self.topic.clone().filter(|_| level != previous_level) else { return };
        let begun = if previous_level == Level::Ok { time } else { self.node[host].2 };
        self.node.insert(host, (level, time, begun));

        let mut event = Event::clone(&event(0, 0, &[&topic, "cpu"], host, level));
        event.state.time = time;
        event.state.duration = time - begun;
        let tags = TagSet::new([("dc", "eu"), ("host", host)]);
        self.publish(
            Event { previous_level, tags, category: "service".into(), task: "t".into(), ..event },
            now,
        );
    }

    /// Does what is due by the clock. Returns false if there was nothing.
    pub fn run_timers(&mut self, now: Time) -> bool {
        let now = now + self.skew;
        let limits = self.limits;
        let before = self.member.index;
        if self.member.catalog.rejoin_timers().any(|(_, due)| due <= now) {
            self.apply(Command::Reconcile { now, limits });
        }
        self.owner.plan(&mut self.member, now);
        self.member.index > before
    }

    /// Attempts all pending deliveries, and returns those that arrive.
    pub fn deliver(&mut self, is_up: impl Fn(&Delivery) -> bool, now: Time) -> Vec<Delivery> {
        let now = now + self.skew;
        self.owner.plan(&mut self.member, now);
        let (arrived, failed): (Vec<_>, Vec<_>) =
            self.owner.deliveries(&self.member).into_iter().partition(is_up);

        let age_max = self.limits.age_max;
        for delivery in failed.iter().filter(|delivery| now - delivery.created > age_max) {
            self.apply(Command::DropDelivery { id: delivery.id, reason: DropReason::Age });
        }
        for delivery in arrived.iter() {
            self.owner.delivered(&mut self.member, delivery.id, now);
        }

        self.owner.plan(&mut self.member, now);
        arrived
    }

    pub fn level(&self, topic: &str, id: &str) -> Level {
        self.member
            .catalog
            .topic(topic)
            .and_then(|topic| topic.event(id))
            .map_or(Level::Ok, |state| state.level)
    }
}
