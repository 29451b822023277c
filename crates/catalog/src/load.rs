//! The catalog in a store: changed keys, loading, and the digest that two members compare.

use crate::key::Key;
use crate::outbox::Stored;
use crate::version::SUPPORTED;
use crate::{
    Catalog, Change, Cluster, Error, FluxRuns, FluxTask, Member, Recording, Removed, Replay, Run, ShardPlace,
    Task, Template, User, codec,
};
use alert::{Ack, DropReason, Handler, HandlerSpec, SilenceSpec, Source, Topic};
use model::{Event, EventState, Identity, Inhibitor, Level, Name, TagSet, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Serialize, Deserialize)]
pub(crate) struct Meta {
    applied: u64,
    next_event: u64,
    next_delivery: u64,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct StoredTopic {
    open: bool,
    handlers: Vec<Arc<HandlerSpec>>,
}

/// The keys of all that is stored of a topic.
pub(crate) fn of_topic(name: &Name, topic: &Topic) -> impl Iterator<Item = Key> {
    let events = topic.events(Level::Ok).map(|state| Key::EventState(name.clone(), state.id.as_str().into()));
    let defined = topic.handlers().iter().filter(|handler| handler.defined);
    let defined = defined.map(|handler| Key::Handler(name.clone(), handler.spec.id.clone()));
    let tags = topic.tagged().map(|id| Key::EventTags(name.clone(), id.clone()));
    let acks = topic.acks().map(|id| Key::Ack(name.clone(), id.clone()));
    let sent = topic.log.ids().map(|id| Key::Sent(name.clone(), id.clone()));
    let whole = [Key::Topic(name.clone()), Key::Collected(name.clone()), Key::Pruned(name.clone())];
    whole.into_iter().chain(events).chain(defined).chain(tags).chain(acks).chain(sent)
}

impl Key {
    /// A silence is stored under one of these.
    pub(crate) fn of_silence(id: Name) -> [Key; 2] {
        [Key::Silence(id.clone()), Key::ZonedSilence(id)]
    }

    /// The key of the inhibitors of one group of an alert.
    pub(crate) fn of_source(source: &Source) -> Key {
        Key::Inhibitor(source.task.clone(), source.node.clone(), source.group.clone())
    }
}

impl Catalog {
    /// Returns what changed since the last call, for the store to write in one batch.
    pub fn take_changes(&mut self) -> Vec<Change> {
        let dirty = std::mem::take(&mut self.dirty);
        dirty.into_iter().map(|key| (key.encode(), self.value(&key))).collect()
    }

