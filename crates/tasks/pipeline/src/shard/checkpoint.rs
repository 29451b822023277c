//! Saves and loads a shard. A checkpoint is a set of keyed values: chunks of series, groups and
//! node states. A save rewrites only those that changed.
//!
//! Keys, all within the shard's own key space:
//! `m` the outline · `s` chunk · `g` space chunk · `l` space chunk (when its groups were last seen) ·
//! `t` task · `n` task 0 node chunk · `h` task 0 node group (the trace of an alert, or a chunk of a summary) ·
//! `r` chunk (when points of its series arrived) · `v` the observation. The crate `shard` uses `a`, `c`, `k`, `o`, `p` and `w` beside these.

pub(crate) use super::records::Outline;
pub use super::records::SavedTask;
pub use super::version_5::load_chunk;
use super::{Shard, version_5};
use crate::task::Task;
use model::{Name, Origin, Series, TagSet, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;
use stored::Encoding;

/// Number of series in one value.
const CHUNK: usize = 256;

pub(super) const ARRIVALS: &[u8] = b"r";

/// The prefix of the chunks that mark the series which have ended.
pub(super) const MARKS: &[u8] = b"e";

const OBSERVATION: &[u8] = b"v";

/// What is added to the number of a node in the keys of its summary.
pub(super) const FIRST_SUMMARY: u32 = 1 << 31;

/// Receives what a save writes, in order.
pub trait Sink {
    /// A value that is new or changed.
    fn put(&mut self, key: Vec<u8>, value: Vec<u8>);
    /// Deletes all values under a prefix.
    fn delete_prefix(&mut self, prefix: Vec<u8>);
}

/// Called with a key and its value.
pub type Visitor<'a> = &'a mut dyn FnMut(&[u8], &[u8]) -> Result<(), Error>;

/// Returns what a save wrote.
pub trait Source {
    /// Calls `visit` with every key under a prefix and its value, in order of keys.
    fn scan(&self, prefix: &[u8], visit: Visitor<'_>) -> Result<(), Error>;
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(
        "checkpoint value {key:?} cannot be read ({why}): the data directory is damaged or was written by another version of Farad"
    )]
    Value { key: String, why: String },
    #[error("checkpoint cannot be read: {0}")]
    Store(String),
}

/// Tracks what the next save must write and delete.
#[derive(Default)]
pub(crate) struct SaveTracker {
    series: u32,
    /// Prefixes to delete at the next save, before anything is put.
    dropped: Vec<Vec<u8>>,
    /// Tasks whose [`SavedTask`] must be written.
    started: BTreeSet<Name>,
}

impl SaveTracker {
    pub(crate) fn task_started(&mut self, id: &Name) {
        self.started.insert(id.clone());
    }

    /// The next save writes the task again and deletes its states.
    pub(crate) fn task_changed(&mut self, id: &Name) {
        self.started.insert(id.clone());
        self.dropped.extend([states_prefix(id), traces_prefix(id)]);
    }

    pub(crate) fn task_stopped(&mut self, id: &str) {
        self.started.remove(id);
        self.dropped.push(task_key(id));
        self.dropped.extend([states_prefix(id), traces_prefix(id)]);
    }

    pub(crate) fn series_freed(&mut self) {
        self.series = 0;
        self.dropped.extend([b"s".to_vec(), ARRIVALS.to_vec(), MARKS.to_vec()]);
    }

    pub(crate) fn space_freed(&mut self, at: usize) {
        self.dropped.push(space_prefix(b'g', at));
        self.dropped.push(space_prefix(b'l', at));
    }
}

/// A chunk of series: the origins it needs, and for each series its origin and tags.
#[derive(Serialize, Deserialize)]
pub(crate) struct SeriesChunk {
    origins: Vec<(Name, Name, Name)>,
    series: Vec<(u32, TagSet)>,
}

fn space_prefix(family: u8, at: usize) -> Vec<u8> {
    with_number(vec![family], at as u32)
}

fn task_key(id: &str) -> Vec<u8> {
    [b"t".as_slice(), id.as_bytes(), &[0]].concat()
}

fn states_prefix(id: &str) -> Vec<u8> {
    [b"n".as_slice(), id.as_bytes(), &[0]].concat()
}

pub(super) fn traces_prefix(id: &str) -> Vec<u8> {
    [b"h".as_slice(), id.as_bytes(), &[0]].concat()
}

pub(super) fn summaries_prefix(id: &str) -> Vec<u8> {
    [traces_prefix(id), vec![FIRST_SUMMARY.to_be_bytes()[0]]].concat()
}

pub(super) fn with_number(mut key: Vec<u8>, number: u32) -> Vec<u8> {
    key.extend(number.to_be_bytes());
    key
}

pub(super) fn encode<T: Serialize + ?Sized>(value: &T) -> Vec<u8> {
    postcard::to_vec(value).expect("plain values always encode")
}

pub(super) fn decode<'a, T: Deserialize<'a>>(key: &[u8], bytes: &'a [u8]) -> Result<T, Error> {
    postcard::from_bytes(bytes).map_err(|why| broken(key, why))
}

fn broken(key: &[u8], why: impl ToString) -> Error {
    Error::Value { key: String::from_utf8_lossy(key).into_owned(), why: why.to_string() }
}

/// The number in the last four bytes of a key.
pub(super) fn number(key: &[u8]) -> Result<u32, Error> {
    let tail = key.last_chunk::<4>().ok_or_else(|| broken(key, "short key"))?;
    Ok(u32::from_be_bytes(*tail))
}

impl Shard {
    /// Writes what changed since the last save.
    pub fn save(&mut self, sink: &mut dyn Sink) {
        self.save_changes(sink, Encoding::Current, true);
    }

    /// Like [`Self::save`], but summaries are left for a later save unless `are_summaries_due`.
    pub fn save_changes(&mut self, sink: &mut dyn Sink, encoding: Encoding, are_summaries_due: bool) {
        for prefix in std::mem::take(&mut self.saved.dropped) {
            sink.delete_prefix(prefix);
        }

        let used = |at: usize| self.space_users[at] > 0;
        let spaces = self.spaces.iter().enumerate().map(|(at, s)| used(at).then(|| (s.by.clone(), s.ttl)));
        let has_summaries = self.arrivals.is_some();
        let outline = Outline { spaces: spaces.collect(), sweep: self.sweep, has_summaries };
        sink.put(b"m".to_vec(), version_5::encode(&outline, encoding));

        self.save_series(sink);
        self.ended.save(sink);
        self.save_arrivals(sink, are_summaries_due);
        self.save_groups(sink);
        if let Some(observation) = &mut self.observation
            && !observation.is_saved
        {
            observation.is_saved = true;
            sink.put(OBSERVATION.to_vec(), encode(&*observation));
        }

        for running in self.tasks.iter_mut() {
            let id = running.task.id.clone();
            if self.saved.started.remove(&id) {
                let saved = SavedTask {
                    id: id.clone(),
                    definition: running.definition.clone(),
                    restored: running.restored.clone(),
                    failed: running.failed.clone(),
                };
                sink.put(task_key(&id), version_5::encode(&saved, encoding));
            }

            for (node, states) in running.states.iter_mut().enumerate() {
                let Some(states) = states else { continue };
                let key = |chunk| with_number(with_number(states_prefix(&id), node as u32), chunk);
                let codec = version_5::ChunkCodec::of(&**states).filter(|_| encoding == Encoding::Version5);
                states.save(&mut |chunk, bytes| {
                    let released = codec.and_then(|codec| codec.downgrade(chunk, &bytes));
                    sink.put(key(chunk), released.unwrap_or(bytes));
                });
            }

            running.save_traces(sink);
            running.save_summaries(sink, are_summaries_due);
        }
    }

    fn save_series(&mut self, sink: &mut dyn Sink) {
        let first = self.saved.series as usize / CHUNK;
        if self.saved.series == self.series.len() {
            return;
        }

        for (at, chunk_series) in self.series.since((first * CHUNK) as u32).chunks(CHUNK).enumerate() {
            let mut chunk = SeriesChunk { origins: Vec::new(), series: Vec::new() };
            let mut origins: Vec<Arc<Origin>> = Vec::new();
            for series in chunk_series {
                let known = origins.iter().position(|o| *o == series.origin);
                let origin = known.unwrap_or_else(|| {
                    origins.push(series.origin.clone());
                    origins.len() - 1
                });
                chunk.series.push((origin as u32, series.tags.clone()));
            }

            let parts = |o: &Arc<Origin>| (o.db.clone(), o.rp.clone(), o.name.clone());
            chunk.origins = origins.iter().map(parts).collect();
            sink.put(with_number(b"s".to_vec(), (first + at) as u32), encode(&chunk));
        }

        self.saved.series = self.series.len();
    }

    fn save_groups(&mut self, sink: &mut dyn Sink) {
        for (at, space) in self.spaces.iter_mut().enumerate() {
            for (chunk, groups) in space.changed() {
                sink.put(with_number(space_prefix(b'g', at), chunk), encode(&groups));
            }
            for (chunk, seen) in space.idle.iter_mut().flat_map(|idle| idle.changed()) {
                sink.put(with_number(space_prefix(b'l', at), chunk), encode(seen));
            }
        }
    }

    /// Loads a checkpoint into an empty shard. `build` builds each task. If it refuses one, that task is left
    /// out and its state is forgotten, because one bad task must not keep the others from running.
    pub fn load(
        &mut self,
        source: &dyn Source,
        build: &mut dyn FnMut(&SavedTask) -> Option<Arc<Task>>,
    ) -> Result<(), Error> {
        self.load_series(source)?;
        self.ended.load(source)?;
        source.scan(OBSERVATION, &mut |key, value| {
            self.observation = Some(decode(key, value)?);
            Ok(())
        })?;

        let mut outline = Outline { spaces: Vec::new(), sweep: Time::MAX, has_summaries: true };
        source.scan(b"m", &mut |key, value| {
            outline = version_5::decode(value).map_err(|why| broken(key, why))?;
            Ok(())
        })?;

        let has_stale_summaries = self.arrivals.is_some() && !outline.has_summaries;
        let mut stale = Vec::new();
        if has_stale_summaries {
            stale.push(ARRIVALS.to_vec());
        } else {
            self.load_arrivals(source)?;
        }

        let sweep = outline.sweep;
        let held = self.load_groups(source, outline)?;
        let mut tasks: Vec<SavedTask> = Vec::new();
        source.scan(b"t", &mut |key, value| {
            tasks.push(version_5::decode(value).map_err(|why| broken(key, why))?);
            Ok(())
        })?;

        let mut refused = Vec::new();
        for saved in tasks {
            let Some(task) = build(&saved) else {
                refused.push(saved.id);
                continue;
            };
            self.start(task, saved.definition, saved.restored);
            self.saved.started.remove(&saved.id);

            let at = self.position(&saved.id).expect("the task was just started");
            if let Some(failure) = saved.failed {
                self.tasks.fail(at, failure);
            }

            self.load_states(source, at)?;
            if has_stale_summaries {
                stale.push(summaries_prefix(&saved.id));
            } else {
                self.tasks[at].load_summaries(source)?;
            }

            self.tasks[at].load_traces(source)?;
        }

        if sweep < Time::MAX {
            self.sweep = sweep;
        }

        self.due = self.next_due();
        // Starting the tasks has asked for deletions, but the values are in use.
        self.saved.dropped = stale;
        for id in refused.iter() {
            self.saved.task_stopped(id);
        }
        for at in held {
            self.release_space(at);
        }
        Ok(())
    }

    fn load_series(&mut self, source: &dyn Source) -> Result<(), Error> {
        source.scan(b"s", &mut |key, value| {
            let chunk: SeriesChunk = decode(key, value)?;
            let origins: Vec<Arc<Origin>> =
                chunk.origins.into_iter().map(|(db, rp, name)| Arc::new(Origin { db, rp, name })).collect();
            for (origin, tags) in chunk.series {
                let origin = origins.get(origin as usize).ok_or_else(|| broken(key, "no such origin"))?;
                self.series.push(Series { origin: origin.clone(), tags });
            }
            Ok(())
        })?;

        self.saved.series = self.series.len();
        Ok(())
    }

    /// Loads the spaces into their old slots. Each counts as used until the tasks have taken
    /// theirs. Returns these slots.
    fn load_groups(&mut self, source: &dyn Source, outline: Outline) -> Result<Vec<usize>, Error> {
        let mut held = Vec::new();
        for (at, by) in outline.spaces.into_iter().enumerate() {
            self.space_users.push(u32::from(by.is_some()));
            held.extend(by.is_some().then_some(at));
            let (by, ttl) = by.unwrap_or_default();
            let mut space = self.space(by, ttl);
            source.scan(&space_prefix(b'g', at), &mut |key, value| {
                space.load(decode(key, value)?);
                Ok(())
            })?;

            source.scan(&space_prefix(b'l', at), &mut |key, value| {
                if let Some(idle) = &mut space.idle {
                    idle.load(&decode::<Vec<u32>>(key, value)?);
                }
                Ok(())
            })?;
            self.spaces.push(space);
        }
        Ok(held)
    }

    fn load_states(&mut self, source: &dyn Source, at: usize) -> Result<(), Error> {
        let running = &mut self.tasks[at];
        let allowance = running.account.open(self.memory, |_| 0);
        source.scan(&states_prefix(&running.task.id), &mut |key, value| {
            let node = number(&key[..key.len().saturating_sub(4)])?;
            let Some(Some(states)) = running.allocate().states.get_mut(node as usize) else { return Ok(()) };
            load_chunk(&mut **states, number(key)?, value).map_err(|why| broken(key, why))
        })?;

        running.account.close(allowance);
        self.share.held += running.account.held();
        Ok(())
    }
}
