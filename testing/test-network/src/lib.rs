//! A simulated network that delays, cuts (also one way) and breaks connections. Like TCP, it
//! neither loses nor duplicates anything within a stream.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::carrier::{Carrier, CarryError, Frames, MemberId, Receiver, Topic};
use futures::future::BoxFuture;
use futures::stream::{BoxStream, StreamExt};
use parking_lot::Mutex;
use tokio::sync::watch;

use test_support::chance::Chance;

/// Timeout for opening a stream, in addition to one round trip.
const DIAL_LIMIT: Duration = Duration::from_millis(300);

/// Frames of a stream that are in flight concurrently on a link with latency.
const WINDOW: usize = 64;

#[derive(Clone)]
pub struct Net {
    inner: Arc<Inner>,
}

struct Inner {
    state: Mutex<State>,
    changed: watch::Sender<()>,
    chance: Chance,
    delay_max: Duration,
}

#[derive(Default)]
struct State {
    members: HashMap<MemberId, Arc<dyn Receiver>>,
    /// Number of starts and stops of each member.
    lives: HashMap<MemberId, u64>,
    /// Number of times that the connections between two members were broken.
    breaks: HashMap<(MemberId, MemberId), u64>,
    cut: HashSet<(MemberId, MemberId)>,
    /// Members that refuse the streams of a Raft group.
    blocked: HashSet<(MemberId, u64)>,
    /// Longest additional delay of a message.
    slow: HashMap<(MemberId, MemberId), Duration>,
    /// Shortest delay of every message.
    latency: Duration,
    /// Messages and their bytes so far.
    traffic: (u64, u64),
}

/// A connection stays open as long as this does not change.
type Token = (u64, u64, u64, u64);

impl Net {
    pub fn new(seed: u64, delay_max: Duration) -> Net {
        let inner = Inner {
            state: Mutex::default(),
            changed: watch::Sender::new(()),
            chance: Chance::new(seed),
            delay_max,
        };
        Net { inner: Arc::new(inner) }
    }

    pub fn carrier(&self, me: MemberId) -> Arc<dyn Carrier> {
        Arc::new(SimCarrier { net: self.clone(), me })
    }

    pub fn join(&self, me: MemberId, receiver: Arc<dyn Receiver>) {
        self.change(|state| {
            state.members.insert(me, receiver);
            *state.lives.entry(me).or_default() += 1;
        });
    }

    pub fn leave(&self, me: MemberId) {
        self.change(|state| {
            state.members.remove(&me);
            *state.lives.entry(me).or_default() += 1;
        });
    }

    /// Stops all traffic in one direction. Messages in flight wait, or fail if `breaking` is set.
    pub fn cut(&self, from: MemberId, to: MemberId, breaking: bool) {
        self.change(|state| {
            state.cut.insert((from, to));
            if breaking {
                *state.breaks.entry((from, to)).or_default() += 1;
            }
        });
    }

    /// Delays each message in one direction by up to `delay_max` more.
    pub fn slow_down(&self, from: MemberId, to: MemberId, delay_max: Duration) {
        self.change(|state| {
            state.slow.insert((from, to), delay_max);
        });
    }

    pub fn set_latency(&self, latency: Duration) {
        self.change(|state| state.latency = latency);
    }

    /// Keeps members from replicating some Raft groups, as if copying them took very long.
    pub fn block_groups(
        &self,
        groups: std::ops::RangeInclusive<u64>,
        members: impl IntoIterator<Item = MemberId>,
    ) {
        let pairs = members.into_iter().flat_map(|member| groups.clone().map(move |group| (member, group)));
        self.change(|state| state.blocked.extend(pairs));
    }

    pub fn heal(&self) {
        self.change(|state| {
            state.blocked.clear();
            state.cut.clear();
            state.slow.clear();
        });
    }

    /// Returns true if a message would arrive now.
    pub fn reaches(&self, from: MemberId, to: MemberId) -> bool {
        let state = self.inner.state.lock();
        state.members.contains_key(&to) && !state.cut.contains(&(from, to))
    }

    /// Returns true if the machine of `to` is reachable, but the member is not running.
    pub fn refuses(&self, from: MemberId, to: MemberId) -> bool {
        let state = self.inner.state.lock();
        let is_cut = state.cut.contains(&(from, to)) || state.cut.contains(&(to, from));
        !is_cut && !state.members.contains_key(&to)
    }

    /// The number of requests, responses and frames so far, and their bytes.
    pub fn traffic(&self) -> (u64, u64) {
        self.inner.state.lock().traffic
    }

    fn count(&self, message: &Bytes) {
        let traffic = &mut self.inner.state.lock().traffic;
        *traffic = (traffic.0 + 1, traffic.1 + message.len() as u64);
    }

    fn change(&self, change: impl FnOnce(&mut State)) {
        change(&mut self.inner.state.lock());
        self.inner.changed.send_replace(());
    }

    fn token(&self, from: MemberId, to: MemberId) -> Token {
        let state = self.inner.state.lock();
        let life = |member| state.lives.get(&member).copied().unwrap_or(0);
        let breaks = |pair| state.breaks.get(&pair).copied().unwrap_or(0);
        (life(from), life(to), breaks((from, to)), breaks((to, from)))
    }

    fn receiver(&self, to: MemberId) -> Result<Arc<dyn Receiver>, CarryError> {
        self.inner.state.lock().members.get(&to).cloned().ok_or_else(|| unreachable(to))
    }

    /// The threads of a member that has left may still run, but their messages must not be delivered.
    fn has_left(&self, member: MemberId) -> bool {
        let state = self.inner.state.lock();
        state.lives.contains_key(&member) && !state.members.contains_key(&member)
    }

