//! openraft's own suite for storage, on the real log and the real state.

use std::assert_matches;
use std::fs::File;
use std::io::{self, Read, Write};
use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{FutureExt, TryStreamExt};
use openraft::StorageError;
use openraft::storage::{IOFlushed, RaftLogReader, RaftLogStorage};
use openraft::testing::log::{StoreBuilder, Suite};
use store::{Log, State};
use tempfile::TempDir;
use test_support::until;

use super::apply::Applier;
use super::entries::{Entries, Fault, SLOW_FLUSH};
use super::machine::{Machine, SnapshotSource};
use super::marks::Marks;
use super::prefetch::Restorer;
use super::recent::size;
use super::settle::settle;
use super::spool::Spool;
use super::types::{Payload, Types, entry, to_log_id};
use raft_log::{CommittedEntry, Content, EntryId, Membership, Position, Proposal};

const GROUP: u64 = 7;

/// A machine that keeps only its position, which always counts as saved.
pub(super) struct Place {
    position: Option<Position>,
    membership: Bytes,
}

impl Default for Place {
    fn default() -> Place {
        Place { position: None, membership: Membership::default().encode() }
    }
}

struct PlaceSource(Position);

impl SnapshotSource for PlaceSource {
    fn write(&self, out: &mut dyn Write) -> io::Result<Position> {
        out.write_all(&self.0.encode())?;
        Ok(self.0.clone())
    }
}

impl Machine for Place {
    fn position(&self) -> Option<Position> {
        self.position.clone()
    }

    fn apply(&mut self, entries: Vec<CommittedEntry>) -> BoxFuture<'_, io::Result<Vec<Bytes>>> {
        let responses = entries.iter().map(|_| Bytes::new()).collect();
        for entry in entries {
            if let Content::Membership(membership) = entry.content {
                self.membership = membership;
            }
            self.position = Some(Position { id: entry.id, membership: self.membership.clone() });
        }
        Box::pin(async { Ok(responses) })
    }

    fn saved(&self) -> Option<(Position, Arc<dyn SnapshotSource>)> {
        let position = self.position.clone()?;
        Some((position.clone(), Arc::new(PlaceSource(position))))
    }

    fn install(&mut self, position: Position, mut snapshot: File) -> BoxFuture<'_, io::Result<()>> {
        Box::pin(async move {
            let mut bytes = Vec::new();
            snapshot.read_to_end(&mut bytes)?;
            let written = Position::decode(&bytes).map_err(io::Error::other)?;
            assert_eq!(written, position);
            self.membership = position.membership.clone();
            self.position = Some(position);
            Ok(())
        })
    }
}

/// In memory if possible, because the disk is not what is tested.
pub(super) fn temporary_dir() -> TempDir {
    tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap()
}

pub(super) fn open(dir: &TempDir) -> (Arc<Log>, Arc<State>) {
    let options = store::Options { segment_bytes: 1 << 20, ..store::Options::default() };
    let (log, _) = Log::open(dir.path().join("log"), options).unwrap();
    (Arc::new(log), Arc::new(State::open(dir.path().join("state")).unwrap()))
}

struct Builder;

impl StoreBuilder<Types, Entries, Applier, TempDir> for Builder {
    async fn build(&self) -> Result<(TempDir, Entries, Applier), StorageError<Types>> {
        let dir = temporary_dir();
        let (log, state) = open(&dir);
        let fault = Fault::default();
        let marks = Marks::new(state, GROUP);
        let entries = Entries::open(log, marks, GROUP, fault.clone()).unwrap();
        let spool = Spool::new(dir.path().join("spool"), GROUP);
        let applier = Applier::new(Box::new(Place::default()), GROUP, entries.clone(), fault, spool).unwrap();
        Ok((dir, entries, applier))
    }
}

#[tokio::test]
async fn openrafts_suite_passes() {
    Suite::test_all(Builder).await.unwrap();
}

#[tokio::test]
async fn a_purge_does_not_wait_for_a_slow_disk() {
    let dir = temporary_dir();
    let (log, state) = open(&dir);
    let marks = Marks::new(state.clone(), GROUP);
    let mut entries = Entries::open(log.clone(), marks.clone(), GROUP, Fault::default()).unwrap();
    let id = |index| EntryId { term: 1, index };

    log.flushes().set_hung(true);
    state.flushes().set_hung(true);
    entries.append((0..5).map(|index| entry(id(index), Payload::Blank)), IOFlushed::noop()).await.unwrap();
    until("a slow flush", || log.flushes().latest() >= SLOW_FLUSH).await;

    // The purge is complete when first polled, and the entries stay until their mark is durable.
    let purge = entries.purge(to_log_id(id(2))).now_or_never();
    let first_meanwhile = log.bounds(GROUP).first;
    log.flushes().set_hung(false);
    state.flushes().set_hung(false);
    assert!(matches!(purge, Some(Ok(()))) && first_meanwhile == Some(0));

    entries.save_committed_now().await.unwrap();
    assert_eq!((marks.purged().unwrap(), log.bounds(GROUP).first), (Some(id(2)), Some(3)));
}

