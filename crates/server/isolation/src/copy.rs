//! Creates the initial data of an isolated member: the catalog with no other members, and the last checkpoint and subsequent
//! log of each local shard.

use crate::coverage::Baseline;
use catalog::{Catalog, Command};
use cluster::raft::{
    Content, EntryId, LOCAL_TERM, LocalEntry, Membership, Position, append_local, append_voter,
    read_committed,
};
use convert::Levels;
use limits::{Failure, permanent, transient};
use member::catalog_store::{changes, confirm_conversion, load_catalog};
use member::error::Error;
use member::host::Host;
use member::replica::Replica;
use model::{TagSet, Time};
use pipeline::node::Isolation;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use shard::clock::wall;
use shard::entry::{group, kind};
use shard::saved::{POSITION, SavedShard, prefix};
use status::IsolationView;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::ErrorKind::NotFound;
use std::path::Path;
use std::time::Duration;
use store::{Batch, DataDir, Family, Log, State};

/// Marker file that shows the copy is complete. Contains the time in Unix seconds.
const BEGUN: &str = "begun";

/// Key of a [`Begin`], in the Raft family, which a standalone member does not otherwise use.
const BEGIN: &[u8] = b"begin";

/// Key of the [`RecentSeries`]. A copy that an earlier release has made lacks it.
const SERIES: &[u8] = b"series";

/// Key of the [`Baseline`]. A copy that an earlier release has made lacks it.
const BASELINE: &[u8] = b"baseline";

/// Key of [`Isolation::published`]. A copy that an earlier release has made lacks it.
const PUBLISHED: &[u8] = b"published";

/// See [`Isolation::series`].
pub type RecentSeries = Vec<(TagSet, i64)>;

/// The committed state at the start of isolation.
#[derive(Serialize, Deserialize)]
pub struct Begin {
    /// Index of the first entry after the copy, by shard.
    pub first: Vec<u64>,
    /// Only [`convert::record_isolation`] reads this and `last_delivery`. This build leaves both empty.
    levels: Levels,
    last_delivery: u64,
}

/// Whether `dir` holds data from an isolation.
pub fn exists(dir: &Path) -> bool {
    dir.join(BEGUN).exists()
}

/// Deletes the data from an isolation.
pub fn forget(dir: &Path) -> std::io::Result<()> {
    match fs::remove_file(dir.join(BEGUN)).and_then(|()| fs::remove_dir_all(dir)) {
        Err(error) if error.kind() != NotFound => Err(error),
        _ => Ok(()),
    }
}

/// `lost` is the time since the loss of quorum.
pub fn make(host: &Host, dir: &Path, lost: Duration) -> Result<(), Failure> {
    if let Err(error) = fs::remove_dir_all(dir)
        && error.kind() != NotFound
    {
        return Err(transient!("cannot remove {}: {error}", dir.display()));
    }

    fill(host, dir, lost).map_err(|error| transient!("cannot copy the committed state: {error}"))?;
    let now = (wall() / 1_000_000_000).to_string();

    // The marker must survive a power failure, or the next start would discard accepted points.
    let begun = DataDir::open(dir).and_then(|data_dir| data_dir.read_or_create(BEGUN, &now));
    begun.map(drop).map_err(Failure::transient)
}

fn fill(host: &Host, dir: &Path, lost: Duration) -> Result<(), Error> {
    let data_dir = DataDir::open(dir)?;
    host.replicated.save()?;
    host.recovery.state.copy_to(&data_dir.state_dir())?;

    let state = State::open(data_dir.state_dir())?;
    let options = store::Options { segment_bytes: host.options.log_segment_bytes, ..Default::default() };
    let (log, _) = Log::open(data_dir.log_dir(), options)?;
    // A catalog that awaits its conversion is only in memory.
    let is_unsaved = host.catalog().awaits_conversion();
    let mut catalog = if is_unsaved { host.catalog().clone() } else { load_catalog(&state)? };
    state.write(&confirm_conversion(&mut catalog), false)?;

    let mut first = Vec::new();
    for shard in 0..host.options.shards {
        first.push(match host.replica(shard) {
            Some(replica) => copy_log(host, &replica, &state, &log)?,
            // No local replica: start empty, after the shard's last known event.
            None => begin_log(host, &state, &log, shard, catalog.alerting().marks.last_taken_index(shard))?,
        });
    }

    for shard in 0..host.options.shards {
        // The local log may lack the last entries whose alerts are in the catalog. New entries reuse their indexes.
        catalog
            .alerting_mut()
            .marks
            .forget_taken_behind(shard, log.last_index(group(shard)).unwrap_or_default());
    }

    let published = published_indexes(&catalog, host.options.shards);
    let member = host.replicated.me;
    let now = host.options.clock.wall();
    data_dir.format().raise(catalog.version())?;

    let name = catalog
        .member(member)
        .map_or_else(|| host.options.server.hostname.as_str().into(), |me| me.name.clone());
    let delivered: Vec<_> =
        host.replicated.deliverer.unreported().iter().map(|delivery| delivery.id).collect();
    let limits = host.replicated.outbox_limits();
    let results = host.replicated.planning.results();
    let mut commands = vec![Command::Isolate { member: name, now, limits }];
    if !results.is_empty() {
        commands.push(Command::RecordPlans { member, results, now, limits });
    }
    commands.push(Command::DeliveredAt { ids: delivered.clone(), member, now });

    let others = catalog.members().map(|member| member.id).filter(|id| *id != host.replicated.me);
    commands.extend(others.map(|id| Command::RemoveMember { id, now }));
    for (index, command) in (catalog.applied() + 1..).zip(commands) {
        // These commands cannot be rejected: the others are members, and this one remains.
        let _ = catalog.apply(index, &command);
    }

    let mut batch = Batch::new();
    // Raft's keys would identify the copy as a cluster member's data.
    batch.delete_prefix(Family::Raft, b"");
    batch.append(changes(&mut catalog));
    state.write(&batch, false)?;

    let mut batch = Batch::new();
    batch.put(
        Family::Raft,
        BEGIN,
        member::wire::encode(&Begin { first, levels: Levels::new(), last_delivery: 0 }),
    );

    batch.put(Family::Raft, SERIES, member::wire::encode(&recent_series(host, lost)));
    batch.put(Family::Raft, PUBLISHED, member::wire::encode(&published));
    let baseline = Baseline::read(&host.recovery.log, host.options.shards);
    batch.put(Family::Raft, BASELINE, member::wire::encode(&baseline));
    state.write(&batch, true)?;

    // The merge reports them, in order with later deliveries.
    host.replicated.forget_reported(delivered);
    Ok(())
}

