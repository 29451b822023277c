//! The catalog in a store: changed keys, loading, and the digest that two members compare.

mod alerts;
mod history;

use crate::key::Key;
use crate::version::SUPPORTED;
use crate::{Catalog, Change, Encoding, Error, Status, Task, codec, version_5};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Serialize, Deserialize)]
pub(crate) struct Meta {
    applied: u64,
    next_event: u64,
    next_delivery: u64,
}

/// Encodes a collection, unless it is empty.
fn filled<'a, T: Serialize + ?Sized>(items: &'a T) -> Option<Vec<u8>>
where
    &'a T: IntoIterator,
{
    items.into_iter().next().map(|_| codec::encode(&items))
}

impl Catalog {
    /// Returns what changed since the last call, for the store to write in one batch.
    pub fn take_changes(&mut self) -> Vec<Change> {
        let mut changes = Vec::new();
        for key in self.take_changed() {
            let record = self.record(&key);
            let is_unused = |other: &Vec<u8>| record.as_ref().is_none_or(|(used, _)| used != other);
            changes.extend(version_5::all_keys(&key).into_iter().filter(is_unused).map(|key| (key, None)));
            changes.extend(record.map(|(key, value)| (key, Some(value))));
        }
        changes
    }

    /// For a catalog that is not stored: otherwise its changes would pile up.
    pub fn forget_changes(&mut self) {
        self.take_changed();
        self.alerting.outbox.withdrawn.clear();
    }

    fn take_changed(&mut self) -> Vec<Key> {
        let mut keys = alerts::take_changed(&mut self.alerting);
        keys.extend(self.take_changed_history());
        keys.extend(std::mem::take(&mut self.dirty));
        keys.extend(std::mem::take(&mut self.tables.changed).into_iter().map(Key::Table));
        keys.extend(self.definitions.tasks.take_changed().map(Key::Task));
        keys.extend(self.definitions.templates.take_changed().map(Key::Template));
        keys.extend(self.definitions.runs.take_changed().map(Key::Run));
        keys.extend(self.definitions.ending.take_changed().map(Key::Ending));
        keys.extend(self.roster.members.take_changed().map(Key::Member));
        keys.extend(self.roster.removed.take_changed().map(Key::Removed));
        keys.extend(self.roster.places.take_changed().map(Key::Place));
        keys.extend(self.roster.terms.take_changed().map(Key::Terms));
        keys.extend(self.accounts.users.take_changed().map(Key::User));
        keys.extend(self.jobs.recordings.take_changed().map(Key::Recording));
        keys.extend(self.jobs.replays.take_changed().map(Key::Replay));
        keys.extend(self.flux.tasks.take_changed().map(Key::FluxTask));
        keys.extend(self.flux.runs.take_changed().map(Key::FluxRuns));
        keys.extend(self.roster.version.take_changed().then_some(Key::Version));
        keys.extend(self.roster.cluster.take_changed().then_some(Key::Cluster));
        keys.extend(self.roster.stalled.take_changed().then_some(Key::Stalled));
        keys.extend(self.roster.prefers_locality.take_changed().then_some(Key::Locality));
        keys.extend(self.accounts.subscription_key.take_changed().then_some(Key::SubscriptionKey));
        keys.extend(self.accounts.ended_sessions.take_changed().then_some(Key::EndedSessions));
        keys.extend(self.load_dir.take_changed().then_some(Key::LoadDir));
        keys.extend(self.config_overrides.take_changed().then_some(Key::ConfigOverrides));
        keys
    }

    /// Makes the next [`Self::take_changes`] return everything.
    pub fn mark_all(&mut self) {
        self.dirty.extend(self.keys());
    }

    /// All that is stored, sorted by key.
    pub fn entries(&self) -> Vec<(Vec<u8>, Vec<u8>)> {
        let mut entries: Vec<_> = self.keys().iter().filter_map(|key| self.record(key)).collect();
        entries.sort();
        entries
    }

    /// The keys of all that is held; some have no value.
    pub(crate) fn keys(&self) -> Vec<Key> {
        let mut keys = vec![Key::Meta, Key::Version, Key::Stalled, Key::Locality];
        keys.extend(self.definitions.tasks.keys().cloned().map(Key::Task));
        keys.extend(self.definitions.templates.keys().cloned().map(Key::Template));
        keys.extend(self.jobs.recordings.keys().cloned().map(Key::Recording));
        keys.extend(self.jobs.replays.keys().cloned().map(Key::Replay));

        keys.extend([
            Key::Cluster,
            Key::LoadDir,
            Key::SubscriptionKey,
            Key::ConfigOverrides,
            Key::EndedSessions,
        ]);

        keys.extend(self.tables.all.keys().cloned().map(Key::Table));
        keys.extend(self.accounts.users.keys().cloned().map(Key::User));
        keys.extend(self.flux.tasks.keys().flat_map(|id| [Key::FluxTask(*id), Key::FluxRuns(*id)]));
        keys.extend(self.roster.members.keys().map(|id| Key::Member(*id)));
        keys.extend(self.roster.removed.keys().map(|id| Key::Removed(*id)));
        keys.extend(self.roster.places.keys().map(|shard| Key::Place(*shard)));
        keys.extend(self.roster.terms.keys().map(|shard| Key::Terms(*shard)));
        keys.extend(self.definitions.runs.keys().cloned().map(Key::Run));
        keys.extend(self.definitions.ending.keys().cloned().map(Key::Ending));
        keys.extend(self.history_keys());
        keys.extend(alerts::keys(&self.alerting));
        keys
    }