#[test]
fn the_commit_mark_is_saved_in_the_background_during_a_flush() {
    // The flush occupies the only thread that may block, so a mark that appears meanwhile was written by the caller.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().max_blocking_threads(1).build();
    runtime.unwrap().block_on(async {
        let dir = temporary_dir();
        let (log, state) = open(&dir);
        let marks = Marks::new(state.clone(), GROUP);
        let mut entries = Entries::open(log, marks.clone(), GROUP, Fault::default()).unwrap();
        let id = |index| EntryId { term: 1, index };
        entries.save_committed(Some(to_log_id(id(1)))).await.unwrap();

        state.flushes().set_hung(true);
        let flushing = marks.clone();
        tokio::task::spawn_blocking(move || flushing.save_purged(EntryId::default()));
        until("the flush", || marks.is_flushing()).await;
        for index in [2, 3] {
            entries.save_committed(Some(to_log_id(id(index)))).await.unwrap();
        }
        let during_flush = marks.committed().unwrap();

        state.flushes().set_hung(false);
        assert_eq!(during_flush, Some(id(1)));
        until("the latest mark", || marks.committed().unwrap() == Some(id(3))).await;
    });
}

type ExpectedLog = (Option<u64>, Option<u64>, Option<(u64, u64)>);

/// The log, its marks and the saved state, as a group may find them at start.
struct StartupCase {
    name: &'static str,
    /// Terms of the entries from index 0 on. 0 is a record from before Raft.
    entries: &'static [u64],
    /// The last entry that was purged from the log itself.
    purged: Option<u64>,
    mark: Option<(u64, u64)>,
    saved: Option<(u64, u64)>,
    /// First and last index of the log and the purge mark afterwards; `None` if the group must not start.
    after: Option<ExpectedLog>,
}

const STARTUP_CASES: &[StartupCase] = &[
    StartupCase {
        name: "nothing yet",
        entries: &[],
        purged: None,
        mark: None,
        saved: None,
        after: Some((None, None, None)),
    },
    StartupCase {
        name: "nothing saved yet",
        entries: &[1, 1],
        purged: None,
        mark: None,
        saved: None,
        after: Some((Some(0), Some(1), None)),
    },
    StartupCase {
        name: "saved and not purged",
        entries: &[1, 1, 2],
        purged: None,
        mark: None,
        saved: Some((1, 1)),
        after: Some((Some(0), Some(2), None)),
    },
    StartupCase {
        name: "purged as it should be",
        entries: &[1, 1, 2, 2],
        purged: Some(1),
        mark: Some((1, 1)),
        saved: Some((2, 2)),
        after: Some((Some(2), Some(3), Some((1, 1)))),
    },
    StartupCase {
        name: "marked, then died before the purge",
        entries: &[1, 1, 2, 2],
        purged: None,
        mark: Some((1, 1)),
        saved: Some((2, 2)),
        after: Some((Some(3), Some(3), Some((2, 2)))),
    },
    StartupCase {
        name: "purged, but the mark is lost",
        entries: &[1, 1, 2, 2],
        purged: Some(1),
        mark: None,
        saved: Some((2, 2)),
        after: Some((Some(3), Some(3), Some((2, 2)))),
    },
    StartupCase {
        name: "installed a snapshot behind the end of the log",
        entries: &[1, 1],
        purged: None,
        mark: None,
        saved: Some((3, 9)),
        after: Some((None, None, Some((3, 9)))),
    },
    StartupCase {
        name: "installed a snapshot, and the log has other entries",
        entries: &[1, 1, 1, 1],
        purged: None,
        mark: None,
        saved: Some((3, 2)),
        after: Some((None, None, Some((3, 2)))),
    },
    StartupCase {
        name: "installed a snapshot into nothing",
        entries: &[],
        purged: None,
        mark: None,
        saved: Some((3, 9)),
        after: Some((None, None, Some((3, 9)))),
    },
    StartupCase {
        name: "adopted",
        entries: &[0, 0, 0],
        purged: None,
        mark: None,
        saved: Some((1, 2)),
        after: Some((None, None, Some((1, 2)))),
    },
    StartupCase {
        name: "adopted, purged before",
        entries: &[0, 0, 0],
        purged: Some(1),
        mark: None,
        saved: Some((1, 2)),
        after: Some((None, None, Some((1, 2)))),
    },
    StartupCase {
        name: "purged and saved nothing",
        entries: &[1, 1],
        purged: Some(0),
        mark: Some((1, 0)),
        saved: None,
        after: None,
    },
    StartupCase {
        name: "purged beyond what is saved",
        entries: &[1, 1, 1, 1],
        purged: Some(2),
        mark: Some((1, 2)),
        saved: Some((1, 1)),
        after: None,
    },
];

fn id((term, index): (u64, u64)) -> EntryId {
    EntryId { term, index }
}

