//! What members were seen to hold once they had stopped notifying to rejoin. The oracle's excuses need it as evidence.

use super::oracle::EventKey;
use super::points::SINK_HANDLER;
use alerting::view::Writers;
use catalog::rejoin::Report;
use engine::Engine;
use model::{Level, Time};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Default)]
pub struct Rejoins {
    /// The events that were still queued, each with its members.
    queued: BTreeMap<EventKey, BTreeSet<u64>>,
    /// The deliveries to the sink that members had to merge into the cluster's log.
    pub merged: BTreeSet<EventKey>,
    /// A member has backfilled its points as a share.
    pub has_share: bool,
}

pub fn event_key(id: &str, time: Time, level: Level) -> EventKey {
    let time = jiff::Timestamp::from_nanosecond(time.into()).expect("a time");
    (id.to_owned(), time.to_string(), level.to_string())
}

impl Rejoins {
    pub fn of(engine: &Engine) -> Rejoins {
        let mut seen = Rejoins::default();
        let Some(rejoining) =
            engine.isolated_engine().filter(|isolated| !isolated.host.replicated.is_delivering())
        else {
            return seen;
        };

        let catalog = rejoining.catalog();
        seen.has_share = catalog.alerting().writers_throughout() == Writers::Shared;
        for delivery in catalog.deliveries() {
            let state = &delivery.event.state;
            seen.queued
                .insert(event_key(&state.id, state.time, state.level), [engine.host.replicated.me].into());
        }

        for report in catalog.alerting().reports_after(0) {
            let Report::Alert { alert, entries, .. } = report else { continue };
            let receivers = catalog.alerting().log.receivers();
            let of_sink =
                entries.iter().filter(|(key, _)| *receivers[&key.receiver].handler == *SINK_HANDLER);
            let sent = of_sink.filter_map(|(_, entry)| entry.sent);
            seen.merged.extend(sent.map(|sent| event_key(&alert.state.id, sent.time, sent.level)));
        }
        seen
    }

    pub fn include(&mut self, other: Rejoins) {
        for (event, members) in other.queued {
            self.queued.entry(event).or_default().extend(members);
        }
        self.merged.extend(other.merged);
        self.has_share |= other.has_share;
    }

    /// The queued events that the cluster never accepted, because it had a later one from another member. A later event in the
    /// same member's queue does not count: a backfill must keep their order.
    pub fn overtaken(&self, accepted: &BTreeSet<EventKey>) -> BTreeSet<EventKey> {
        let is_overtaken = |(event, members): &(&EventKey, &BTreeSet<u64>)| {
            let next =
                accepted.range(*event..).next().filter(|(id, time, _)| *id == event.0 && *time > event.1);
            next.is_some_and(|next| self.queued.get(next).is_none_or(|others| !others.is_subset(members)))
        };
        self.queued.iter().filter(is_overtaken).map(|(event, _)| event.clone()).collect()
    }
}

#[test]
fn only_a_later_event_of_another_member_overtakes() {
    let firing = event_key("a", 0, Level::Critical);
    let recovery = event_key("a", 1_000_000_000, Level::Ok);
    let is_overtaken = |recovered_in: u64, accepted: &[&EventKey]| {
        let queued = [(firing.clone(), [1].into()), (recovery.clone(), [recovered_in].into())];
        let rejoins = Rejoins { queued: queued.into(), ..Rejoins::default() };
        rejoins.overtaken(&accepted.iter().copied().cloned().collect()).contains(&firing)
    };
    assert!(is_overtaken(2, &[&recovery]));
    assert!(!is_overtaken(1, &[&recovery]));
    assert!(!is_overtaken(2, &[&firing, &recovery]));
    assert!(!is_overtaken(2, &[]));
}
