//! Discovery and failure detection by SWIM (the crate foca) over encrypted UDP. The results are only hints:
//! who owns what is decided by Raft.
//!
//! ```text
//!            socket ──► seal (key) ──► packet (cluster, clock, sender) ──► Swim ──► foca
//!   peers ──► hello ──► names ──► socket                  └──► Table (members) ──► Gossip::seen
//! ```
//!
//! One thread owns all of it (`task`), and shares no runtime with the data path. If it is delayed, foca's
//! timers run late, and the others declare this member dead.

mod about;
mod address;
mod error;
mod freshness;
#[cfg(test)]
mod golden;
mod greeter;
mod identity;
mod names;
mod notice;
mod options;
mod packet;
#[cfg(test)]
mod scripted;
mod seal;
mod side;
mod stats;
mod swim;
mod table;
mod task;

use crate::carrier::MemberId;
use parking_lot::RwLock;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot, watch};

pub use about::About;
pub use error::Error;
pub use names::{Resolve, SystemResolver};
pub use options::{Options, Timing};
pub use stats::Stats;
pub use table::DiscoveredMember;

/// Requests of the handles to the thread.
enum Command {
    SetCluster(String),
    SetMembers(Vec<String>),
    Forget(MemberId),
    Remember(MemberId),
    Leave(oneshot::Sender<()>),
}

/// State that the thread publishes to the handles.
struct SharedState {
    seen: RwLock<Vec<DiscoveredMember>>,
    changes: watch::Sender<u64>,
    counters: stats::Counters,
}

/// A handle to the running gossip. When the last clone is dropped, gossip stops without a leave message, as if the
/// process had died (see [`Gossip::leave`]).
#[derive(Clone)]
pub struct Gossip {
    shared: Arc<SharedState>,
    commands: mpsc::UnboundedSender<Command>,
    local: SocketAddr,
}

impl std::fmt::Debug for Gossip {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Gossip").field("local", &self.local).finish_non_exhaustive()
    }
}

impl Gossip {
    /// Opens the socket and starts to look for the others. Needs no runtime.
    ///
    /// # Errors
    /// [`Error`]: an option is invalid, or the socket cannot be opened.
    pub fn start(options: Options, about: About) -> Result<Self, Error> {
        let checked = options::check(options, about)?;
        let socket = address::bind(&checked.bind)?;
        let local =
            socket.local_addr().map_err(|source| Error::Bind { address: checked.bind.clone(), source })?;

        let shared = Arc::new(SharedState {
            seen: RwLock::new(Vec::new()),
            changes: watch::Sender::new(0),
            counters: stats::Counters::default(),
        });

        let (commands, inbox) = mpsc::unbounded_channel();
        task::spawn(checked, socket, shared.clone(), inbox)?;
        Ok(Self { shared, commands, local })
    }

    /// The bound address, with the actual port if 0 was configured.
    #[must_use]
    pub fn local_addr(&self) -> SocketAddr {
        self.local
    }

    /// Returns all other members that this process has discovered, ordered by id.
    #[must_use]
    pub fn seen(&self) -> Vec<DiscoveredMember> {
        self.shared.seen.read().clone()
    }

    /// A counter that is incremented whenever the result of [`Gossip::seen`] changes.
    #[must_use]
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.shared.changes.subscribe()
    }

    /// Announces which cluster this member belongs to from now on. Members of other clusters are then
    /// ignored.
    ///
    /// # Errors
    /// [`Error::ClusterIdTooLong`], and nothing changes.
    pub fn set_cluster(&self, id: &str) -> Result<(), Error> {
        options::check_cluster(id)?;
        self.send(Command::SetCluster(id.to_owned()));
        Ok(())
    }

    /// Sets the addresses of the cluster's members, which are greeted like the configured peers. This finds a
    /// member that is nobody's configured peer and has no peers itself.
    pub fn set_members(&self, addresses: Vec<String>) {
        self.send(Command::SetMembers(addresses));
    }

    /// Removes a member from the list. It stays off until its process restarts or [`Gossip::remember`] is
    /// called.
    pub fn forget(&self, id: MemberId) {
        self.send(Command::Forget(id));
    }

    /// Lets a forgotten member appear again without a restart of its process.
    pub fn remember(&self, id: MemberId) {
        self.send(Command::Remember(id));
    }

    /// Sends a leave message, so that the other members need not wait for a timeout, and stops.
    pub async fn leave(&self) {
        let (done, wait) = oneshot::channel();
        self.send(Command::Leave(done));
        // An error means that it had stopped before.
        let _stopped = wait.await;
    }

    /// False once gossip has left or failed.
    #[must_use]
    pub fn is_running(&self) -> bool {
        !self.commands.is_closed()
    }

    #[must_use]
    pub fn stats(&self) -> Stats {
        let seen = self.shared.seen.read();
        let alive = seen.iter().filter(|member| member.alive).count() as u64;
        self.shared.counters.read(alive, seen.len() as u64 - alive)
    }

    /// After [`Gossip::leave`] the thread has stopped, and commands are ignored.
    fn send(&self, command: Command) {
        let _stopped = self.commands.send(command);
    }
}
