//! The connections to one member, and the backoff after failed dials.

use super::dial::{DialError, Dialer, OpenChannel};
use super::status::carry;
use super::{Address, MemberStats};
use crate::MemberId;
use crate::carrier::CarryError;
use crate::rpc::MESSAGE_BYTES_MAX;
use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use parking_lot::Mutex;
use proto::peer::peer_client::PeerClient;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};
use tonic::transport::Channel;
use tonic::{Code, Status};

/// Wait after the first failed dial. It doubles with each further one.
const WAIT_MIN: Duration = Duration::from_millis(50);

/// Longest wait if the machine refuses connections. A member that restarts must be found soon.
const WAIT_MAX_CHEAP: Duration = Duration::from_millis(150);

/// An older refusal says nothing about whether the member is running.
const REFUSAL_VALID_FOR: Duration = Duration::from_secs(3);

/// Longest wait otherwise.
const WAIT_MAX: Duration = Duration::from_secs(1);

/// A connection that ends sooner counts as a failed dial.
const CONNECTION_LIFETIME_MIN: Duration = Duration::from_millis(50);

#[derive(Clone, Copy, Debug)]
pub enum Lane {
    /// Calls, and streams of the control group.
    Control = 0,
    /// Streams of points and of shards' entries.
    Bulk = 1,
    Upload = 2,
}

/// See [`MemberStats`].
#[derive(Debug, Default)]
pub struct Counters {
    dials: AtomicU64,
    dials_failed: AtomicU64,
    requests: AtomicU64,
    requests_failed: AtomicU64,
    pub sent_bytes: AtomicU64,
    pub received_bytes: AtomicU64,
}

pub struct Target {
    dialer: Arc<Dialer>,
    member: Option<MemberId>,
    address: Address,
    slots: [Mutex<Slot>; 3],
    backoff: Mutex<DialFailures>,
    pub counters: Counters,
}

#[derive(Default)]
enum Slot {
    #[default]
    Empty,
    Dialing(PendingDial),
    Open(Arc<Connection>),
}

/// A dial that many requests may wait for. It continues if they are canceled.
type PendingDial = Shared<BoxFuture<'static, Result<Arc<Connection>, CarryError>>>;

pub struct Connection {
    channel: Channel,
    open: Arc<AtomicBool>,
    since: Instant,
}

impl Connection {
    pub fn client(&self) -> PeerClient<Channel> {
        PeerClient::new(self.channel.clone())
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .max_encoding_message_size(MESSAGE_BYTES_MAX)
    }

    fn is_open(&self) -> bool {
        self.open.load(Relaxed)
    }
}

enum NextStep {
    Use(Arc<Connection>),
    Await(PendingDial),
    /// It is too early to dial again after this error.
    Wait(Duration, CarryError),
}

impl Target {
    /// Without `member`, any member may be at the address.
    pub fn new(dialer: Arc<Dialer>, member: Option<MemberId>, address: Address) -> Arc<Target> {
        Arc::new(Target {
            dialer,
            member,
            address,
            slots: Default::default(),
            backoff: Mutex::default(),
            counters: Counters::default(),
        })
    }

    pub fn address(&self) -> &Address {
        &self.address
    }

    /// Forgets failed dials.
    pub fn retry_now(&self) {
        *self.backoff.lock() = DialFailures::default();
    }

    /// Returns an open connection, and dials if there is none. Soon after a failed dial it does not
    /// dial again: it returns the last error, or sleeps if `wait` is set.
    pub async fn connection(self: &Arc<Self>, lane: Lane, wait: bool) -> Result<Arc<Connection>, CarryError> {
        loop {
            match self.next(lane) {
                NextStep::Use(connection) => return Ok(connection),
                NextStep::Await(dialing) => return dialing.await,
                NextStep::Wait(time, _) if wait => tokio::time::sleep(time).await,
                NextStep::Wait(_, error) => return Err(error),
            }
        }
    }

    fn next(self: &Arc<Self>, lane: Lane) -> NextStep {
        let now = Instant::now();
        let mut slot = self.slot(lane).lock();
        match &*slot {
            Slot::Open(connection) if connection.is_open() => return NextStep::Use(connection.clone()),
            Slot::Open(connection) if now.duration_since(connection.since) < CONNECTION_LIFETIME_MIN => {
                let error = self.unreachable("it ends connections as soon as they are made");
                self.backoff.lock().failed(now, true, error);
            }
            Slot::Dialing(dialing) => return NextStep::Await(dialing.clone()),
            Slot::Open(_) | Slot::Empty => {}
        }

        if let Some((time, error)) = self.backoff.lock().wait(now) {
            *slot = Slot::Empty;
            return NextStep::Wait(time, error);
        }

        self.counters.dials.fetch_add(1, Relaxed);
        let target = self.clone();
        let dialing = tokio::spawn(async move { target.dial(lane).await });
        let ended = self.unreachable("dialing was interrupted");
        let dialing = dialing.map(|dialed| dialed.unwrap_or(Err(ended))).boxed().shared();
        *slot = Slot::Dialing(dialing.clone());
        NextStep::Await(dialing)
    }

