//! Flux tasks of the load directory. Files know them by the names in their scripts, the API by IDs.

use catalog::FluxTask;
use engine::{Engine, TaskError};
use jobs::Jobs;
use jobs::{FluxChange, FluxError, NewFluxTask};
use std::sync::Arc;

/// The task with a name. Fails if there are several.
fn find(engine: &Engine, name: &str) -> Result<Option<Arc<FluxTask>>, TaskError> {
    let catalog = engine.catalog();
    let mut found = catalog.flux_tasks().map(|(task, _)| task).filter(|task| task.name == name);
    match (found.next(), found.next()) {
        (Some(first), Some(second)) => {
            let first = first.id;
            let second = second.id;
            Err(TaskError::Invalid(format!(
                "the Flux tasks {first:016x} and {second:016x} are both called {name}: delete one of them"
            )))
        }
        (found, _) => Ok(found.cloned()),
    }
}

fn refused(error: FluxError) -> TaskError {
    match error {
        FluxError::Other(error) => error,
        error => TaskError::Invalid(error.to_string()),
    }
}

/// Creates the task with this name, or updates and activates it.
pub async fn define(jobs: &Jobs, name: &str, script: String) -> Result<(), TaskError> {
    if !jobs.has_flux_tasks() {
        let text = "Flux tasks are disabled on this server: set enabled = true in the [fluxtask] section";
        return Err(TaskError::Invalid(text.to_owned()));
    }

    let defined = match find(&jobs.engine, name)? {
        None => {
            jobs.create_flux_task(NewFluxTask { flux: script, active: true, ..NewFluxTask::default() }).await
        }
        Some(task) if task.active && task.flux == script => return Ok(()),
        Some(task) => {
            let change = FluxChange { flux: Some(script), active: Some(true), ..FluxChange::default() };
            jobs.update_flux_task(task.id, change).await
        }
    };
    defined.map(drop).map_err(refused)
}

pub async fn delete(jobs: &Jobs, name: &str) -> Result<(), TaskError> {
    match find(&jobs.engine, name)? {
        Some(task) => jobs.delete_flux_task(task.id).await.map_err(refused),
        None => Ok(()),
    }
}
