//! The records that the catalog keeps as bytes.

use super::*;
use catalog::{Error, codec};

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

impl Machine<'_> {
    /// Some have no value.
    pub fn keys(&self) -> BTreeSet<Key> {
        let pair = |key: fn(Name, Name) -> Key| move |(topic, id): &AlertKey| key(topic.clone(), id.clone());
        let mut keys: BTreeSet<Key> =
            self.topics.iter().flat_map(|(name, topic)| of_topic(name, topic)).collect();
        keys.extend(self.unsettled().keys().map(pair(Key::Unsettled)));
        keys.extend(self.journal.alerts.keys().map(pair(Key::Journal)));
        keys.extend(self.dispatcher.alerts().keys().map(pair(Key::Routed)));
        keys.extend(self.dispatcher.groups().keys().copied().map(Key::Group).chain([Key::Routes]));
        keys.extend(self.retired.former_handlers.keys().cloned().map(Key::FormerHandlers));
        keys.extend(self.retired.suppressed.keys().map(pair(Key::Suppressed)));
        keys.extend(self.retired.heard.keys().map(pair(Key::Heard)));
        keys
    }

    pub fn value(&self, key: &Key) -> Option<Vec<u8>> {
        match key {
            Key::Topic(name) => self.topics.get(name).map(|topic| {
                let own = topic.handlers().iter().filter(|handler| !handler.defined);
                let handlers = own.map(|handler| handler.spec.clone()).collect();
                codec::encode(&StoredTopic { open: topic.is_open(), handlers })
            }),
            Key::FormerHandlers(topic) => self.retired.former_handlers.get(topic).map(codec::encode),
            Key::EventState(topic, id) => self.topics.get(topic)?.event(id).map(codec::encode),
            Key::Sent(topic, id) => {
                let sent = self.topics.get(topic)?.log.of(id);
                (!sent.is_empty()).then(|| codec::encode(&sent))
            }
            Key::Unsettled(topic, id) => self.unsettled().get(topic, id).map(codec::encode),
            Key::Pruned(topic) => Some(self.topics.get(topic)?.log.pruned)
                .filter(|index| *index > 0)
                .map(|index| codec::encode(&index)),
            Key::Journal(topic, id) => {
                self.journal.alerts.get(&(topic.clone(), id.clone())).map(codec::encode)
            }
            Key::Handler(topic, id) => {
                let handler = self.topics.get(topic)?.handler(id)?;
                handler.defined.then(|| codec::encode(&*handler.spec))
            }
            Key::Collected(topic) => {
                let collected = self.topics.get(topic)?.collected();
                (collected > 0).then(|| codec::encode(&collected))
            }
            Key::Suppressed(topic, id) => {
                self.retired.suppressed.get(&(topic.clone(), id.clone())).map(codec::encode)
            }
            Key::Heard(topic, id) => self.retired.heard.get(&(topic.clone(), id.clone())).map(codec::encode),
            Key::EventTags(topic, id) => self.topics.get(topic)?.tags(id).map(codec::encode),
            Key::Ack(topic, id) => self.topics.get(topic)?.ack(id).map(codec::encode),
            Key::Routes => self.routes().map(|routes| codec::encode(&routes.document.to_string())),
            Key::Routed(topic, id) => {
                self.dispatcher.alerts().get(&(topic.clone(), id.clone())).map(codec::encode)
            }
            Key::Group(id) => self.dispatcher.groups().get(id).map(codec::encode),
            _ => unreachable!("{key:?} is not retired"),
        }
    }
}

impl State {
    pub fn load(&mut self, key: Key, value: &[u8]) -> Result<(), Error> {
        match key {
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
            Key::Sent(topic, id) => {
                self.topics.entry(&topic).log.load(id, codec::decode("a notification log", value)?)
            }
            Key::Unsettled(topic, id) => {
                self.topics.unsettled.load(&topic, &id, codec::decode("an unsettled alert", value)?);
            }
            Key::Pruned(topic) => {
                self.topics.entry(&topic).log.pruned = codec::decode("an index of the log", value)?
            }
            Key::Journal(topic, id) => {
                self.journal.alerts.insert((topic, id), codec::decode("an entry of the journal", value)?);
            }
            Key::Handler(topic, _) => {
                let spec: HandlerSpec = codec::decode("a handler of a topic", value)?;
                self.topics.entry(&topic).define(Handler::load(spec));
            }
            Key::Collected(topic) => {
                let collected: u64 = codec::decode("how many events a topic has taken", value)?;
                self.topics.entry(&topic).set_collected(collected);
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
            Key::Routes => {
                let json: String = codec::decode("the routing tree", value)?;
                self.dispatcher.load_routes(Some(compile_routes(&json)));
            }
            Key::Routed(topic, id) => {
                self.dispatcher.load_alert(&(topic, id), codec::decode("a routed alert", value)?);
            }
            Key::Group(id) => self.dispatcher.load_group(id, codec::decode("a routed group", value)?),
            _ => unreachable!("{key:?} is not retired"),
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