/// See [`Isolation::published`].
fn published_indexes(catalog: &Catalog, shards: u32) -> Vec<u64> {
    let alerting = catalog.alerting();
    if alerting.rejoins.is_active() {
        return Vec::new();
    }
    (0..shards).map(|shard| alerting.marks.last_taken_index(shard)).collect()
}

/// The series that deadmen may watch, as far as they were written to this member.
fn recent_series(host: &Host, lost: Duration) -> RecentSeries {
    let tasks = host.router.tasks();
    let lost_at = host.recovery.clock.now() - lost.as_nanos() as Time;
    let deadmen = tasks.iter().filter(|task| task.graph.deadmen().next().is_some());
    let watched: BTreeSet<_> =
        deadmen.flat_map(|task| task.selections()).map(|(.., measurement)| measurement).collect();

    let mut ages = BTreeMap::new();
    for directory in &*host.router.directories() {
        for (series, written) in directory.lock().written() {
            if watched.contains(&None) || watched.contains(&Some(&series.origin.name)) {
                let age = ages.entry(series.tags.clone()).or_insert(i64::MAX);
                *age = (lost_at - written).min(*age);
            }
        }
    }

    ages.into_iter().collect()
}

/// See [`member::options::IsolatedOptions::open_copy`].
pub(crate) fn open(state: &State, catalog: &mut Catalog) -> Result<Isolation, Error> {
    let begin = Begin::load(state).map_err(Error::cluster)?;
    convert::record_isolation(catalog, &begin.levels, begin.last_delivery, wall());

    let isolation = Isolation {
        first: begin.first,
        series: load_or_default(state, SERIES).map_err(Error::cluster)?,
        published: load_or_default(state, PUBLISHED).map_err(Error::cluster)?,
    };
    catalog.alerting_mut().local.first_isolated_entries.clone_from(&isolation.first);
    Ok(isolation)
}

pub fn baseline(state: &State) -> Result<Baseline, Failure> {
    load_or_default(state, BASELINE)
}

fn load_or_default<T: DeserializeOwned + Default>(state: &State, key: &[u8]) -> Result<T, Failure> {
    let bytes = state.get(Family::Raft, key).map_err(Failure::transient)?;
    bytes.map_or(Ok(T::default()), |bytes| member::wire::decode(&bytes))
}

/// Copies a shard's log after its checkpoint, including entries not known to be committed: they may have been acknowledged.
/// Returns the next index.
fn copy_log(host: &Host, replica: &Replica, state: &State, log: &Log) -> Result<u64, Error> {
    let me = host.replicated.me;
    let shard = replica.shard;
    let number = group(shard);
    let saved = SavedShard::new(state, shard).position().map_err(Error::cluster)?;

    let mut next = 0;
    if let Some(position) = saved {
        next = position.id.index + 1;
        log.purge(number, position.id.index)?;
    }

    for record in host.recovery.log.read(number, next..u64::MAX) {
        let record = record?;
        let index = record.index;
        let content = read_committed(record).map(|entry| entry.content);

        // Entries that only matter for replication become no-ops.
        let (kind, bytes) = match &content {
            Ok(Content::Proposal(proposal)) if !kind::is_checkpoint(proposal.kind) => {
                (proposal.kind, &*proposal.bytes)
            }
            _ => (kind::CHECKPOINT_PART, &[][..]),
        };
        append_local(log, &[LocalEntry { group: number, index, kind, bytes }])?;
        next = index + 1;
    }

    append_voter(log, number, next, me)?;
    Ok(next)
}

/// Starts the log of a shard without a local replica. Events at or before `last` would be treated as duplicates.
fn begin_log(host: &Host, state: &State, log: &Log, shard: u32, last: u64) -> Result<u64, Error> {
    let id = EntryId { term: LOCAL_TERM, index: last };
    let membership = Membership::default().encode();
    let mut batch = Batch::new();
    batch.delete_prefix(Family::Checkpoints, prefix(shard));

    batch.put(
        Family::Checkpoints,
        [&*prefix(shard), POSITION].concat(),
        Position { id, membership }.encode(),
    );

    state.write(&batch, false)?;
    log.purge(group(shard), last)?;
    append_voter(log, group(shard), last + 1, host.replicated.me)?;
    Ok(last + 1)
}

impl Begin {
    pub fn load(state: &State) -> Result<Begin, Failure> {
        let bytes = state.get(Family::Raft, BEGIN).map_err(Failure::transient)?;
        member::wire::decode(&bytes.ok_or_else(|| permanent!("it does not say with what it began"))?)
    }
}

/// An isolation from before a restart that still needs backfilling. Peers check for it before they accept points.
pub fn left_over(dir: &Path) -> Option<IsolationView> {
    let since = fs::read_to_string(dir.join(BEGUN)).ok()?.trim().parse().ok()?;
    Some(IsolationView { since, ..IsolationView::default() })
}
