//! The thread that owns the socket, foca and all state. It handles datagrams, timers, resolved names and
//! commands one after the other.

use super::about::About;
use super::error::Error;
use super::freshness::Freshness;
use super::greeter::Greeter;
use super::identity::{Identity, unix_ms};
use super::names::{LookupResult, Names};
use super::notice::Notice;
use super::options::{Timing, ValidOptions};
use super::packet::{Body, Card, Envelope};
use super::seal::Seal;
use super::side::Side;
use super::stats::{Counters, Reject, add, count};
use super::swim::Swim;
use super::table::{MEMBERS_MAX, Table, TableUpdate};
use super::{Command, SharedState, address};
use crate::carrier::MemberId;
use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::UdpSocket;
use tokio::runtime::Runtime;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

mod listed;
mod receive;
mod round;
mod send;

/// Size of the read buffer. Longer datagrams are refused, so one byte more than the longest would do.
const READ_BYTES: usize = 2048;
/// Datagrams that are handled before timers get their turn.
const DATAGRAMS_PER_TURN: usize = 64;
/// Pause after an error of the socket, so that the thread does not spin.
const SOCKET_ERROR_PAUSE: Duration = Duration::from_millis(10);
/// Time between the two leave messages. There are two because a datagram may be lost.
const LEAVE_REPEAT_DELAY: Duration = Duration::from_millis(20);
/// Concurrent name look-ups, which may hang.
const LOOKUPS_MAX: usize = 16;

struct Task {
    about: About,
    peers: Vec<String>,
    /// Addresses of the cluster's members, from the catalog.
    members: Vec<String>,
    timing: Timing,
    local: SocketAddr,
    socket: UdpSocket,
    seal: Seal,
    swim: Swim,
    table: Table,
    side: Side,
    freshness: Freshness,
    names: Names,
    greeter: Greeter,
    notice: Notice,
    /// When each member without a card was last asked for it.
    introduced: HashMap<MemberId, Instant>,
    shared: Arc<SharedState>,
    /// Set if the published list of members is out of date.
    dirty: bool,
}

/// Starts the thread, and waits until it is ready.
pub(super) fn spawn(
    checked: ValidOptions,
    socket: std::net::UdpSocket,
    shared: Arc<SharedState>,
    inbox: mpsc::UnboundedReceiver<Command>,
) -> Result<(), Error> {
    let seal = Seal::new(&checked.secret)?;
    let (ready, wait) = std::sync::mpsc::sync_channel(1);
    let body = move || match prepare(checked, seal, socket, shared) {
        Ok((runtime, task, results)) => {
            // Sending fails only if the caller's thread has been killed.
            let _gone = ready.send(Ok(()));
            let waiting = runtime.block_on(task.run(inbox, results));
            // A look-up that hangs must not delay the shutdown.
            runtime.shutdown_background();
            // The socket is closed only now. The caller may have stopped waiting.
            if let Some(waiting) = waiting {
                let _gone = waiting.send(());
            }
        }
        Err(error) => {
            let _gone = ready.send(Err(error));
        }
    };

    std::thread::Builder::new().name("gossip".to_owned()).spawn(body).map_err(Error::Thread)?;
    wait.recv()
        .unwrap_or_else(|_| Err(std::io::Error::other("it exited during startup")))
        .map_err(Error::Thread)
}

/// Must run on the thread itself: a runtime must not be dropped on a thread of another one.
fn prepare(
    checked: ValidOptions,
    seal: Seal,
    socket: std::net::UdpSocket,
    shared: Arc<SharedState>,
) -> std::io::Result<(Runtime, Task, mpsc::UnboundedReceiver<LookupResult>)> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .max_blocking_threads(LOOKUPS_MAX)
        .thread_name("gossip-names")
        .build()?;

    let inside = runtime.enter();
    let socket = UdpSocket::from_std(socket)?;
    let local = socket.local_addr()?;
    let (mut task, results) = Task::new(checked, seal, socket, local, shared);
    task.count_listed_peers(Instant::now());
    drop(inside);
    Ok((runtime, task, results))
}

impl Task {
    fn new(
        checked: ValidOptions,
        seal: Seal,
        socket: UdpSocket,
        local: SocketAddr,
        shared: Arc<SharedState>,
    ) -> (Self, mpsc::UnboundedReceiver<LookupResult>) {
        let ValidOptions { mut about, timing, .. } = checked;
        if about.started <= 0 {
            about.started = unix_ms();
        }

        let generation = about.started.unsigned_abs();
        let own = Identity { address: about.gossip.clone(), id: about.id, generation };
        let (names, results) = Names::new(checked.resolver, timing.resolve_ttl);
        let task = Self {
            swim: Swim::new(own, &timing),
            about,
            peers: checked.peers.iter().map(ToString::to_string).collect(),
            members: Vec::new(),
            local,
            socket,
            seal,
            table: Table::default(),
            side: Side::new(checked.cluster),
            freshness: Freshness::new(Instant::now()),
            names,
            greeter: Greeter::new(timing.hello_again),
            notice: Notice::default(),
            introduced: HashMap::new(),
            timing,
            shared,
            dirty: false,
        };
        (task, results)
    }

