//! Keeps queries and written samples on the store's time if this member's clock is wrong. A query of the future finds no recent
//! samples, and one of the past reports problems that have ended.

use super::response;
use super::routes::{Endpoint, Request, Routes};
use model::Time;
use parking_lot::Mutex;
use pipeline::rule_state::evaluation::{Culprit, Fault};
use shard::clock::{Setting, WallClock};
use std::sync::Arc;

/// Clocks that differ by less than this agree. The header `Date` has only whole seconds. In nanoseconds.
const TOLERANCE: u64 = 3_000_000_000;

/// The last comparison with the store's clock.
#[derive(Default)]
pub(super) struct StoreClock(Mutex<Option<Comparison>>);

#[derive(Clone, Copy)]
struct Comparison {
    own: Setting,
    /// The nanoseconds by which this member's clock is ahead.
    lead: i64,
    /// The store's time at the last change of the lead.
    changed_at: Time,
}

impl StoreClock {
    /// The nanoseconds by which a slot's time is ahead of the store's clock. The store is asked at the start, after a step, and
    /// while the clocks differ.
    pub async fn lead_of(&self, slot: Time, clock: &WallClock, routes: &Arc<Routes>) -> Result<i64, Fault> {
        if clock.is_fast_forwarded() {
            return Ok(0);
        }

        let reading = clock.read();
        let own = reading.setting_of(reading.now);
        let last = *self.0.lock();
        let Some(last) = last else { return Ok(self.first_lead(slot, own, clock, routes).await) };

        let has_stepped = own.is_step_from(last.own);
        if last.lead == 0 && !has_stepped {
            return Ok(last.lead_of(slot));
        }

        match self.compare(last, own, clock, routes).await {
            Ok(next) => Ok(next.lead_of(slot)),
            // Samples that are written for the future would block their series.
            Err(fault) if has_stepped => Err(fault),
            Err(_) => Ok(last.lead_of(slot)),
        }
    }

    /// At the start, the clock counts as wrong only if both the header `Date` and the time of a result say so. A proxy may have
    /// set the header, and a store may give the wrong unit to that time.
    async fn first_lead(&self, slot: Time, own: Setting, clock: &WallClock, routes: &Arc<Routes>) -> i64 {
        let Some(reply) = routes.probe_any().await else { return 0 };

        let agreement = Comparison { own, lead: 0, changed_at: Time::MIN };
        if reply.date.is_some_and(|date| date.abs_diff(clock.now()) < TOLERANCE) {
            *self.0.lock() = Some(agreement);
            return 0;
        }
        self.compare(agreement, own, clock, routes).await.map_or(0, |next| next.lead_of(slot))
    }

    async fn compare(
        &self,
        last: Comparison,
        own: Setting,
        clock: &WallClock,
        routes: &Arc<Routes>,
    ) -> Result<Comparison, Fault> {
        let sent_at = clock.now();
        let store_time = time_of_store(routes).await?.unwrap_or(sent_at.saturating_sub(last.lead));

        // The store has read its clock at some moment of the request.
        let own_time = store_time.max(sent_at).min(clock.now());
        let next = last.next(own, own_time, store_time);
        if next.lead != last.lead {
            let seconds_ahead = next.lead / 1_000_000_000;
            tracing::warn!(
                seconds_ahead,
                "the clock differs from the store's by a new amount; rules follow the store's"
            );
        }

        *self.0.lock() = Some(next);
        Ok(next)
    }
}

/// The store's present, at which it evaluates a query that names no time. `None` if it has no result for that query.
async fn time_of_store(routes: &Arc<Routes>) -> Result<Option<Time>, Fault> {
    let request = Request { endpoint: Endpoint::Query, body: "query=vector%281%29".into() };
    let query = routes.query(&request, |reply| response::time(reply.status, &reply.body));
    match routes.in_time(query).await {
        Err(fault) if fault.culprit == Culprit::Rule => Ok(None),
        result => result,
    }
}

impl Comparison {
    fn next(self, own: Setting, now: Time, store_time: Time) -> Comparison {
        let measured = now.saturating_sub(store_time);

        // The size of a step is known more exactly than the store's time.
        let step = if own.is_step_from(self.own) { own.0.saturating_sub(self.own.0) } else { 0 };
        let expected = [0, self.lead.saturating_add(step)];
        let lead = expected.into_iter().find(|lead| lead.abs_diff(measured) < TOLERANCE).unwrap_or(measured);

        // The store's clock may have been set back too.
        let present = now.saturating_sub(lead);
        let changed_at = if lead == self.lead { self.changed_at.min(present) } else { present };
        Comparison { own, lead, changed_at }
    }

    /// A step forward makes a slot due that is up to an interval old. It must not be evaluated before the previous one.
    fn lead_of(self, slot: Time) -> i64 {
        self.lead.min(slot.saturating_sub(self.changed_at))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::units::SECOND;

    fn with_lead(seconds: i64) -> Comparison {
        Comparison { own: Setting(0), lead: seconds * SECOND, changed_at: Time::MIN }
    }

    #[test]
    fn the_store_decides_whether_a_step_was_a_correction() {
        for (earlier_lead, step, measured, expected) in [
            (0, 120, 121, 120),
            (0, -60, -59, -60),
            (0, 120, 1, 0),
            (120, -120, 1, 0),
            (120, 0, 121, 120),
            // The clock is being slewed back.
            (120, 0, 110, 110),
        ] {
            let next = with_lead(earlier_lead).next(Setting(step * SECOND), measured * SECOND, 0);
            assert_eq!(next.lead, expected * SECOND);
        }
    }

    #[test]
    fn a_slot_that_a_step_has_skipped_is_evaluated_for_the_present() {
        let stepped = with_lead(0).next(Setting(50 * SECOND), 111 * SECOND, 61 * SECOND);
        let store_times = [90, 120].map(|slot| slot - stepped.lead_of(slot * SECOND) / SECOND);
        assert_eq!(store_times, [61, 70]);
    }
}
