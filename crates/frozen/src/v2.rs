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
mod rejoin;
mod resolve;
mod silences;
mod suppressed;
mod tasks;
mod topics;
mod upgrade;
mod windows;

use alert::{AlertKey, HandlerSpec, History, Topics};
use catalog::key::Key;
use catalog::outbox::Outbox;
use catalog::received::Deadlines;
use catalog::retired::{AlertState, Heard, Retired};
use catalog::{Catalog, Command, OutboxLimits, Rejection};
use model::{Name, Time};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use suppressed::SuppressedEvents;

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
    catalog: &'c mut Catalog,
    topics: Topics,
    history: History,
    outbox: Outbox,
    deadlines: Deadlines,
    suppressed: SuppressedEvents,
    heard: BTreeMap<AlertKey, Heard>,
    former_handlers: BTreeMap<Name, Vec<Arc<HandlerSpec>>>,
    /// Where the outbox records its changes. Nothing reads them, because everything is stored again.
    dirty: BTreeSet<Key>,
}

pub(crate) fn apply(catalog: &mut Catalog, commands: &[(u64, Command)]) -> Vec<Result<(), Rejection>> {
    let mut machine = Machine::open(catalog);
    let mut results = Vec::new();
    for (index, command) in commands {
        let is_new = machine.catalog.advance(*index);
        results.push(if is_new { machine.execute(command) } else { Ok(()) });
        if !machine.catalog.is_outdated() {
            machine.upgrade();
            return results;
        }
    }
    machine.close();
    results
}

impl<'c> Machine<'c> {
    fn open(catalog: &'c mut Catalog) -> Machine<'c> {
        let AlertState { topics, history, outbox, deadlines, retired, .. } =
            catalog.replace_alerts(AlertState::default());
        let Retired { suppressed, heard, former_handlers } = retired;
        let (suppressed, dirty) = (SuppressedEvents::new(suppressed), BTreeSet::new());
        Machine { catalog, topics, history, outbox, deadlines, suppressed, heard, former_handlers, dirty }
    }

    fn close(self) -> &'c mut Catalog {
        let Machine {
            catalog, topics, history, outbox, deadlines, suppressed, heard, former_handlers, ..
        } = self;
        let retired = Retired { suppressed: suppressed.into_map(), heard, former_handlers };
        catalog.replace_alerts(AlertState {
            topics,
            history,
            outbox,
            deadlines,
            retired,
            ..AlertState::default()
        });
        catalog
    }

    fn execute(&mut self, command: &Command) -> Result<(), Rejection> {
        let terms = |now: &Time, limits: &OutboxLimits| Terms { now: *now, limits: *limits };
        match command {
            Command::PublishEvents { events, now, limits } => drop(self.publish(events, terms(now, limits))),
            Command::Delivered { ids } => ids.iter().for_each(|id| self.remove_delivery(*id)),
            Command::DeliveryFailed { id, attempts, next_at, error } => {
                self.outbox.failed(*id, *attempts, *next_at, error, &mut self.dirty);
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
