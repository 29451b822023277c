//! The routing tree, as the API changes it.

use crate::engine::Engine;
use crate::error::TaskError;
use alert_types::notification::Urgency;
use catalog::Command;
use routing::secret_files::{self, SecretFiles};
use routing::{BYTES_MAX, Routes, secrets};
use serde_json::Value;
use std::collections::BTreeSet;

const URGENCY_MISSING: &str = "the current tree takes the default severity and priority from an alert's level, and this one \
    may lower them: add the line default_urgency: level to keep them, or default_urgency: alertmanager to confirm the change";

pub struct AppliedRoutes {
    /// Whether the tree differs from the previous one.
    pub differs: bool,
    /// About the file.
    pub warnings: Vec<String>,
    /// The paths of the secrets' files that members reread.
    pub reread: BTreeSet<String>,
}

impl Engine {
    /// Checks a tree, and replaces the current one unless `is_dry_run`. The caller has removed the
    /// [files of secrets](secret_files) that its client may not have the server read.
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
        if urgency == Urgency::Level && document[Routes::URGENCY_KEY].is_null() {
            if !stored.is_null() {
                return Err(TaskError::Invalid(URGENCY_MISSING.to_owned()));
            }
            // `apply` keeps the urgency of a deleted tree, unless the new one states its own.
            document[Routes::URGENCY_KEY] = "alertmanager".into();
        }

        let offered = secret_files::take(&mut document);
        let given = document.clone();
        let mut errors = secrets::restore(&mut document, stored);
        errors.extend(handler::alertmanager::moved_secrets(&given, &document, stored));

        // A member of version 5 would show the files in exports, and then refuse those.
        let mut files = if self.catalog().has_version_6() {
            handler::alertmanager::confirm_files(&document, offered, stored)
        } else {
            SecretFiles::new()
        };
        files.extend(secrets::files_of_hidden(&given, stored));
        let reread = files.values().cloned().collect();
        secret_files::put(&mut document, files);

        let bytes = document.to_string().len();
        if bytes > BYTES_MAX {
            return Err(TaskError::Invalid(format!(
                "the tree has {bytes} bytes, and {BYTES_MAX} are allowed"
            )));
        }

        let (routes, findings) = Routes::read(document);
        let findings = handler::alertmanager::check(&routes, findings);
        errors.extend(findings.errors);
        if !errors.is_empty() {
            return Err(TaskError::Invalid(
                errors.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"),
            ));
        }

        if !self.catalog().has_version_6()
            && let Some(feature) = routes.version_6_feature()
        {
            return Err(TaskError::Invalid(format!("{feature} can be used once all members are upgraded")));
        }

        // An export states the urgency that is in force, although the stored tree may not.
        let differs = routes.urgency.unwrap_or_default() != urgency
            || without_urgency(&routes.document) != without_urgency(stored);
        if differs && !is_dry_run {
            self.propose(Command::SetRoutes { json: Some(routes.document.to_string()), now: self.now() })
                .await?;
        }

        let warnings = findings.warnings.iter().map(ToString::to_string).collect();
        Ok(AppliedRoutes { differs, warnings, reread })
    }

    /// Deletes the tree; a missing one is no error.
    pub async fn delete_routes(&self) -> Result<(), TaskError> {
        self.propose(Command::SetRoutes { json: None, now: self.now() }).await.map(drop)
    }
}

fn without_urgency(document: &Value) -> Value {
    let mut document = document.clone();
    if let Some(sections) = document.as_object_mut() {
        sections.shift_remove(Routes::URGENCY_KEY);
    }
    document
}
