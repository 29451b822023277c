//! Events that are published ahead of those of other tasks.

use crate::common::{Member, event};
use alerting::{Disposition, Order};
use catalog::key::Key;
use catalog::{Command, OutboxLimits, Outcome, PublishedEvent};
use model::{Event, Level};
use std::sync::Arc;

/// Publishes an event for each log index and task, restarts the member, and returns the indexes of those that were new.
fn publish(member: &mut Member, order: Order, events: &[(u64, &str)]) -> Vec<u64> {
    let of_task = |&(index, task): &(u64, &str)| {
        let event =
            Event { task: task.into(), ..Event::clone(&event(0, index, &["t"], "e", Level::Critical)) };
        PublishedEvent { revision: Some(0), ..Arc::new(event).into() }
    };
    let events = events.iter().map(of_task).collect();

    let now = 100;
    let limits = OutboxLimits::default();
    let outcome = member.apply(&Command::Publish { order, events, now, limits });

    member.restart();
    let Ok(Outcome::Published(published)) = outcome else { panic!("{outcome:?}") };
    let new = published.decisions.iter().filter(|decision| decision.reason == Disposition::Accepted);
    new.map(|decision| decision.identity.index).collect()
}

#[test]
fn each_event_counts_once() {
    let member = &mut Member::current();
    let marks = |member: &Member| {
        (
            member.catalog.alerting().marks.last_taken_index(0),
            member.store.contains_key(&Key::Ahead(0).encode()),
        )
    };

    assert_eq!(publish(member, Order::Shard, &[(1, "other"), (2, "storm")]), [1, 2]);
    assert_eq!(publish(member, Order::Task, &[(1, "other"), (4, "other")]), [4]);
    assert_eq!(publish(member, Order::Task, &[(4, "other"), (9, "third")]), [9]);

    // The next leader of the shard replays all of them.
    assert_eq!(
        publish(member, Order::Shard, &[(2, "storm"), (3, "storm"), (4, "other"), (5, "other")]),
        [3, 5]
    );
    assert_eq!(marks(member), (9, true));
    assert_eq!(publish(member, Order::Shard, &[(9, "third"), (10, "storm")]), [10]);
    assert_eq!(marks(member), (10, false));
}
