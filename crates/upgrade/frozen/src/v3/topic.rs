//! One topic: the last state of each event, and the handlers.

use super::*;

/// Recovered events that a topic keeps. They decide nothing (an unknown event counts as OK), so the oldest
/// are forgotten when new ids keep coming.
pub const RECOVERED_MAX: usize = 10_000;

/// Bytes of the messages, details and tags that a topic keeps for display. Alerts whose ids are new each time never
/// recover, and would take all memory.
pub const TEXT_BYTES_MAX: usize = 64 << 20;

/// Memory that an event takes beside its texts, about.
const EVENT_BYTES: usize = 500;

/// Bytes of its message that every event keeps, also beyond [`TEXT_BYTES_MAX`].
const MESSAGE_BYTES_MIN: usize = 200;

/// The change that an event made to its topic.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Remembered {
    /// The level that the event had before.
    pub previous_level: Level,
    /// The recovered event that was forgotten, because there were too many.
    pub forgotten: Option<Name>,
}

/// The states of a topic's events. Those that are not OK are kept while there is memory for them
/// ([`Topic::forget_oldest`]). Of the recovered ones only the latest are kept.
#[derive(Clone, Debug, Default)]
pub struct Topic {
    /// Shared with those who show them.
    events: BTreeMap<Name, Arc<EventState>>,
    /// The tags of each event that has some.
    tags: BTreeMap<Name, TagSet>,
    acks: BTreeMap<Name, Ack>,
    /// Outlives an event while a delivery of it is pending, so the owner of the outbox removes its entries.
    pub log: NotificationLog,
    /// Bytes of their messages, details and tags.
    text_bytes: usize,
    id_bytes: usize,
    /// Recovered events by time, the oldest first.
    recovered: BTreeSet<(Time, Name)>,
    /// Number of events at each level.
    counts: [usize; Level::ALL.len()],
    /// Those of the script first, then the others by their ids.
    handlers: Vec<Handler>,
    collected: u64,
    open: bool,
}

impl Topic {
    /// The highest level of its events.
    pub fn level(&self) -> Level {
        let highest = Level::ALL.into_iter().rev().find(|level| self.counts[*level as usize] > 0);
        highest.unwrap_or(Level::Ok)
    }

    /// Events taken since the topic was made, or its task was last started.
    pub fn collected(&self) -> u64 {
        self.collected
    }

    /// Restores a count that was saved.
    pub fn set_collected(&mut self, collected: u64) {
        self.collected = collected;
    }

    /// False after its task stopped, until the next event or handler: such a topic is not listed.
    pub fn is_open(&self) -> bool {
        self.open
    }

    /// The events that are at least as bad as `min_level`, sorted by id.
    pub fn events(&self, min_level: Level) -> impl Iterator<Item = &Arc<EventState>> {
        self.events.values().filter(move |state| state.level >= min_level)
    }

    /// The events that are not OK with their tags, sorted by id. Faster than a lookup for each.
    pub fn firing(&self) -> impl Iterator<Item = (&Arc<EventState>, Option<&TagSet>)> {
        let mut tags = self.tags.iter().peekable();
        let events = self.events.iter().filter(|(_, state)| state.level != Level::Ok);
        events.map(move |(id, state)| {
            let is_it = |other: &Name| Arc::ptr_eq(other, id) || other == id;
            while tags.next_if(|(other, _)| !is_it(other) && *other < id).is_some() {}
            (state, tags.next_if(|(other, _)| is_it(other)).map(|(_, tags)| tags))
        })
    }

    pub fn shared_event(&self, id: &str) -> Option<&Arc<EventState>> {
        self.events.get(id)
    }

    pub fn event(&self, id: &str) -> Option<&EventState> {
        self.events.get(id).map(|state| &**state)
    }

    /// The id of an event as the topic stores it, so that other maps can share its memory.
    pub fn shared_id(&self, id: &str) -> Name {
        self.events.get_key_value(id).map_or_else(|| id.into(), |(id, _)| id.clone())
    }

    /// Memory of the events, about.
    pub fn bytes(&self) -> usize {
        // An id is a key of up to three maps, and a part of the state.
        self.events.len() * EVENT_BYTES + self.text_bytes + 2 * self.id_bytes
    }

    /// The tags of the last event with this id.
    pub fn tags(&self, id: &str) -> Option<&TagSet> {
        self.tags.get(id)
    }

