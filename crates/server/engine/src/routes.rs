//! The routing tree, as the API changes it.

use crate::engine::Engine;
use crate::error::TaskError;
use alert_types::notification::Urgency;
use catalog::Command;
use routing::{Routes, secrets};
use serde_json::Value;

/// Bytes of a tree with its templates, as JSON.
const BYTES_MAX: usize = 4 << 20;

const KEPT_URGENCY: &str = "alerts from Prometheus keep the default severity and priority that follow from their level; \
    add default_urgency: alertmanager to the file for those of Alertmanager";

pub struct AppliedRoutes {
    /// Whether the tree differs from the previous one.
    pub differs: bool,
    /// About the file.
    pub warnings: Vec<String>,
    /// About what the installation adds to the file.
    pub notice: Option<&'static str>,
}

impl Engine {
    /// Checks a tree, and replaces the current one unless `is_dry_run`.
    pub async fn set_routes(
        &self,
        mut document: Value,
        is_dry_run: bool,
    ) -> Result<AppliedRoutes, TaskError> {
        let _guard = self.defining.lock().await;
        let (stored, urgency) = {
            let catalog = self.catalog();
            (catalog.routes().cloned(), catalog.alerting().urgency)
        };
        let stored = stored.as_ref().map_or(&Value::Null, |routes| &routes.document);
        let mut errors = secrets::restore(&mut document, stored);
        let bytes = document.to_string().len();

        if bytes > BYTES_MAX {
            return Err(TaskError::Invalid(format!(
                "the tree has {bytes} bytes, and {BYTES_MAX} are allowed"
            )));
        }

        let (routes, findings) = Routes::read(document);
        let findings = handler::receivers::check(&routes, findings);
        errors.extend(findings.errors);
        if !errors.is_empty() {
            return Err(TaskError::Invalid(
                errors.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"),
            ));
        }

        let differs = routes.document != *stored;
        if differs && !is_dry_run {
            self.propose(Command::SetRoutes { json: Some(routes.document.to_string()), now: self.now() })
                .await?;
        }

        let keeps_urgency = urgency == Urgency::Level && routes.urgency.is_none();
        let warnings = findings.warnings.iter().map(ToString::to_string).collect();
        Ok(AppliedRoutes { differs, warnings, notice: keeps_urgency.then_some(KEPT_URGENCY) })
    }

    /// Deletes the tree; a missing one is no error.
    pub async fn delete_routes(&self) -> Result<(), TaskError> {
        self.propose(Command::SetRoutes { json: None, now: self.now() }).await.map(drop)
    }
}