    async fn dial(&self, lane: Lane) -> Result<Arc<Connection>, CarryError> {
        let dialed = self.dialer.dial(&self.address, self.member).await;
        let now = Instant::now();
        let mut slot = self.slot(lane).lock();
        match dialed {
            Ok(OpenChannel { channel, open }) => {
                let connection = Arc::new(Connection { channel, open, since: now });
                *slot = Slot::Open(connection.clone());
                *self.backoff.lock() = DialFailures::default();
                Ok(connection)
            }
            Err(DialError { error, is_refused }) => {
                *slot = Slot::Empty;
                self.backoff.lock().failed(now, is_refused, error.clone());
                self.counters.dials_failed.fetch_add(1, Relaxed);
                tracing::debug!(%error, "connection attempt failed");
                Err(error)
            }
        }
    }

    fn slot(&self, lane: Lane) -> &Mutex<Slot> {
        let [control, bulk, upload] = &self.slots;
        match lane {
            Lane::Control => control,
            Lane::Bulk => bulk,
            Lane::Upload => upload,
        }
    }

    /// Converts the error of a request. If the connection may be to blame, the next request gets a
    /// new one.
    pub fn failed(&self, connection: &Connection, status: Status) -> CarryError {
        if matches!(status.code(), Code::Unavailable | Code::Unknown | Code::Internal) {
            connection.open.store(false, Relaxed);
        }
        carry(&status, &self.address.name)
    }

    /// Counts a request by its result.
    pub fn count<T>(&self, result: Result<T, CarryError>) -> Result<T, CarryError> {
        self.counters.requests.fetch_add(1, Relaxed);
        if result.is_err() {
            self.counters.requests_failed.fetch_add(1, Relaxed);
        }
        result
    }

    pub fn is_refusing(&self) -> bool {
        let failures = self.backoff.lock();
        failures.last.as_ref().is_some_and(|last| last.is_refused && last.at.elapsed() < REFUSAL_VALID_FOR)
    }

    pub fn stats(&self) -> MemberStats {
        let is_open = |slot: &&Mutex<Slot>| matches!(&*slot.lock(), Slot::Open(open) if open.is_open());
        MemberStats {
            rpc: self.address.rpc.clone(),
            connections: self.slots.iter().filter(is_open).count() as u64,
            dials: self.counters.dials.load(Relaxed),
            dials_failed: self.counters.dials_failed.load(Relaxed),
            requests: self.counters.requests.load(Relaxed),
            requests_failed: self.counters.requests_failed.load(Relaxed),
            sent_bytes: self.counters.sent_bytes.load(Relaxed),
            received_bytes: self.counters.received_bytes.load(Relaxed),
            error: self.backoff.lock().last.as_ref().map(|last| last.error.to_string()),
        }
    }

    fn unreachable(&self, why: &str) -> CarryError {
        CarryError::Unreachable { member: self.address.name.clone(), why: why.to_owned() }
    }
}

#[derive(Debug, Default)]
struct DialFailures {
    count: u32,
    last: Option<DialFailure>,
}

#[derive(Debug)]
struct DialFailure {
    at: Instant,
    wait: Duration,
    is_refused: bool,
    error: CarryError,
}

impl DialFailures {
    fn failed(&mut self, now: Instant, is_refused: bool, error: CarryError) {
        self.count = self.count.saturating_add(1);
        let max = if is_refused { WAIT_MAX_CHEAP } else { WAIT_MAX };
        let wait = limits::Backoff::new(WAIT_MIN, max).after(self.count);
        self.last = Some(DialFailure { at: now, wait, is_refused, error });
    }

    /// Returns the remaining time and the last error, or `None` if it is time to dial.
    fn wait(&self, now: Instant) -> Option<(Duration, CarryError)> {
        let last = self.last.as_ref()?;
        let left = (last.at + last.wait).checked_duration_since(now).filter(|left| !left.is_zero())?;
        Some((left, last.error.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waits_grow_to_a_limit() {
        for (is_refused, expected) in
            [(true, [50, 100, 150, 150, 150, 150]), (false, [50, 100, 200, 400, 800, 1000])]
        {
            let mut backoff = DialFailures::default();
            let now = Instant::now();
            assert!(backoff.wait(now).is_none());
            for expected in expected.map(Duration::from_millis) {
                backoff.failed(now, is_refused, CarryError::Refused("for a test".to_owned()));
                assert_eq!(backoff.wait(now).map(|(wait, _)| wait), Some(expected));
                assert!(backoff.wait(now + expected).is_none());
            }
        }
    }
}
