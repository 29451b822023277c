//! Tests chains of incremental checkpoints in a single-member group.

use super::checkpoint;
use super::replica::{GroupJournal, GroupReplica, LocalCheckpoint, ShardMachine};
use crate::replica::Replica;
use cluster::raft::{EntryId, Group, Options, PROPOSAL_BYTES_MAX, Position, Timing};
use cluster::rpc::{Identity, Link, LinkOptions, Security};
use futures::FutureExt;
use pipeline::budget::Budget;
use shard::backlog::Backlog;
use shard::changes::Changes;
use shard::clock::Clock;
use shard::crashes::Crashes;
use shard::directory::Directory;
use shard::entry::group;
use shard::feed::Feed;
use shard::recovery::{LeaderState, Recovery, Settings};
use shard::saved::{POSITION, SavedShard, prefix};
use shard::series_memory::Quota;
use shard::status::ShardStatuses;
use shard::taken::LastWrites;
use shard::tasks::Tasks;
use shard::worker::Worker;
use shard::world::{Checkpoint, NullWorld};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use store::{DataDir, Family, Log, State};
use tempfile::TempDir;

const SHARD: u32 = 2;
const ME: u64 = 7;

struct Leader {
    replica: GroupReplica,
    state: Arc<State>,
    _dir: TempDir,
}

impl Leader {
    async fn new() -> Leader {
        let dir = tempfile::tempdir().unwrap();
        let data_dir = DataDir::open(dir.path()).unwrap();
        let log = Arc::new(Log::open(data_dir.log_dir(), store::Options::default()).unwrap().0);
        let state = Arc::new(State::open(data_dir.state_dir()).unwrap());
        let backlog = Arc::new(Backlog::new(1 << 20, 1));

        let recovery = Recovery {
            settings: Settings {
                shards: 4,
                lifetimes: pipeline::Lifetimes::default(),
                memory: None,
                budget: Arc::new(Budget::new(u64::MAX, || false, || ())),
            },
            log: log.clone(),
            state: state.clone(),
            crashes: Arc::new(Crashes::open(&data_dir, state.clone(), 4, 0).unwrap()),
            clock: Arc::new(Clock::default()),
            tasks: Tasks::new(4, pipeline::Server::default),
        };

        let statuses = Arc::new(ShardStatuses::new(4));
        let worker =
            Arc::new(Worker::new(Arc::new(recovery), Arc::new(NullWorld), backlog.clone(), statuses));
        let feed = Arc::new(Feed::new(SHARD, worker, backlog, 0));
        let saved = Arc::new(LocalCheckpoint::of(&state, SHARD).unwrap());
        let machine =
            ShardMachine { feed: feed.clone(), saved: saved.clone(), log: log.clone(), state: state.clone() };
        let timing = Timing::default();
        let spool = dir.path().join("snapshots");
        let options = Options { me: ME, group: group(SHARD), timing, spool, joins: false };

        let security = Security::new(Some("a secret of a member that is alone in its tests"), None).unwrap();
        let link = Link::new(Identity::new(ME, "alone", "cluster"), security, LinkOptions::default());
        let raft = Group::start(options, log, state.clone(), Arc::new(link), machine).await.unwrap();
        raft.bootstrap(BTreeSet::from([ME])).await.unwrap();
        assert!(raft.wait_applied(0, Duration::from_secs(20)).await);

        let replica = Replica::new(Arc::new(GroupJournal(raft.clone())), feed, Arc::new(Clock::default()));
        let replica = GroupReplica::new(Arc::new(replica), raft, saved);
        let leader = Leader { replica, state, _dir: dir };
        leader.lead().await;
        leader
    }

    /// Restarts leadership, as after a failure. The worker is not running, so nothing is loaded.
    async fn lead(&self) {
        drop(self.replica.feed.lead(1));
        let term = self.replica.group.last_entry().await.unwrap().unwrap().term;
        let directory = Directory::default();
        let runs = BTreeMap::new();
        let led =
            LeaderState { directory, taken: LastWrites::default(), runs, clock: 0, time: Default::default() };
        self.replica.intake.open(self.replica.journal.clone(), term, led, Quota::new(usize::MAX));
    }

