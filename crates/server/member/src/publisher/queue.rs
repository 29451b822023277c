//! The order in which the output of shards is committed. Events leave in the order of arrival, but while they are many, those
//! of other tasks get turns in between, so that one task's storm does not delay them.

use effects::outlet::{Events, PublisherMessage, Reservation};
use model::{Event, Name};
use shard::world::Checkpoint;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;
use tokio::sync::oneshot;

pub struct RunEvent {
    pub event: Arc<Event>,
    /// The revision of the run of the event's task.
    pub revision: u64,
    /// The term of the leader that made the event.
    pub term: u64,
    /// The number of earlier refreshes of its alert that it replaces.
    pub superseded: u32,
}

impl RunEvent {
    /// Whether it is a later state of the same alert. Backfilled points can make an older event follow a newer one.
    fn repeats(&self, earlier: &RunEvent) -> bool {
        let event = &self.event;
        let other = &earlier.event;
        self.revision == earlier.revision
            && event.state.time >= other.state.time
            && (&event.task, &event.node, &event.topics) == (&other.task, &other.node, &other.topics)
            && (&event.state.id, &event.group, &event.tags) == (&other.state.id, &other.group, &other.tags)
    }
}

/// Takes effect once all events that arrived before it are committed.
pub enum Follower {
    Reservation(Reservation),
    Checkpoint(Checkpoint),
    Flush(oneshot::Sender<()>),
}

#[derive(Default)]
pub struct Queue {
    /// The number of the next event.
    next: u64,
    events: BTreeMap<u64, RunEvent>,
    by_task: BTreeMap<Name, VecDeque<u64>>,
    /// The number of each event behind its [`alerts`].
    by_alert: BTreeSet<(u64, u64)>,
    /// Each with the number of the event after it.
    followers: VecDeque<(u64, Follower)>,
}

/// A hash of the event's alert in each of its topics.
fn alerts(event: &Event) -> impl Iterator<Item = u64> {
    event
        .topics
        .iter()
        .map(|topic| BuildHasherDefault::<DefaultHasher>::new().hash_one((topic, &event.state.id)))
}

impl Queue {
    pub fn push(&mut self, message: PublisherMessage) {
        let follower = match message {
            PublisherMessage::Events(more) => {
                for ((event, revision), term) in more.events.into_iter().zip(more.terms) {
                    self.push_event(RunEvent { event, revision, term, superseded: 0 });
                }
                Follower::Reservation(more.reservation)
            }
            PublisherMessage::Checkpoint(checkpoint) => Follower::Checkpoint(checkpoint),
            PublisherMessage::Flush(done) => Follower::Flush(done),
        };
        self.followers.push_back((self.next, follower));
    }

    /// Adds refreshes to a queue that has only refreshes. Each replaces the one that it repeats.
    pub fn push_refreshes(&mut self, more: Events) {
        for ((event, revision), term) in more.events.into_iter().zip(more.terms) {
            self.push_refresh(RunEvent { event, revision, term, superseded: 0 });
        }
        self.followers.push_back((self.next, Follower::Reservation(more.reservation)));
    }

    fn push_refresh(&mut self, mut refresh: RunEvent) {
        let previous = self.previous(&refresh.event, self.next).next();
        let repeated = previous.filter(|number| refresh.repeats(&self.events[number]));
        if let Some(earlier) = repeated.and_then(|number| self.remove(number)) {
            super::log_triggered(&earlier.event);
            refresh.superseded = earlier.superseded + 1;
        }
        self.push_event(refresh);
    }

    fn push_event(&mut self, queued: RunEvent) {
        self.by_task.entry(queued.event.task.clone()).or_default().push_back(self.next);
        self.by_alert.extend(alerts(&queued.event).map(|alert| (alert, self.next)));
        self.events.insert(self.next, queued);
        self.next += 1;
    }

    /// For each topic of an event, the last event of the same alert before `number`.
    fn previous(&self, event: &Event, number: u64) -> impl Iterator<Item = u64> {
        let last = move |alert| self.by_alert.range((alert, 0)..(alert, number)).next_back();
        alerts(event).filter_map(last).map(|(_, previous)| *previous)
    }

    pub fn event_count(&self) -> usize {
        self.events.len()
    }

    pub fn is_empty(&self) -> bool {
        self.events.is_empty() && self.followers.is_empty()
    }

    /// Removes up to `count` of the oldest events.
    pub fn take_oldest(&mut self, count: usize) -> Vec<RunEvent> {
        let numbers = self.events.keys().take(count).copied().collect();
        self.take(numbers)
    }

    /// If more than `count` events wait, removes up to so many, evenly from the tasks that are not next in order.
    pub fn take_ahead(&mut self, count: usize) -> Vec<RunEvent> {
        let Some(last_in_order) = self.events.keys().nth(count).copied() else { return Vec::new() };
        let behind = || self.by_task.values().filter(|numbers| numbers.front() >= Some(&last_in_order));
        let per_task = (count / behind().take(count).count().max(1)).max(1);
        let may_overtake = |number: &&u64| self.may_overtake(**number);
        let numbers = behind().flat_map(|numbers| numbers.iter().take(per_task).take_while(may_overtake));
        let numbers = numbers.take(count).copied().collect();
        self.take(numbers)
    }

