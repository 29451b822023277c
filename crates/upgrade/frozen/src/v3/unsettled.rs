//! The reconciler's work list: alerts whose receivers may lack the current level or need a reminder, indexed by what they wait for.
//! All receivers of an alert that is not listed are up to date, or will be once the outbox is delivered.

use super::*;

/// Bytes of the events that are kept whole. Further ones are kept without their data and details.
const EVENTS_BYTES_MAX: u64 = 32 << 20;

/// Topic and alert id.
pub type AlertKey = (Name, Name);

/// What makes the reconciler look at an alert again. Stored by number: new variants go to the end.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Wake {
    At(Time),
    /// This silence is changed or ended.
    Silence(Name),
    /// No alert holds this inhibitor any more.
    Inhibitor(Inhibitor),
    /// The task of this topic starts.
    Opened(Name),
    /// The queue of a handler has room: topic, handler id.
    Room(Name, Name),
    /// No member is rejoining.
    Rejoined,
}

impl Wake {
    pub const NOW: Wake = Wake::At(Time::MIN);
}

/// The level that each receiver has, counting its pending deliveries and the events that it filtered out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Known {
    default: Level,
    /// By handler id. Two different levels mean that it is uncertain which of them arrived last.
    exceptions: BTreeMap<Name, [Level; 2]>,
}

impl Known {
    /// Candidates that differ from every level.
    pub const UNCERTAIN: [Level; 2] = [Level::Ok, Level::Critical];

    pub fn all(level: Level) -> Known {
        Known { default: level, exceptions: BTreeMap::new() }
    }

    /// The level that a receiver has. Where that is uncertain, it is one that differs from `current`.
    pub fn of(&self, handler: &str, current: Level) -> Level {
        let [one, other] = self.candidates(handler);
        if one == current { other } else { one }
    }

    /// The level of the receivers that are no exception, such as those that are added later.
    pub fn default_level(&self) -> Level {
        self.default
    }

    pub fn candidates(&self, handler: &str) -> [Level; 2] {
        self.exceptions.get(handler).copied().unwrap_or([self.default; 2])
    }

    pub fn set(&mut self, handler: &Name, candidates: [Level; 2]) {
        if candidates == [self.default; 2] {
            self.exceptions.remove(handler);
        } else {
            self.exceptions.insert(handler.clone(), candidates);
        }
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Unsettled {
    pub known: Known,
    /// A recent event, for what a notification needs beyond the alert's state. `None` for an alert that was imported
    /// during a silence: until the silence ends, another server notifies its receivers.
    pub event: Option<Arc<Event>>,
    pub wakes: BTreeSet<Wake>,
    /// The number of deliveries that the current silence has withheld, by handler id.
    pub silenced: BTreeMap<Name, u64>,
    /// Level and time of the alert node's last event, if the topic ignored it as an outdated result of backfilled points.
    pub ignored: Option<(Level, Time)>,
}

impl Unsettled {
    /// An alert whose receivers all have `level`.
    pub fn new(level: Level) -> Unsettled {
        let (wakes, silenced) = (BTreeSet::new(), BTreeMap::new());
        Unsettled { known: Known::all(level), event: None, wakes, silenced, ignored: None }
    }

    fn bytes(&self) -> u64 {
        self.event.as_deref().map_or(0, event_bytes)
    }
}

#[derive(Clone, Debug, Default)]
pub struct UnsettledAlerts {
    alerts: BTreeMap<AlertKey, Unsettled>,
    waiting: BTreeMap<Wake, BTreeSet<AlertKey>>,
    bytes: u64,
    /// Since the last [`Self::take_changed`].
    changed: BTreeSet<AlertKey>,
}

impl UnsettledAlerts {
    pub fn get(&self, topic: &Name, id: &Name) -> Option<&Unsettled> {
        self.alerts.get(&(topic.clone(), id.clone()))
    }

    pub fn keys(&self) -> impl Iterator<Item = &AlertKey> {
        self.alerts.keys()
    }

    /// The ids of a topic's unsettled alerts.
    pub fn of_topic(&self, topic: &Name) -> Vec<Name> {
        let from = self.alerts.range((topic.clone(), Name::from(""))..);
        from.take_while(|((of, _), _)| of == topic).map(|((_, id), _)| id.clone()).collect()
    }

    pub fn put(&mut self, topic: &Name, id: &Name, mut unsettled: Unsettled) {
        self.remove(topic, id);
        if let Some(event) = &mut unsettled.event
            && self.bytes + event_bytes(event) > EVENTS_BYTES_MAX
        {
            *event = Arc::new(alert_types::without_data(event));
        }
        self.changed.insert((topic.clone(), id.clone()));
        self.load(topic, id, unsettled);
    }

    /// Adds what was stored. Its event was bounded then, and all members must have the same.
    pub fn load(&mut self, topic: &Name, id: &Name, unsettled: Unsettled) {
        let key = (topic.clone(), id.clone());
        self.bytes += unsettled.bytes();
        for wake in &unsettled.wakes {
            self.waiting.entry(wake.clone()).or_default().insert(key.clone());
        }
        self.alerts.insert(key, unsettled);
    }

    pub fn remove(&mut self, topic: &Name, id: &Name) -> Option<Unsettled> {
        let (key, unsettled) = self.alerts.remove_entry(&(topic.clone(), id.clone()))?;
        self.bytes -= unsettled.bytes();
        for wake in &unsettled.wakes {
            if self.waiting.get_mut(wake).is_some_and(|alerts| alerts.remove(&key) && alerts.is_empty()) {
                self.waiting.remove(wake);
            }
        }
        self.changed.insert(key);
        Some(unsettled)
    }

    /// Adds a reason to look at an alert again, if it is unsettled.
    pub fn add_wake(&mut self, topic: &Name, id: &Name, wake: Wake) {
        let key = (topic.clone(), id.clone());
        if self.alerts.get_mut(&key).is_some_and(|unsettled| unsettled.wakes.insert(wake.clone())) {
            self.waiting.entry(wake).or_default().insert(key.clone());
            self.changed.insert(key);
        }
    }

    /// Makes the alerts that wait for `reason` due at a time.
    pub fn wake(&mut self, reason: &Wake, at: Time) {
        for (topic, id) in self.waiting_for(reason).cloned().collect::<Vec<_>>() {
            self.add_wake(&topic, &id, Wake::At(at));
        }
    }

    pub fn waiting_for(&self, reason: &Wake) -> impl Iterator<Item = &AlertKey> + use<'_> {
        self.waiting.get(reason).into_iter().flatten()
    }

    /// The alerts whose time has come, then those whose queue has room. One may appear more than once.
    pub(crate) fn due(
        &self,
        now: Time,
        has_room: impl Fn(&Name, &Name) -> bool,
    ) -> impl Iterator<Item = &AlertKey> {
        let queues = self.waiting.range(Wake::Room("".into(), "".into())..Wake::Rejoined);
        let queues =
            queues.filter(move |(wake, _)| matches!(wake, Wake::Room(topic, id) if has_room(topic, id)));
        self.waiting.range(..=Wake::At(now)).chain(queues).flat_map(|(_, alerts)| alerts)
    }

    /// The alerts that were added, changed or removed since the last call.
    pub fn take_changed(&mut self) -> BTreeSet<AlertKey> {
        take(&mut self.changed)
    }
}
