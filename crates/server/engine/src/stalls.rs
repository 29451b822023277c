//! Detects stalls of this member: a pause of the process, or a long wait until it can accept writes again. The clients of the
//! writes that waited meanwhile have retried on other members, so applying those writes would bring back old values.

use parking_lot::Mutex;
use std::time::{Duration, Instant};

/// The time without any progress that counts as a stall: Telegraf's default timeout. A busy process still makes progress.
const STALL_MIN: Duration = Duration::from_secs(5);

/// The time that a process needs after a stall to notice it, and to begin reading its sockets.
const WAKE_UP_TIME: Duration = Duration::from_secs(1);

/// When a request reached this machine, which can be long before the process reads it.
#[derive(Clone, Copy, Debug)]
pub struct Arrival {
    /// When the process read the request's headers.
    pub read: Instant,
    /// When the kernel had last received data on the connection, as of `read`.
    pub received: Instant,
    /// The earliest time at which the client can have sent it. For a large body, that is when the connection was opened or
    /// its previous response was sent.
    pub earliest: Instant,
    /// The client had already closed its side of the connection.
    pub is_closed: bool,
}

#[derive(Default)]
pub(crate) struct Stalls(Mutex<State>);

#[derive(Default)]
struct State {
    last_progress: Option<Instant>,
    last_stall_end: Option<Instant>,
    first_ready: Option<Instant>,
}

impl Stalls {
    /// Returns the end of the last stall.
    pub fn note_progress(&self, now: Instant) -> Option<Instant> {
        let mut state = self.0.lock();
        let last_progress = state.last_progress.unwrap_or(now);
        if now.saturating_duration_since(last_progress) >= STALL_MIN {
            state.last_stall_end = Some(now);
        }

        state.last_progress = Some(now.max(last_progress));
        state.last_stall_end
    }

    /// Records a wait until the cluster accepts writes through this member. The wait at its start is no stall.
    pub fn note_ready(&self, waiting_since: Instant, now: Instant) {
        let mut state = self.0.lock();
        let was_ready = *state.first_ready.get_or_insert(now) <= waiting_since;
        if was_ready && now.saturating_duration_since(waiting_since) >= STALL_MIN {
            state.last_stall_end = Some(now);
        }
    }

    /// Whether a request has waited during a stall for so long that its client may have timed out.
    pub fn has_delayed(&self, arrival: Arrival, now: Instant) -> bool {
        // After a stall, a request may run before any timer does.
        let Some(stall_end) = self.note_progress(now) else { return false };

        // The rest of a body that has filled the socket's buffer arrives only after the stall, and looks recent.
        let is_waking_up = arrival.read < stall_end + WAKE_UP_TIME;
        let sent = if is_waking_up { arrival.earliest } else { arrival.received };
        sent + STALL_MIN < stall_end + WAKE_UP_TIME
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_requests_that_waited_during_a_stall_are_delayed() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let stalls = Stalls::default();

        // The process is slow until second 12, and then stalls until second 32.
        for (what, earliest, received, read, now, expected) in [
            ("the first request", 0, 0, 0, 0, false),
            ("overload", 0, 0, 4, 4, false),
            ("longer overload", 0, 0, 8, 8, false),
            ("a slow request", 0, 0, 0, 12, false),
            ("in the accept queue", 15, 15, 32, 32, true),
            ("in progress", 12, 12, 12, 32, true),
            ("a full socket buffer", 15, 32, 32, 32, true),
            ("sent just before the end", 30, 30, 32, 32, false),
            ("a new connection", 32, 32, 32, 32, false),
            ("read late", 15, 15, 35, 35, true),
            ("a new request on an old connection", 10, 35, 35, 35, false),
        ] {
            let arrival =
                Arrival { earliest: at(earliest), received: at(received), read: at(read), is_closed: false };
            assert_eq!(stalls.has_delayed(arrival, at(now)), expected, "{what}");
        }
    }

    #[test]
    fn a_long_wait_for_the_cluster_is_a_stall_except_at_the_start() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let stalls = Stalls::default();

        for (what, arrived, ready, expected) in [
            ("the start", 0, 8, false),
            ("another write at the start", 1, 8, false),
            ("an election", 10, 12, false),
            ("a backfill", 14, 24, true),
            ("the end of the backfill", 23, 24, false),
        ] {
            for second in arrived..=ready {
                stalls.note_progress(at(second));
            }
            stalls.note_ready(at(arrived), at(ready));

            let sent = at(arrived);
            let arrival = Arrival { earliest: sent, received: sent, read: sent, is_closed: false };
            assert_eq!(stalls.has_delayed(arrival, at(ready)), expected, "{what}");
        }
    }
}
