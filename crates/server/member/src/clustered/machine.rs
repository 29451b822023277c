//! The control group's state machine: the catalog and its log position.

use super::replica::{read_pairs, write_pair};
use crate::catalog_store;
use crate::error::{Error, needs_newer_build};
use crate::host::Host;
use crate::replicated::{ReplicatedState, is_alert_traffic};
use crate::wire;
use bytes::Bytes;
use cluster::raft::{self, CommittedEntry, Content, Machine, Position, Proposal, SnapshotSource};
use futures::FutureExt;
use futures::future::BoxFuture;
use shard::entry::group;
use std::io::{self, BufReader, BufWriter, Write};
use std::sync::Arc;
use store::{Log, State};
use tokio::task::block_in_place;

/// Alert traffic up to this size is applied on Raft's own thread. Handing the runtime to another one would cost more.
const INLINE_BYTES_MAX: usize = 4 << 10;

/// Proposal kind of a [`catalog::Command`].
const COMMAND: u8 = 1;

pub fn proposal(command: Bytes) -> Proposal {
    Proposal { kind: COMMAND, bytes: command }
}

/// Whether the data belongs to a cluster member. A power failure can lose the first position, but not the control group's
/// log.
pub fn is_clustered(log: &Log, state: &State) -> Result<bool, store::Error> {
    Ok(log.last_index(0).is_some() || catalog_store::has_position(state)?)
}

/// Converts standalone data into the Raft state of a cluster's first member.
pub fn adopt(host: &Host) -> Result<(), Error> {
    let log = &host.recovery.log;
    let state = &host.recovery.state;
    let me = host.replicated.me;
    let index = host.catalog().applied();
    if is_clustered(log, state)? || (index == 0 && log.groups().is_empty()) {
        return Ok(());
    }
    tracing::info!("this member was standalone until now; its data becomes the initial state of a cluster");

    for shard in 0..host.options.shards {
        // A backup omits unused shards. Without a first entry, the group would have no voter.
        raft::begin_local(log, group(shard), me)?;
        raft::adopt(state, me, group(shard), 0).map_err(Error::cluster)?;
    }
    log.append(&[]).and_then(|end| log.wait_durable(end))?;
    let position = raft::adopt(state, me, 0, index).map_err(Error::cluster)?;
    host.replicated.store.set_applied(position);
    Ok(host.replicated.save()?)
}

pub struct ControlMachine {
    replicated: Arc<ReplicatedState>,
}

impl ControlMachine {
    pub fn new(replicated: Arc<ReplicatedState>) -> ControlMachine {
        // The catalog only knows its last command. Linearizable reads also wait for the blank and membership entries after it.
        let index = replicated.store.positions().applied.map_or(0, |position| position.id.index);
        replicated.applied.send_modify(|applied| *applied = index.max(*applied));
        ControlMachine { replicated }
    }

    /// Applies nothing if a command cannot be decoded: skipping it would make this catalog diverge from the others.
    fn apply_all(&self, entries: &[CommittedEntry]) -> io::Result<Vec<Bytes>> {
        let mut position = self.replicated.store.positions().applied.unwrap_or_default();
        let mut commands = Vec::new();
        let mut offsets = Vec::new();
        let mut bytes = 0;
        for (offset, entry) in entries.iter().enumerate() {
            position.id = entry.id;
            match &entry.content {
                Content::Proposal(proposal) => {
                    let command = convert::decode_command(&proposal.bytes)
                        .map_err(|error| self.halt(entry.id.index, &error))?;
                    commands.push((entry.id.index, command));
                    offsets.push(offset);
                    bytes += proposal.bytes.len();
                }
                Content::Membership(membership) => position.membership = membership.clone(),
                Content::Blank => {}
            }
        }

        // After a power failure the log is replayed only once a leader reports the commit index. A member that restarts in
        // isolation has no leader, and would drop the points of a task that it lacks.
        let saves_later = is_alert_traffic(&commands);

        let apply = || {
            self.replicated.apply(position.id.index, &commands, saves_later, || {
                self.replicated.store.set_applied(position);
            })
        };

        let is_quick = bytes <= INLINE_BYTES_MAX
            && commands.iter().all(|(_, command)| command.publishes_events() || command.is_report());
        let applied = if saves_later && is_quick { apply() } else { block_in_place(apply) };
        if let Some(why) = self.replicated.unreadable.get() {
            return Err(io::Error::other(why.clone()));
        }

        let mut responses = vec![Bytes::new(); entries.len()];
        for (offset, applied) in offsets.into_iter().zip(applied) {
            responses[offset] = wire::encode(&applied.map_err(String::from));
        }
        Ok(responses)
    }

    /// Makes the member stop. The returned error stops the control group.
    fn halt(&self, index: u64, error: &catalog::Error) -> io::Error {
        let cause = match error {
            catalog::Error::Damaged { what, reason } => format!("cannot decode {what}: {reason}"),
            other => other.to_string(),
        };
        io::Error::other(self.replicated.unreadable.get_or_init(|| needs_newer_build(index, cause)).clone())
    }

