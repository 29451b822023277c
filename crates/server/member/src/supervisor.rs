//! Supervises a shard that this member leads: restores its pipeline, and starts and stops tasks according to the catalog.

use crate::host::Host;
use crate::replica::Replica;
use crate::wanted::Changes;
use catalog::Catalog;
use catalog::resets::Resets;
use catalog::tables::Tables;
use cluster::raft::ProposeError;
use futures::future::join_all;
use limits::{Failure, transient};
use model::Time;
use pipeline::task::{RestoredLevels, Task};
use shard::definition::Run;
use shard::entry::TaskEntry;
use shard::queue::Job;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

const RETRY_DELAY: Duration = Duration::from_millis(500);

/// Interval between checks that the intake is still open.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Entries per batch when padding a log that has lost entries.
const PADDING_BATCH_MAX: u64 = 10_000;

/// Where a leader begins.
pub struct TermStart {
    pub term: u64,
    /// The clock of the log's last entry.
    pub clock: Time,
}

/// Restores the pipeline up to the end of the log. The shard accepts points after the first
/// [`reconcile`]. `was_down` is false after a failover, for which the writes have only waited.
pub async fn lead(host: &Host, replica: &Replica, was_down: bool) -> Result<TermStart, Failure> {
    let begun = Instant::now();
    let _held = replica.hold_checkpoints().await;
    let term = replica.journal.begin().await?;
    let led = replica.feed.lead(term).await;
    let led = led.map_err(|_| transient!("the server is stopping"))?.map_err(Failure::permanent)?;
    let has_timers = host.router.tasks().iter().any(|task| task.has_timers(host.recovery.settings.lifetimes));
    let clock = led.clock;

    replica.intake.open(replica.journal.clone(), term, led, host.router.memory.logged.clone());
    replica.intake.with(|open| {
        open.timekeeper.has_timers = has_timers;
        open.timekeeper.is_fast_forwarded = host.recovery.clock.wall.is_fast_forwarded();
        open.timekeeper.take_over(was_down);
    });

    // Replays the log after the checkpoint even if no new entry arrives.
    host.worker(replica.shard).push(Job::CarryOut);
    tracing::info!(shard = replica.shard, term, took = ?begun.elapsed(), "leads the shard");
    Ok(TermStart { term, clock })
}

/// Supervises a shard of a standalone server.
pub async fn supervise(host: Arc<Host>, replica: Arc<Replica>) {
    let mut routed = host.runs.routed.subscribe();
    let mut runs: Option<u64> = None;
    loop {
        routed.borrow_and_update();
        if !replica.intake.is_open() {
            runs = None;
            if let Err(why) = lead(&host, &replica, true).await {
                tracing::error!(shard = replica.shard, %why, "cannot restore the shard; retrying");
            }
        }

        let wait = if replica.intake.is_open() && reconcile(&host, &replica, &mut runs).await {
            POLL_INTERVAL
        } else {
            RETRY_DELAY
        };
        let _ = tokio::time::timeout(wait, routed.changed()).await;
    }
}

/// Starts and stops tasks to match the catalog, and only then admits points: the previous leader may have failed before it logged
/// them. `runs` is the version of the tasks already running. Returns false if anything could not be logged.
pub async fn reconcile(host: &Host, replica: &Replica, runs: &mut Option<u64>) -> bool {
    if !pad_log(host, replica).await {
        return false;
    }

    let changes = host.runs.known.lock().changes_since(*runs);
    let Changes { index, version, .. } = changes;
    if *runs != Some(version) {
        *runs = run_tasks(host, replica, &changes).await.then_some(version);
    }

    let is_logged =
        runs.is_some() && log_resets(host, replica, &changes).await && log_tables(host, replica).await;
    if is_logged {
        replica.reconciled.send_if_modified(|reconciled| std::mem::replace(reconciled, index) != index);
    }
    is_logged
}

fn is_imported(alert: &alerting::Alert) -> bool {
    alert.origin == alerting::record::Origin::Imported
}

