//! Recordings and replays end, whatever happens to the members that make them.

use crate::common::Member;
use catalog::maxima::{RECORDINGS_MAX, REPLAYS_MAX};
use catalog::{Command, FoundRecording, JobEnd, JobStatus, Recording, Replay, TaskKind};
use model::Time;
use std::sync::Arc;

fn recording(id: &str, member: u64) -> Command {
    let recording = Recording {
        id: id.into(),
        kind: TaskKind::Stream,
        member,
        date: 1,
        size: 0,
        status: JobStatus::Running,
        error: String::new(),
        reads: Vec::new(),
    };
    Command::BeginRecording { recording }
}

fn replay(id: &str, member: u64, date: Time) -> Command {
    let replay = Replay {
        id: id.into(),
        task: "t".into(),
        recording: "r".into(),
        member,
        recording_time: false,
        real_clock: false,
        executes: false,
        date,
        status: JobStatus::Running,
        error: String::new(),
        outcome: Arc::default(),
    };
    Command::BeginReplay { replay }
}

fn finished(date: Time) -> JobEnd {
    JobEnd { status: JobStatus::Finished, error: String::new(), date }
}

/// Id, status, size and error of each recording.
fn shown(member: &Member) -> Vec<String> {
    let recordings = member.catalog.recordings();
    recordings
        .map(|recording| {
            format!("{} {} {} {}", recording.id, recording.status.name(), recording.size, recording.error)
        })
        .collect()
}

#[test]
fn a_restarted_member_has_the_recordings_in_its_directory() {
    let mut member = Member::default();
    for (id, owner) in [("broken", 1), ("gone", 1), ("kept", 1), ("others", 2)] {
        member.apply(&recording(id, owner)).expect("it is new");
    }
    for id in ["gone", "kept"] {
        member.apply(&Command::EndRecording { id: id.into(), size: 7, end: finished(2) }).expect("it runs");
    }

    member.apply(&replay("broken", 1, 1)).expect("it is new");
    member.restart();
    let file = |id: &str| FoundRecording { id: id.into(), kind: TaskKind::Batch, size: 9, date: 3 };
    let found = vec![file("kept"), file("new"), file("others")];
    member.apply(&Command::FoundRecordings { member: 1, found, now: 5 }).expect("it is no error");
    member.restart();

    let interrupted = "the server stopped before it was done: begin it again";
    assert_eq!(
        shown(&member),
        [
            &format!("broken failed 0 {interrupted}"),
            "kept finished 7 ",
            "new finished 9 ",
            "others running 0 "
        ]
    );

    let replay = member.catalog.replay("broken").expect("it stays");
    assert_eq!((replay.status, replay.error.as_str()), (JobStatus::Failed, interrupted));
}

#[test]
fn ids_are_taken_once() {
    let mut member = Member::default();
    member.apply(&recording("a", 1)).expect("it is new");
    member.apply(&replay("a", 1, 1)).expect("replays have ids of their own");
    for (command, text) in [
        (recording("a", 2), "recording a already exists: delete it, or choose another ID"),
        (replay("a", 2, 1), "replay a already exists: delete it, or choose another ID"),
        (recording("a/b", 1), "recording ID must contain only letters, numbers, '-', '.' and '_'. \"a/b\""),
        (replay("", 1, 1), "replay ID must contain only letters, numbers, '-', '.' and '_'. \"\""),
    ] {
        assert_eq!(member.apply(&command).unwrap_err().to_string(), text);
    }

    for command in [Command::DeleteRecording { id: "a".into() }, Command::DeleteReplay { id: "a".into() }] {
        member.apply(&command).expect("it is there");
        member.apply(&command).expect("it is no error");
    }

    // The member that runs them may not know of the deletion.
    member.apply(&Command::EndRecording { id: "a".into(), size: 1, end: finished(2) }).expect("no error");
    let outcome = Arc::default();
    member.apply(&Command::EndReplay { id: "a".into(), end: finished(2), outcome }).expect("no error");
    assert_eq!((member.catalog.recordings().count(), member.catalog.replays().count()), (0, 0));
}

#[test]
fn their_number_is_limited() {
    let mut member = Member::default();
    for number in 0..RECORDINGS_MAX {
        member.apply(&recording(&number.to_string(), 1)).expect("below the limit");
    }

    let error = member.apply(&recording("more", 1)).unwrap_err().to_string();
    assert_eq!(error, "there are 1000 recordings: delete some");

    for number in 0..REPLAYS_MAX {
        member.apply(&replay(&number.to_string(), 1, number as Time)).expect("below the limit");
    }

    let error = member.apply(&replay("more", 1, 1)).unwrap_err().to_string();
    assert_eq!(error, "200 replays are running: wait, or delete some");

    for id in ["9", "7"] {
        let end = finished(id.parse().expect("a number"));
        let outcome = Arc::default();
        member.apply(&Command::EndReplay { id: id.into(), end, outcome }).expect("it runs");
    }

    member.apply(&replay("more", 1, 1)).expect("the oldest one that has ended is evicted");
    assert!(member.catalog.replay("7").is_none() && member.catalog.replay("9").is_some());
}
