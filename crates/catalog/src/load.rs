//! The catalog in a store: changed keys, loading, and the digest that two members compare.

mod alerts;

use crate::key::Key;
use crate::version::SUPPORTED;
use crate::{
    Catalog, Change, Cluster, Error, FluxRuns, FluxTask, Member, Recording, Removed, Replay, Run, ShardPlace,
    Task, Template, User, codec,
};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Serialize, Deserialize)]
pub(crate) struct Meta {
    applied: u64,
    next_event: u64,
    next_delivery: u64,
}

impl Catalog {
    /// Returns what changed since the last call, for the store to write in one batch.
    pub fn take_changes(&mut self) -> Vec<Change> {
        let mut keys = alerts::take_changed(&mut self.alerting);
        keys.extend(std::mem::take(&mut self.dirty).into_iter().chain(self.retired.records.take_changed()));
        keys.retain(|key| !self.retired.hides(key));
        keys.into_iter().map(|key| (key.encode(), self.value(&key))).collect()
    }

    /// For a catalog that is not stored: otherwise its changes would pile up.
    pub fn forget_changes(&mut self) {
        alerts::take_changed(&mut self.alerting);
        self.retired.records.take_changed().for_each(drop);
        self.dirty.clear();
        self.alerting.outbox.withdrawn.clear();
    }

    /// Has the next [`Self::take_changes`] return everything.
    pub fn mark_all(&mut self) {
        self.dirty.extend(self.keys());
    }

    /// All that is stored, sorted by key.
    pub fn entries(&self) -> Vec<(Vec<u8>, Vec<u8>)> {
        let pairs = self.keys().into_iter().filter_map(|key| Some((key.encode(), self.value(&key)?)));
        let mut entries: Vec<_> = pairs.collect();
        entries.sort();
        entries
    }