/// The resets of a task's alert nodes. `None` if it has none.
fn resets_of(host: &Host, task: &Task, resets: &Resets) -> Option<RestoredLevels> {
    let mut found: Option<RestoredLevels> = None;
    for alert in &task.alerts {
        // A node follows its first topic.
        let Some(topic) = alert.anonymous.as_deref().or(alert.named.as_deref()) else { continue };
        for (key, reset) in alerting::resets::of_task(resets, topic, &task.id) {
            let id = &key.id;
            let found = found.get_or_insert_default();
            let catalog = host.catalog();
            let latest = catalog.alerting().alert_of_reset(key);
            if let Some(repeated) = latest.filter(|latest| reset.repeats(latest)) {
                if *repeated.source.task == *task.id && *repeated.source.node == *alert.node {
                    found.add_published(&alert.node, &repeated.group, &repeated.state);
                }
                continue;
            }

            found.add_reset(&alert.node, (reset.after, id), reset.level, reset.begun);
            if latest.is_some_and(is_imported) {
                found.set_reset_imported(&alert.node, id);
            }
        }
    }
    found
}

/// Gives the catalog's resets to the alert nodes, if they or their tasks have changed. Returns false if that failed.
async fn log_resets(host: &Host, replica: &Replica, changes: &Changes) -> bool {
    let resets = host.catalog().resets().clone();
    let Some(logged) = replica.intake.with(|open| open.resets.clone()) else { return false };
    let has_new_task =
        || changes.tasks.values().flatten().any(|(_, task)| resets_of(host, task, &resets).is_some());

    if (resets.is_empty() && logged.is_empty()) || (Arc::ptr_eq(&resets, &logged) && !has_new_task()) {
        return true;
    }

    let tasks = host.router.tasks();
    let by_task = tasks
        .iter()
        .filter_map(|task| Some((task.id.to_string(), resets_of(host, task, &resets)?)))
        .collect();
    let logged = replica.log_task(&TaskEntry::Resets(by_task)).await;

    if let Err(error) = &logged {
        tracing::warn!(shard = replica.shard, %error, "cannot log the resets of alerts; retrying");
    }

    // After a failure the pointer differs from the catalog's, so that the next call tries again.
    replica
        .intake
        .with(|open| open.resets = if logged.is_ok() { resets } else { Arc::new((*open.resets).clone()) });
    logged.is_ok()
}

/// Gives the tables that have changed to the `sideload` nodes. Returns false if that failed.
async fn log_tables(host: &Host, replica: &Replica) -> bool {
    let tables = host.catalog().tables().clone();
    let Some(logged) = replica.intake.with(|open| open.tables.clone()) else { return false };
    if logged.as_ref().is_some_and(|logged| Arc::ptr_eq(logged, &tables)) {
        return true;
    }

    let pointer = |tables: &Tables, name: &str| tables.get(name).map(Arc::as_ptr);
    let has_changed =
        |name: &str| logged.as_ref().is_none_or(|logged| pointer(logged, name) != pointer(&tables, name));
    for task in host.router.tasks().iter() {
        for node in task.sideloads.iter().filter(|node| node.table().is_some_and(has_changed)) {
            let logged = async {
                host.log_source(replica.shard, task, node, host.effects.read(node).await?.encode()).await
            };
            if let Err(error) = logged.await {
                tracing::warn!(shard = replica.shard, %error, "cannot log the content of a table; retrying");
                return false;
            }
        }
    }

    replica.intake.with(|open| open.tables = Some(tables)).is_some()
}

/// Pads the log up to the last entry whose events were published, because events of new entries at those indexes would count as
/// duplicates. The log can be shorter after the recovery of a lost shard, or after a power failure in
/// [cluster version 5](catalog::terms). Returns false if leadership was lost.
async fn pad_log(host: &Host, replica: &Replica) -> bool {
    let published = host.catalog().alerting().marks.last_taken_index(replica.shard);
    let no_op = TaskEntry::Stop { task: String::new() };
    loop {
        let missing = published.saturating_sub(replica.feed.committed());
        if missing == 0 {
            return true;
        }
        let filled = join_all((0..missing.min(PADDING_BATCH_MAX)).map(|_| replica.log_task(&no_op))).await;
        if let Some(Err(error)) = filled.into_iter().find(Result::is_err) {
            tracing::info!(shard = replica.shard, %error, "cannot pad the log up to its published events");
            return false;
        }
    }
}

