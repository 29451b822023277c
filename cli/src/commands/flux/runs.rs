//! Runs of Flux tasks: lists, logs, and retries.

use super::table::{print_table, text};
use super::{first, limit, path, task_id};
use crate::client::{BASE, FLUX_TASKS, escape};
use crate::session::{Failure, Session};
use gofmt::flags::ParsedFlags;
use serde_json::{Value, json};

fn run_path(task: &str, run: &str) -> String {
    format!("{}/runs/{}", path(task), escape(run))
}

/// The runs of a task that the flags ask for.
fn find(session: &Session<'_>, given: &ParsedFlags, task: &str, limit: &str) -> Result<Vec<Value>, Failure> {
    let times = [("afterTime", given.text("after")), ("beforeTime", given.text("before"))];
    let mut query = vec![("limit", limit)];
    query.extend(times.into_iter().filter(|(_, time)| !time.is_empty()));
    Ok(session.client.array(&format!("{}/runs", path(task)), "runs", &query)?)
}

pub fn list(session: &mut Session<'_>, given: &ParsedFlags) -> Result<(), Failure> {
    let task = task_id(given)?;
    let run = first(given, &["run-id", "r"]);
    let runs = match run {
        "" => find(session, given, task, &limit(given, "limit", 100)?)?,
        run => vec![session.client.json(&run_path(task, run), &[])?],
    };

    if session.json {
        return session.print(&Value::Array(runs));
    }

    let headers = ["ID", "TaskID", "Status", "ScheduledFor", "StartedAt", "FinishedAt", "RequestedAt"];
    let members = ["id", "taskID", "status", "scheduledFor", "startedAt", "finishedAt", "requestedAt"];
    print_table(session, headers, runs.iter().map(|run| members.map(|member| text(run, member))))
}

pub fn logs(session: &mut Session<'_>, given: &ParsedFlags) -> Result<(), Failure> {
    let task = task_id(given)?;
    let run = first(given, &["run-id", "r"]);
    let base = if run.is_empty() { path(task) } else { run_path(task, run) };
    let events = session.client.array(&format!("{base}/logs"), "events", &[])?;
    if session.json {
        return session.print(&Value::Array(events));
    }

    let members = ["runID", "time", "message"];
    let rows = events.iter().map(|event| members.map(|member| text(event, member)));
    print_table(session, ["RunID", "Time", "Message"], rows)
}

pub fn retry(session: &mut Session<'_>, given: &ParsedFlags) -> Result<(), Failure> {
    match first(given, &["run-id", "r"]) {
        "" => Err(Failure::Arguments("Must specify a run with -run-id".to_owned())),
        run => retry_run(session, task_id(given)?, run),
    }
}

fn retry_run(session: &mut Session<'_>, task: &str, run: &str) -> Result<(), Failure> {
    let new = session.client.post(&format!("{}/retry", run_path(task, run)), &json!({}))?;
    Ok(writeln!(session.out, "Retry for task {task}'s run {run} queued as run {}.", text(&new, "id"))?)
}

pub fn retry_failed(session: &mut Session<'_>, given: &ParsedFlags) -> Result<(), Failure> {
    let tasks = match first(given, &["id", "i", "task-id"]) {
        "" => {
            let query = [("limit", &*limit(given, "task-limit", 100)?)];
            let tasks = session.client.array(&format!("{BASE}{FLUX_TASKS}"), "tasks", &query)?;
            tasks.iter().map(|task| text(task, "id")).collect()
        }
        task => vec![task.to_owned()],
    };

    let limit = limit(given, "run-limit", 100)?;
    let is_dry = given.on("dry-run");
    let mut failed = Vec::new();
    for task in &tasks {
        let runs = find(session, given, task, &limit)?;
        let runs = runs.iter().filter(|run| run["status"] == "failed");
        failed.extend(runs.map(|run| (task, text(run, "id"))));
    }

    for (task, run) in &failed {
        if is_dry {
            writeln!(session.out, "Would retry for {run} run for Task {task}.")?;
        } else {
            retry_run(session, task, run)?;
        }
    }

    if is_dry {
        let tasks = tasks.len();
        let runs = failed.len();
        writeln!(
            session.out,
            "Dry run complete. Found {tasks} tasks with a total of {runs} runs to be retried\nRerun without '--dry-run' to execute"
        )?;
    }
    Ok(())
}
