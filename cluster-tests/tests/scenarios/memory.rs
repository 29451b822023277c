//! A server with little memory: tasks that want too much of it end, everything else continues.

use cluster_tests::control_group::ControlGroup;
use cluster_tests::run::{Run, Stage};
use cluster_tests::tasks::HOARD;
use cluster_tests::{Failure, Outcome, oracle};
use serde_json::json;

/// Megabytes for the server, and for the reference in the end.
const MEMORY: u64 = 768;

/// Tasks that keep the same points: each takes what one task may, all of them more than there is.
const HOARDS: usize = 8;

/// Megabytes of points, of which a hoard keeps all.
const POINTS: u64 = 100;

/// Megabytes of a script, which is the most that one may have.
const SCRIPT: usize = 4;

/// Tasks that want more than the machine has, and scripts that do.
pub fn short(stage: &Stage) -> Outcome {
    let name = stage.directory.file_name().ok_or_else(|| Failure::broken("the directory has no name"))?;
    let _group = ControlGroup::enter(name, MEMORY)?;
    let mut run = Run::start(stage, 1)?;
    let mut hoard = HOARD.request(&run.receiver.url());
    for number in 0..HOARDS {
        hoard["id"] = json!(format!("hoard{number}"));
        oracle::define_one(&run.cluster, &hoard)?;
    }

    run.write_all_bulk(0, POINTS)?;
    run.wait_for_writes(100)?;
    let ended = ended(&mut run)?;
    run.step(&format!("{POINTS} MB of points are taken, {ended} of {HOARDS} large tasks were ended"));

    if !(1..HOARDS).contains(&ended) {
        return Err(Failure::broken("some of the large tasks should have freed memory for the others"));
    }

    scripts_are_bounded(&mut run)?;
    run.crash("kill -9 and start", None, |cluster| {
        cluster.kill9(0)?;
        cluster.start_member(0)
    })?;
    run.wait_for_writes(100)?;
    run.verify()
}

/// Counts the large tasks whose error says that memory was short.
fn ended(run: &mut Run) -> Outcome<usize> {
    let tasks = run.cluster.member(0)?.json("/kapacitor/v1/tasks?pattern=hoard*&fields=error");
    let tasks = tasks.map_err(Failure::Broken)?;
    let errors = tasks["tasks"].as_array().into_iter().flatten().filter_map(|task| task["error"].as_str());
    Ok(errors.filter(|error| error.contains("short of memory")).count())
}

fn scripts_are_bounded(run: &mut Run) -> Outcome {
    let script = format!("// {}\nstream|from()", "x".repeat((SCRIPT << 20) - 100));
    for number in 0..MEMORY as usize / SCRIPT {
        let task = json!({"id": format!("long{number}"), "type": "stream", "script": script,
            "dbrps": [{"db": "none", "rp": "autogen"}]});
        let result = run.cluster.member(0)?.request("POST", "/kapacitor/v1/tasks", &task.to_string());
        let response = result.map_err(Failure::Broken)?;
        match response.status {
            200 => {}
            400 if response.body.contains("the scripts of all tasks") && number > 0 => {
                run.step(&format!("{number} scripts of {SCRIPT} MB are taken, one more is refused"));
                return Ok(());
            }
            status => return Err(Failure::broken(format!("a long script: {status} {}", response.body))),
        }
    }

    Err(Failure::broken("scripts may take all memory"))
}