async fn run_tasks(host: &Host, replica: &Replica, changes: &Changes) -> bool {
    let lifetimes = host.recovery.settings.lifetimes;
    if changes.tasks.values().flatten().any(|(_, task)| task.has_timers(lifetimes)) {
        replica.intake.with(|open| open.timekeeper.has_timers = true);
    }

    let differences = replica.intake.with(|open| {
        let mut gone = Vec::new();
        let mut missing = Vec::new();
        if changes.is_complete {
            gone.extend(open.runs.keys().filter(|id| !changes.tasks.contains_key(id.as_str())).cloned());
        }

        for (id, wanted) in &changes.tasks {
            match (open.runs.get(&**id), wanted) {
                (Some(_), None) => gone.push(id.to_string()),
                (now, Some((run, task))) if now.is_none_or(|now| *now != run.revision) => {
                    missing.push((id, run, task));
                }
                _ => {}
            }
        }
        (gone, missing)
    });
    let Some((gone, missing)) = differences else { return false };
    let mut entries: Vec<(String, Option<u64>, TaskEntry)> =
        gone.into_iter().map(|id| (id.clone(), None, TaskEntry::Stop { task: id })).collect();

    let starts =
        join_all(missing.into_iter().map(|(id, run, task)| start(host, replica, id, run, task))).await;
    let mut all_logged = starts.iter().all(Option::is_some);
    entries.extend(starts.into_iter().flatten());

    let logged = join_all(entries.iter().map(|(_, _, entry)| replica.log_task(entry))).await;
    // A task that cannot start in this shard does not hold up the others.
    if logged.iter().all(|logged| matches!(logged, Ok(()) | Err(ProposeError::TooLarge { .. }))) {
        if !replica.intake.accepts_points() {
            // The first points must find the levels of lost entries. The caller retries after a failure.
            log_resets(host, replica, changes).await;
        }
        replica.intake.admit_points();
    }

    for ((id, revision, _), logged) in entries.into_iter().zip(logged) {
        if let Err(error) = logged {
            let shard = replica.shard;
            tracing::warn!(
                shard,
                task = id,
                %error,
                "cannot log that a task starts or stops; retrying"
            );
            all_logged = false;
            continue;
        }

        replica.intake.with(|open| match revision {
            Some(revision) => open.runs.insert(id, revision),
            None => open.runs.remove(&id),
        });
    }
    all_logged
}

/// Builds a task's start entry with the current content of its sources. `None` if they cannot be read.
async fn start(
    host: &Host,
    replica: &Replica,
    id: &str,
    run: &Run,
    task: &Arc<Task>,
) -> Option<(String, Option<u64>, TaskEntry)> {
    let restored = restored(&host.catalog(), task);
    let sources = host.effects.read_sources(task).await.inspect_err(|why| {
        let shard = replica.shard;
        tracing::error!(shard, task = id, %why, "cannot start the task in this shard; retrying");
    });
    let entry = TaskEntry::Start { run: run.encode(), restored, sources: sources.ok()? };
    Some((id.to_owned(), Some(run.revision), entry))
}

/// The firing alerts in the task's topics. The anonymous topic takes precedence over the named one.
fn restored(catalog: &Catalog, task: &Task) -> RestoredLevels {
    let mut restored = RestoredLevels::default();
    // A task continues the alerts that another has left in its topic, but not those of one that runs beside it.
    let is_own =
        |alert: &&alerting::Alert| alert.source.task == task.id || catalog.run(&alert.source.task).is_none();

    // All rule groups share one topic, so it is read once, and not for each of their nodes.
    let mut by_topic: BTreeMap<&str, Vec<&alerting::Alert>> = BTreeMap::new();
    for name in task.alerts.iter().flat_map(|alert| [&alert.named, &alert.anonymous]).flatten() {
        let firing = catalog.topic(name).into_iter().flat_map(|topic| topic.firing());
        by_topic.entry(name).or_insert_with(|| firing.map(|(_, alert)| alert).filter(is_own).collect());
    }

    for alert in &task.alerts {
        let rule = task.alert_rule(&alert.node);
        let topics = [alert.named.as_deref(), alert.anonymous.as_deref()];
        let firing: BTreeMap<_, _> = topics
            .into_iter()
            .flatten()
            .flat_map(|name| &by_topic[name])
            .filter(|record| rule.is_none_or(|rule| rule.name == record.source.measurement))
            .map(|record| (&record.state.id, *record))
            .collect();

        for (id, record @ alerting::Alert { state, source, .. }) in firing {
            if is_imported(record) {
                restored.set_imported(&alert.node, id);
            }
            if source.task != task.id && !source.task.is_empty() {
                restored.set_inherited(&alert.node, id);
            }

            restored.0.entry(alert.node.clone()).or_default().insert(id.clone(), (state.level, state.time));
            // An alert that began while flapping has no known start.
            if (1..i64::MAX).contains(&state.duration) {
                restored.set_begun(&alert.node, id, state.level, state.begun());
            }
        }
    }
    restored
}
