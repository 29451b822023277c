//! Rate limits of receivers. All lanes that send to one URL or key share a [`Destination`], so a `Retry-After` pauses
//! them all. For a while after the pause they take turns, so that a limit that still holds costs one request.

use crate::{DeliveryError, FailureCause};
use limits::Backoff;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};
use tokio::sync::OwnedMutexGuard;

/// How long lanes take turns after a pause.
const PROBATION: Duration = Duration::from_secs(30);

/// A receiver's `Retry-After`.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Pause {
    destination: u64,
    duration: Duration,
}

/// Cheap to clone. Keys are hashed because they contain secrets.
#[derive(Clone, Debug, Default)]
pub struct Destinations(Arc<Mutex<HashMap<u64, Arc<Destination>>>>);

impl Destinations {
    /// The destination that `key` identifies. A `serial` one never gets concurrent requests.
    pub(crate) fn get(&self, key: &[&str], serial: bool) -> Arc<Destination> {
        let destination = self.entry(xxhash_rust::xxh3::xxh3_64(key.join("\0").as_bytes()));
        destination.serial.fetch_or(serial, Relaxed);
        destination
    }

    /// Applies a pause that a receiver has asked another member for.
    pub(crate) fn pause(&self, Pause { destination, duration }: Pause) {
        let destination = self.entry(destination);
        let mut limit = destination.limit.lock();
        limit.paused_until = limit.paused_until.max(Some(Instant::now() + duration));
    }

    pub(crate) fn pauses(&self) -> Vec<Pause> {
        let now = Instant::now();
        let pause = |destination: &Arc<Destination>| {
            Some(Pause { destination: destination.key, duration: destination.paused_until(now)? - now })
        };
        self.0.lock().values().filter_map(pause).collect()
    }

    fn entry(&self, key: u64) -> Arc<Destination> {
        let mut known = self.0.lock();
        if known.len() == known.capacity() {
            let now = Instant::now();
            known.retain(|_, destination| Arc::strong_count(destination) > 1 || destination.is_limited(now));
        }
        known.entry(key).or_insert_with(|| Arc::new(Destination { key, ..Destination::default() })).clone()
    }
}

#[derive(Debug, Default)]
pub struct Destination {
    key: u64,
    serial: AtomicBool,
    /// Granted in order of arrival, so a long backlog does not starve other lanes.
    turn: Arc<tokio::sync::Mutex<()>>,
    limit: Mutex<Limit>,
}

#[derive(Debug, Default)]
struct Limit {
    paused_until: Option<Instant>,
    /// Pauses since the last success.
    pauses: u32,
}

/// The right to send one request to a destination.
pub(crate) struct Turn {
    destination: Arc<Destination>,
    _guard: OwnedMutexGuard<()>,
}

impl Destination {
    /// The end of the current pause.
    pub(crate) fn paused_until(&self, now: Instant) -> Option<Instant> {
        self.limit.lock().paused_until.filter(|until| *until > now)
    }

    /// Whether it is paused, or was recently.
    pub(crate) fn is_limited(&self, now: Instant) -> bool {
        self.limit.lock().paused_until.is_some_and(|until| until + PROBATION > now)
    }

    /// Whether a lane may send now.
    pub(crate) fn admits(&self, turn: Option<&Turn>, now: Instant) -> bool {
        match turn.filter(|turn| std::ptr::eq(&*turn.destination, self)) {
            Some(_) => self.paused_until(now).is_none(),
            None => !self.serial.load(Relaxed) && !self.is_limited(now),
        }
    }

    /// Waits for the lanes that asked earlier, and for the end of the pause.
    pub(crate) async fn turn(self: Arc<Self>) -> Turn {
        let guard = self.turn.clone().lock_owned().await;
        while let Some(until) = self.paused_until(Instant::now()) {
            crate::clock::sleep_until(until).await;
        }
        Turn { destination: self, _guard: guard }
    }

    /// Starts a pause if the result of an attempt asks for one. Returns it if the receiver has named its duration.
    pub(crate) fn record(
        &self,
        result: &Result<(), DeliveryError>,
        backoff: RangeInclusive<Duration>,
    ) -> Option<Pause> {
        let mut limit = self.limit.lock();
        let now = Instant::now();
        let Err(error) = result else {
            limit.pauses = 0;
            return None;
        };

        if error.cause != FailureCause::RateLimit && error.retry_after.is_none() {
            return None;
        }

        // Concurrent requests that hit the same limit count once.
        if limit.paused_until.is_none_or(|until| until <= now) {
            limit.pauses = limit.pauses.saturating_add(1);
        }

        let pause = match error.retry_after {
            Some(requested) => requested.max(*backoff.start()),
            None => Backoff::new(*backoff.start(), *backoff.end()).jittered(limit.pauses, 0),
        };
        limit.paused_until = limit.paused_until.max(Some(now + pause));
        error.retry_after.map(|duration| Pause { destination: self.key, duration })
    }
}