    fn replace(&self, position: Position, snapshot: std::fs::File) -> io::Result<()> {
        let mut entries = Vec::new();
        read_pairs(BufReader::new(snapshot), |key, value| entries.push((key, value)))?;
        let index = position.id.index;
        self.replicated.replace(index, entries, position).map_err(|error| self.halt(index, &error))
    }
}

impl Machine for ControlMachine {
    fn position(&self) -> Option<Position> {
        self.replicated.store.positions().saved
    }

    fn apply(&mut self, entries: Vec<CommittedEntry>) -> BoxFuture<'_, io::Result<Vec<Bytes>>> {
        async move { self.apply_all(&entries) }.boxed()
    }

    fn saved(&self) -> Option<(Position, Arc<dyn SnapshotSource>)> {
        let source = CatalogSource { replicated: self.replicated.clone() };
        Some((self.position()?, Arc::new(source)))
    }

    fn install(&mut self, position: Position, snapshot: std::fs::File) -> BoxFuture<'_, io::Result<()>> {
        async move { block_in_place(|| self.replace(position, snapshot)) }.boxed()
    }
}

struct CatalogSource {
    replicated: Arc<ReplicatedState>,
}

impl SnapshotSource for CatalogSource {
    fn write(&self, out: &mut dyn Write) -> io::Result<Position> {
        let store = &self.replicated.store;
        let (entries, position) = store.old_checkpoint().map_err(io::Error::other)?.unwrap_or_else(|| {
            let catalog = self.replicated.catalog.read();
            (catalog.entries(), store.positions().applied.unwrap_or_default())
        });

        let mut out = BufWriter::new(out);
        for (key, value) in entries {
            write_pair(&mut out, &key, &value)?;
        }

        out.flush()?;
        Ok(position)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use catalog::version::{OLDEST, SUPPORTED};
    use catalog::{Catalog, Command};
    use cluster::raft::EntryId;
    use handler::{Deliverer, Handlers};
    use store::DataDir;

    fn open(data_dir: &DataDir) -> ControlMachine {
        let state = Arc::new(State::open(data_dir.state_dir()).unwrap());
        let handlers = Handlers::new(Default::default());
        let runtime = tokio::runtime::Handle::current();
        let deliverer =
            Deliverer::new(Default::default(), handlers, tokio::sync::mpsc::channel(1).0, runtime);

        let replicated = ReplicatedState::new(
            1,
            Catalog::new(),
            Default::default(),
            catalog_store::CatalogStore::open(state, data_dir.format(), &Catalog::new()).unwrap(),
            deliverer,
            Default::default(),
        );
        ControlMachine::new(Arc::new(replicated))
    }

    fn entry(index: u64, command: Vec<u8>) -> CommittedEntry {
        CommittedEntry {
            id: EntryId { term: 1, index },
            content: Content::Proposal(proposal(command.into())),
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn nothing_is_applied_after_a_command_that_needs_a_newer_build() {
        let next = SUPPORTED + 1;
        let harmless = || Command::DeleteTask { id: "t".into() }.encode(catalog::Encoding::Current);
        for (command, cause) in [
            (vec![1, 0xff, 0x7f], "cannot decode a command".to_owned()),
            (
                Command::RaiseVersion { version: next }.encode(catalog::Encoding::Current),
                format!("needs cluster version {next}"),
            ),
        ] {
            let dir = tempfile::tempdir().unwrap();
            let machine = open(&DataDir::open(dir.path()).unwrap());
            machine.apply_all(&[entry(1, harmless())]).unwrap();

            let error =
                machine.apply_all(&[entry(2, command), entry(3, harmless())]).unwrap_err().to_string();
            assert!(error.contains("entry 2") && error.contains(&format!("up to {SUPPORTED}")), "{error}");
            assert!(error.contains(&cause), "{error}");
            assert_eq!(machine.replicated.unreadable.get(), Some(&error));
            assert_eq!(machine.position().unwrap().id.index, 1);
            assert_eq!(machine.replicated.catalog.read().applied(), 1);
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_member_stops_and_stores_nothing_if_an_earlier_release_has_converted_the_log() {
        let dir = tempfile::tempdir().unwrap();
        let machine = open(&DataDir::open(dir.path()).unwrap());
        let raise = |index, version| {
            entry(index, Command::RaiseVersion { version }.encode(catalog::Encoding::Current))
        };
        machine.apply_all(&[raise(1, OLDEST - 1)]).unwrap();

        let error = machine.apply_all(&[raise(2, OLDEST)]).unwrap_err().to_string();
        assert!(error.contains("Start this member with the previous release"), "{error}");
        assert_eq!(machine.position(), None);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_format_of_the_directory_follows_the_cluster_version() {
        let dir = tempfile::tempdir().unwrap();
        let data_dir = DataDir::open(dir.path()).unwrap();
        let machine = open(&data_dir);
        machine
            .apply_all(&[entry(1, Command::DeleteTask { id: "t".into() }.encode(catalog::Encoding::Current))])
            .unwrap();
        assert_eq!(data_dir.format().read().unwrap(), Some(OLDEST));
        machine
            .apply_all(&[entry(
                2,
                Command::RaiseVersion { version: SUPPORTED }.encode(catalog::Encoding::Current),
            )])
            .unwrap();
        assert_eq!(data_dir.format().read().unwrap(), Some(SUPPORTED));
    }
}
