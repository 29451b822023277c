//! Where terms of a shard's log began, for leaders that lack committed entries.
//!
//! The recovery of a lost shard can leave such a leader. The published events of the lost entries stay, and their alert nodes
//! continue from them.
//!
//! In cluster version 5 a power failure can, too, because members acknowledge entries before they flush them. A former leader that
//! has kept the entries may then publish their events at any time, and the events of new entries at the same indexes would count as
//! replays. Until version 6, every term is therefore recorded, which fences off those events.
//!
//! A shard's terms must never fall while they are recorded. A recovered shard continues above them, and a new group or cluster
//! starts without them.

use crate::{Catalog, Outcome};
use model::{Identity, Time};

/// Terms that are kept for each shard. They also fence the leaders of all earlier terms.
const TERMS_MAX: usize = 16;

/// Nanoseconds by which the clock of a shard's log may be ahead of the one that dates its events.
const CLOCK_TOLERANCE: Time = 10_000_000_000;

impl Catalog {
    /// Whether every leader records its term, and events carry theirs.
    pub fn fences_terms(&self) -> bool {
        !self.has_version_6()
    }

    /// Whether a leader whose log ends at `last_index` must propose [`crate::Command::BeginTerm`].
    pub fn needs_term_start(&self, shard: u32, last_index: u64) -> bool {
        self.fences_terms() || self.has_lost_events(shard, last_index)
    }

    fn has_lost_events(&self, shard: u32, last_index: u64) -> bool {
        self.alerting.marks.last_taken_index(shard) > last_index
    }

    pub(crate) fn begin_term(&mut self, shard: u32, term: u64, last_index: u64, clock: Time) -> Outcome {
        if self.has_lost_events(shard, last_index) && term > self.last_term(shard) {
            self.alerting.reset_changed_since(clock.saturating_sub(CLOCK_TOLERANCE));
        }

        let starts = self.roster.terms.get_or_default(shard);
        starts.entry(term).or_insert(last_index);
        if starts.len() > TERMS_MAX {
            starts.pop_first();
        }
        Outcome::Done
    }

    /// The highest term that a leader of the shard has recorded; 0 if there is none.
    pub fn last_term(&self, shard: u32) -> u64 {
        self.roster.terms.get(&shard).and_then(|starts| starts.keys().next_back()).copied().unwrap_or(0)
    }

    /// Whether a later leader began without the entry from which the leader of `term` made an event.
    pub(crate) fn is_entry_lost(&self, identity: Identity, term: u64) -> bool {
        let Some(starts) = self.roster.terms.get(&identity.shard) else { return false };
        starts.iter().any(|(later, last_index)| *later > term && *last_index < identity.index)
    }
}

#[cfg(test)]
mod tests {
    use crate::{Catalog, Command, OutboxLimits};
    use alerting::Order;
    use model::{Event, EventState, Identity, Level, TagSet};
    use std::sync::Arc;

    fn begin(catalog: &mut Catalog, term: u64, last_index: u64) {
        catalog
            .apply(catalog.applied() + 1, &Command::BeginTerm { shard: 0, term, last_index, clock: 0 })
            .unwrap();
    }

    /// Returns the shard's mark afterwards.
    fn publish(catalog: &mut Catalog, term: u64, index: u64) -> u64 {
        let (id, message, details) = Default::default();
        let state = EventState { id, message, details, time: 0, duration: 0, level: Level::Critical };
        let event = crate::received::event(state, Level::Ok, TagSet::empty(), Vec::new());
        let identity = Identity { shard: 0, index, sequence: 0 };

        let command = Command::Publish {
            order: Order::Shard,
            events: vec![crate::PublishedEvent {
                term: Some(term),
                ..Arc::new(Event { identity, ..event }).into()
            }],
            now: 0,
            limits: OutboxLimits::default(),
        };
        catalog.apply(catalog.applied() + 1, &command).unwrap();
        catalog.alerting().marks.last_taken_index(0)
    }

    #[test]
    fn from_version_6_only_a_leader_that_lacks_published_events_records_its_term() {
        let mut catalog = Catalog::of_alerting(Default::default());
        publish(&mut catalog, 1, 10);
        for (version, expected) in [(5, [true, true]), (6, [true, false])] {
            *catalog.roster.version.edit() = Some(version);
            assert_eq!([9, 10].map(|last_index| catalog.needs_term_start(0, last_index)), expected);
        }
    }

    #[test]
    fn only_events_of_lost_entries_are_fenced() {
        let mut catalog = Catalog::of_alerting(Default::default());
        begin(&mut catalog, 3, 10);
        begin(&mut catalog, 3, 15);
        begin(&mut catalog, 4, 20);
        let mut catalog = Catalog::load(catalog.entries()).unwrap();

        assert_eq!(publish(&mut catalog, 2, 10), 10, "all later leaders have the entry");
        assert_eq!(publish(&mut catalog, 2, 12), 10, "term 3 began without it");
        assert_eq!(publish(&mut catalog, 3, 11), 11);
        assert_eq!(publish(&mut catalog, 3, 21), 11);
        assert_eq!(publish(&mut catalog, 5, 21), 21, "a leader replays before it records its term");

        begin(&mut catalog, 2, 30);
        assert_eq!(publish(&mut catalog, 2, 31), 21, "a late start of an earlier term removes no fence");
        assert_eq!(catalog.last_term(0), 4);
    }
}
