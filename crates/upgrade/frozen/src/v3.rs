//! Cluster version 3, of release 9233c7a7. It decides about all notifications while it applies commands: a reconciler for
//! handlers, and a dispatcher for the routing tree.
//!
//! Its topics, log and groups are kept here. For each command it borrows the parts whose format is still current.

mod aggregates;
mod alerts;
mod convert;
mod decide;
pub mod dispatcher;
mod escalations;
mod handlers;
mod history;
mod inhibition;
mod log;
mod lost;
mod moved;
mod notifications;
mod received;
mod reconcile;
mod rejoin;
mod resets;
mod resolved;
mod routes;
pub mod rows;
mod script_topics;
mod silences;
pub mod store;
pub mod summaries;
mod tasks;
mod timers;
mod topic;
mod topics;
mod unsettled;

pub use timers::Timers;
pub use topic::Topic;
pub use topics::Topics;
pub use unsettled::{Unsettled, Wake};

use crate::v2::records::Retired;
use alert_types::aggregate::via;
use alert_types::history::MESSAGE_BYTES_MAX;
use alert_types::{
    Ack, Cause, Change, Delivery, DeliveryId, DropReason, Escalate, EventKey as AlertKey, Handler,
    HandlerSpec, History, InhibitorSource as Source, Inhibitors, Labels, LostDelivery as Lost, Matching,
    NO_SHARD, RECEIVER, RECEIVER_PREFIX, Role, Silence, SilenceSpec, SilenceState, Silences, ack,
    check_topic_name, clip, event_bytes, is_silent,
};
use alerting::marks::Marks;
use alerting::outbox::{DroppedDelivery as Dropped, NewDelivery as New, Outbox, OutboxLimits};
use alerting::received::{Deadlines, RECEIVED, event as received_event};
use alerting::rejoin::BUILT_IN;
use alerting::resets::{PendingResets, Reset, for_all_tasks};
use alerting::scripts::Renames;
use alerting::subscription::compile_routes;
use alerting::{Disposition as Reason, Error, Order, Verdict, resolved_state};
use alerts::deliveries_of;
use catalog::key::Key;
use catalog::retired::{Heard, Merged, Sent};
use catalog::{Catalog, Command, MemberId, Outcome, QueueChanges as Published, Rejection, Task};
use decide::{Decision, INHIBITOR_GRACE, TopicDecision, decide_in, refusal};
use dispatcher::{Dispatcher, Flush, Standing, Tracked};
use handlers::Terms;
use inhibition::Sources;
use log::NotificationLog;
use model::{Event, EventState, Identity, Inhibitor, Level, Name, Purpose, TagSet, Time, Value};
use reconcile::{Hold, Occasion, Offer, offer};
use rejoin::Journal;
use routing::{Notification, RoutedAlert as Alert, Routes, Timing};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::mem::take;
use std::ops::Bound;
use std::sync::Arc;
use store::of_topic;
use unsettled::{Known, UnsettledAlerts};

pub const VERSION: u32 = 3;

/// The decoded records, between commands.
#[derive(Clone, Default)]
struct State {
    topics: Topics,
    dispatcher: Dispatcher,
    journal: Journal,
    retired: Retired,
}

pub struct Machine<'c> {
    pub catalog: &'c mut Catalog,
    pub applied: u64,
    pub topics: Topics,
    dispatcher: Dispatcher,
    pub journal: Journal,
    pub retired: Retired,
    pub history: History,
    pub outbox: Outbox,
    pub deadlines: Deadlines,
    resets: PendingResets,
    renames: Renames,
    dirty: BTreeSet<Key>,
}

fn decode_state(catalog: &mut Catalog) -> Result<(), catalog::Error> {
    let mut state = State::default();
    catalog.retired.records.iter().try_for_each(|(key, value)| state.load(key.clone(), value))?;
    catalog.retired.decoded = Some(Arc::new(state));
    Ok(())
}

/// Decodes the records of a catalog that was loaded.
pub fn decode(catalog: &mut Catalog) -> Result<(), catalog::Error> {
    decode_state(catalog)?;
    let mut machine = Machine::open(catalog);
    machine.convert(&machine.keys());
    machine.close();
    catalog.forget_changes();
    Ok(())
}

pub fn apply(catalog: &mut Catalog, index: u64, command: &Command) -> Result<Outcome, Rejection> {
    if !catalog.advance(index) {
        return Ok(Outcome::Repeated);
    }
    if matches!(command, Command::RaiseVersion { version } if *version > VERSION) {
        // Loading merges handlers to which a rename has given one ID. Members must agree whether or not they have restarted.
        decode_state(catalog).expect("the records were decoded or encoded by this process");
    }
    let mut machine = Machine::open(catalog);
    let outcome = machine.execute(command);
    machine.close();
    outcome
}

fn published_by(outcome: Outcome) -> Published {
    if let Outcome::Published(published) = outcome { published } else { Published::default() }
}

