//! Alerts that users resolve, and those of deleted tasks.

use super::*;

#[test]
fn users_end_alerts_that_no_task_ends() {
    let mut member = Restarting::default();
    for topic in ["t", "u"] {
        member.define(topic, handler("h")).expect("valid");
    }

    member.publish(at(1, &["t", "u"], Level::Critical));
    let resolve = |level| Command::Resolve {
        alerts: ["t", "u", "none"].map(|topic| (topic.into(), "e".into(), level)).to_vec(),
        author: "ann".into(),
        comment: "gone".into(),
        now: 3_000_000_000,
        limits: OutboxLimits::default(),
    };
    assert_eq!(published(member.apply(resolve(Level::Warning))).deliveries.len(), 0, "it has another level");

    let notified = published(member.apply(resolve(Level::Critical))).deliveries;
    let states: Vec<_> = notified
        .iter()
        .map(|delivery| (&*delivery.topic, delivery.previous_level, &delivery.event.state))
        .collect();
    let [("t", Level::Critical, state), ("u", Level::Critical, _)] = states[..] else { panic!("{states:?}") };
    assert_eq!((state.level, state.duration), (Level::Ok, 2_000_000_000));
    assert_eq!(state.message, "e is OK, resolved by ann: gone");
    assert_eq!(notified[0].event.tags.get("host"), Some("x"));
    assert_eq!(published(member.apply(resolve(Level::Critical))).deliveries.len(), 0, "it is over");
}

#[test]
fn handlers_of_deleted_tasks_get_the_recovery() {
    let mut member = Restarting::default();
    let own = Command::SetTopicHandlers { topic: ANON.into(), handlers: vec![handler("log0")] };
    member.apply(own).expect("valid");
    member.define("t", handler("h")).expect("valid");

    // Nobody is notified of the second alert.
    member
        .apply(Command::PutSilence {
            silence: common::silence("id=quiet", 0, 1000),
            size: Default::default(),
            now: 0,
        })
        .expect("valid");

    for (index, id) in [(1, "e"), (2, "quiet")] {
        member.publish((*event(0, index, &[ANON, "t"], id, Level::Critical)).clone());
    }

    member.apply(Command::EndTask { id: "a".into(), topics: vec![ANON.into()] }).expect("never refused");
    let names: Vec<&str> = member.catalog().topics().map(|(name, _)| &**name).collect();
    assert_eq!(names, ["t"]);

    let mut resolve = |id: &str| {
        let alerts = vec![("t".into(), id.into(), Level::Critical)];
        let author = String::new();
        let comment = String::new();
        let limits = OutboxLimits::default();
        let notified =
            published(member.apply(Command::Resolve { alerts, author, comment, now: 5, limits })).deliveries;
        let notified = notified.iter().map(|delivery| {
            format!("{}/{} {}", delivery.topic, delivery.handler.id, delivery.event.state.level)
        });
        member.notify(5);
        (notified.collect::<Vec<_>>(), member.catalog().topic(ANON).is_some())
    };
    assert_eq!(resolve("e"), (vec!["t/h OK".to_owned(), format!("{ANON}/log0 OK")], true));
    assert_eq!(resolve("quiet"), (vec![], false), "nothing is left of the task");
}

#[test]
fn a_new_task_begins_without_the_alerts_of_a_deleted_one() {
    // A receiver that the deleted task has notified gets the recovery once, also when the new one has found the alert in the topic `t`.
    let deleted = format!("deleted {ANON}");
    for (runs, has_found, notified) in
        [(false, false, &*deleted), (true, false, &*deleted), (true, true, ANON)]
    {
        let mut member = Restarting::default();
        let handlers = vec![handler("log0")];
        let own = Command::SetTopicHandlers { topic: ANON.into(), handlers: handlers.clone() };
        member.apply(own).expect("valid");
        member.publish(at(1, &[ANON, "t"], Level::Critical));
        member.apply(Command::EndTask { id: "a".into(), topics: vec![ANON.into()] }).expect("never refused");

        let task = common::task("a", catalog::Status::Enabled);
        member.apply(Command::CreateTask { task, now: 1 }).expect("it is new");
        assert!(member.catalog().topic(ANON).is_none());

        if runs {
            let topics = vec![(ANON.into(), handlers)];
            let start = Command::StartTask { id: "a".into(), continues: None, definition: vec![], topics };
            member.apply(start).expect("it is defined");
        }

        if has_found {
            member.publish(Event { purpose: Purpose::Restore, ..at(2, &[ANON, "t"], Level::Ok) });
        }

        let alerts = [ANON, "t"].map(|topic| (topic.into(), "e".into(), Level::Critical)).to_vec();
        let author = String::new();
        let comment = String::new();
        let limits = OutboxLimits::default();
        let resolve = Command::Resolve { alerts, author, comment, now: 5, limits };
        let made = published(member.apply(resolve)).deliveries;
        let topics: Vec<&str> = made.iter().map(|delivery| &*delivery.topic).collect();
        assert_eq!(topics, [notified], "{runs} {has_found}");

        member.notify(5);
        assert!(member.catalog().topic(&deleted).is_none(), "nothing is left of the deleted task");
    }
}
