//! Overrides of the configuration files, set over the API.

use crate::{Outcome, Rejection};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfigOverrides {
    /// Index of the last change in the catalog's log; 0 before the first.
    pub revision: u64,
    /// Opaque to the catalog.
    pub json: String,
}

impl ConfigOverrides {
    /// Concurrent changes may conflict, so the later one is rejected.
    pub(crate) fn set_config_overrides(
        &mut self,
        revision: u64,
        before: u64,
        json: &str,
    ) -> Result<Outcome, Rejection> {
        if self.revision != before {
            return Err(Rejection::ConfigChanged);
        }
        *self = ConfigOverrides { revision, json: json.to_owned() };
        Ok(Outcome::Done)
    }
}
