//! What the intake proposes, with a log that commits immediately.

use super::*;
use bytes::Bytes;
use cluster::raft::EntryId;
use model::{Origin, TagSet};
use shard::entry::{Body, Chain, HEADER, Header};
use shard::taken::LastWrites;
use shard::world::Checkpoint;
use std::assert_matches;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

#[derive(Default)]
struct TestLog {
    is_full: AtomicBool,
    repeats_writes: bool,
    entries: Mutex<Vec<Proposal>>,
}

impl Journal for TestLog {
    fn begin(&self) -> BoxFuture<'_, Result<u64, limits::Failure>> {
        ready(Ok(1)).boxed()
    }

    fn propose(&self, term: u64, proposal: Proposal) -> PendingProposal {
        if self.is_full.load(Relaxed) {
            return ready(Err(ProposeError::Retry("the disk is full".into()))).boxed();
        }
        let mut entries = self.entries.lock();
        entries.push(proposal);
        ready(Ok((EntryId { term, index: entries.len() as u64 }, Bytes::new()))).boxed()
    }

    fn repeats_writes(&self) -> bool {
        self.repeats_writes
    }

    fn save(&self, _: &mut Checkpoint) -> BoxFuture<'_, Result<bool, limits::Failure>> {
        ready(Ok(true)).boxed()
    }
}

fn direct(identity: WriteId) -> Offer {
    Offer { identity, may_merge: false }
}

fn open(log: &Arc<TestLog>) -> Intake {
    let intake = Intake::new(Arc::default());
    let directory = Directory::default();
    let taken = LastWrites::default();
    let led = LeaderState { directory, taken, runs: BTreeMap::new(), clock: 0, time: Default::default() };
    intake.open(log.clone(), 1, led, Quota::new(usize::MAX));
    intake.admit_points();
    intake
}

#[test]
fn no_entry_builds_on_one_that_the_log_refused() {
    let log = Arc::new(TestLog::default());
    let intake = open(&log);
    let mut session = intake.session().unwrap();
    let mut entry = Entry::default();
    let origin = Arc::new(Origin { db: "db".into(), rp: "rp".into(), name: "m".into() });
    let series = [Series { origin, tags: TagSet::empty() }];

    log.is_full.store(true, Relaxed);
    assert!(intake.offer(&mut session, direct((7, 1)), &series, &mut entry).is_err());

    log.is_full.store(false, Relaxed);
    for number in 1..=2 {
        let taken = intake.offer(&mut session, direct((7, number)), &[], &mut entry).unwrap();
        assert_matches!(taken.now_or_never(), Some(Ok(())));
    }

    let entries = log.entries.lock();
    let mut chain = Chain::default();
    let mut known = 0;
    for proposal in &*entries {
        assert!(chain.advance(Header::read(&proposal.bytes).unwrap().chain));
        known += model::codec::decode(&proposal.bytes[HEADER..], known).unwrap().new_series.len() as u32;
    }
    assert_eq!((entries.len(), known), (2, 1));
}

#[tokio::test]
async fn a_refused_response_is_retried_while_the_intake_is_open() {
    for stays_leader in [true, false] {
        let log = Arc::new(TestLog { is_full: true.into(), ..TestLog::default() });
        let intake = open(&log);
        let response =
            NodeResponse { task: "t".into(), node: "n".into(), call: (1, 0), last: true, bytes: vec![] };
        let mut logging = std::pin::pin!(intake.log_response(&response));
        assert!(futures::poll!(&mut logging).is_pending());

        log.is_full.store(false, Relaxed);
        if !stays_leader {
            intake.close();
        }

        assert_eq!(logging.await.is_ok(), stays_leader);
        assert_eq!(log.entries.lock().len(), usize::from(stays_leader));
    }
}

#[test]
fn writes_that_are_logged_take_no_memory() {
    let intake = open(&Arc::default());
    let mut session = intake.session().unwrap();
    for sender in 1..100 {
        let taken = intake.offer(&mut session, direct((sender, 1)), &[], &mut Entry::default()).unwrap();
        assert_matches!(taken.now_or_never(), Some(Ok(())));
    }
    assert_eq!(intake.with(|open| open.in_flight.len()), Some(1));
}