#[test]
fn log_marks_and_saved_state_are_reconciled() {
    for case in STARTUP_CASES {
        let dir = temporary_dir();
        let (log, state) = open(&dir);
        let marks = Marks::new(state, GROUP);
        for (index, term) in (0..).zip(case.entries) {
            let mut header = [0u8; raft_log::record::HEADER];
            header[0] = 1;
            header[4..].copy_from_slice(&term.to_le_bytes());
            let kind = if *term == 0 { 1 } else { raft_log::record::RECORD_KIND };
            log.append(&[store::Record { group: GROUP, index, kind, parts: &[&header] }]).unwrap();
        }

        if let Some(index) = case.purged {
            log.purge(GROUP, index).unwrap();
        }
        if let Some(mark) = case.mark {
            marks.save_purged(id(mark)).unwrap();
        }

        let outcome = settle(&log, &marks, GROUP, case.saved.map(id)).ok().map(|()| {
            let bounds = log.bounds(GROUP);
            (bounds.first, bounds.last, marks.purged().unwrap().map(|id| (id.term, id.index)))
        });
        assert_eq!(outcome, case.after, "{}", case.name);

        if outcome.is_some() {
            // A second call finds nothing to repair, and openraft can start.
            settle(&log, &marks, GROUP, case.saved.map(id)).unwrap();
            assert_eq!(log.bounds(GROUP).last, case.after.unwrap().1, "{}", case.name);
            let next = case.after.unwrap().1.or(case.saved.map(|saved| saved.1));
            let index = next.map_or(0, |index| index + 1);
            let record =
                store::Record { group: GROUP, index, kind: raft_log::record::RECORD_KIND, parts: &[] };
            log.append(&[record]).unwrap();
        }
    }
}

#[test]
fn a_deleted_replica_stays_marked_until_it_has_caught_up() {
    let dir = temporary_dir();
    let (log, state) = open(&dir);
    let marks = Marks::new(Arc::clone(&state), GROUP);
    assert!(!marks.has_left().unwrap());
    super::settle::forget(&log, &state, GROUP).unwrap();
    assert!(marks.has_left().unwrap());
    marks.save_caught_up().unwrap();
    assert!(!marks.has_left().unwrap());
}

#[test]
fn a_deleted_log_stays_deleted_after_a_power_failure() {
    let dir = temporary_dir();
    let (log, state) = open(&dir);
    super::append_voter(&log, GROUP, 0, 1).unwrap();
    log.wait_durable(log.append(&[]).unwrap()).unwrap();
    super::settle::forget(&log, &state, GROUP).unwrap();
    log.power_off();
    drop((log, state));
    assert_eq!(open(&dir).0.last_index(GROUP), None);
}

#[test]
fn a_group_is_adopted_once() {
    let dir = temporary_dir();
    let (_, state) = open(&dir);
    let position = super::adopt(&state, 3, GROUP, 41).unwrap();
    assert_eq!(position.id, EntryId { term: 1, index: 41 });
    assert_eq!(super::adopt(&state, 3, GROUP, 41).unwrap(), position);
    assert_matches!(super::adopt(&state, 4, GROUP, 41), Err(super::Error::AlreadyBootstrapped(GROUP)));
}

#[tokio::test]
async fn a_full_disk_is_waited_for_and_a_broken_one_is_not() {
    let fault = Fault::default();
    let full = || store::Error::DiskFull { path: "/full".into(), needed: 1 }.into();
    let mut attempts = 0;
    let attempt = || {
        attempts += 1;
        std::future::ready(if attempts < 2 { Err(full()) } else { Ok(attempts) })
    };
    assert_eq!(fault.retry_while_disk_full(GROUP, "try", attempt).await.unwrap(), 2);
    assert_eq!((fault.stalled(), fault.text()), (None, None));

    let broken: Result<(), _> = fault
        .retry_while_disk_full(GROUP, "try", || std::future::ready(Err(store::Error::Closed.into())))
        .await;
    assert!(broken.is_err());
    assert!(fault.text().unwrap().starts_with("cannot try: "));

    // A group that stops does not wait for space.
    fault.stop();
    let stopped: Result<(), _> =
        fault.retry_while_disk_full(GROUP, "try", || std::future::ready(Err(full()))).await;
    assert!(stopped.is_err());
    assert!(fault.stalled().unwrap().contains("/full"));
}

#[tokio::test]
async fn proposals_are_prefetched_without_their_bytes() {
    let (_dir, mut log, _) = Builder.build().await.unwrap();
    let proposal = |index: u64| {
        let bytes = Bytes::from(vec![index as u8; 1 << 20]);
        entry(EntryId { term: 1, index }, Payload::Normal(Proposal { kind: 1, bytes }.into()))
    };
    log.append((0..5).map(proposal), IOFlushed::noop()).await.unwrap();

    let outlines: Vec<_> = log.entries_stream(0..5).await.try_collect().await.unwrap();
    assert_eq!(outlines.len(), 5);
    assert!(outlines.iter().map(size).sum::<usize>() < 1 << 20);

    let mut restorer = Restorer::new(log, 6);
    for (index, outline) in (0..).zip(outlines) {
        assert!(restorer.restore(outline).unwrap() == proposal(index));
    }

    let empty = Payload::Normal(Proposal { kind: 1, bytes: Bytes::new() }.into());
    assert!(restorer.restore(entry(EntryId { term: 2, index: 4 }, empty)).is_err());
}
