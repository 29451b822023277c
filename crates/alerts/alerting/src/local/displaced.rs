//! The records that a later event has replaced soon after a routed phase of theirs ended. A member that takes over a receiver
//! needs them, because the previous owner may have sent that phase without recording it.

use crate::Alert;
use crate::facts::sightings::has_changed_recently;
use model::{Name, Time};
use std::collections::VecDeque;

const RECORDS_MAX: usize = 10_000;

/// The records with their topics, the oldest first.
#[derive(Clone, Debug, Default)]
pub(crate) struct DisplacedRecords(VecDeque<(Name, Alert)>);

impl DisplacedRecords {
    /// Also forgets the records that no takeover can need any more.
    pub fn add(&mut self, records: Vec<(Name, Alert)>, now: Time) {
        self.0.extend(records);
        let is_old = |(_, record): &(Name, Alert)| !has_changed_recently(record, now);
        while self.0.len() > RECORDS_MAX || self.0.front().is_some_and(is_old) {
            self.0.pop_front();
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = (&Name, &Alert)> {
        self.0.iter().map(|(topic, alert)| (topic, alert))
    }
}
