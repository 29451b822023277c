//! Flux tasks and their runs.

use crate::common::Member;
use catalog::{Command, FluxLog, FluxRun, FluxStatus, FluxTask, Rejection};
use model::units::SECOND;

fn task(id: u64, revision: u64, active: bool) -> FluxTask {
    FluxTask {
        id,
        revision,
        owner: String::new(),
        description: String::new(),
        active,
        flux: "option task = {name: \"a\", every: 1m}".into(),
        name: "a".into(),
        every: "1m".into(),
        cron: String::new(),
        offset: 0,
        concurrency: 1,
        retry: 1,
        created: 5,
        updated: None,
    }
}

fn due(id: u64, at: i64) -> FluxRun {
    FluxRun {
        id,
        status: FluxStatus::Started,
        member: Some(1),
        scheduled_for: at * SECOND,
        requested: None,
        started: Some(at * SECOND),
        finished: None,
        log: Vec::new(),
    }
}

fn ended(run: FluxRun, status: FluxStatus) -> FluxRun {
    let log = vec![FluxLog { time: 0, message: "why".into() }];
    FluxRun { status, finished: Some(run.scheduled_for + 1), log, ..run }
}

const BY_ONE: Option<(FluxStatus, Option<u64>)> = Some((FluxStatus::Started, Some(1)));

fn put(
    member: &mut Member,
    run: &FluxRun,
    before: Option<(FluxStatus, Option<u64>)>,
) -> Result<(), Rejection> {
    member.apply(&Command::PutFluxRun { task: 7, run: run.clone(), before }).map(drop)
}

#[test]
fn a_change_needs_the_current_revision() {
    let mut member = Member::default();
    let define =
        |revision, active| Command::PutFluxTask { task: task(7, revision, active), now: 61 * SECOND + 5 };
    member.apply(&define(0, false)).expect("a new task");
    assert_eq!(member.apply(&define(0, true)).err(), Some(Rejection::FluxTaskChanged));

    let revision = member.catalog.flux_task(7).expect("the task").0.revision;
    member.apply(&define(revision, true)).expect("the last revision");
    let (changed, runs) = member.catalog.flux_task(7).expect("the task");
    assert_eq!((changed.active, runs.scheduled, runs.completed), (true, 61 * SECOND, 61 * SECOND));

    let before = member.catalog.digest();
    member.restart();
    assert_eq!(member.catalog.digest(), before);

    for _ in 0..2 {
        member.apply(&Command::DeleteFluxTask { id: 7 }).expect("a missing one is no error");
    }

    assert_eq!(member.catalog.flux_tasks().count(), 0);
    assert_eq!(put(&mut member, &due(1, 120), None), Err(Rejection::NoFluxTask));
}

#[test]
fn each_time_has_one_run_and_one_member() {
    let mut member = Member::default();
    member.apply(&Command::PutFluxTask { task: task(7, 0, true), now: 60 * SECOND }).expect("a new task");
    put(&mut member, &due(1, 120), None).expect("it is due");
    let other = FluxRun { member: Some(2), ..due(2, 120) };
    assert_eq!(put(&mut member, &other, None), Err(Rejection::FluxRunChanged), "another member was faster");

    // Member 1 is dead, and member 2 takes over. Late results of member 1 are rejected.
    put(&mut member, &FluxRun { member: Some(2), ..due(1, 120) }, BY_ONE).expect("it takes over");
    let late = ended(due(1, 120), FluxStatus::Success);
    assert_eq!(put(&mut member, &late, BY_ONE), Err(Rejection::FluxRunChanged));
    let failed = ended(FluxRun { member: Some(2), ..due(1, 120) }, FluxStatus::Failed);
    put(&mut member, &failed, Some((FluxStatus::Started, Some(2)))).expect("it ends");
    let (_, runs) = member.catalog.flux_task(7).expect("the task");
    assert_eq!((runs.completed, runs.succeeded), (120 * SECOND, None));
    assert_eq!(runs.last().and_then(FluxRun::error), Some("why"));

    for at in 1..=50 {
        let run = due(10 + at as u64, 120 + 60 * at);
        put(&mut member, &run, None).expect("it is due");
        put(&mut member, &ended(run, FluxStatus::Success), BY_ONE).expect("it ends");
    }
    let (_, runs) = member.catalog.flux_task(7).expect("the task");
    assert_eq!((runs.runs.len(), runs.succeeded), (20, Some(3120 * SECOND)));
    assert_eq!(runs.runs.keys().next(), Some(&41), "the latest are remembered");
}

#[test]
fn manual_runs_wait_in_a_bounded_queue() {
    let mut member = Member::default();
    member.apply(&Command::PutFluxTask { task: task(7, 0, false), now: 60 * SECOND }).expect("a new task");
    let queued = |id: u64, at| FluxRun {
        status: FluxStatus::Scheduled,
        member: None,
        requested: Some(1),
        started: None,
        ..due(id, at)
    };
    put(&mut member, &queued(1, 5), None).expect("also for the past");
    assert_eq!(put(&mut member, &queued(2, 5), None), Err(Rejection::FluxRunQueued));

    for id in 2..=200 {
        put(&mut member, &queued(id, 5 + id as i64), None).expect("below the limit");
    }

    assert_eq!(put(&mut member, &queued(201, 1), None), Err(Rejection::TooManyFluxRuns));
    let canceled = ended(queued(1, 5), FluxStatus::Canceled);
    put(&mut member, &canceled, Some((FluxStatus::Scheduled, None))).expect("it is canceled");
    put(&mut member, &queued(201, 1), None).expect("below the limit again");

    let (_, runs) = member.catalog.flux_task(7).expect("the task");
    assert_eq!((runs.scheduled, runs.completed), (60 * SECOND, 60 * SECOND));
}
