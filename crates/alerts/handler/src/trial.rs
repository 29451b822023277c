//! The gate that every side effect passes before it leaves the server. During a trial it is closed, and records them instead.

use model::Time;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

/// Recorded effects of each kind. Older ones are only counted.
pub const RECORDED_MAX: usize = 1000;

const TEXT_BYTES_MAX: usize = 300;

/// The error of a request whose only purpose is its side effect.
pub const REFUSAL: &str = "nothing is sent during the trial; see kapacitorctl trial show";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SideEffectKind {
    Notification,
    Post,
    Write,
    Query,
    Scaling,
    FluxRun,
    Heartbeat,
}

impl SideEffectKind {
    pub fn name(self) -> &'static str {
        match self {
            SideEffectKind::Notification => "notification",
            SideEffectKind::Post => "post",
            SideEffectKind::Write => "write",
            SideEffectKind::Query => "query",
            SideEffectKind::Scaling => "scaling",
            SideEffectKind::FluxRun => "flux-run",
            SideEffectKind::Heartbeat => "heartbeat",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Effect {
    pub time: Time,
    /// A task and its node, or a topic and its handler.
    pub source: String,
    /// Must not contain secrets, such as a URL.
    pub what: String,
}

/// The withheld effects of one kind.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct WithheldEffects {
    pub count: u64,
    /// The oldest first.
    pub latest: VecDeque<Effect>,
}

#[derive(Debug, Default)]
pub struct Gate {
    is_closed: AtomicBool,
    withheld: Mutex<BTreeMap<SideEffectKind, WithheldEffects>>,
}

impl Gate {
    pub fn set_closed(&self, is_closed: bool) {
        self.is_closed.store(is_closed, SeqCst);
    }

    pub fn is_closed(&self) -> bool {
        self.is_closed.load(SeqCst)
    }

    /// Returns true if the effect must not take place. `describe` returns its [`Effect::source`] and [`Effect::what`].
    pub fn withholds(&self, kind: SideEffectKind, describe: impl FnOnce() -> (String, String)) -> bool {
        if !self.is_closed() {
            return false;
        }

        let (source, what) = describe();
        let [source, what] = [source, what].map(|text| alert_types::clip(&text, TEXT_BYTES_MAX).to_owned());
        let mut all = self.withheld.lock();
        let withheld = all.entry(kind).or_default();
        withheld.count += 1;

        if withheld.latest.len() == RECORDED_MAX {
            withheld.latest.pop_front();
        }

        withheld.latest.push_back(Effect { time: crate::clock::wall_clock(), source, what });
        true
    }

    pub(crate) fn withholds_delivery(&self, delivery: &alert_types::Delivery) -> bool {
        self.withholds(SideEffectKind::Notification, || {
            let state = &delivery.event.state;
            let what = format!("{} {}: {}", state.level.name(), state.id, state.message);
            (format!("{}/{}", delivery.topic, delivery.handler.id), what)
        })
    }

    pub(crate) fn require_open(&self) -> Result<(), String> {
        if self.is_closed() { Err(REFUSAL.to_owned()) } else { Ok(()) }
    }

    /// The effects that were withheld since this process started.
    pub fn withheld(&self) -> BTreeMap<SideEffectKind, WithheldEffects> {
        self.withheld.lock().clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_of_one_kind_is_bounded_and_keeps_the_others() {
        let gate = Gate::default();
        let offer = |kind, number: usize| gate.withholds(kind, || ("t".to_owned(), number.to_string()));
        assert!(!offer(SideEffectKind::Post, 0));
        gate.set_closed(true);
        assert!(
            offer(SideEffectKind::Post, 1)
                && (0..RECORDED_MAX + 5).all(|number| offer(SideEffectKind::Write, number))
        );
        let summary = |withheld: &WithheldEffects| {
            (withheld.count, withheld.latest.len(), withheld.latest[0].what.clone())
        };
        let found: Vec<_> = gate.withheld().values().map(summary).collect();
        assert_eq!(found, [(1, 1, "1".to_owned()), (RECORDED_MAX as u64 + 5, RECORDED_MAX, "5".to_owned())]);
    }
}