impl<'c> Machine<'c> {
    pub fn open(catalog: &'c mut Catalog) -> Machine<'c> {
        let decoded = catalog.retired.decoded.take().and_then(|decoded| decoded.downcast::<State>().ok());
        assert!(
            decoded.is_some() || catalog.retired.records.is_empty(),
            "the catalog must come from frozen::load"
        );
        let State { mut topics, dispatcher, mut journal, retired } =
            Arc::unwrap_or_clone(decoded.unwrap_or_default());
        let shared = catalog.alerting_mut();
        topics.marks = take(&mut shared.marks);
        topics.silences = take(&mut shared.holds.silences);
        topics.inhibitors = take(&mut shared.holds.inhibitors);
        (topics.rejoining, journal.fork) = (shared.rejoins.members.clone(), shared.rejoins.fork);
        Machine {
            history: take(&mut shared.history),
            outbox: take(&mut shared.outbox),
            deadlines: take(&mut shared.deadlines),
            resets: take(&mut shared.resets),
            renames: take(&mut shared.scripts.renames),
            applied: catalog.applied(),
            dirty: BTreeSet::new(),
            catalog,
            topics,
            dispatcher,
            journal,
            retired,
        }
    }

    /// Has everything stored and converted again.
    pub fn mark_all(&mut self) {
        self.dirty.extend(self.keys());
        let view = self.catalog.alerting_mut();
        (view.topics, view.log, view.tree, view.groups, view.rejoins.unconfirmed) = Default::default();
    }

    fn save(&mut self) {
        let (mut dirty, routed) = (take(&mut self.dirty), self.dispatcher.take_changed());
        dirty.extend(
            self.topics.unsettled.take_changed().into_iter().map(|(topic, id)| Key::Unsettled(topic, id)),
        );
        dirty.extend(routed.alerts.into_iter().map(|(topic, id)| Key::Routed(topic, id)));
        dirty.extend(routed.groups.into_iter().map(Key::Group));
        self.convert(&dirty);
        for key in dirty {
            match self.value(&key) {
                Some(value) => self.catalog.retired.records.insert(key, value),
                None => self.catalog.retired.records.remove(&key),
            };
        }
    }

    /// Returns the borrowed parts. If the version has risen, the converted state replaces the records.
    pub fn close(mut self) {
        let has_risen = self.catalog.version() > VERSION;
        if has_risen {
            self.mark_all();
            self.convert(&self.keys());
            self.finish_conversion();
            self.catalog.retired.records.retain(|_, _| false);
            self.catalog.mark_all();
        } else {
            self.save();
        }
        let Machine { catalog, mut topics, dispatcher, journal, retired, .. } = self;
        let shared = catalog.alerting_mut();
        (shared.history, shared.outbox, shared.deadlines) = (self.history, self.outbox, self.deadlines);
        (shared.resets, shared.scripts.renames, shared.marks) =
            (self.resets, self.renames, take(&mut topics.marks));
        (shared.holds.silences, shared.holds.inhibitors) =
            (take(&mut topics.silences), take(&mut topics.inhibitors));
        let rejoins = &mut shared.rejoins;
        rejoins.has_changed |= rejoins.members != topics.rejoining || rejoins.fork != journal.fork;
        (rejoins.members, rejoins.fork) = (topics.rejoining.clone(), journal.fork);
        if !has_risen {
            catalog.retired.decoded = Some(Arc::new(State { topics, dispatcher, journal, retired }));
        }
    }

    pub fn execute(&mut self, command: &Command) -> Result<Outcome, Rejection> {
        match command {
            Command::PublishEvents { events, now, limits } => Ok(self.publish(events, *now, limits)),
            Command::SetTopicHandlers { topic, handlers } => self.set_topic_handlers(topic, handlers),
            Command::CloseTopic { topic } => Ok(self.close_topic(topic)),
            Command::MoveTopic { topic, to } => Ok(self.move_topic(topic, to)),
            Command::DeleteTopic { topic } => Ok(self.delete_topic(topic)),
            Command::SetEventState { topic, state } => Ok(self.set_event_state(topic, state)),
            Command::Delivered { ids } => Ok(self.delivered(ids, 0, 0)),
            Command::DeliveredAt { ids, member, now } => Ok(self.delivered(ids, *member, *now)),
            Command::DeliveryFailed { id, attempts, next_at, error } => {
                self.outbox.failed(*id, *attempts, *next_at, error);
                Ok(Outcome::Done)
            }
            Command::DropDelivery { id, reason } => Ok(self.give_up(*id, *reason, None)),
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
            Command::PutSilence { silence, now } => self.put_silence(silence, *now),
            Command::PutZonedSilence { silence, zone, now } => {
                self.put_silence(&SilenceSpec { zone: Some(zone.clone()), ..silence.clone() }, *now)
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
                Ok(self.publish_of_runs(Order::Shard, events, (*now, limits)))
            }
            Command::PublishEventsAhead { events, now, limits } => {
                Ok(self.publish_of_runs(Order::Task, events, (*now, limits)))
            }
            Command::EndRejoin { member, now, limits } => Ok(self.end_rejoin(*member, (*now, limits))),
            Command::RestoreEvent { topic, state, now } => Ok(self.restore_event(topic, state, *now)),
            Command::ForgetAlerts { bytes_max } => Ok(self.forget_alerts(*bytes_max)),
            Command::SetRoutes { json, now } => Ok(self.set_routes(json.as_deref(), *now)),
            Command::FlushGroups { intervals, now, limits } => {
                Ok(self.flush_groups(intervals, (*now, limits)))
            }
            other => self.change_definitions(other),
        }
    }
}
