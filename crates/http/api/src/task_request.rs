//! Converts the request that defines or changes a task.

use crate::error::ApiError;
use crate::var_json::{self, VarError};
use catalog::{Dbrp, Status, TaskKind};
use engine::{NewTask, TaskChange};

pub fn new_task(request: api_types::NewTask) -> Result<NewTask, ApiError> {
    let TaskChange { id, kind, dbrps, script, template_id, vars, status } = task_change(request)?;
    Ok(NewTask {
        id: id.unwrap_or_default(),
        kind,
        dbrps: dbrps.unwrap_or_default(),
        script: script.unwrap_or_default(),
        template_id,
        vars: vars.unwrap_or_default(),
        status: status.unwrap_or_default(),
    })
}

/// Empty members change nothing.
pub fn task_change(request: api_types::NewTask) -> Result<TaskChange, ApiError> {
    let api_types::NewTask { id, template_id, r#type, dbrps, script, vars, status } = request;
    let dbrps: Vec<Dbrp> = dbrps
        .into_iter()
        .map(|dbrp| Dbrp { db: dbrp.database.into(), rp: dbrp.retention_policy.into() })
        .collect();

    let read_vars =
        (!vars.is_null()).then(|| var_json::read(&vars)).transpose().map_err(|wrong| match wrong {
            VarError::Shape => ApiError::InvalidJson(var_json::shape_advice(&vars)),
            VarError::Value(text) => ApiError::Invalid(text),
        })?;

    Ok(TaskChange {
        id: given(id),
        kind: r#type.map(|kind| match kind {
            api_types::TaskKind::Stream => TaskKind::Stream,
            api_types::TaskKind::Batch => TaskKind::Batch,
        }),
        dbrps: Some(dbrps).filter(|dbrps| !dbrps.is_empty()),
        script: given(script),
        template_id: given(template_id),
        vars: read_vars.filter(|vars| !vars.is_empty()),
        status: status.map(|status| match status {
            api_types::TaskStatus::Enabled => Status::Enabled,
            api_types::TaskStatus::Disabled => Status::Disabled,
        }),
    })
}

pub fn given(text: String) -> Option<String> {
    Some(text).filter(|text| !text.is_empty())
}
