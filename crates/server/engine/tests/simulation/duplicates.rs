//! Bounds the repeated notifications at the sink, by "What can be duplicated" in `guarantees.md` and the table of situations in
//! `high-availability.md`:
//!
//! * An event arrives once more for each sender that had it in flight when it crashed, became isolated or lost the receiver to
//!   another member. A delivery is in flight from its attempt until its result is recorded.
//! * Each isolation can add one provisional copy of an event.
//! * An alert gets one correction for each rejoin, and one for each of its deliveries that may have arrived late.

use super::coverage::Path;
use super::oracle::{EventKey, Verdict};
use super::sink::Arrival;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// A member that is cut off can act as the owner of a receiver for this long: it needs up to two seconds to miss its leader, and
/// pauses after two more.
const OVERLAP_MAX: Duration = Duration::from_secs(4);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Sender {
    pub process: usize,
    /// This is the nested engine of an isolated member.
    pub is_isolated: bool,
}

/// The deliveries that one sender has in flight.
pub struct Held {
    pub attempted: Vec<EventKey>,
    pub unrecorded: Vec<EventKey>,
}

impl Held {
    pub fn all(&self) -> Vec<EventKey> {
        [&self.attempted[..], &self.unrecorded].concat()
    }
}

/// What can justify a repeated notification.
#[derive(Clone, Default)]
pub struct Faults {
    /// The senders that had an event in flight when they failed.
    interrupted: BTreeMap<EventKey, BTreeSet<Sender>>,
    /// The processes that crashed, by alert ID. The survivors cannot tell which of the events that are pending at their takeover
    /// were in flight.
    crashes_while_pending: BTreeMap<String, BTreeSet<usize>>,
    pub isolations: usize,
    pub rejoins: usize,
}

/// A moment at which a sender is observed.
#[derive(Clone, Copy)]
pub struct Observation {
    pub at: Instant,
    /// The last entry of the control log that its process has applied.
    pub applied: u64,
}

/// The processes that were delivering when another one crashed, each with the last entry that it had applied.
pub type Survivors = BTreeMap<usize, u64>;

#[derive(Default)]
pub struct InFlight {
    /// When each sender with quorum last had an event in flight.
    last_held: BTreeMap<EventKey, BTreeMap<Sender, Observation>>,
    /// By the process that crashed.
    survivors: BTreeMap<usize, Survivors>,
    faults: Faults,
}

impl InFlight {
    pub fn observe(&mut self, sender: Sender, events: Vec<EventKey>, now: Observation) {
        let is_recent = |held: &Observation| now.at - held.at <= OVERLAP_MAX;
        if sender.is_isolated {
            let former = Sender { is_isolated: false, ..sender };
            let held =
                self.last_held.iter().filter(|(_, senders)| senders.get(&former).is_some_and(is_recent));
            let held = held.map(|(event, _)| event.clone()).collect();
            return self.interrupt(former, held);
        }

        // What a process had recorded before its crash may be repeated only by a former owner that had yet to learn of it.
        let overlaps = |other: &Sender, held: &Observation| match self.survivors.get(&other.process) {
            Some(survivors) => survivors.get(&sender.process).is_some_and(|applied| *applied <= held.applied),
            None => *other != sender,
        };

        for event in events {
            let senders = self.last_held.entry(event.clone()).or_default();
            let has_taken_over = senders.insert(sender, now).is_none();
            if has_taken_over {
                let former = senders.iter().filter(|(other, held)| is_recent(held) && overlaps(other, held));
                self.faults.interrupted.entry(event).or_default().extend(former.map(|(other, _)| *other));
            }
        }
    }

    pub fn interrupt(&mut self, sender: Sender, events: Vec<EventKey>) {
        for event in events {
            self.faults.interrupted.entry(event).or_default().insert(sender);
        }
    }

    pub fn note_crash(&mut self, process: usize, pending: Vec<EventKey>, survivors: Survivors) {
        self.survivors.insert(process, survivors);
        self.note_pending(process, pending);
    }

    pub fn note_pending(&mut self, crashed: usize, pending: Vec<EventKey>) {
        for (id, ..) in pending {
            self.faults.crashes_while_pending.entry(id).or_default().insert(crashed);
        }
    }

    pub fn faults(&self) -> Faults {
        Faults {
            isolations: Path::Isolated.times(),
            rejoins: Path::Backfilled.times(),
            ..self.faults.clone()
        }
    }
}

impl Faults {
    /// Checks the number of copies of a notification. `earlier` has the previous ones of its alert.
    pub fn check(&self, arrival: &Arrival, earlier: &[&Arrival], verdict: &mut Verdict) {
        let copies: Vec<_> =
            earlier.iter().filter(|other| other.idempotency_key == arrival.idempotency_key).collect();
        if copies.is_empty() {
            return self.check_corrections(arrival, earlier, verdict);
        }

        let repeats = copies.iter().filter(|copy| copy.is_provisional() == arrival.is_provisional()).count();
        let allowed = self.repeats_allowed(arrival);
        if repeats > allowed {
            verdict
                .wrong
                .push(format!("{:?} was repeated {repeats} times; faults explain {allowed}", arrival.key));
        }
    }

