//! Features that need a cluster version.

use crate::engine::Engine;
use crate::error::TaskError;
use std::time::Duration;

const RAISE_TIMEOUT: Duration = Duration::from_secs(2);

impl Engine {
    /// A new cluster starts at an earlier version, and raises it immediately.
    pub(crate) async fn await_version(&self) {
        let raised = member::version::raised(&self.host, &*self.membership);
        let _ = tokio::time::timeout(RAISE_TIMEOUT, raised).await;
    }

    /// Refuses what members of cluster version 2 would not understand.
    pub(crate) fn require_reconciler(&self, feature: &str) -> Result<(), TaskError> {
        match self.catalog().has_reconciler() {
            true => Ok(()),
            false => Err(TaskError::Unavailable(format!(
                "{feature} needs cluster version 3; see kapacitorctl status"
            ))),
        }
    }
}