    /// Equal for two catalogs with the same content.
    pub fn digest(&self) -> u64 {
        let mut hash = xxhash_rust::xxh3::Xxh3::new();
        for (key, value) in self.entries() {
            for part in [key, value] {
                hash.update(&(part.len() as u64).to_be_bytes());
                hash.update(&part);
            }
        }
        hash.digest()
    }

    /// The bytes of a key and of its value, in the catalog's encoding.
    pub(crate) fn record(&self, key: &Key) -> Option<(Vec<u8>, Vec<u8>)> {
        let value = self.value(key)?;
        let released = if self.has_version_6() { None } else { version_5::write_record(key, &value) };
        Some(released.unwrap_or_else(|| (key.encode(), value)))
    }

    fn value(&self, key: &Key) -> Option<Vec<u8>> {
        match key {
            Key::Meta => {
                let next_event = self.alerting.outbox.next_event;
                let next_delivery = self.alerting.outbox.next_delivery;
                Some(codec::encode(&Meta { applied: self.applied, next_event, next_delivery }))
            }
            Key::Task(id) => self.definitions.tasks.get(id).map(codec::encode),
            Key::Version => self.roster.version.as_ref().map(codec::encode),
            Key::Stalled => (!self.roster.stalled.is_empty()).then(|| codec::encode(&*self.roster.stalled)),
            Key::Locality => self.prefers_locality().then(|| codec::encode(&true)),
            Key::Cluster => self.roster.cluster.as_ref().map(codec::encode),
            Key::Member(id) => self.roster.members.get(id).map(codec::encode),
            Key::Removed(id) => self.roster.removed.get(id).map(codec::encode),
            Key::Place(shard) => self.roster.places.get(shard).map(codec::encode),
            Key::Terms(shard) => self.roster.terms.get(shard).map(codec::encode),
            Key::Run(id) => self.definitions.runs.get(id).map(codec::encode),
            Key::Ending(id) => self.definitions.ending.get(id).map(codec::encode),
            Key::Template(id) => self.definitions.templates.get(id).map(codec::encode),
            Key::Recording(id) => self.jobs.recordings.get(id).map(codec::encode),
            Key::Replay(id) => self.jobs.replays.get(id).map(codec::encode),
            Key::LoadDir => (!self.load_dir.is_empty()).then(|| codec::encode(&*self.load_dir)),
            Key::User(name) => self.accounts.users.get(name).map(codec::encode),
            Key::SubscriptionKey => self.accounts.subscription_key.as_ref().map(codec::encode),
            Key::ConfigOverrides => {
                (self.config_overrides.revision > 0).then(|| codec::encode(&*self.config_overrides))
            }
            Key::FluxTask(id) => self.flux.tasks.get(id).map(codec::encode),
            Key::FluxRuns(id) => self.flux.runs.get(id).map(codec::encode),
            Key::EndedSessions => (!self.accounts.ended_sessions.is_empty())
                .then(|| codec::encode(&*self.accounts.ended_sessions)),
            Key::Table(name) => {
                self.tables.all.get(name).map(|table| codec::encode(&crate::tables::json(table)))
            }
            Key::History(block) => self.changes_in(*block),
            Key::Notes(block) => self.notes_in(*block),
            key => alerts::value(&self.alerting, key, self.encoding()),
        }
    }

    /// The catalog that a store holds; the pairs may come in any order. An empty store is an
    /// empty catalog.
    pub fn load<K: AsRef<[u8]>, V: AsRef<[u8]>>(
        pairs: impl IntoIterator<Item = (K, V)>,
    ) -> Result<Catalog, Error> {
        let mut catalog = Catalog::default();
        let mut deliveries = Vec::new();
        let mut unreadable = None;
        for (key, value) in pairs {
            match Key::decode(key.as_ref()) {
                Ok(key @ Key::Delivery(_)) => deliveries.push((key, value)),
                key => {
                    let loaded = key.and_then(|key| catalog.load_one(key, value.as_ref()));
                    unreadable = unreadable.or(loaded.err());
                }
            }
        }

        // A newer version explains whatever else could not be read.
        if catalog.version() > SUPPORTED {
            return Err(Error::ClusterVersion(catalog.version()));
        }

        if let Some(error) = unreadable {
            return Err(error);
        }

        // Deliveries refer to their events, so they are loaded last.
        for (key, value) in deliveries {
            catalog.load_one(key, value.as_ref())?;
        }

        // The time of a stop is not stored, but disabling a task modifies it.
        for task in catalog.definitions.tasks.values() {
            if task.status == Status::Disabled && catalog.alerting.topics.has_firing(&task.id) {
                catalog.alerting.local.note_stop(&task.id, task.modified);
            }
        }

        catalog.alerting.index_groups();
        catalog.forget_changes();
        catalog.take_plan_inputs();
        Ok(catalog)
    }

