//! What the crate `frozen` needs of the catalog: the records that only earlier cluster versions have, and the alert state. The
//! catalog stores these records, but never reads them.

use crate::outbox::Outbox;
use crate::received::Deadlines;
use crate::rejoin::Journal;
use crate::{Catalog, MemberId};
use alert::{AlertKey, HandlerSpec, History, Topics};
use model::{Event, Level, Name, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::mem::replace;
use std::sync::Arc;

#[derive(Clone, Debug, Default)]
pub struct Retired {
    pub suppressed: BTreeMap<AlertKey, Suppressed>,
    pub heard: BTreeMap<AlertKey, Heard>,
    /// The handlers of stopped scripts, by anonymous topic.
    pub former_handlers: BTreeMap<Name, Vec<Arc<HandlerSpec>>>,
}

/// What silences have withheld of an alert since its handlers were last notified.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Suppressed {
    /// The ID of the silence that ends last.
    pub silence: Name,
    /// The end of its window.
    pub until: Time,
    /// The level that the handlers have.
    pub known_level: Level,
    /// The number of withheld deliveries for each handler.
    pub deliveries: BTreeMap<Name, u64>,
    /// The latest event. `None` if no notification is owed.
    pub event: Option<Arc<Event>>,
}

/// The last notification of an alert that an isolated member has sent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heard {
    pub member: MemberId,
    pub level: Level,
    /// The time of its event.
    pub time: Time,
    /// When the record expires, by the proposers' clocks. The member may never finish its rejoin.
    pub until: Time,
}

#[derive(Default)]
pub struct AlertState {
    pub topics: Topics,
    pub history: History,
    pub outbox: Outbox,
    pub deadlines: Deadlines,
    pub journal: Journal,
    pub renamed: Vec<(u64, Name, Name)>,
    pub retired: Retired,
}

impl Catalog {
    /// Returns the previous alert state, and marks the whole catalog as changed.
    pub fn replace_alerts(&mut self, new: AlertState) -> AlertState {
        self.dirty.extend(self.keys());
        let previous = AlertState {
            topics: replace(&mut self.topics, new.topics),
            history: replace(&mut self.history, new.history),
            outbox: replace(&mut self.outbox, new.outbox),
            deadlines: replace(&mut self.deadlines, new.deadlines),
            journal: replace(&mut self.journal, new.journal),
            renamed: replace(&mut self.renamed, new.renamed),
            retired: replace(&mut self.retired, new.retired),
        };
        self.dirty.extend(self.keys());
        previous
    }
}
