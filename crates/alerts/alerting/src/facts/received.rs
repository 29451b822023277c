//! Alerts that other programs send, such as Prometheus. They are in one topic, and end unless their senders renew them.

use alert_types::Table;
use model::{Event, EventState, Identity, Level, Name, Purpose, Row, TagSet, Time, Value};
use std::collections::BTreeSet;

/// The topic of received alerts.
pub const RECEIVED: &str = "alertmanager";

/// The most received alerts that can fire at a time.
pub const RECEIVED_MAX: usize = 50_000;

/// When received alerts end unless they are renewed, by event id.
#[derive(Clone, Debug, Default)]
pub struct Deadlines {
    by_event: Table<Name, Time>,
    in_order: BTreeSet<(Time, Name)>,
}

impl Deadlines {
    pub fn get(&self, id: &Name) -> Option<Time> {
        self.by_event.get(id).copied()
    }

    pub fn ids(&self) -> impl ExactSizeIterator<Item = &Name> {
        self.by_event.keys()
    }

    pub fn take_changed(&mut self) -> impl Iterator<Item = Name> + use<> {
        self.by_event.take_changed()
    }

    /// The deadlines up to `now`, the earliest first.
    pub fn due(&self, now: Time) -> impl Iterator<Item = &(Time, Name)> {
        self.in_order.iter().take_while(move |(deadline, _)| *deadline <= now)
    }

    /// Ignores alerts that have ended, or already have a later deadline.
    pub fn postpone(&mut self, deadlines: &[(Name, Time)]) {
        for (id, later) in deadlines {
            if let Some((id, _)) = self.by_event.get_key_value(id).filter(|(_, deadline)| *deadline < later) {
                self.set(&id.clone(), Some(*later));
            }
        }
    }

    pub fn set(&mut self, id: &Name, deadline: Option<Time>) {
        let before = match deadline {
            Some(deadline) => self.by_event.insert(id.clone(), deadline),
            None => self.by_event.remove(id),
        };
        if let Some(before) = before {
            self.in_order.remove(&(before, id.clone()));
        }
        self.in_order.extend(deadline.map(|deadline| (deadline, id.clone())));
    }
}

/// The event of a received alert. The annotations are sorted by name.
pub fn event(
    state: EventState,
    previous_level: Level,
    tags: TagSet,
    annotations: Vec<(Name, Value)>,
) -> Event {
    let name: Name = tags.get("alertname").unwrap_or_default().into();
    let mut columns = vec!["time".into()];
    let mut values = vec![Some(Value::Time(state.time))];
    for (name, value) in &annotations {
        columns.push(name.clone());
        values.push(Some(value.clone()));
    }

    Event {
        identity: Identity::default(),
        topics: vec![RECEIVED.into()],
        state,
        previous_level,
        recoverable: true,
        data: vec![Row { name: name.clone(), tags: tags.clone(), columns, values: vec![values] }],
        name,
        task: "".into(),
        group: "".into(),
        category: "".into(),
        tags,
        fields: annotations,
        node: "".into(),
        purpose: Purpose::Alert,
        inhibits: None,
        via: Vec::new(),
    }
}