    /// Replaces the content. The next [`Catalog::take_changes`] returns the changes from the old content to the new.
    pub fn replace(&mut self, mut new: Catalog) {
        // The store may still hold keys whose deletion was not taken yet.
        self.mark_all();
        new.dirty = self.take_changed().into_iter().collect();
        new.mark_all();
        *self = new;
    }

    fn load_one(&mut self, key: Key, value: &[u8]) -> Result<(), Error> {
        let plain = codec::decompress("a record", value)?;
        match Encoding::of(&plain) {
            Encoding::Version5 => {
                let (key, value) = version_5::read_record(key, &plain)?;
                self.load_value(key, &value)
            }
            Encoding::Current => self.load_value(key, &plain),
        }
    }

    fn load_value(&mut self, key: Key, value: &[u8]) -> Result<(), Error> {
        match key {
            Key::Meta => {
                let meta: Meta = codec::decode("the counters", value)?;
                self.applied = meta.applied;
                self.alerting.revision = meta.applied;
                self.alerting.outbox.next_event = meta.next_event;
                self.alerting.outbox.next_delivery = meta.next_delivery;
            }
            Key::Task(id) => {
                let task: Task = codec::decode("a task", value)?;
                self.definitions.replace_task(&id, Some(Arc::new(task)));
            }
            Key::Version => *self.roster.version.edit() = Some(codec::decode("the cluster version", value)?),
            Key::Stalled => *self.roster.stalled.edit() = codec::decode("the stalled members", value)?,
            Key::Locality => {
                *self.roster.prefers_locality.edit() = codec::decode("the default locality", value)?
            }
            Key::Cluster => *self.roster.cluster.edit() = Some(codec::decode("the cluster", value)?),
            Key::Member(id) => _ = self.roster.members.insert(id, codec::decode("a member", value)?),
            Key::Removed(id) => _ = self.roster.removed.insert(id, codec::decode("a removed member", value)?),
            Key::Place(shard) => {
                _ = self.roster.places.insert(shard, codec::decode("the place of a shard", value)?)
            }
            Key::Terms(shard) => {
                _ = self.roster.terms.insert(shard, codec::decode("the terms of a shard", value)?)
            }
            Key::Run(id) => _ = self.definitions.runs.insert(id, codec::decode("a running task", value)?),
            Key::Ending(id) => {
                _ = self.definitions.ending.insert(id, codec::decode("a task that has stopped", value)?)
            }
            Key::Template(id) => {
                _ = self.definitions.templates.insert(id, codec::decode("a template", value)?)
            }
            Key::Recording(id) => _ = self.jobs.recordings.insert(id, codec::decode("a recording", value)?),
            Key::Replay(id) => _ = self.jobs.replays.insert(id, codec::decode("a replay", value)?),
            Key::LoadDir => *self.load_dir.edit() = codec::decode("what was loaded from files", value)?,
            Key::User(name) => _ = self.accounts.users.insert(name, codec::decode("a user", value)?),
            Key::SubscriptionKey => {
                *self.accounts.subscription_key.edit() =
                    Some(codec::decode("the key of subscriptions", value)?);
            }
            Key::ConfigOverrides => {
                *self.config_overrides.edit() = codec::decode("the overrides of the configuration", value)?;
            }
            Key::FluxTask(id) => _ = self.flux.tasks.insert(id, codec::decode("a Flux task", value)?),
            Key::FluxRuns(id) => {
                _ = self.flux.runs.insert(id, codec::decode("the runs of a Flux task", value)?)
            }
            Key::EndedSessions => {
                *self.accounts.ended_sessions.edit() = codec::decode("ended sessions", value)?
            }
            Key::Table(name) => {
                let json: String = codec::decode("a table", value)?;
                Arc::make_mut(&mut self.tables.all)
                    .insert(name, Arc::new(serde_json::from_str(&json).unwrap_or_default()));
            }
            Key::History(_) => self.load_changes(value)?,
            Key::Notes(_) => self.load_notes(value)?,
            key => alerts::load(&mut self.alerting, key, value)?,
        }
        Ok(())
    }
}