    /// Runs until [`Command::Leave`], or until all handles are dropped. Returns the channel that confirms the
    /// leave.
    async fn run(
        mut self,
        mut inbox: mpsc::UnboundedReceiver<Command>,
        mut results: mpsc::UnboundedReceiver<LookupResult>,
    ) -> Option<oneshot::Sender<()>> {
        // The socket sends nothing until the reactor has seen it once.
        self.socket.writable().await.ok()?;
        let mut buffer = vec![0; READ_BYTES];
        let mut next_round = Instant::now();
        loop {
            // Received datagrams come before the timers. After a pause of this process, they are the very
            // responses that the timers would report missing.
            if !self.drain(&mut buffer) {
                tokio::time::sleep(SOCKET_ERROR_PAUSE).await;
            }

            let now = Instant::now();
            self.swim.fire(now);
            if now >= next_round {
                self.round(now);
                next_round = now + self.timing.hello;
            }

            self.settle(now);
            let wake = self.swim.next_due().map_or(next_round, |due| due.min(next_round));
            tokio::select! {
                biased;
                command = inbox.recv() => match command {
                    None => return None,
                    Some(Command::Leave(done)) => {
                        self.leave().await;
                        return Some(done);
                    }
                    Some(command) => self.handle_command(command, Instant::now()),
                },
                Some(resolved) = results.recv() => self.resolved(resolved, Instant::now()),
                ready = self.socket.readable() => if ready.is_err() {
                    // The reactor is gone; nothing more can be read.
                    return None;
                },
                () = tokio::time::sleep_until(wake) => {}
            }
        }
    }

    fn counters(&self) -> &Counters {
        &self.shared.counters
    }

    /// Handles received datagrams, up to a limit. Returns false after an error of the socket.
    fn drain(&mut self, buffer: &mut [u8]) -> bool {
        for _ in 0..DATAGRAMS_PER_TURN {
            match self.socket.try_recv_from(buffer) {
                Ok((length, from)) => {
                    count(&self.counters().packets_in);
                    add(&self.counters().bytes_in, length as u64);
                    let now = Instant::now();
                    if let Some(datagram) = buffer.get_mut(..length) {
                        self.receive(datagram, address::canonical(from), now);
                    }
                    self.settle(now);
                }
                Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => return true,
                // An earlier datagram could not be delivered, for instance. The next read may succeed.
                Err(error) => {
                    tracing::debug!(%error, "gossip socket");
                    return false;
                }
            }
        }
        true
    }

    /// Carries out foca's requests, and publishes changes.
    fn settle(&mut self, now: Instant) {
        let outcome = self.swim.take();
        for (to, data) in outcome.sends {
            self.send_to(&to.address, Body::Swim(&data), now);
        }

        for address in outcome.suspected {
            count(&self.counters().probes_failed);
            self.names.expire(&address);
        }

        if outcome.rejoins > 0 {
            add(&self.counters().rejoins, outcome.rejoins);
            tracing::info!(
                generation = self.swim.own().generation,
                "other members suspected this member to be down; refuting"
            );
            self.swim.reconnect(now);
            return self.settle(now);
        }

        if outcome.changed {
            self.introduce(now);
        }

        if self.table.refresh(self.swim.active(), unix_ms()) || self.dirty {
            self.dirty = false;
            *self.shared.seen.write() = self.table.seen();
            self.shared.changes.send_modify(|version| *version = version.wrapping_add(1));
        }
    }

    fn resolved(&mut self, resolved: LookupResult, now: Instant) {
        let Some(found) = self.names.resolved(resolved, now) else { return };
        if let Some(error) = found.error {
            count(&self.counters().resolve_failures);
            tracing::debug!(name = found.name, %error, "no address found for a gossip peer");
        }

        self.count_listed_peers(now);
        if let Some(at) = self.names.pick(&found.name, now) {
            for datagram in found.held {
                self.transmit(&datagram, at);
            }
        }

        if found.first && (self.peers.contains(&found.name) || self.members.contains(&found.name)) {
            self.greet_peer(&found.name, now);
        }
    }

    fn handle_command(&mut self, command: Command, now: Instant) {
        match command {
            Command::SetCluster(id) => {
                self.side.set(id);
                // Envelopes name the cluster, too. This is only faster.
                let addresses: Vec<String> =
                    self.swim.active().map(|member| member.address.clone()).collect();
                for address in addresses {
                    let body = Body::Tell { card: self.card() };
                    self.send_to(&address, body, now);
                }
            }
            Command::SetMembers(addresses) => self.members = addresses,
            Command::Forget(id) => {
                self.table.forget(id);
                self.swim.remove(id, now);
                self.dirty = true;
            }
            Command::Remember(id) => {
                self.table.remember(id);
                self.introduce(now);
            }
            // Handled in `run`, which it ends.
            Command::Leave(_) => {}
        }
    }

    /// Sends a leave message to all live members.
    async fn leave(&mut self) {
        let generation = self.swim.own().generation;
        let addresses: Vec<String> = self.swim.active().map(|member| member.address.clone()).collect();
        let now = Instant::now();
        for address in &addresses {
            self.send_to(address, Body::Bye { generation }, now);
        }

        self.swim.leave(now);
        self.settle(now);
        tokio::time::sleep(LEAVE_REPEAT_DELAY).await;
        for address in &addresses {
            self.send_to(address, Body::Bye { generation }, Instant::now());
        }
    }

    fn card(&self) -> Card {
        let cluster = self.side.own().to_owned();
        Card { generation: self.swim.own().generation, cluster, about: self.about.clone() }
    }

    fn reject(&mut self, why: Reject, from: SocketAddr, detail: &str, now: Instant) {
        self.counters().reject(why);
        self.notice.rejected(why, from, detail, now);
    }

    fn learn(&mut self, card: Card, direct: bool, now: Instant) {
        match self.table.learn(card, direct, unix_ms()) {
            TableUpdate::Changed => self.dirty = true,
            TableUpdate::Full => self.notice.full(MEMBERS_MAX, now),
            TableUpdate::Unchanged => {}
        }
    }
}