    /// The keys of all that is held; some have no value.
    pub(crate) fn keys(&self) -> Vec<Key> {
        let mut keys = vec![Key::Meta, Key::Version, Key::Stalled];
        keys.extend(self.tasks.keys().cloned().map(Key::Task));
        keys.extend(self.templates.keys().cloned().map(Key::Template));
        keys.extend(self.recordings.keys().cloned().map(Key::Recording));
        keys.extend(self.replays.keys().cloned().map(Key::Replay));
        keys.extend([
            Key::Cluster,
            Key::LoadDir,
            Key::SubscriptionKey,
            Key::ConfigOverrides,
            Key::EndedSessions,
        ]);
        keys.extend(self.tables.keys().cloned().map(Key::Table));
        keys.extend(self.users.keys().cloned().map(Key::User));
        keys.extend(self.flux_tasks.keys().flat_map(|id| [Key::FluxTask(*id), Key::FluxRuns(*id)]));
        keys.extend(self.members.keys().map(|id| Key::Member(*id)));
        keys.extend(self.removed.keys().map(|id| Key::Removed(*id)));
        keys.extend(self.places.keys().map(|shard| Key::Place(*shard)));
        keys.extend(self.runs.keys().cloned().map(Key::Run));
        keys.extend(self.ending.keys().cloned().map(Key::Ending));
        keys.extend(self.retired.records.keys().cloned());
        keys.extend(alerts::keys(&self.alerting).into_iter().filter(|key| !self.retired.hides(key)));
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

    fn value(&self, key: &Key) -> Option<Vec<u8>> {
        match key {
            Key::Meta => {
                let (next_event, next_delivery) =
                    (self.alerting.outbox.next_event, self.alerting.outbox.next_delivery);
                Some(codec::encode(&Meta { applied: self.applied, next_event, next_delivery }))
            }
            Key::Task(id) => self.tasks.get(id).map(|task| codec::encode(&**task)),
            Key::Version => self.version.as_ref().map(codec::encode),
            Key::Stalled => (!self.stalled.is_empty()).then(|| codec::encode(&self.stalled)),
            Key::Cluster => self.cluster.as_ref().map(codec::encode),
            Key::Member(id) => self.members.get(id).map(codec::encode),
            Key::Removed(id) => self.removed.get(id).map(codec::encode),
            Key::Place(shard) => self.places.get(shard).map(codec::encode),
            Key::Run(id) => self.runs.get(id).map(codec::encode),
            Key::Ending(id) => self.ending.get(id).map(codec::encode),
            Key::Template(id) => self.templates.get(id).map(|template| codec::encode(&**template)),
            Key::Recording(id) => self.recordings.get(id).map(|recording| codec::encode(&**recording)),
            Key::Replay(id) => self.replays.get(id).map(|replay| codec::encode(&**replay)),
            Key::LoadDir => (!self.load_dir.is_empty()).then(|| codec::encode(&self.load_dir)),
            Key::User(name) => self.users.get(name).map(|user| codec::encode(&**user)),
            Key::SubscriptionKey => self.subscription_key.as_ref().map(codec::encode),
            Key::ConfigOverrides => {
                (self.config_overrides.revision > 0).then(|| codec::encode(&self.config_overrides))
            }
            Key::FluxTask(id) => self.flux_tasks.get(id).map(|task| codec::encode(&**task)),
            Key::FluxRuns(id) => self.flux_runs.get(id).map(|runs| codec::encode(&**runs)),
            Key::EndedSessions => {
                (!self.ended_sessions.is_empty()).then(|| codec::encode(&self.ended_sessions))
            }
            Key::Table(name) => self.tables.get(name).map(|table| codec::encode(&crate::tables::json(table))),
            key if key.is_retired() => self.retired.records.get(key).cloned(),
            key => alerts::value(&self.alerting, key),
        }
    }

    /// The catalog that a store holds; the pairs may come in any order. An empty store is an
    /// empty catalog.
    pub fn load<K: AsRef<[u8]>, V: AsRef<[u8]>>(
        pairs: impl IntoIterator<Item = (K, V)>,
    ) -> Result<Catalog, Error> {
        let mut catalog = Catalog::default();
        let (mut deliveries, mut unreadable) = (Vec::new(), None);
        for (key, value) in pairs {
            match Key::decode(key.as_ref()) {
                Ok(key @ Key::Delivery(_)) => deliveries.push((key, value)),
                key => {
                    unreadable =
                        unreadable.or(key.and_then(|key| catalog.load_one(key, value.as_ref())).err())
                }
            }
        }
        // A newer version explains whatever else could not be read.
        if catalog.version() > SUPPORTED {
            return Err(Error::ClusterVersion(catalog.version()));
        }
        unreadable.map_or(Ok(()), Err)?;
        for (key, value) in deliveries {
            catalog.load_one(key, value.as_ref())?;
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
        new.dirty = std::mem::take(&mut self.dirty);
        new.dirty.extend(
            alerts::take_changed(&mut self.alerting).into_iter().chain(self.retired.records.take_changed()),
        );
        new.mark_all();
        *self = new;
    }

    fn load_one(&mut self, key: Key, value: &[u8]) -> Result<(), Error> {
        match key {
            Key::Meta => {
                let meta: Meta = codec::decode("the counters", value)?;
                (self.applied, self.alerting.revision) = (meta.applied, meta.applied);
                self.alerting.outbox.next_event = meta.next_event;
                self.alerting.outbox.next_delivery = meta.next_delivery;
            }
            Key::Task(id) => {
                let task: Task = codec::decode("a task", value)?;
                self.replace_task(&id, Some(Arc::new(task)));
            }
            Key::Version => self.version = Some(codec::decode("the cluster version", value)?),
            Key::Stalled => self.stalled = codec::decode("the stalled members", value)?,
            Key::Cluster => self.cluster = Some(codec::decode::<Cluster>("the cluster", value)?),
            Key::Member(id) => {
                self.members.insert(id, codec::decode::<Member>("a member", value)?);
            }
            Key::Removed(id) => {
                self.removed.insert(id, codec::decode::<Removed>("a removed member", value)?);
            }
            Key::Place(shard) => {
                self.places.insert(shard, codec::decode::<ShardPlace>("the place of a shard", value)?);
            }
            Key::Run(id) => {
                self.runs.insert(id, codec::decode::<Run>("a running task", value)?);
            }
            Key::Ending(id) => {
                self.ending.insert(id, codec::decode::<u64>("a task that has stopped", value)?);
            }
            Key::Template(id) => {
                let template: Template = codec::decode("a template", value)?;
                self.templates.insert(id, Arc::new(template));
            }
            Key::Recording(id) => {
                let recording: Recording = codec::decode("a recording", value)?;
                self.recordings.insert(id, Arc::new(recording));
            }
            Key::Replay(id) => {
                let replay: Replay = codec::decode("a replay", value)?;
                self.replays.insert(id, Arc::new(replay));
            }
            Key::LoadDir => self.load_dir = codec::decode("what was loaded from files", value)?,
            Key::User(name) => {
                let user: User = codec::decode("a user", value)?;
                self.users.insert(name, Arc::new(user));
            }
            Key::SubscriptionKey => {
                self.subscription_key = Some(codec::decode("the key of subscriptions", value)?);
            }
            Key::ConfigOverrides => {
                self.config_overrides = codec::decode("the overrides of the configuration", value)?;
            }
            Key::FluxTask(id) => {
                let task: FluxTask = codec::decode("a Flux task", value)?;
                self.flux_tasks.insert(id, Arc::new(task));
            }
            Key::FluxRuns(id) => {
                let runs: FluxRuns = codec::decode("the runs of a Flux task", value)?;
                self.flux_runs.insert(id, Arc::new(runs));
            }
            Key::EndedSessions => self.ended_sessions = codec::decode("ended sessions", value)?,
            Key::Table(name) => {
                let json: String = codec::decode("a table", value)?;
                Arc::make_mut(&mut self.tables)
                    .insert(name, Arc::new(serde_json::from_str(&json).unwrap_or_default()));
            }
            key if key.is_retired() => _ = self.retired.records.insert(key, value.to_vec()),
            key => alerts::load(&mut self.alerting, key, value)?,
        }
        Ok(())
    }
}
