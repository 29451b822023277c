//! Cluster version 2, of release 08c927d9. It has no notification log: it remembers what silences withheld, what isolated
//! members sent, and the handlers of stopped scripts.
//!
//! The alert state is taken out of the catalog and changed only here. The catalog applies what is the same in every version,
//! such as definitions and membership.

mod decide;
mod handlers;
mod history;
pub(crate) mod isolation;
mod publish;
mod received;
pub(crate) mod records;
mod rejoin;
mod resolve;
mod silences;
mod suppressed;
mod tasks;
mod topics;
mod upgrade;
mod windows;

use crate::v3::Topics;
use alert_types::{EventKey as AlertKey, HandlerSpec, History};
use alerting::outbox::Outbox;
use catalog::received::Deadlines;
use catalog::retired::Heard;
use catalog::{Catalog, Command, OutboxLimits, Rejection};
use model::{Name, Time};
use records::Retired;
use std::collections::BTreeMap;
use std::mem::take;
use std::sync::Arc;
use suppressed::SuppressedEvents;

pub(crate) const VERSION: u32 = 2;

/// Takes the place of a silence's ID for events that an isolated member has already sent.
const REJOINING: &str = "healing";

/// Alerts that one command resumes, escalates, expires or corrects.
const ALERTS_PER_COMMAND: usize = 1000;

/// A command's clock, and how much the outbox may keep.
#[derive(Clone, Copy)]
struct Terms {
    now: Time,
    limits: OutboxLimits,
}

struct Machine<'c> {
    /// Version 3 has the same stored types.
    base: crate::v3::Machine<'c>,
    topics: Topics,
    history: History,
    outbox: Outbox,
    deadlines: Deadlines,
    suppressed: SuppressedEvents,
    heard: BTreeMap<AlertKey, Heard>,
    former_handlers: BTreeMap<Name, Vec<Arc<HandlerSpec>>>,
}

pub(crate) fn apply(catalog: &mut Catalog, commands: &[(u64, Command)]) -> Vec<Result<(), Rejection>> {
    let mut machine = Machine::open(catalog);
    let mut results = Vec::new();
    for (index, command) in commands {
        let is_new = machine.base.catalog.advance(*index);
        results.push(if is_new { machine.execute(command) } else { Ok(()) });
        if machine.base.catalog.version() > VERSION {
            machine.upgrade();
            return results;
        }
    }
    machine.into_base().close();
    results
}

impl<'c> Machine<'c> {
    fn open(catalog: &'c mut Catalog) -> Machine<'c> {
        let mut base = crate::v3::Machine::open(catalog);
        base.mark_all();
        let Retired { suppressed, heard, former_handlers } = take(&mut base.retired);
        Machine {
            topics: take(&mut base.topics),
            history: take(&mut base.history),
            outbox: take(&mut base.outbox),
            deadlines: take(&mut base.deadlines),
            suppressed: SuppressedEvents::new(suppressed),
            heard,
            former_handlers,
            base,
        }
    }

    fn into_base(self) -> crate::v3::Machine<'c> {
        let Machine { mut base, topics, history, outbox, deadlines, suppressed, heard, former_handlers } =
            self;
        (base.topics, base.history, base.outbox, base.deadlines) = (topics, history, outbox, deadlines);
        base.retired = Retired { suppressed: suppressed.into_map(), heard, former_handlers };
        base.applied = base.catalog.applied();
        base.mark_all();
        base
    }

    fn execute(&mut self, command: &Command) -> Result<(), Rejection> {
        let terms = |now: &Time, limits: &OutboxLimits| Terms { now: *now, limits: *limits };
        match command {
            Command::PublishEvents { events, now, limits } => drop(self.publish(events, terms(now, limits))),
            Command::Delivered { ids } => ids.iter().for_each(|id| self.remove_delivery(*id)),
            Command::DeliveryFailed { id, attempts, next_at, error } => {
                self.outbox.failed(*id, *attempts, *next_at, error);
            }
            Command::DropDelivery { id, reason } => self.drop_delivery(*id, *reason, None),
            Command::GiveUp { id, reason, error } => self.drop_delivery(*id, *reason, Some(error)),
            Command::SetTopicHandlers { topic, handlers } => {
                self.check_script_handlers(topic, handlers)?;
                self.open_topic(topic, handlers);
            }
            Command::CloseTopic { topic } => self.close_topic(topic),
            Command::MoveTopic { topic, to } => self.move_topic(topic, to),
            Command::DeleteTopic { topic } => self.delete_topic(topic),
            Command::SetEventState { topic, state } => self.set_event_state(topic, state),
            Command::RestoreEvent { topic, state, now } => self.restore_event(topic, state, *now),
            Command::ForgetAlerts { bytes_max } => self.forget_alerts(*bytes_max),
            Command::DefineHandler { topic, handler } => self.define_handler(topic, handler)?,
            Command::ReplaceHandler { topic, id, handler, now, limits } => {
                self.replace_handler(topic, id, handler, terms(now, limits))?;
            }
            Command::DeleteHandler { topic, id, now, limits } => {
                self.delete_handler(topic, id, terms(now, limits))
            }
            Command::CloseWindow { topic, handler, now, limits } => {
                self.close_due_window(&(topic.clone(), handler.clone()), terms(now, limits));
            }
            Command::PutSilence { silence, now } => self.put_silence(silence, *now)?,
            Command::EndSilence { id, now } => self.end_silence(id, *now),
            Command::Reconcile { now, limits } => self.resume_due(terms(now, limits)),
            Command::Acknowledge { alerts, author, comment, now } => {
                self.acknowledge(alerts, author, comment, *now)?
            }
            Command::Unacknowledge { alerts } => self.unacknowledge(alerts),
            Command::Resolve { alerts, author, comment, now, limits } => {
                self.resolve(alerts, author, comment, terms(now, limits))?;
            }
            Command::ReceiveAlerts { alerts, now, limits } => {
                self.receive_alerts(alerts, terms(now, limits))?
            }
            Command::EndReceived { now, limits } => self.expire_received(terms(now, limits)),
            Command::Hear { heard } => self.begin_rejoin(heard),
            Command::EndRejoin { member, now, limits } => self.end_rejoin(*member, terms(now, limits)),
            other => self.change_definitions(other)?,
        }
        Ok(())
    }
}

fn key(topic: &Name, id: &str) -> AlertKey {
    (topic.clone(), id.into())
}