    /// Returns false if the event had these tags before. Beyond [`TEXT_BYTES_MAX`] it gets none.
    pub fn set_tags(&mut self, id: &Name, tags: &TagSet) -> bool {
        self.put_tags(id, tags, TEXT_BYTES_MAX)
    }

    /// Remembers tags that were saved, for which there was room.
    pub fn load_tags(&mut self, id: &Name, tags: &TagSet) {
        self.put_tags(id, tags, usize::MAX);
    }

    fn put_tags(&mut self, id: &Name, tags: &TagSet, text_bytes_max: usize) -> bool {
        if self.tags.get(id).map_or(tags.is_empty(), |before| before == tags) {
            return false;
        }
        let had_some = self.remove_tags(id);
        let bytes = tags.as_bytes().len();
        let gets_some = !tags.is_empty() && self.text_bytes + bytes <= text_bytes_max;
        if gets_some {
            self.text_bytes += bytes;
            self.tags.insert(self.shared_id(id), tags.clone());
        }
        had_some || gets_some
    }

    fn remove_tags(&mut self, id: &Name) -> bool {
        let tags = self.tags.remove(id);
        self.text_bytes -= tags.as_ref().map_or(0, |tags| tags.as_bytes().len());
        tags.is_some()
    }

    /// The ids of the events that have tags.
    pub fn tagged(&self) -> impl Iterator<Item = &Name> {
        self.tags.keys()
    }

    pub fn ack(&self, id: &str) -> Option<&Ack> {
        self.acks.get(id)
    }

    /// The ids of the events that are acknowledged.
    pub fn acks(&self) -> impl Iterator<Item = &Name> {
        self.acks.keys()
    }

    /// True if an event with this level is only a repetition of one that was acknowledged.
    pub fn is_acknowledged(&self, id: &str, level: Level) -> bool {
        self.ack(id).is_some_and(|ack| ack.level == level)
    }

    pub fn acknowledge(&mut self, id: &Name, ack: Ack) {
        self.acks.insert(id.clone(), ack);
    }

    /// Counts deliveries that were not made because the event is acknowledged.
    pub fn count_acknowledged(&mut self, id: &str, handlers: &[Name]) {
        let Some(ack) = self.acks.get_mut(id) else { return };
        for handler in handlers {
            *ack.deliveries.entry(handler.clone()).or_default() += 1;
        }
    }

    pub fn unacknowledge(&mut self, id: &str) -> bool {
        self.acks.remove(id).is_some()
    }

    /// Removes the acknowledgement of an event that has another level now. Returns true if there was one.
    pub fn end_stale_ack(&mut self, id: &str) -> bool {
        let level = self.event(id).map(|state| state.level);
        self.ack(id).is_some_and(|ack| Some(ack.level) != level) && self.unacknowledge(id)
    }

    /// Those of the script in its order, then the others by their ids.
    pub fn handlers(&self) -> &[Handler] {
        &self.handlers
    }

    pub fn handler(&self, id: &str) -> Option<&Handler> {
        self.handlers.iter().find(|handler| *handler.spec.id == *id)
    }

    /// Replaces the handlers of the script and opens the topic.
    pub fn set_handlers(&mut self, handlers: Vec<Handler>) {
        self.handlers.retain(|handler| handler.defined);
        self.handlers.splice(0..0, handlers);
        self.open = true;
    }

    /// Adds a handler that a user defines, in place of an earlier one with its id.
    pub fn define(&mut self, handler: Handler) {
        self.undefine(&handler.spec.id);
        let after = |other: &Handler| other.defined && other.spec.id > handler.spec.id;
        let at = self.handlers.iter().position(after).unwrap_or(self.handlers.len());
        self.handlers.insert(at, handler.defined());
    }

    /// Removes a handler that a user defined.
    pub fn undefine(&mut self, id: &str) -> Option<Handler> {
        let at = self.handlers.iter().position(|handler| handler.defined && *handler.spec.id == *id)?;
        Some(self.handlers.remove(at))
    }

    /// Removes and returns all handlers that users defined.
    pub fn take_defined(&mut self) -> Vec<Handler> {
        let (defined, own) = take(&mut self.handlers).into_iter().partition(|h| h.defined);
        self.handlers = own;
        defined
    }

    /// Makes the topic visible again.
    pub fn open(&mut self) {
        self.open = true;
    }

    /// Hides the topic until its next event. Its content stays.
    pub fn hide(&mut self) {
        self.open = false;
    }

    /// True if it is closed and has the handlers of a script.
    pub fn is_stopped(&self) -> bool {
        !self.open && self.handlers.iter().any(|handler| !handler.defined)
    }

