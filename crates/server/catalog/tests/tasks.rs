//! The definitions of tasks.

use crate::common::{Member, task};
use catalog::{Command, Rejection, Status, TaskPatch};

#[test]
fn tasks_are_created_changed_and_deleted() {
    let mut member = Member::default();
    let create = Command::CreateTask { task: task("a", Status::Disabled), now: 10 };
    member.apply(&create).expect("new");
    assert_eq!(member.apply(&create).unwrap_err(), Rejection::TaskExists("a".into()));
    let stored = member.catalog.task("a").expect("stored");
    assert_eq!((stored.created, stored.modified, stored.last_enabled), (10, 10, None));

    let patch = TaskPatch { status: Some(Status::Enabled), ..TaskPatch::default() };
    member.apply(&Command::UpdateTask { id: "a".into(), patch: patch.clone(), now: 20 }).expect("exists");
    member.apply(&Command::UpdateTask { id: "a".into(), patch, now: 30 }).expect("exists");
    let stored = member.catalog.task("a").expect("stored");
    assert_eq!((stored.modified, stored.last_enabled), (30, Some(20)), "it was enabled already at 30");

    let missing = Command::UpdateTask { id: "x".into(), patch: TaskPatch::default(), now: 40 };
    assert_eq!(member.apply(&missing).unwrap_err(), Rejection::NoTask("x".into()));
    let bad = Command::CreateTask { task: task("a b", Status::Disabled), now: 10 };
    let text = "task ID must contain only letters, numbers, '-', '.' and '_'. \"a b\"";
    assert_eq!(member.apply(&bad).unwrap_err().to_string(), text);

    member.apply(&Command::SetTaskError { id: "a".into(), error: "boom".into() }).expect("exists");
    assert_eq!(member.catalog.task("a").expect("stored").error, "boom");
    for _ in 0..2 {
        member.apply(&Command::DeleteTask { id: "a".into() }).expect("a missing task is no error");
    }
    assert_eq!(member.catalog.tasks().count(), 0);
}
