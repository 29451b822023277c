//! One topic: its alerts and handlers. Several sources may use one ID. As in Kapacitor, the *event* with that ID is the state
//! that was reported last.

use crate::Alert;
use crate::facts::indexed::IndexedMap;
use alert_types::{Ack, Handler, HandlerSpec};
use model::{EventState, Level, Name, TagSet, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Recovered alerts that a topic keeps. An unknown alert counts as OK, so the oldest can be forgotten.
pub const RECOVERED_MAX: usize = 10_000;

/// Bytes of the messages, details and labels that a topic keeps whole. Alerts whose IDs are new each time never recover, and would fill the memory.
const TEXT_BYTES_MAX: usize = 64 << 20;

/// Bytes of its message that every alert keeps, also beyond [`TEXT_BYTES_MAX`].
const MESSAGE_BYTES_MIN: usize = 200;

/// Approximate memory of an alert without its strings.
const ALERT_BYTES: usize = 500;

/// Approximate memory of an alert without its [text](Alert::text_bytes) and sample.
pub(crate) fn fixed_bytes(id: &str) -> usize {
    ALERT_BYTES + 2 * id.len()
}

#[derive(Clone, Debug, Default)]
pub struct Topic {
    /// By ID, one for each source. The one that was reported last is at the end.
    alerts: IndexedMap<Name, Box<[Alert]>>,
    /// The IDs without a firing alert, the oldest first.
    recovered: BTreeSet<(Time, Name)>,
    /// The number of events at each level.
    counts: [usize; Level::ALL.len()],
    text_bytes: usize,
    other_bytes: usize,
    /// The script's handlers in its order, then the others by their IDs.
    pub(crate) handlers: Vec<Handler>,
    pub(crate) collected: u64,
    pub(crate) open: bool,
}

/// The stored part of a topic, apart from its alerts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TopicDefinition {
    pub open: bool,
    pub of_script: Vec<Arc<HandlerSpec>>,
    pub defined: Vec<Arc<HandlerSpec>>,
}

impl TopicDefinition {
    pub fn handlers(self) -> Vec<Handler> {
        let compile = |specs: Vec<_>| specs.into_iter().map(Arc::unwrap_or_clone).map(Handler::load);
        compile(self.of_script).chain(compile(self.defined).map(Handler::defined)).collect()
    }
}

impl Topic {
    /// The highest level of its events.
    pub fn level(&self) -> Level {
        Level::ALL.into_iter().rfind(|level| self.counts[*level as usize] > 0).unwrap_or(Level::Ok)
    }

    /// Events accepted since the topic was created, or its task was last started.
    pub fn collected(&self) -> u64 {
        self.collected
    }

    /// False after its task stopped, until the next event or handler. Such a topic is not listed.
    pub fn is_open(&self) -> bool {
        self.open
    }

    /// Whether it is closed and has the handlers of a script.
    pub fn is_stopped(&self) -> bool {
        !self.open && self.script_handlers().next().is_some()
    }

    pub fn ids(&self) -> impl Iterator<Item = &Name> {
        self.alerts.keys()
    }

    /// The alerts of all sources, sorted by ID.
    pub fn alerts(&self) -> impl Iterator<Item = (&Name, &Alert)> {
        self.alerts.iter().flat_map(|(id, alerts)| alerts.iter().map(move |alert| (id, alert)))
    }

    pub fn firing(&self) -> impl Iterator<Item = (&Name, &Alert)> {
        self.alerts().filter(|(_, alert)| alert.is_firing())
    }

    /// The alerts with one ID. The one that was reported last is at the end.
    pub fn with_id(&self, id: &str) -> &[Alert] {
        self.alerts.get(id).map_or(&[], |alerts| alerts)
    }

    /// The events that are at least as bad as `min_level`, sorted by ID.
    pub fn events(&self, min_level: Level) -> impl Iterator<Item = &Arc<EventState>> {
        self.latest().map(|alert| &alert.state).filter(move |state| state.level >= min_level)
    }

    /// For each ID, the alert that was reported last.
    pub fn latest(&self) -> impl Iterator<Item = &Alert> {
        self.alerts.values().filter_map(|alerts| alerts.last())
    }

    pub fn event(&self, id: &str) -> Option<&EventState> {
        Some(&self.with_id(id).last()?.state)
    }

    pub fn tags(&self, id: &str) -> Option<&TagSet> {
        Some(&self.with_id(id).last()?.tags)
    }

    pub fn ack(&self, id: &str) -> Option<&Ack> {
        self.with_id(id).last()?.ack.as_deref()
    }

    /// The ID as the topic stores it, so that other maps can share its memory.
    pub(crate) fn shared_id(&self, id: &str) -> Name {
        self.alerts.stored_key(id).map_or_else(|| id.into(), Name::clone)
    }

    pub fn handlers(&self) -> &[Handler] {
        &self.handlers
    }

    pub fn handler(&self, id: &str) -> Option<&Handler> {
        self.handlers.iter().find(|handler| *handler.spec.id == *id)
    }

    pub(crate) fn script_handlers(&self) -> impl Iterator<Item = &Handler> + Clone {
        self.handlers.iter().filter(|handler| !handler.defined)
    }

    pub fn definition(&self) -> TopicDefinition {
        let specs = |defined| {
            let handlers = self.handlers.iter().filter(|handler| handler.defined == defined);
            handlers.map(|handler| handler.spec.clone()).collect()
        };
        TopicDefinition { open: self.open, of_script: specs(false), defined: specs(true) }
    }

    /// Approximate memory of the alerts.
    pub fn bytes(&self) -> usize {
        self.text_bytes + self.other_bytes
    }

    /// The IDs without a firing alert, the oldest first.
    pub(crate) fn recovered(&self) -> impl ExactSizeIterator<Item = &Name> {
        self.recovered.iter().map(|(_, id)| id)
    }

    /// Shortens the message and details of an alert for which the topic has no capacity.
    pub(crate) fn bound(&self, alert: &mut Alert) {
        let left = TEXT_BYTES_MAX.saturating_sub(self.text_bytes);
        if alert.text_bytes() > left {
            let message = alert_types::clip(&alert.state.message, left.max(MESSAGE_BYTES_MIN)).to_owned();
            let id = alert.state.id.clone();
            alert.state = Arc::new(EventState { id, message, details: String::new(), ..*alert.state });
        }
    }

    /// Replaces the alerts with one ID, and returns the previous ones.
    pub(crate) fn replace(&mut self, id: &Name, alerts: Vec<Alert>) -> Vec<Alert> {
        let before = self.alerts.set(id, (!alerts.is_empty()).then(|| alerts.into())).unwrap_or_default();
        if let Some(latest) = before.last() {
            self.counts[latest.level() as usize] -= 1;
            self.recovered.remove(&(latest.state.time, id.clone()));
            self.text_bytes -= before.iter().map(Alert::text_bytes).sum::<usize>();
            self.other_bytes -= before.len() * fixed_bytes(id);
        }

        if let Some(alerts) = self.alerts.get(id)
            && let Some(latest) = alerts.last()
        {
            self.counts[latest.level() as usize] += 1;
            if !alerts.iter().any(Alert::is_firing) {
                self.recovered.insert((latest.state.time, id.clone()));
            }
            self.text_bytes += alerts.iter().map(Alert::text_bytes).sum::<usize>();
            self.other_bytes += alerts.len() * fixed_bytes(id);
        }

        debug_assert_eq!(
            self.counts.iter().sum::<usize>(),
            self.alerts.len(),
            "every ID counts at one level"
        );
        before.into()
    }
}
