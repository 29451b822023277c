//! Decides which events enter a handler's queue.
//!
//! Kapacitor's contract is that a handler gets every event that it matches, in order. Where a hold prevents that, the log
//! records the level that the receiver is left with, and `plan` catches up.

use super::Verdict;
use crate::log::{GroupKey, KnownLevel};
use crate::record::Origin;
use crate::{Alert, Facts, Hold};
use alert_types::aggregate::via;
use alert_types::{Handler, NO_SHARD};
use model::{Event, Level, Name, Time};

/// An event in one topic, which does not have its state yet.
pub(super) struct Step<'a> {
    pub topic: &'a Name,
    pub id: &'a Name,
    pub event: &'a Event,
    /// The level of the ID in the topic before this event.
    pub before: Level,
    pub hold: Option<Hold>,
    /// Something holds back the state before, so no planned notification of it is in flight.
    pub was_held: bool,
    /// The alert was imported during a silence that still holds. Until it ends, another server notifies the receivers.
    pub is_foreign: bool,
}

/// An event that is offered to one handler.
struct Offer<'a> {
    handler: &'a Handler,
    /// The handler's log entry for the alert.
    key: GroupKey,
    step: &'a Step<'a>,
    alert: &'a Alert,
}

/// A receiver's knowledge of an alert before an event.
struct ReceiverView {
    /// The alert's level according to the log and the queue.
    logged: Level,
    /// The level that it is assumed to have, counting a planned notification that may be in flight.
    assumed: Level,
    /// The previous level that its match expression sees.
    matched: Level,
    /// Whether a rejoin affects the event, so that the receiver may have its level from an isolated member.
    is_merging: bool,
}

/// The verdict of a handler's match expression, unless the handler wants the event.
pub(super) fn refusal(handler: &Handler, event: &Event, previous_level: Level, now: Time) -> Option<Verdict> {
    match handler.matches(event, previous_level, now) {
        Ok(true) => None,
        Ok(false) => Some(Verdict::NoMatch),
        Err(error) => Some(Verdict::MatchFailed(error)),
    }
}

impl Facts {
    /// Decides whether an event enters a handler's queue, and returns its previous level if so. A check that stops the
    /// event also records in the log what that means for the receiver.
    pub(super) fn admit(
        &mut self,
        handler: &Handler,
        step: &Step<'_>,
        alert: &Alert,
    ) -> Result<Level, Verdict> {
        let key = self.log.key(step.topic, &handler.spec.id, step.id).ok_or(Verdict::NoMatch)?;
        let offer = Offer { handler, key, step, alert };
        if step.is_foreign {
            self.fall_behind(&offer.key, Level::Ok);
        }

        self.check_backfill(&offer)?;
        self.check_silent_recovery(&offer)?;

        let receiver = self.receiver_view(&offer);
        self.check_hold(&offer, &receiver)?;
        self.check_match(&offer, &receiver)?;
        check_duplicate(&offer, &receiver)?;
        check_cycle(&offer)?;

        Ok(receiver.assumed)
    }

    /// Stops an event that an isolated member has already dealt with. `plan` corrects the receiver after the rejoin.
    fn check_backfill(&mut self, offer: &Offer<'_>) -> Result<(), Verdict> {
        let Some(verdict) = self.backfill_verdict(&offer.key, offer.step, offer.alert) else { return Ok(()) };

        self.fall_behind(&offer.key, offer.step.before);
        self.rejoins.mark(offer.step.topic, offer.step.id);
        Err(verdict)
    }

    /// Stops the recovery of a rule that sends none. The receiver needs no catch-up either.
    fn check_silent_recovery(&mut self, offer: &Offer<'_>) -> Result<(), Verdict> {
        if offer.alert.origin == Origin::Silent {
            self.settle(&offer.key);
            return Err(Verdict::NoMatch);
        }
        Ok(())
    }

    fn receiver_view(&self, offer: &Offer<'_>) -> ReceiverView {
        let Offer { key, step, .. } = offer;
        let level = offer.alert.level();
        let logged = self.expected_level(key, level).unwrap_or(step.before);

        // During a hold or a merge, the topic's level says nothing about what the receiver has.
        let may_be_backfilled = self.rejoins.is_active() && step.event.identity.shard != NO_SHARD;
        let is_merging = may_be_backfilled || self.rejoins.get(step.topic, step.id).is_some();
        if step.was_held || is_merging {
            return ReceiverView { logged, assumed: logged, matched: logged, is_merging };
        }

        // A catch-up to the topic's level may be in flight. If this event were taken for a duplicate, the receiver would keep
        // that outdated level.
        let is_unknown = step.before != level && matches!(self.log.get(key).has, KnownLevel::Unknown(_));
        let may_be_catching_up = (logged == level || is_unknown) && !self.has_queued(key);
        let assumed = if may_be_catching_up { step.before } else { logged };
        ReceiverView { logged, assumed, matched: step.before, is_merging }
    }