    /// Saves a checkpoint as the worker would. It contains one key: its last index.
    async fn save(&self, generation: u64, base: u64, index: u64) {
        let mut changes = Changes::default();
        changes.set(&index.to_be_bytes(), b"changed".to_vec());
        changes.set(POSITION, position(index).encode());
        self.replica.save(new_checkpoint(generation, base, index, changes)).await;
    }

    /// The last index of the saved checkpoint, and the indexes whose changes it contains.
    fn saved(&self) -> (u64, Vec<u64>) {
        let mut entries = Vec::new();
        let prefix = prefix(SHARD);
        let visit = |key: &[u8], _: &[u8]| {
            entries.extend(key[prefix.len()..].try_into().map(u64::from_be_bytes));
        };
        self.state.scan(Family::Checkpoints, &prefix, visit).unwrap();
        (self.replica.saved.get().0, entries)
    }
}

fn new_checkpoint(generation: u64, base: u64, index: u64, changes: Changes) -> Checkpoint {
    Checkpoint { shard: SHARD, base, index, generation, changes, permit: None, waiting: None }
}

fn position(index: u64) -> Position {
    Position { id: EntryId { term: 1, index }, membership: bytes::Bytes::new() }
}

#[tokio::test(flavor = "multi_thread")]
async fn checkpoints_after_a_lost_one_are_rejected_until_the_shard_is_restored() {
    let leader = Leader::new().await;
    leader.save(1, 0, 10).await;

    // The one from 10 to 20 is lost.
    leader.save(1, 20, 30).await;
    assert_eq!(leader.saved(), (10, vec![10]));
    assert!(!leader.replica.intake.is_open(), "the shard must be restored");
    assert!(leader.replica.saved.has_missed_one());

    leader.save(1, 10, 30).await;
    assert_eq!(leader.saved(), (10, vec![10]), "that generation has a hole");

    leader.lead().await;
    leader.save(1, 10, 30).await;
    assert_eq!(leader.saved(), (10, vec![10]), "it was made before the shard was restored");

    leader.save(2, 10, 40).await;
    assert_eq!(leader.saved(), (40, vec![10, 40]));
    assert!(leader.replica.intake.is_open() && !leader.replica.saved.has_missed_one());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_that_missed_a_checkpoint_accepts_a_full_one() {
    let leader = Leader::new().await;
    leader.save(1, 0, 10).await;

    // Simulates a checkpoint from another member, which has those at 20 and 30; this member has the one at 10.
    let other = State::open(leader._dir.path().join("other")).unwrap();
    let mut changes = Changes::default();
    for index in [20_u64, 30].iter() {
        changes.set(&index.to_be_bytes(), b"changed".to_vec());
    }

    changes.set(POSITION, position(30).encode());
    other.write(&changes.into_batch(SHARD), false).unwrap();
    let held = leader.replica.hold_checkpoints().await;
    let mut first = Box::pin(leader.replica.save_full(&other));
    assert!(futures::poll!(first.as_mut()).is_pending(), "another checkpoint is on its way");

    let second = leader.replica.save_full(&other).now_or_never();
    assert_eq!(second, Some(Ok(())), "the pending checkpoint also serves later requests");

    drop(held);
    first.await.unwrap();
    assert_eq!(leader.saved(), (30, vec![20, 30]), "nothing of the old one is left");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_value_may_be_longer_than_an_entry_of_the_log() {
    let leader = Leader::new().await;
    let value: Vec<u8> = (0..=PROPOSAL_BYTES_MAX).map(|at| (at / 1000) as u8).collect();
    let mut changes = Changes::default();
    changes.set(b"long", value.clone());
    changes.set(b"short", b"1".to_vec());
    changes.set(POSITION, position(10).encode());
    leader.replica.save(new_checkpoint(1, 0, 10, changes)).await;
    assert_eq!(leader.saved().0, 10);

    let saved = |key: &[u8]| SavedShard::new(&leader.state, SHARD).value(key).unwrap();
    assert!(saved(b"long") == Some(value), "it is the same");
    assert_eq!(saved(b"short"), Some(b"1".to_vec()));
}

#[test]
fn a_full_checkpoint_requires_a_saved_one() {
    let dir = tempfile::tempdir().unwrap();
    let state = State::open(dir.path()).unwrap();
    assert!(checkpoint::read_full(&state, SHARD).is_err());
}