    /// For a catalog that is not stored: otherwise its changes would pile up.
    pub fn forget_changes(&mut self) {
        self.dirty.clear();
        self.withdrawn.clear();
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
        let mut keys = vec![Key::Meta, Key::Version, Key::Rejoining, Key::Fork, Key::Renamed, Key::Stalled];
        keys.extend(self.unsettled().keys().map(|(topic, id)| Key::Unsettled(topic.clone(), id.clone())));
        keys.extend(self.resets.keys().map(|(topic, id)| Key::Reset(topic.clone(), id.clone())));
        keys.extend(self.journal.alerts.keys().map(|(topic, id)| Key::Journal(topic.clone(), id.clone())));
        keys.extend(self.tasks.keys().cloned().map(Key::Task));
        keys.extend(self.templates.keys().cloned().map(Key::Template));
        keys.extend(self.recordings.keys().cloned().map(Key::Recording));
        keys.extend(self.replays.keys().cloned().map(Key::Replay));
        for (name, topic) in self.topics.iter() {
            keys.extend(of_topic(name, topic));
        }
        keys.extend(self.retired.former_handlers.keys().cloned().map(Key::FormerHandlers));
        keys.extend(self.topics.taken().map(|identity| Key::Taken(identity.shard)));
        keys.extend(self.topics.ahead.keys().copied().map(Key::Ahead));
        keys.extend(self.outbox.events.keys().map(|number| Key::OutboxEvent(*number)));
        keys.extend(self.outbox.deliveries.keys().map(|number| Key::Delivery(*number)));
        keys.extend(
            self.outbox.lanes.keys().map(|(topic, handler)| Key::Lane(topic.clone(), handler.clone())),
        );
        keys.extend([
            Key::Cluster,
            Key::LoadDir,
            Key::SubscriptionKey,
            Key::ConfigOverrides,
            Key::EndedSessions,
            Key::Routes,
        ]);
        keys.extend(
            self.dispatcher.alerts().keys().map(|(topic, id)| Key::Routed(topic.clone(), id.clone())),
        );
        keys.extend(self.dispatcher.groups().keys().copied().map(Key::Group));
        keys.extend(self.tables.keys().cloned().map(Key::Table));
        keys.extend(self.users.keys().cloned().map(Key::User));
        keys.extend(self.flux_tasks.keys().flat_map(|id| [Key::FluxTask(*id), Key::FluxRuns(*id)]));
        keys.extend(self.members.keys().map(|id| Key::Member(*id)));
        keys.extend(self.removed.keys().map(|id| Key::Removed(*id)));
        keys.extend(self.places.keys().map(|shard| Key::Place(*shard)));
        keys.extend(self.runs.keys().cloned().map(Key::Run));
        keys.extend(self.ending.keys().cloned().map(Key::Ending));
        keys.extend(self.topics.inhibitors.iter().map(|(source, _)| Key::of_source(source)));
        keys.extend(self.topics.silences.iter().flat_map(|silence| Key::of_silence(silence.spec.id.clone())));
        keys.extend(self.retired.suppressed.keys().cloned().map(|(topic, id)| Key::Suppressed(topic, id)));
        keys.extend(self.retired.heard.keys().cloned().map(|(topic, id)| Key::Heard(topic, id)));
        keys.extend(self.history.iter().flat_map(|(number, _)| [Key::Change(number), Key::Cause(number)]));
        keys.extend(self.history.with_losses().map(|(number, ..)| Key::Lost(number)));
        keys.extend(self.deadlines.ids().cloned().map(Key::Deadline));
        let closed = self.outbox.closed.keys();
        keys.extend(closed.map(|(topic, handler)| Key::WindowClosed(topic.clone(), handler.clone())));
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
                let (next_event, next_delivery) = (self.outbox.next_event, self.outbox.next_delivery);
                Some(codec::encode(&Meta { applied: self.applied, next_event, next_delivery }))
            }
            Key::Task(id) => self.tasks.get(id).map(|task| codec::encode(&**task)),
            Key::Topic(name) => self.topics.get(name).map(|topic| {
                let own = topic.handlers().iter().filter(|handler| !handler.defined);
                let handlers = own.map(|handler| handler.spec.clone()).collect();
                codec::encode(&StoredTopic { open: topic.is_open(), handlers })
            }),
            Key::FormerHandlers(topic) => self.retired.former_handlers.get(topic).map(codec::encode),
            Key::EventState(topic, id) => self.topics.get(topic)?.event(id).map(codec::encode),
            Key::Taken(shard) => self.topics.taken_of(*shard).map(|identity| codec::encode(&identity)),
            Key::Ahead(shard) => self.topics.ahead.get(shard).map(codec::encode),
            Key::OutboxEvent(number) => {
                self.outbox.events.get(number).map(|held| codec::encode(&*held.event))
            }
            Key::Delivery(number) => self.outbox.deliveries.get(number).map(codec::encode),
            Key::Lane(topic, handler) => {
                let lane = self.outbox.lanes.get(&(topic.clone(), handler.clone()))?;
                (!lane.dropped.is_empty()).then(|| codec::encode(&lane.dropped))
            }
            Key::Version => self.version.as_ref().map(codec::encode),
            Key::Sent(topic, id) => {
                let sent = self.topics.get(topic)?.log.of(id);
                (!sent.is_empty()).then(|| codec::encode(&sent))
            }
            Key::Unsettled(topic, id) => self.unsettled().get(topic, id).map(codec::encode),
            Key::Reset(topic, id) => self.resets.get(&(topic.clone(), id.clone())).map(codec::encode),
            Key::Rejoining => {
                (!self.topics.rejoining.is_empty()).then(|| codec::encode(&self.topics.rejoining))
            }
            Key::Pruned(topic) => Some(self.topics.get(topic)?.log.pruned)
                .filter(|index| *index > 0)
                .map(|index| codec::encode(&index)),
            Key::Renamed => (!self.renamed.is_empty()).then(|| codec::encode(&self.renamed)),
            Key::Stalled => (!self.stalled.is_empty()).then(|| codec::encode(&self.stalled)),
            Key::Fork => self.journal.fork.as_ref().map(codec::encode),
            Key::Journal(topic, id) => {
                self.journal.alerts.get(&(topic.clone(), id.clone())).map(codec::encode)
            }
            Key::Cluster => self.cluster.as_ref().map(codec::encode),
            Key::Member(id) => self.members.get(id).map(codec::encode),
            Key::Removed(id) => self.removed.get(id).map(codec::encode),
            Key::Place(shard) => self.places.get(shard).map(codec::encode),
            Key::Run(id) => self.runs.get(id).map(codec::encode),
            Key::Ending(id) => self.ending.get(id).map(codec::encode),
            Key::Handler(topic, id) => {
                let handler = self.topics.get(topic)?.handler(id)?;
                handler.defined.then(|| codec::encode(&*handler.spec))
            }
            Key::Inhibitor(task, node, group) => {
                let source = Source { task: task.clone(), node: node.clone(), group: group.clone() };
                let holds = self.topics.inhibitors.of(&source);
                (!holds.is_empty()).then(|| codec::encode(&holds))
            }
            Key::Collected(topic) => {
                let collected = self.topics.get(topic)?.collected();
                (collected > 0).then(|| codec::encode(&collected))
            }
            Key::Template(id) => self.templates.get(id).map(|template| codec::encode(&**template)),
            Key::Recording(id) => self.recordings.get(id).map(|recording| codec::encode(&**recording)),
            Key::Replay(id) => self.replays.get(id).map(|replay| codec::encode(&**replay)),
            Key::LoadDir => (!self.load_dir.is_empty()).then(|| codec::encode(&self.load_dir)),
            Key::Silence(id) => {
                let spec = &self.topics.silences.get(id)?.spec;
                spec.zone.is_none().then(|| codec::encode(spec))
            }
            Key::ZonedSilence(id) => {
                let spec = &self.topics.silences.get(id)?.spec;
                spec.zone.as_ref().map(|zone| codec::encode(&(spec, zone)))
            }
            Key::Suppressed(topic, id) => {
                self.retired.suppressed.get(&(topic.clone(), id.clone())).map(codec::encode)
            }
            Key::Heard(topic, id) => self.retired.heard.get(&(topic.clone(), id.clone())).map(codec::encode),
            Key::EventTags(topic, id) => self.topics.get(topic)?.tags(id).map(codec::encode),
            Key::Ack(topic, id) => self.topics.get(topic)?.ack(id).map(codec::encode),
            Key::Change(number) => self.history.get(*number).map(codec::encode),
            Key::Lost(number) => {
                let lost = self.history.lost(*number);
                (!lost.is_empty()).then(|| codec::encode(&lost))
            }
            Key::Cause(number) => self.history.cause(*number).map(codec::encode),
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
            Key::Routes => self.routes().map(|routes| codec::encode(&routes.document.to_string())),
            Key::Routed(topic, id) => {
                self.dispatcher.alerts().get(&(topic.clone(), id.clone())).map(codec::encode)
            }
            Key::Group(id) => self.dispatcher.groups().get(id).map(codec::encode),
            Key::Deadline(id) => self.deadlines.get(id).map(|deadline| codec::encode(&deadline)),
            Key::WindowClosed(topic, handler) => {
                self.outbox.closed.get(&(topic.clone(), handler.clone())).map(codec::encode)
            }
        }
    }

    /// The catalog that a store holds; the pairs may come in any order. An empty store is an
    /// empty catalog.
    pub fn load<K: AsRef<[u8]>, V: AsRef<[u8]>>(
        pairs: impl IntoIterator<Item = (K, V)>,
    ) -> Result<Catalog, Error> {
        let mut catalog = Catalog::default();
        let mut deliveries: Vec<(u64, Stored)> = Vec::new();
        let mut unreadable = None;
        for (key, value) in pairs {
            let value = value.as_ref();
            let loaded = Key::decode(key.as_ref()).and_then(|key| match key {
                Key::Delivery(number) => {
                    codec::decode("a delivery", value).map(|stored| deliveries.push((number, stored)))
                }
                key => catalog.load_one(key, value),
            });
            unreadable = unreadable.or(loaded.err());
        }
        // A newer version explains whatever else could not be read.
        if catalog.version() > SUPPORTED {
            return Err(Error::ClusterVersion(catalog.version()));
        }
        unreadable.map_or(Ok(()), Err)?;
        for (number, stored) in deliveries {
            if !catalog.outbox.place(number, stored) {
                return Err(Error::damaged(
                    "a delivery",
                    format!("the event of delivery {number} is missing"),
                ));
            }
        }
        Ok(catalog)
    }

    /// Replaces the content by that of the pairs, as [`Catalog::load`] reads them. The next
    /// [`Catalog::take_changes`] returns the changes from the old content to the new. On an error
    /// nothing has changed.
    pub fn replace<K: AsRef<[u8]>, V: AsRef<[u8]>>(
        &mut self,
        pairs: impl IntoIterator<Item = (K, V)>,
    ) -> Result<(), Error> {
        let mut new = Catalog::load(pairs)?;
        // The store may still hold keys whose deletion was not taken yet.
        new.dirty = std::mem::take(&mut self.dirty);
        new.dirty.extend(self.keys());
        let held = new.keys();
        new.dirty.extend(held);
        *self = new;
        Ok(())
    }

    fn load_one(&mut self, key: Key, value: &[u8]) -> Result<(), Error> {
        match key {
            Key::Meta => {
                let meta: Meta = codec::decode("the counters", value)?;
                self.applied = meta.applied;
                self.outbox.next_event = meta.next_event;
                self.outbox.next_delivery = meta.next_delivery;
            }
            Key::Task(id) => {
                let task: Task = codec::decode("a task", value)?;
                self.replace_task(&id, Some(Arc::new(task)));
            }
            Key::Topic(name) => self.load_topic(&name, codec::decode("a topic", value)?),
            Key::FormerHandlers(topic) => {
                self.retired
                    .former_handlers
                    .insert(topic, codec::decode("handlers of a closed topic", value)?);
            }
            Key::EventState(name, _) => {
                let state: EventState = codec::decode("the state of an event", value)?;
                self.topics.entry(&name).load(state);
            }
            Key::Taken(_) => {
                let identity: Identity = codec::decode("an identity", value)?;
                self.topics.take(identity);
            }
            Key::Ahead(shard) => {
                self.topics.ahead.insert(shard, codec::decode("the identities of tasks", value)?);
            }
            Key::OutboxEvent(number) => {
                let event: Event = codec::decode("an event", value)?;
                self.outbox.hold(number, Arc::new(event));
            }
            Key::Lane(topic, handler) => {
                let dropped: BTreeMap<DropReason, u64> = codec::decode("counts", value)?;
                self.outbox.lanes.entry((topic, handler)).or_default().dropped = dropped;
            }
            Key::Version => self.version = Some(codec::decode("the cluster version", value)?),
            Key::Sent(topic, id) => {
                self.topics.entry(&topic).log.load(id, codec::decode("a notification log", value)?)
            }
            Key::Unsettled(topic, id) => {
                self.topics.unsettled.load(&topic, &id, codec::decode("an unsettled alert", value)?);
            }
            Key::Reset(topic, id) => {
                Arc::make_mut(&mut self.resets)
                    .insert((topic, id), codec::decode("a reset of an alert", value)?);
            }
            Key::Rejoining => self.topics.rejoining = codec::decode("the rejoining members", value)?,
            Key::Pruned(topic) => {
                self.topics.entry(&topic).log.pruned = codec::decode("an index of the log", value)?
            }
            Key::Stalled => self.stalled = codec::decode("the stalled members", value)?,
            Key::Renamed => self.renamed = codec::decode("renamed topics", value)?,
            Key::Fork => self.journal.fork = Some(codec::decode("the start of an isolation", value)?),
            Key::Journal(topic, id) => {
                self.journal.alerts.insert((topic, id), codec::decode("an entry of the journal", value)?);
            }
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
            Key::Handler(topic, _) => {
                let spec: HandlerSpec = codec::decode("a handler of a topic", value)?;
                self.topics.entry(&topic).define(Handler::load(spec));
            }
            Key::Inhibitor(task, node, group) => {
                let holds: Vec<Inhibitor> = codec::decode("what an alert holds back", value)?;
                self.topics.inhibitors.set(Source { task, node, group }, holds);
            }
            Key::Collected(topic) => {
                let collected: u64 = codec::decode("how many events a topic has taken", value)?;
                self.topics.entry(&topic).set_collected(collected);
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
            Key::ZonedSilence(_) => {
                let (spec, zone): (SilenceSpec, _) = codec::decode("a silence", value)?;
                self.topics.silences.load(SilenceSpec { zone: Some(zone), ..spec });
            }
            Key::Silence(_) => {
                self.topics.silences.load(codec::decode::<SilenceSpec>("a silence", value)?);
            }
            Key::Suppressed(topic, id) => {
                self.retired.suppressed.insert((topic, id), codec::decode("suppressed deliveries", value)?);
            }
            Key::Heard(topic, id) => {
                self.retired
                    .heard
                    .insert((topic, id), codec::decode("a report of an isolated member", value)?);
            }
            Key::EventTags(topic, id) => {
                let tags: TagSet = codec::decode("the tags of an event", value)?;
                self.topics.entry(&topic).load_tags(&id, &tags);
            }
            Key::Ack(topic, id) => {
                let ack: Ack = codec::decode("an acknowledgement", value)?;
                self.topics.entry(&topic).acknowledge(&id, ack);
            }
            Key::Change(number) => {
                self.history.put(number, codec::decode::<alert::Change>("a change of an alert", value)?);
            }
            Key::Lost(number) => {
                self.history.put_lost(number, codec::decode("lost deliveries", value)?);
            }
            Key::Cause(number) => {
                self.history.put_cause(number, codec::decode("the cause of a change", value)?);
            }
            Key::Deadline(id) => {
                let deadline: Time = codec::decode("the end of a received alert", value)?;
                self.deadlines.set(&id, Some(deadline));
            }
            Key::WindowClosed(topic, handler) => {
                let closed: Time = codec::decode("the time of an aggregate", value)?;
                self.outbox.closed.insert((topic, handler), closed);
            }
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
            Key::Routes => {
                let json: String = codec::decode("the routing tree", value)?;
                self.dispatcher.load_routes(Some(crate::routes::compile(&json)));
            }
            Key::Routed(topic, id) => {
                self.dispatcher.load_alert(&(topic, id), codec::decode("a routed alert", value)?);
            }
            Key::Group(id) => self.dispatcher.load_group(id, codec::decode("a routed group", value)?),
            Key::Delivery(_) => {}
        }
        Ok(())
    }

    fn load_topic(&mut self, name: &Name, stored: StoredTopic) {
        let handlers =
            stored.handlers.into_iter().map(|spec| Handler::load(Arc::unwrap_or_clone(spec))).collect();
        let topic = self.topics.entry(name);
        topic.set_handlers(handlers);
        if !stored.open {
            topic.hide();
        }
    }
}
