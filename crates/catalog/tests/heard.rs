//! What receivers are told when a member comes back that was alone, and that has told them of alerts.

use crate::common::{Member, event, handler};
use alert::v2::Heard;
use catalog::{Command, OutboxLimits, Outcome, Published};
use model::Level::{self, Critical, Ok as Fine, Warning};

const TOPIC: &str = "main:a:alert2";

/// Levels that deliveries tell, after those that the receiver knows.
type Told = Vec<(Level, Level)>;

fn told(published: &Published) -> Told {
    published.deliveries.iter().map(|made| (made.previous_level, made.event.state.level)).collect()
}

fn apply(member: &mut Member, command: &Command) -> Published {
    match member.apply(command) {
        Ok(Outcome::Published(published)) => published,
        other => panic!("{other:?}"),
    }
}

/// A member was alone and told of a critical event at the time 3. `events` follow when its points come in.
fn story(events: &[(u64, Level)]) -> (Vec<Told>, Told) {
    let mut member = Member::default();
    let handlers = vec![handler("log0")];
    member.apply(&Command::SetTopicHandlers { topic: TOPIC.into(), handlers }).expect("valid handlers");
    let heard = Heard { member: 7, level: Critical, time: 3_000_000_000, until: 1000 };
    member.apply(&Command::Hear { heard: vec![(TOPIC.into(), "e".into(), heard)] }).expect("always");
    member.restart();
    let limits = OutboxLimits::default();
    let mut during = Vec::new();
    for &(time, level) in events {
        during.push(told(&member.publish(vec![event(0, time, &[TOPIC], "e", level)], limits)));
    }
    member.restart();
    let mut after = told(&apply(&mut member, &Command::EndRejoin { member: 7, now: 10, limits }));
    assert_eq!(member.catalog.heard_from(7).count(), 0);
    after.extend(told(&apply(&mut member, &Command::Reconcile { now: 10, limits })));
    assert_eq!(told(&apply(&mut member, &Command::Reconcile { now: 2000, limits })), []);
    (during, after)
}

#[test]
fn receivers_are_told_what_they_did_not_hear() {
    for (events, during, after) in [
        // The cluster finds the same.
        (vec![(1, Warning), (3, Critical)], vec![vec![], vec![]], vec![]),
        // With the points of the others it was not so bad.
        (vec![(1, Warning)], vec![vec![]], vec![(Critical, Warning)]),
        (vec![(1, Warning), (2, Fine)], vec![vec![], vec![]], vec![(Critical, Fine)]),
        (vec![], vec![], vec![(Critical, Fine)]),
        // It goes on meanwhile.
        (vec![(3, Critical), (5, Fine)], vec![vec![], vec![(Critical, Fine)]], vec![]),
        (vec![(2, Warning), (5, Fine)], vec![vec![], vec![(Critical, Fine)]], vec![]),
        // The task that finds it again is one that asks at times.
        (vec![(5, Critical), (6, Fine)], vec![vec![], vec![(Critical, Fine)]], vec![]),
    ] {
        assert_eq!(story(&events), (during, after), "{events:?}");
    }
}

#[test]
fn repetitions_go_on() {
    let mut member = Member::default();
    let handlers = vec![handler("log0")];
    member.apply(&Command::SetTopicHandlers { topic: TOPIC.into(), handlers }).expect("valid handlers");
    let heard = Heard { member: 7, level: Critical, time: 3_000_000_000, until: 1000 };
    member.apply(&Command::Hear { heard: vec![(TOPIC.into(), "e".into(), heard)] }).expect("always");
    let again = |time| {
        let event = event(0, time, &[TOPIC], "e", Critical);
        std::sync::Arc::new(model::Event { previous_level: Critical, ..model::Event::clone(&event) })
    };
    let limits = OutboxLimits::default();
    assert_eq!(told(&member.publish(vec![again(2), again(3), again(4)], limits)), [(Critical, Critical)]);
    assert_eq!(told(&apply(&mut member, &Command::EndRejoin { member: 7, now: 10, limits })), []);
    assert_eq!(told(&apply(&mut member, &Command::Reconcile { now: 10, limits })), []);
}

#[test]
fn a_member_that_does_not_come_back_holds_nothing_up_for_long() {
    let mut member = Member::default();
    let handlers = vec![handler("log0")];
    member.apply(&Command::SetTopicHandlers { topic: TOPIC.into(), handlers }).expect("valid handlers");
    let heard = Heard { member: 7, level: Critical, time: 3_000_000_000, until: 50 };
    member.apply(&Command::Hear { heard: vec![(TOPIC.into(), "e".into(), heard)] }).expect("always");
    let limits = OutboxLimits::default();
    assert_eq!(told(&member.publish(vec![event(0, 1, &[TOPIC], "e", Warning)], limits)), []);
    let tell = |now| Command::Reconcile { now, limits };
    assert_eq!(told(&apply(&mut member, &tell(49))), []);
    assert_eq!(told(&apply(&mut member, &tell(50))), [(Critical, Warning)]);
}

#[test]
fn the_history_says_whom_the_member_has_told() {
    let mut member = Member::default();
    let handlers = vec![handler("log0")];
    member.apply(&Command::SetTopicHandlers { topic: TOPIC.into(), handlers }).expect("valid handlers");
    let heard = Heard { member: 7, level: Critical, time: 3_000_000_000, until: 1000 };
    member.apply(&Command::Hear { heard: vec![(TOPIC.into(), "e".into(), heard)] }).expect("always");
    for (time, level) in [(1, Warning), (3, Critical)] {
        let published = member.publish(vec![event(0, time, &[TOPIC], "e", level)], OutboxLimits::default());
        assert_eq!(told(&published), [], "{level}");
        let history = member.catalog.history();
        let (number, change) = history.iter().next().expect("a change");
        assert_eq!((change.level, &*change.silence), (level, ""));
        assert_eq!(history.cause(number).expect("a cause").notified, [(TOPIC.into(), "log0".into())]);
    }
}