    /// Removes the count and the recovered events. Keeps the events that are not OK, so that the task finds their levels
    /// when it starts again, and the handlers, whose receivers still need the recoveries. Returns the events that were
    /// forgotten.
    pub fn close(&mut self) -> Vec<Name> {
        self.collected = 0;
        self.open = false;
        let forgotten: Vec<Name> = take(&mut self.recovered).into_iter().map(|(_, id)| id).collect();
        for id in &forgotten {
            self.forget(id);
        }
        forgotten
    }

    /// Forgets a tenth of the events, recovered ones first, then the oldest. Returns their ids.
    pub fn forget_oldest(&mut self) -> Vec<Name> {
        let age = |(id, state): (&Name, &Arc<EventState>)| (state.level != Level::Ok, state.time, id.clone());
        let mut events: Vec<_> = self.events.iter().map(age).collect();
        events.sort_unstable();
        events.truncate(events.len().div_ceil(10));
        let forgotten: Vec<Name> = events.into_iter().map(|(.., id)| id).collect();
        forgotten.iter().for_each(|id| self.forget(id));
        forgotten
    }

    /// Counts an event and remembers its state.
    pub fn collect(&mut self, state: impl Into<Arc<EventState>>) -> Remembered {
        let state = state.into();
        self.update(&state.id.as_str().into(), state, true)
    }

    /// Opens the topic and remembers the state of the event `id`.
    pub fn update(&mut self, id: &Name, state: Arc<EventState>, is_counted: bool) -> Remembered {
        self.open = true;
        self.collected = self.collected.saturating_add(is_counted.into());
        self.keep(id, state, TEXT_BYTES_MAX)
    }

    /// Remembers a state without counting it as an event.
    pub fn remember(&mut self, state: &EventState) -> Remembered {
        self.keep(&state.id.as_str().into(), Arc::new(state.clone()), TEXT_BYTES_MAX)
    }

    /// Remembers a state that was saved. Its texts were bounded then, and all members must show the same.
    pub fn load(&mut self, state: EventState) {
        let id = self.log.shared_id(&state.id).unwrap_or_else(|| state.id.as_str().into());
        self.keep(&id, Arc::new(state), usize::MAX);
    }

    fn keep(&mut self, id: &Name, state: Arc<EventState>, text_bytes_max: usize) -> Remembered {
        let id = self.events.get_key_value(id).map_or(id, |(stored, _)| stored).clone();
        let before = self.take(&id);
        self.put(id.clone(), state.clone(), text_bytes_max);
        if let Some(before) = &before {
            self.counts[before.level as usize] -= 1;
            if before.level == Level::Ok {
                self.recovered.remove(&(before.time, id.clone()));
            }
        }
        self.counts[state.level as usize] += 1;
        let mut remembered = Remembered::default();
        if state.level == Level::Ok {
            self.recovered.insert((state.time, id));
            remembered.forgotten = self.bound_recovered();
        }
        remembered.previous_level = before.map_or(Level::Ok, |before| before.level);
        remembered
    }

    fn forget(&mut self, id: &Name) {
        if let Some(state) = self.take(id) {
            self.counts[state.level as usize] -= 1;
            self.recovered.remove(&(state.time, id.clone()));
        }
        self.remove_tags(id);
        self.acks.remove(id);
    }

    fn take(&mut self, id: &Name) -> Option<Arc<EventState>> {
        let state = self.events.remove(id)?;
        self.text_bytes -= text_bytes(&state);
        self.id_bytes -= id.len();
        Some(state)
    }

    fn put(&mut self, id: Name, mut state: Arc<EventState>, text_bytes_max: usize) {
        let left = text_bytes_max.saturating_sub(self.text_bytes);
        if text_bytes(&state) > left {
            let end = state.message.floor_char_boundary(left.max(MESSAGE_BYTES_MIN));
            state = Arc::new(EventState {
                id: state.id.clone(),
                message: state.message[..end].to_owned(),
                details: String::new(),
                time: state.time,
                duration: state.duration,
                level: state.level,
            });
        }
        self.text_bytes += text_bytes(&state);
        self.id_bytes += id.len();
        self.events.insert(id, state);
    }

    fn bound_recovered(&mut self) -> Option<Name> {
        if self.recovered.len() <= RECOVERED_MAX {
            return None;
        }
        let (_, id) = self.recovered.pop_first()?;
        self.forget(&id);
        Some(id)
    }
}

fn text_bytes(state: &EventState) -> usize {
    state.message.len() + state.details.len()
}
