//! Rereads the files of a routing tree's secrets, which Vault or Kubernetes may rotate.
//!
//! Members need not have the same files, and a missed page is worse than a stale secret. A member therefore tries its own file
//! first, and the stored secret if the receiver refuses that. If it lacks the file, a refusal passes the turn to another member.

use super::hosts::inherited_as;
use crate::client::{AttemptFuture, Limits, ReceiverClient, Retry};
use crate::destination::Destination;
use crate::{DeliveryError, FailureCause};
use alert_types::Delivery;
use routing::secret_files::{self, SecretFiles};
use routing::{Integration, Routes};
use serde_json::Value;
use std::path::Path;
use std::sync::Arc;

/// Chooses the files that a new tree keeps, among those that its client has read.
///
/// A file must have the uploaded secret on this member. Otherwise it is another file than the client's, or one whose content the
/// client does not know, and must not have sent to its receiver. A tree that is applied again keeps its files on any member.
pub fn confirm_files(document: &Value, mut offered: SecretFiles, stored: &Value) -> SecretFiles {
    let stored_files = secret_files::of(stored);
    let is_unchanged = *document == secret_files::without(stored);

    offered.retain(|place, path| {
        let uploaded = document.pointer(place).and_then(Value::as_str);
        let has_secret =
            Path::new(path).is_absolute() && read(path).is_some_and(|content| uploaded == Some(&content));
        has_secret || (is_unchanged && stored_files.get(place) == Some(&*path))
    });
    offered
}

fn read(path: &str) -> Option<String> {
    files::read_secret(Path::new(path)).ok()
}

/// A file that an integration uses, as this member has read it.
pub(super) struct SecretFile {
    /// The JSON pointer of its secret in the tree.
    place: String,
    path: String,
    /// `None` if the file is missing, empty or unreadable.
    content: Option<String>,
}

/// Reads the files of an integration's own secrets, and of those that it inherits from `global`.
pub(super) fn read_files(routes: &Routes, integration: &Integration) -> Vec<SecretFile> {
    let own = format!("{}/", routing::secrets::pointer(&integration.path));
    let is_used = |place: &str| match place.strip_prefix("/global/").and_then(|rest| rest.split('/').next()) {
        Some(key) => inherited_as(&integration.kind, key, routes.settings(integration).as_object()).is_some(),
        None => place.starts_with(&own),
    };

    let used = secret_files::of(&routes.document).into_iter().filter(|(place, _)| is_used(place));
    used.map(|(place, path)| SecretFile { place, content: read(&path), path }).collect()
}

/// The tree's document with the content of the files. `None` if it has that already.
pub(super) fn rotated(document: &Value, files: &[SecretFile]) -> Option<Value> {
    let mut rotated = None;
    for SecretFile { place, content, .. } in files {
        let Some(content) = content else { continue };
        if document.pointer(place).is_some_and(|stored| stored != content) {
            *rotated.get_or_insert_with(|| document.clone()).pointer_mut(place)? = content.as_str().into();
        }
    }
    rotated
}

/// The client of an integration that has secrets from files.
pub(super) struct RotatingClient {
    pub files: Vec<SecretFile>,
    /// Has the content of `files`. `None` if that is the stored one, or is invalid.
    pub rotated: Option<Arc<dyn ReceiverClient>>,
    /// Has the secrets of the tree.
    pub stored: Arc<dyn ReceiverClient>,
}

impl RotatingClient {
    fn preferred(&self) -> &Arc<dyn ReceiverClient> {
        self.rotated.as_ref().unwrap_or(&self.stored)
    }

    /// Turns a refusal into a failure that another member may avoid, if this one lacks a file.
    fn blame_missing_file(&self, refusal: DeliveryError) -> DeliveryError {
        let Some(SecretFile { path, .. }) = self.files.iter().find(|file| read(&file.path).is_none()) else {
            return refusal;
        };
        http_client::reachability::report_unreachable(path);
        let error =
            format!("{}; the secret may be outdated, because this member cannot read {path}", refusal.error);
        DeliveryError { retryable: true, error, ..refusal }
    }
}

/// Whether other secrets could avoid a failure, and nobody would get the notification twice.
fn may_concern_secret(error: &DeliveryError) -> bool {
    // PagerDuty has its key in the content.
    let is_refusal = !error.retryable && matches!(error.cause, FailureCause::Other | FailureCause::Content);
    (is_refusal || error.is_login_failure) && error.reached.is_empty()
}

impl ReceiverClient for RotatingClient {
    fn limits(&self) -> Limits {
        self.preferred().limits()
    }

    fn deliver<'a>(&'a self, delivery: &'a Delivery, retry: &'a Retry) -> AttemptFuture<'a> {
        Box::pin(async move {
            let refusal = match self.preferred().deliver(delivery, retry).await {
                Err(error) if may_concern_secret(&error) => error,
                result => return result,
            };

            if self.rotated.is_some() {
                match self.stored.deliver(delivery, retry).await {
                    Ok(()) => {
                        tracing::warn!(err = %refusal, "the secret in a file was refused, so the routing tree's was used");
                        return Ok(());
                    }
                    Err(error) if !may_concern_secret(&error) => return Err(error),
                    Err(_) => {}
                }
            }

            // Content that was refused is sent again in a minimal form, before another member is asked.
            Err(if refusal.cause == FailureCause::Content && !retry.is_plain() {
                refusal
            } else {
                self.blame_missing_file(refusal)
            })
        })
    }

    fn destination(&self) -> Option<&Arc<Destination>> {
        self.preferred().destination()
    }

    /// A file that has vanished is no change: its last content is newer than the stored secret.
    fn is_outdated(&self) -> bool {
        self.files.iter().any(|file| read(&file.path).is_some_and(|content| file.content != Some(content)))
    }
}