    /// Counts the repeats of the cluster and those of isolated members separately.
    fn repeats_allowed(&self, arrival: &Arrival) -> usize {
        if arrival.is_provisional() {
            // A restart without quorum counts as another isolation.
            return self.isolations.saturating_sub(1);
        }
        self.interrupted.get(&arrival.key).into_iter().flatten().filter(|sender| !sender.is_isolated).count()
    }

    fn check_corrections(&self, arrival: &Arrival, earlier: &[&Arrival], verdict: &mut Verdict) {
        if !arrival.is_correction() {
            return;
        }

        let id = arrival.id();
        let of_alert = self.interrupted.iter().filter(|((alert_id, ..), _)| alert_id == id);
        let late: usize = of_alert.map(|(_, senders)| senders.len()).sum();
        let allowed = self.rejoins + late + self.crashes_while_pending.get(id).map_or(0, BTreeSet::len);

        let corrections = earlier.iter().filter(|other| other.is_correction());
        let count = BTreeSet::from_iter(corrections.map(|other| &other.idempotency_key)).len() + 1;
        if count > allowed {
            verdict.wrong.push(format!("{id} got {count} corrections; faults explain {allowed}"));
        }
    }
}

mod tests {
    use super::*;
    use serde_json::json;

    const FIRST: Sender = Sender { process: 0, is_isolated: false };
    const SECOND: Sender = Sender { process: 1, is_isolated: false };

    fn arrival(key: &str, time: &str, provisional: bool) -> Arrival {
        Arrival::new(
            key,
            &json!({"id": "a", "time": time, "level": "OK", "provisional": provisional}).to_string(),
        )
    }

    /// The number of arrivals before the first one that is refused.
    fn accepted(faults: &Faults, arrivals: &[&Arrival]) -> usize {
        let is_accepted = |position: &usize| {
            let mut verdict = Verdict::default();
            faults.check(arrivals[*position], &arrivals[..*position], &mut verdict);
            verdict.wrong.is_empty()
        };
        (0..arrivals.len()).take_while(is_accepted).count()
    }

    #[test]
    fn a_crash_allows_one_repeat_of_what_was_in_flight_and_of_nothing_else() {
        let recorded = arrival("a-OK-1", "1", false);
        let interrupted = arrival("a-OK-2", "2", false);
        let mut in_flight = InFlight::default();
        let both = vec![recorded.key.clone(), interrupted.key.clone()];
        in_flight.observe(FIRST, both.clone(), Observation { at: recorded.at, applied: 1 });
        in_flight.interrupt(FIRST, vec![interrupted.key.clone()]);
        in_flight.note_crash(FIRST.process, Vec::new(), [(SECOND.process, 2)].into());
        in_flight.observe(SECOND, both, Observation { at: recorded.at, applied: 3 });

        assert_eq!(accepted(&in_flight.faults, &[&interrupted; 3]), 2);
        assert_eq!(accepted(&in_flight.faults, &[&recorded; 3]), 1);
    }

    #[test]
    fn only_another_member_may_repeat_an_event_and_only_while_both_act_as_owners() {
        let event = arrival("a-OK-1", "1", false);
        let copies = |sender, after| {
            let mut in_flight = InFlight::default();
            in_flight.observe(FIRST, vec![event.key.clone()], Observation { at: event.at, applied: 1 });
            in_flight.observe(
                sender,
                vec![event.key.clone()],
                Observation { at: event.at + after, applied: 1 },
            );
            accepted(&in_flight.faults, &[&event; 3])
        };
        assert_eq!(copies(SECOND, OVERLAP_MAX), 2);
        assert_eq!(copies(SECOND, OVERLAP_MAX + Duration::from_millis(1)), 1);
        assert_eq!(copies(FIRST, Duration::ZERO), 1);
    }

    #[test]
    fn a_former_owner_that_is_behind_may_repeat_an_event_although_its_successor_has_crashed() {
        let event = arrival("a-OK-1", "1", false);
        let copies = |survivors: Survivors, after: Duration| {
            let mut in_flight = InFlight::default();
            in_flight.observe(SECOND, vec![event.key.clone()], Observation { at: event.at, applied: 5 });
            in_flight.note_crash(SECOND.process, Vec::new(), survivors);
            in_flight.observe(
                FIRST,
                vec![event.key.clone()],
                Observation { at: event.at + after, applied: 4 },
            );
            accepted(&in_flight.faults, &[&event; 3])
        };

        let behind = Survivors::from([(FIRST.process, 3)]);
        assert_eq!(copies(behind.clone(), OVERLAP_MAX), 2);
        assert_eq!(copies(behind, OVERLAP_MAX + Duration::from_millis(1)), 1);
        // A process that starts or resumes after the crash must catch up first.
        assert_eq!(copies(Survivors::new(), Duration::ZERO), 1);
    }

    #[test]
    fn an_isolation_allows_one_duplicate_and_one_correction() {
        let faults = Faults { isolations: 1, rejoins: 1, ..Faults::default() };
        let event = arrival("a-OK-1", "1", false);
        let provisional = arrival("a-OK-1", "1", true);
        let correction = arrival("a-OK-1-7", "1", false);
        for surplus in [&event, &provisional, &correction, &arrival("a-OK-1-8", "1", false)] {
            assert_eq!(accepted(&faults, &[&event, &provisional, &correction, surplus]), 3);
        }
    }
}