    /// Stops a held event, unless it resolves an incident that the receiver has. An unheld one resets the count of silenced events.
    fn check_hold(&mut self, offer: &Offer<'_>, receiver: &ReceiverView) -> Result<(), Verdict> {
        let Some(hold) = &offer.step.hold else {
            if self.log.get(&offer.key).silenced > 0 {
                self.log.edit(&offer.key, |entry| entry.silenced = 0);
            }
            return Ok(());
        };

        let is_recovery = !offer.alert.is_firing() && receiver.assumed != Level::Ok;
        if is_recovery {
            return Ok(());
        }
        Err(self.withhold(&offer.key, offer.handler, offer.step, hold))
    }

    /// Stops an event that the handler's match expression rejects.
    fn check_match(&mut self, offer: &Offer<'_>, receiver: &ReceiverView) -> Result<(), Verdict> {
        let Some(verdict) = refusal(offer.handler, offer.step.event, receiver.matched, self.clock) else {
            return Ok(());
        };

        // The handler does not want the new level, so `plan` must not catch it up to that level.
        let level = offer.alert.level();
        if offer.step.before != level && receiver.logged != level {
            self.settle(&offer.key);
        }
        Err(verdict)
    }

    /// Why an event that backfilled points produce is not sent: the isolated member has sent it, or withheld it for a silence
    /// that may have expired by now, or for an acknowledgement that is not merged yet.
    fn backfill_verdict(&self, key: &GroupKey, step: &Step<'_>, alert: &Alert) -> Option<Verdict> {
        if !self.rejoins.is_active() {
            return None;
        }
        if self.log.get(key).sent.is_some_and(|sent| sent.time >= alert.state.time) {
            return Some(Verdict::Superseded);
        }

        let was_silenced = self.covering_silence(step.topic, alert, alert.state.time).is_some();
        let was_acknowledged = self.rejoins.get(step.topic, step.id).is_some_and(|merged| {
            merged.acknowledged == Some(alert.level()) && merged.reported >= Some(alert.state.time)
        });
        ((was_silenced || was_acknowledged) && alert.is_firing() && step.hold.is_none())
            .then_some(Verdict::Suppressed)
    }

    fn withhold(&mut self, key: &GroupKey, handler: &Handler, step: &Step<'_>, hold: &Hold) -> Verdict {
        if step.before != step.event.state.level {
            self.fall_behind(key, step.before);
        }
        refusal(handler, step.event, step.before, self.clock)
            .unwrap_or_else(|| self.count_held(key, step, hold))
    }

    pub(super) fn count_held(&mut self, key: &GroupKey, step: &Step<'_>, hold: &Hold) -> Verdict {
        if matches!(hold, Hold::Silenced(_)) {
            self.log.edit(key, |entry| {
                entry.silenced = if step.was_held { entry.silenced.saturating_add(1) } else { 1 }
            });
        }
        if *hold == Hold::Acknowledged { Verdict::Acknowledged } else { Verdict::Suppressed }
    }
}

/// Stops a change to the level that the receiver already has. An event that repeats a level passes, as in Kapacitor.
fn check_duplicate(offer: &Offer<'_>, receiver: &ReceiverView) -> Result<(), Verdict> {
    let level = offer.alert.level();
    let changes_topic = offer.step.before != level;
    let changes_node = level == Level::Ok || offer.step.event.previous_level != level;

    // During a merge, the topic may have the level before the alert node reports the change.
    let is_change = changes_topic || (receiver.is_merging && changes_node);
    if is_change && receiver.assumed == level {
        return Err(Verdict::Suppressed);
    }
    Ok(())
}

/// Stops a summary from returning to the `aggregate` that made it.
fn check_cycle(offer: &Offer<'_>) -> Result<(), Verdict> {
    let aggregates = &offer.step.event.via;
    if !aggregates.is_empty() && aggregates.contains(&via(offer.step.topic, &offer.handler.spec.id)) {
        return Err(Verdict::Cycle);
    }
    Ok(())
}