    fn latency(&self) -> Duration {
        self.inner.state.lock().latency
    }

    /// Delays a message. Fails if the connection breaks.
    async fn pass(&self, from: MemberId, to: MemberId, token: Token) -> Result<(), CarryError> {
        self.pass_after(self.latency(), from, to, token).await
    }

    async fn pass_after(
        &self,
        latency: Duration,
        from: MemberId,
        to: MemberId,
        token: Token,
    ) -> Result<(), CarryError> {
        if self.has_left(from) {
            return Err(unreachable(to));
        }

        let mut changed = self.inner.changed.subscribe();
        let slow = self.inner.state.lock().slow.get(&(from, to)).copied().unwrap_or_default();
        let micros = self.inner.chance.below((self.inner.delay_max + slow).as_micros() as u64 + 1);
        let delay = latency + Duration::from_micros(micros);
        if !delay.is_zero() {
            tokio::time::sleep(delay).await;
        }

        if token != self.token(from, to) {
            return Err(unreachable(to));
        }
        while self.inner.state.lock().cut.contains(&(from, to)) {
            if changed.changed().await.is_err() || token != self.token(from, to) {
                return Err(unreachable(to));
            }
        }
        Ok(())
    }

    /// Returns when the connection breaks.
    async fn broken(self, from: MemberId, to: MemberId, token: Token) {
        let mut changed = self.inner.changed.subscribe();
        while token == self.token(from, to) {
            if changed.changed().await.is_err() {
                return;
            }
        }
    }

    /// Delivers frames in order, until the connection breaks.
    fn carry(
        &self,
        (from, to): (MemberId, MemberId),
        token: Token,
        frames: BoxStream<'static, Bytes>,
    ) -> Frames {
        let net = self.clone();
        let latency = self.latency();
        let travel = move |frame| async move {
            tokio::time::sleep(latency).await;
            frame
        };
        let frames = if latency.is_zero() { frames } else { frames.map(travel).buffered(WINDOW).boxed() };

        futures::stream::unfold(Some(frames), move |frames| {
            let net = net.clone();
            async move {
                let mut frames = frames?;
                let passed = async {
                    let Some(frame) = frames.next().await else { return Ok(None) };
                    net.count(&frame);
                    net.pass_after(Duration::ZERO, from, to, token).await.map(|()| Some(frame))
                };

                let passed = tokio::select! {
                    passed = passed => passed,
                    () = net.clone().broken(from, to, token) => Err(unreachable(to)),
                };

                match passed {
                    Ok(frame) => Some((Ok(frame?), Some(frames))),
                    Err(error) => Some((Err(error), None)),
                }
            }
        })
        .boxed()
    }
}

fn unreachable(to: MemberId) -> CarryError {
    CarryError::Unreachable { member: to.to_string(), why: "the simulation says so".to_owned() }
}

struct SimCarrier {
    net: Net,
    me: MemberId,
}

impl Carrier for SimCarrier {
    fn call(
        &self,
        to: MemberId,
        topic: Topic,
        body: Bytes,
        limit: Duration,
    ) -> BoxFuture<'static, Result<Bytes, CarryError>> {
        let net = self.net.clone();
        let me = self.me;
        let called = async move {
            let token = net.token(me, to);
            net.pass(me, to, token).await?;
            net.count(&body);
            let response = net.receiver(to)?.call(me, topic, body).await;
            if let Ok(body) = &response {
                net.count(body);
            }

            net.pass(to, me, net.token(to, me)).await?;
            response.map_err(CarryError::Refused)
        };

        Box::pin(async move {
            let timed_out = CarryError::Timeout { member: to.to_string(), limit };
            tokio::time::timeout(limit, called).await.unwrap_or(Err(timed_out))
        })
    }

    fn stream(
        &self,
        to: MemberId,
        topic: Topic,
        sent: BoxStream<'static, Bytes>,
    ) -> BoxFuture<'static, Result<Frames, CarryError>> {
        let net = self.net.clone();
        let me = self.me;
        let limit = DIAL_LIMIT + 2 * net.latency();
        let opened = async move {
            let token = net.token(me, to);
            net.pass(me, to, token).await?;
            if net.inner.state.lock().blocked.contains(&(to, topic.group)) {
                return Err(unreachable(to));
            }

            let received = net.carry((me, to), token, sent);
            let responses = net.receiver(to)?.stream(me, topic, received).await;
            let back = net.token(to, me);
            net.pass(to, me, back).await?;
            Ok(net.carry((to, me), back, responses.map_err(CarryError::Refused)?))
        };

        Box::pin(async move {
            let timed_out = CarryError::Timeout { member: to.to_string(), limit };
            tokio::time::timeout(limit, opened).await.unwrap_or(Err(timed_out))
        })
    }

    fn upload(
        &self,
        to: MemberId,
        topic: Topic,
        sent: BoxStream<'static, Bytes>,
    ) -> BoxFuture<'static, Result<Bytes, CarryError>> {
        let net = self.net.clone();
        let me = self.me;
        Box::pin(async move {
            let token = net.token(me, to);
            net.pass(me, to, token).await?;
            let received = net.carry((me, to), token, sent);
            let uploaded = net.receiver(to)?.upload(me, topic, received);
            let response = tokio::select! {
                response = uploaded => response,
                () = net.clone().broken(me, to, token) => return Err(unreachable(to)),
            };
            net.pass(to, me, net.token(to, me)).await?;
            response.map_err(CarryError::Refused)
        })
    }
}
