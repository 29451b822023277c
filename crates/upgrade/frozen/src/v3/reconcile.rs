//! The reconciler: compares an alert's level with the level that each receiver has, and decides who is notified. It runs
//! for every event, and again whenever something changes that held a notification back.

use super::*;

/// Why the receivers of a topic are not notified of an alert. Nothing holds back a recovery from those that know of the
/// failure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Hold {
    Acknowledged,
    Inhibitor(Inhibitor),
    /// The id of the silence, and the end of its window.
    Silence(Name, Time),
    /// The task of the topic does not run.
    Closed,
}

/// What each handler of a topic does about an event.
#[derive(Clone, Debug)]
pub struct Offer {
    /// Each handler of the topic in order.
    pub handlers: Vec<(Arc<HandlerSpec>, Verdict)>,
    /// The levels that the receivers had before.
    pub known: Known,
    pub hold: Option<Hold>,
}

#[derive(Clone, Copy)]
pub(crate) enum Occasion<'a> {
    /// A new event has replaced this level in the topic.
    Event(Level),
    /// The alert is unsettled. The function tells whether the queue of a handler has room.
    Recheck(&'a dyn Fn(&Name, &Name) -> bool),
}

/// The inputs of [`desired`].
struct Situation<'a> {
    topics: &'a Topics,
    topic: &'a Name,
    event: &'a Event,
    occasion: Occasion<'a>,
    known: &'a Known,
    hold: Option<&'a Hold>,
    /// Backfilled points may repeat a change that receivers already have.
    is_merging: bool,
    now: Time,
}

/// What becomes of the level that a receiver has.
enum Effect {
    /// It has the alert's level now, or does not want it.
    Settled,
    /// It keeps its level until the hold ends.
    Held,
    /// It keeps its level until this happens.
    Waits(Wake),
}

impl Topics {
    /// What keeps the receivers of a topic from being notified of an alert, if anything.
    pub fn hold(&self, labels: &Labels<'_>, category: Option<&str>, now: Time) -> Option<Hold> {
        let topic = self.get(labels.topic)?;
        let acknowledged = topic.is_acknowledged(labels.id, labels.level).then_some(Hold::Acknowledged);
        acknowledged
            .or_else(|| self.inhibitors.holding(category?, labels.tags).map(Hold::Inhibitor))
            .or_else(|| self.silences.covering(labels, now).map(|(id, end)| Hold::Silence(id.clone(), end)))
            .or_else(|| (!topic.is_open()).then_some(Hold::Closed))
    }

    /// The unsettled alerts that [`reconcile`] should look at. One may appear more than once.
    pub fn due(&self, now: Time, has_room: impl Fn(&Name, &Name) -> bool) -> impl Iterator<Item = &AlertKey> {
        let merged = self.rejoining.is_empty().then(|| self.unsettled.waiting_for(&Wake::Rejoined));
        self.unsettled.due(now, has_room).chain(merged.into_iter().flatten())
    }

    /// Lists an alert as unsettled if it is not, with `event` for lack of another, and lets `change` edit the entry.
    pub fn unsettle(&mut self, topic: &Name, event: &Arc<Event>, change: impl FnOnce(&mut Unsettled)) {
        let id: Name = event.state.id.as_str().into();
        let listed = self.unsettled.remove(topic, &id);
        let mut unsettled = listed.unwrap_or_else(|| Unsettled::new(self.level(topic, &id)));
        unsettled.event.get_or_insert_with(|| event.clone());
        change(&mut unsettled);
        self.unsettled.put(topic, &id, unsettled);
    }

    /// Notes that an alert was imported from another server. If a silence covers it, that server notifies the receivers
    /// until the silence ends, also of its recovery.
    pub fn note_imported(&mut self, topic: &Name, state: &EventState, now: Time) {
        let no_tags = TagSet::empty();
        let labels = Labels::new(topic, &state.id, state.level, &no_tags);
        if let Some((silence, end)) = self.silences.covering(&labels, now) {
            let wakes = [Wake::At(end), Wake::Silence(silence.clone())].into();
            let unsettled = Unsettled { wakes, ..Unsettled::new(Level::Ok) };
            self.unsettled.put(topic, &state.id.as_str().into(), unsettled);
        }
    }
}

