//! Detects loopback cycles: a task that reads what it writes, through other tasks, would run forever.

use model::Origin;
use pipeline::nodes::kapacitor_loopback::Target;
use pipeline::task::Task;
use std::sync::Arc;

/// True if points that are written to `target` can reach `task`. A target without a measurement keeps that of
/// each point, so it may be any.
fn reaches(target: &Target, task: &Task) -> bool {
    let db = target.db.clone();
    let rp = target.rp.clone();
    match &target.measurement {
        Some(name) => task.reads(&Origin { db, rp, name: name.clone() }),
        None => task.in_dbrps(&Origin { db, rp, name: "".into() }),
    }
}

/// A cycle through a task, among those that run: the ids of its tasks, from the task to itself.
pub fn cycle(task: &Task, running: &[Arc<Task>]) -> Option<Vec<String>> {
    let mut paths: Vec<(&Task, Vec<String>)> = vec![(task, vec![task.id.to_string()])];
    let mut seen: Vec<&str> = Vec::new();
    while let Some((at, path)) = paths.pop() {
        let into = |other: &Task| at.loopbacks.iter().any(|target| reaches(target, other));
        if into(task) {
            return Some(path.into_iter().chain([task.id.to_string()]).collect());
        }

        for other in running.iter().filter(|other| other.id != task.id && into(other)) {
            if !seen.contains(&&*other.id) {
                seen.push(&other.id);
                paths.push((other, path.iter().cloned().chain([other.id.to_string()]).collect()));
            }
        }
    }
    None
}

/// The error for a task that would close a cycle.
pub fn refusal(cycle: &[String]) -> String {
    format!(
        "loop detected: with kapacitorLoopback points would cycle between tasks forever: {}; write to another database, retention policy or measurement, or disable one of these tasks first",
        cycle.join(" -> ")
    )
}
