//! The routing tree, as the API changes it.

use crate::engine::Engine;
use crate::error::TaskError;
use catalog::Command;
use routing::{Routes, secrets};
use serde_json::Value;

/// Bytes of a tree with its templates, as JSON.
const BYTES_MAX: usize = 4 << 20;

impl Engine {
    /// Checks a tree, and replaces the current one unless `is_dry_run`. Returns whether the two differ.
    pub async fn set_routes(&self, mut document: Value, is_dry_run: bool) -> Result<bool, TaskError> {
        let _guard = self.defining.lock().await;
        let stored = self.catalog().routes().cloned();
        let stored = stored.as_ref().map_or(&Value::Null, |routes| &routes.document);
        let mut problems = secrets::restore(&mut document, stored);
        let (json, differs) = (document.to_string(), document != *stored);
        if json.len() > BYTES_MAX {
            return Err(TaskError::Invalid(format!(
                "the tree has {} bytes, and {BYTES_MAX} are allowed",
                json.len()
            )));
        }
        let (routes, found) = Routes::read(document);
        problems.extend(found.into_iter().chain(handler::receivers::check(&routes).errors));
        if !problems.is_empty() {
            return Err(TaskError::Invalid(
                problems.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"),
            ));
        }
        if differs && !is_dry_run {
            self.propose(Command::SetRoutes { json: Some(json), now: self.now() }).await?;
        }
        Ok(differs)
    }

    /// Deletes the tree; a missing one is no error.
    pub async fn delete_routes(&self) -> Result<(), TaskError> {
        self.propose(Command::SetRoutes { json: None, now: self.now() }).await.map(drop)
    }
}