/// The decision for one receiver.
fn desired(handler: &Handler, situation: &Situation<'_>) -> (Verdict, Effect) {
    let &Situation { topics, topic, event, occasion, known, hold, is_merging, now } = situation;
    let (id, level, receiver) = (event.state.id.as_str(), event.state.level, &handler.spec.id);
    let previous = known.of(receiver, level);
    let forward = || Verdict::Published { to: handler.role.topics().to_vec(), again: Vec::new() };
    let before = match occasion {
        Occasion::Event(before) => before,
        Occasion::Recheck(_) => previous,
    };
    let is_recheck = matches!(occasion, Occasion::Recheck(_));
    let is_silent = is_silent(event);
    match &handler.role {
        // The other topics have the alert, and reconcile it themselves.
        Role::Publish(_) if is_recheck => return (Verdict::NoMatch, Effect::Settled),
        Role::Publish(_) if is_silent => return (forward(), Effect::Settled),
        Role::Publish(_) => {
            return (refusal(handler, event, before, now).unwrap_or_else(forward), Effect::Settled);
        }
        // The tree looks at holds when it notifies.
        Role::Route => {
            return (refusal(handler, event, before, now).unwrap_or(Verdict::Routed), Effect::Settled);
        }
        // An escalation ends with its alert, whatever the match expression says.
        Role::Escalate(to) if level == Level::Ok => {
            let is_escalated = topics.level(&to.topic, id) != Level::Ok;
            return (if is_escalated { forward() } else { Verdict::NoMatch }, Effect::Settled);
        }
        Role::Deliver | Role::Aggregate(_) | Role::Escalate(_) => {}
    }
    let sent = || topics.get(topic)?.log.get(id, receiver);
    if !topics.rejoining.is_empty() && sent().is_some_and(|sent| sent.time >= event.state.time) {
        return (Verdict::Superseded, Effect::Waits(Wake::Rejoined));
    }
    if is_silent {
        return (Verdict::NoMatch, Effect::Settled);
    }
    // The isolated member has withheld a backfilled event for a silence that may be over by now.
    let was_silenced = || topics.silences.covering(&Labels::of(topic, event), event.state.time).is_some();
    if !topics.rejoining.is_empty() && !is_recheck && hold.is_none() && level != Level::Ok && was_silenced() {
        return (Verdict::Suppressed, Effect::Waits(Wake::Rejoined));
    }
    let is_recovery = level == Level::Ok && previous != Level::Ok;
    if let Some(hold) = hold.filter(|_| !is_recovery) {
        let held = if *hold == Hold::Acknowledged { Verdict::Acknowledged } else { Verdict::Suppressed };
        return (refusal(handler, event, before, now).unwrap_or(held), Effect::Held);
    }
    let is_change = before != level || is_merging && (level == Level::Ok || event.previous_level != level);
    let needs_reminder = || {
        reminder_at(handler, sent(), level).is_some_and(|due| due <= now)
            && [Level::Ok, event.previous_level]
                .iter()
                .any(|from| refusal(handler, event, *from, now).is_none())
    };
    let verdict = match (refusal(handler, event, previous, now), occasion) {
        (_, Occasion::Recheck(has_room))
            if previous == level && needs_reminder() && has_room(topic, receiver) =>
        {
            Verdict::Notify
        }
        (Some(refusal), _) => refusal,
        // A repeated event is passed on, but not a change to the level that the receiver already has.
        _ if previous == level && (is_recheck || is_change) => Verdict::Suppressed,
        _ if !event.via.is_empty() && event.via.contains(&via(topic, receiver)) => Verdict::Cycle,
        (None, Occasion::Recheck(has_room)) if !has_room(topic, receiver) => {
            return (Verdict::Suppressed, Effect::Waits(Wake::Room(topic.clone(), receiver.clone())));
        }
        (None, _) => Verdict::Notify,
    };
    (verdict, Effect::Settled)
}

/// When a receiver that has the level of a firing alert is to be reminded of it.
fn reminder_at(handler: &Handler, sent: Option<&Sent>, level: Level) -> Option<Time> {
    Some(sent.filter(|sent| sent.level == level && level != Level::Ok)?.reminder_at(handler.repeat?))
}

