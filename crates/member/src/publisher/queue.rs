//! The order in which the output of shards is committed. Events leave in the order of arrival, but while they are many, those
//! of other tasks get turns in between, so that one task's storm does not delay them.

use effects::outlet::{Published, Reservation};
use model::{Event, Name};
use shard::world::Checkpoint;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;
use tokio::sync::oneshot;

/// An event, and the revision of its task's run.
pub type RunEvent = (Arc<Event>, u64);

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
    pub fn push(&mut self, message: Published) {
        let follower = match message {
            Published::Events(more) => {
                more.events.into_iter().for_each(|event| self.push_event(event));
                Follower::Reservation(more.reservation)
            }
            Published::Checkpoint(checkpoint) => Follower::Checkpoint(checkpoint),
            Published::Flush(done) => Follower::Flush(done),
        };
        self.followers.push_back((self.next, follower));
    }

    fn push_event(&mut self, event: RunEvent) {
        self.by_task.entry(event.0.task.clone()).or_default().push_back(self.next);
        self.by_alert.extend(alerts(&event.0).map(|alert| (alert, self.next)));
        self.events.insert(self.next, event);
        self.next += 1;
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
        let each = (count / behind().take(count).count().max(1)).max(1);
        let may_overtake = |number: &&u64| self.may_overtake(**number);
        let numbers = behind().flat_map(|numbers| numbers.iter().take(each).take_while(may_overtake));
        let numbers = numbers.take(count).copied().collect();
        self.take(numbers)
    }

    /// The order of different tasks' events decides what is inhibited, and the level of an alert that they share.
    fn may_overtake(&self, number: u64) -> bool {
        let (event, _) = &self.events[&number];
        let mut previous =
            alerts(event).filter_map(|alert| self.by_alert.range((alert, 0)..(alert, number)).next_back());
        event.category.is_empty()
            && event.inhibits.is_none()
            && previous.all(|(_, previous)| self.events[previous].0.task == event.task)
    }

    /// Each of `numbers` must be the oldest that is left of its task.
    fn take(&mut self, numbers: Vec<u64>) -> Vec<RunEvent> {
        numbers.into_iter().filter_map(|number| self.remove(number)).collect()
    }

    fn remove(&mut self, number: u64) -> Option<RunEvent> {
        let (event, revision) = self.events.remove(&number)?;
        for alert in alerts(&event) {
            self.by_alert.remove(&(alert, number));
        }
        let numbers = self.by_task.get_mut(&event.task)?;
        numbers.pop_front();
        if numbers.is_empty() {
            self.by_task.remove(&event.task);
        }
        Some((event, revision))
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
            let (task, category) = (task.to_string().into(), if task == 'i' { "c" } else { "" }.into());
            queue.push_event((Arc::new(Event { task, category, topics, ..event }), at));
        }
        queue
    }

    fn positions(events: Vec<RunEvent>) -> Vec<u64> {
        events.into_iter().map(|(_, at)| at).collect()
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
    fn a_flush_waits_for_all_earlier_events() {
        let mut queue = queue("sssa");
        queue.push(Published::Flush(oneshot::channel().0));
        assert_eq!((positions(queue.take_ahead(2)), positions(queue.take_oldest(2))), (vec![3], vec![0, 1]));
        assert!(queue.take_follower().is_none());
        assert_eq!(positions(queue.take_oldest(2)), [2]);
        assert!(queue.take_follower().is_some() && queue.is_empty());
    }
}