    /// The order of different tasks' events decides what is inhibited, and the level of an alert that they share.
    fn may_overtake(&self, number: u64) -> bool {
        let event = &self.events[&number].event;
        event.category.is_empty()
            && event.inhibits.is_none()
            && self.previous(event, number).all(|previous| self.events[&previous].event.task == event.task)
    }

    fn take(&mut self, numbers: Vec<u64>) -> Vec<RunEvent> {
        numbers.into_iter().filter_map(|number| self.remove(number)).collect()
    }

    fn remove(&mut self, number: u64) -> Option<RunEvent> {
        let queued = self.events.remove(&number)?;
        let event = &queued.event;
        for alert in alerts(event) {
            self.by_alert.remove(&(alert, number));
        }

        let numbers = self.by_task.get_mut(&event.task)?;
        numbers.remove(numbers.binary_search(&number).ok()?);
        if numbers.is_empty() {
            self.by_task.remove(&event.task);
        }
        Some(queued)
    }

    /// Removes the next follower that no event precedes.
    pub fn take_follower(&mut self) -> Option<Follower> {
        let oldest = self.events.keys().next().copied().unwrap_or(self.next);
        self.followers.pop_front_if(|(after, _)| *after <= oldest).map(|(_, follower)| follower)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{EventState, Level, TagSet};

    /// A queue with an event for each letter, which is its task. Those of `i` have a category, and `x` and `y` share a
    /// topic. The revision is the position.
    fn queue(tasks: &str) -> Queue {
        let mut queue = Queue::default();
        for (at, task) in (0..).zip(tasks.chars()) {
            let (id, message, details) = Default::default();
            let state = EventState { id, message, details, time: 0, duration: 0, level: Level::Critical };
            let event = catalog::received::event(state, Level::Ok, TagSet::empty(), Vec::new());
            let topics = vec![if task == 'y' { 'x' } else { task }.to_string().into()];
            let category = if task == 'i' { "c" } else { "" }.into();
            let task = task.to_string().into();
            let event = Arc::new(Event { task, category, topics, ..event });
            queue.push_event(RunEvent { event, revision: at, term: 1, superseded: 0 });
        }
        queue
    }

    fn positions(events: Vec<RunEvent>) -> Vec<u64> {
        events.into_iter().map(|queued| queued.revision).collect()
    }

    #[test]
    fn tasks_behind_a_storm_share_a_turn() {
        for (case, tasks, ahead, oldest) in [
            ("no storm", "ssab", vec![], vec![0, 1, 2, 3]),
            ("one task", "sssssssa", vec![7], vec![0, 1, 2, 3]),
            ("a second storm", "ssssstttttab", vec![10, 11, 5], vec![0, 1, 2, 3]),
            ("a task that is next anyway", "sassssa", vec![], vec![0, 1, 2, 3]),
            ("an alert of two tasks", "xxxxxyyaa", vec![7, 8], vec![0, 1, 2, 3]),
            ("inhibition", "sssssia", vec![6], vec![0, 1, 2, 3]),
        ] {
            let mut queue = queue(tasks);
            assert_eq!(
                (positions(queue.take_ahead(4)), positions(queue.take_oldest(4))),
                (ahead, oldest),
                "{case}"
            );
        }
    }

    #[test]
    fn a_refresh_replaces_the_one_that_it_repeats() {
        let mut refreshes = Queue::default();
        // `x` and `y` report the same alert, so neither repeats the other.
        for refresh in queue("abaaxyxb").take_oldest(8) {
            refreshes.push_refresh(RunEvent { revision: 1, ..refresh });
        }
        let left = refreshes.take_oldest(8);
        let left: Vec<_> = left.iter().map(|queued| (&*queued.event.task, queued.superseded)).collect();
        assert_eq!(left, [("a", 2), ("x", 0), ("y", 0), ("x", 0), ("b", 1)]);
        assert!(refreshes.by_task.is_empty() && refreshes.by_alert.is_empty());
    }

    #[test]
    fn an_older_refresh_replaces_no_newer_one() {
        let mut refreshes = Queue::default();
        for (mut refresh, time) in queue("aa").take_oldest(2).into_iter().zip([200, 150]) {
            Arc::make_mut(&mut refresh.event).state.time = time;
            refreshes.push_refresh(RunEvent { revision: 1, ..refresh });
        }
        assert_eq!(refreshes.event_count(), 2);
    }

    #[test]
    fn a_flush_waits_for_all_earlier_events() {
        let mut queue = queue("sssa");
        queue.push(PublisherMessage::Flush(oneshot::channel().0));
        assert_eq!((positions(queue.take_ahead(2)), positions(queue.take_oldest(2))), (vec![3], vec![0, 1]));
        assert!(queue.take_follower().is_none());
        assert_eq!(positions(queue.take_oldest(2)), [2]);
        assert!(queue.take_follower().is_some() && queue.is_empty());
    }
}