/// Offers an event to the handlers of a topic that has its state, and lists the alert as unsettled if any stays behind.
pub(crate) fn offer(
    topics: &mut Topics,
    (topic, id): (&Name, &Name),
    event: &Arc<Event>,
    occasion: Occasion<'_>,
    now: Time,
) -> Offer {
    let level = event.state.level;
    let hold = topics.hold(&Labels::of(topic, event), Some(&event.category), now);
    let is_silenced = matches!(hold, Some(Hold::Silence(..)));
    let listed = topics.unsettled.remove(topic, id).filter(|listed| listed.event.is_some() || is_silenced);
    let Unsettled { mut known, wakes, mut silenced, ignored, .. } = listed.unwrap_or_else(|| {
        Unsettled::new(if let Occasion::Event(before) = occasion { before } else { level })
    });
    let is_event = matches!(occasion, Occasion::Event(_));
    let (is_rejoining, was_merged) = (!topics.rejoining.is_empty(), wakes.contains(&Wake::Rejoined));
    let all = topics.get(topic).map_or_default(Topic::handlers);
    for handler in all.iter().filter(|_| hold.is_some() || !is_event) {
        // The state of an escalation is the alert's level in the other topic.
        if let Role::Escalate(to) = &handler.role {
            known.set(&handler.spec.id, [topics.level(&to.topic, id); 2]);
        }
    }
    let is_merging = was_merged || is_rejoining && event.identity.shard != NO_SHARD;
    let situation =
        Situation { topics, topic, event, occasion, known: &known, hold: hold.as_ref(), is_merging, now };

    let is_held = hold.is_some() && level != Level::Ok;
    let mut after = Known::all(if is_held { known.default_level() } else { level });
    let (mut wakes, mut is_behind) = (BTreeSet::new(), false);
    let mut handlers = Vec::with_capacity(all.len());
    for handler in all {
        let receiver = &handler.spec.id;
        let (verdict, effect) = desired(handler, &situation);
        let has = if matches!(effect, Effect::Settled) { [level; 2] } else { known.candidates(receiver) };
        is_behind |= has != [level; 2];
        after.set(receiver, has);
        match effect {
            Effect::Waits(wake) => wakes.extend([wake]),
            Effect::Held if is_event && is_silenced && verdict == Verdict::Suppressed => {
                *silenced.entry(receiver.clone()).or_default() += 1;
            }
            Effect::Held | Effect::Settled => {}
        }
        if let Some(repeat) = handler.repeat.filter(|_| level != Level::Ok) {
            let due =
                reminder_at(handler, topics.get(topic).and_then(|topic| topic.log.get(id, receiver)), level);
            wakes.insert(Wake::At(due.filter(|due| *due > now).unwrap_or(now.saturating_add(repeat))));
        }
        handlers.push((handler.spec.clone(), verdict));
    }

    if !is_silenced {
        silenced.clear();
    }
    if was_merged && is_rejoining {
        wakes.insert(Wake::Rejoined);
    }
    // An inhibited alert is listed in any case, because only its event has the category.
    let is_inhibited = is_held && matches!(hold, Some(Hold::Inhibitor(_)));
    if is_behind || is_inhibited || !silenced.is_empty() || !wakes.is_empty() {
        wakes.extend(hold.iter().flat_map(|hold| hold.wakes(topic)));
        let ignored = ignored.filter(|_| is_rejoining && !is_event);
        let unsettled = Unsettled { known: after, event: Some(event.clone()), wakes, silenced, ignored };
        topics.unsettled.put(topic, id, unsettled);
    }
    Offer { handlers, known, hold }
}

impl Hold {
    /// An acknowledgement has none: it ends with an event, or with a command that names the alert.
    fn wakes(&self, topic: &Name) -> Vec<Wake> {
        match self {
            Hold::Acknowledged => Vec::new(),
            Hold::Inhibitor(inhibitor) => vec![Wake::Inhibitor(inhibitor.clone())],
            Hold::Silence(id, end) => vec![Wake::At(*end), Wake::Silence(id.clone())],
            Hold::Closed => vec![Wake::Opened(topic.clone())],
        }
    }
}

impl Offer {
    /// The handlers that get the event, each with the level that its receiver had before.
    pub fn notified(&self, level: Level) -> impl Iterator<Item = (&Arc<HandlerSpec>, Level)> {
        let notified = self.handlers.iter().filter(|(_, verdict)| *verdict == Verdict::Notify);
        notified.map(move |(spec, _)| (spec, self.known.of(&spec.id, level)))
    }
}

/// Looks at an unsettled alert again. Returns an event with its current state, and who gets that.
pub fn reconcile(
    topics: &mut Topics,
    (topic, id): &AlertKey,
    now: Time,
    has_room: &dyn Fn(&Name, &Name) -> bool,
) -> Option<(Arc<Event>, Offer)> {
    let Some(recent) = topics.unsettled.get(topic, id)?.event.clone() else {
        topics.unsettled.remove(topic, id);
        let state = topics.get(topic)?.event(id)?.clone();
        topics.note_imported(topic, &state, now);
        return None;
    };
    let event = current_event(topics, topic, recent);
    let offer = offer(topics, (topic, id), &event, Occasion::Recheck(has_room), now);
    Some((event, offer))
}

/// An event with the state that a topic has for the alert of `recent`.
pub fn current_event(topics: &Topics, name: &Name, recent: Arc<Event>) -> Arc<Event> {
    let Some(topic) = topics.get(name) else { return recent };
    let (id, was) = (&recent.state.id, (recent.state.level, recent.state.time));
    let mut state = match topic.event(id) {
        Some(state) if (state.level, state.time) != was => state.clone(),
        None if recent.state.level != Level::Ok => EventState {
            message: format!("{id} is OK"),
            details: String::new(),
            level: Level::Ok,
            ..recent.state.clone()
        },
        _ => recent.state.clone(),
    };
    let is_recent = (state.level, state.time) == was;
    // A rejoin that timed out may have sent a correction of this very event, one nanosecond after it.
    let is_corrected = |sent: &&Sent| sent.isolated || sent.time == state.time.saturating_add(1);
    let last_sent = topic.log.of(id).iter().filter(is_corrected).map(|sent| sent.time).max();
    // A correction must be later than what it corrects, and must not reuse the idempotency key of an earlier notification.
    match last_sent.filter(|time| *time >= state.time && topics.rejoining.is_empty()) {
        Some(time) => state.time = time.saturating_add(1),
        None if is_recent => return recent,
        None => {}
    }
    let tags = topic.tags(id).unwrap_or(&recent.tags).clone();
    let other = if is_recent { Event::clone(&recent) } else { alert_types::without_data(&recent) };
    Arc::new(Event { state, tags, purpose: Purpose::Alert, ..other })
}
