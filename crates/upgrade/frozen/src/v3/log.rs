//! The notification log: what each receiver last got for an alert.

use super::*;

/// The log of one topic, by alert id.
#[derive(Clone, Debug, Default)]
pub struct NotificationLog {
    entries: BTreeMap<Name, Box<[Sent]>>,
    /// The highest [`Sent::index`] among the entries that were removed with their recovered alerts.
    pub pruned: u64,
}

impl NotificationLog {
    /// At most one entry for each handler.
    pub fn of(&self, id: &str) -> &[Sent] {
        self.entries.get(id).map_or_default(|entries| &**entries)
    }

    pub fn get(&self, id: &str, handler: &str) -> Option<&Sent> {
        self.of(id).iter().find(|sent| *sent.handler == *handler)
    }

    pub fn ids(&self) -> impl Iterator<Item = &Name> {
        self.entries.keys()
    }

    /// The id of an alert as the log stores it.
    pub(crate) fn shared_id(&self, id: &str) -> Option<Name> {
        self.entries.get_key_value(id).map(|(id, _)| id.clone())
    }

    /// Adds stored entries. They share the names of their handlers with those of the previous alert.
    pub fn load(&mut self, id: Name, mut entries: Vec<Sent>) {
        let previous = self.entries.values().next_back().map_or_default(|entries| &**entries);
        for sent in &mut entries {
            if let Some(same) = previous.iter().find(|other| other.handler == sent.handler) {
                sent.handler = same.handler.clone();
            }
        }
        self.set(id, entries);
    }

    /// Replaces all entries of an alert.
    pub fn set(&mut self, id: Name, entries: Vec<Sent>) {
        if entries.is_empty() {
            self.entries.remove(&id);
        } else {
            self.entries.insert(id, entries.into());
        }
    }
}
