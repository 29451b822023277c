//! The state of a cluster's trial.

use model::Time;
use serde::{Deserialize, Serialize};

/// Whether a cluster runs without side effects. A cluster has at most one trial, before it first notifies anybody.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Trial {
    #[default]
    None,
    Running {
        since: Time,
    },
    Ended {
        /// The index of the command.
        index: u64,
    },
    /// A member has asked for one while the cluster was live. That stays so, even if all definitions are deleted.
    Declined,
}

impl Trial {
    pub fn is_running(self) -> bool {
        matches!(self, Trial::Running { .. })
    }

    /// Whether a member that reports after the end has withheld what it planned with the state of this index.
    pub(crate) fn has_withheld(self, planned: u64) -> bool {
        matches!(self, Trial::Ended { index } if planned < index)
    }
}
