//! The records that only version 2 has.

use alert_types::{EventKey as AlertKey, HandlerSpec};
use catalog::retired::Heard;
use model::{Event, Level, Name, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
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