#[test]
fn a_duplicate_write_is_logged_for_backfill_but_not_rerun() {
    for (repeats_writes, expected) in [(false, vec![true, true]), (true, vec![true, false, true])] {
        let log = Arc::new(TestLog { repeats_writes, ..TestLog::default() });
        let intake = open(&log);
        let mut session = intake.session().unwrap();
        for number in [1, 1, 2] {
            assert!(intake.offer(&mut session, direct((7, number)), &[], &mut Entry::default()).is_ok());
        }
        let mut chain = Chain::default();
        let mut runs = |entry: &Proposal| chain.advance(Header::read(&entry.bytes).unwrap().chain);
        assert_eq!(log.entries.lock().iter().map(&mut runs).collect::<Vec<_>>(), expected);
    }
}

#[test]
fn a_duplicate_is_logged_for_backfill_after_its_series_were_freed() {
    let log = Arc::new(TestLog { repeats_writes: true, ..TestLog::default() });
    let intake = open(&log);
    let origin = Arc::new(Origin { db: "db".into(), rp: "rp".into(), name: "m".into() });
    let series = [Series { origin: origin.clone(), tags: TagSet::empty() }];
    let run = SourceRun { origin, times: vec![1], series: vec![0], ordinals: vec![0], fields: Vec::new() };
    let mut entry = Entry { runs: vec![run], ..Entry::default() };
    let mut offer =
        || intake.offer(&mut intake.session().unwrap(), direct((7, 1)), &series, &mut entry).is_ok();
    assert!(offer() && intake.free_series().is_ok() && offer());

    let entries = log.entries.lock();
    let [.., definition, duplicate] = &entries[..] else { panic!("too few entries") };
    assert_eq!(model::codec::decode(&definition.bytes[HEADER..], 0).unwrap().new_series.len(), 1);
    assert_eq!(model::codec::decode(&duplicate.bytes[HEADER..], 1).unwrap().points(), 1);
}

fn offer_batch(
    intake: &Intake,
    session: &mut Session,
    identity: WriteId,
) -> Result<PendingCommit, NotAccepted> {
    intake.offer(session, Offer { identity, may_merge: true }, &[], &mut Entry::default())
}

/// The writes of each entry.
fn logged(log: &TestLog) -> Vec<Vec<WriteId>> {
    let writes = |proposal: &Proposal| {
        let header = Header::read(&proposal.bytes).unwrap();
        [(header.sender, header.number)].into_iter().chain(Body::of(&proposal.bytes).merged()).collect()
    };
    log.entries.lock().iter().map(writes).collect()
}

#[tokio::test]
async fn the_batches_of_several_members_become_one_entry_and_their_retries_none() {
    let log = Arc::default();
    let intake = open(&log);
    let mut session = intake.session().unwrap();
    for _ in 0..2 {
        let commits = [7, 8, 9].map(|sender| offer_batch(&intake, &mut session, (sender, 1)).unwrap());
        assert!(join_all(commits).await.iter().all(Result::is_ok));
    }
    assert_eq!(logged(&log), [[(7, 1), (8, 1), (9, 1)]]);
}

#[tokio::test]
async fn held_batches_precede_a_retry_a_direct_write_and_the_freeing_of_series() {
    let log = Arc::default();
    let intake = open(&log);
    let mut session = intake.session().unwrap();
    for identity in [(7, 1), (8, 1), (8, 1), (8, 2)] {
        drop(offer_batch(&intake, &mut session, identity).unwrap());
    }
    drop(intake.offer(&mut session, direct((8, 3)), &[], &mut Entry::default()).unwrap());
    drop(offer_batch(&intake, &mut session, (7, 2)).unwrap());
    drop(intake.free_series().unwrap());

    assert_eq!(logged(&log), [&[(7, 1), (8, 1)][..], &[(8, 2)], &[(8, 3)], &[(7, 2)], &[(FREE_SERIES, 1)]]);
}

#[tokio::test]
async fn no_write_overtakes_a_held_batch_that_the_log_refused() {
    let log = Arc::new(TestLog { is_full: true.into(), ..TestLog::default() });
    let intake = open(&log);
    let mut session = intake.session().unwrap();
    assert!(offer_batch(&intake, &mut session, (7, 1)).unwrap().await.is_err());

    log.is_full.store(false, Relaxed);
    assert!(offer_batch(&intake, &mut session, (7, 2)).is_err());
    assert!(offer_batch(&intake, &mut intake.session().unwrap(), (7, 1)).unwrap().await.is_ok());
    assert_eq!(logged(&log), [[(7, 1)]]);
}
