//! The state of one routed group at a paging service, apart from its alerts.

use serde::{Deserialize, Serialize};

/// While a group is open, this only grows, so results can be merged in any order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Incident {
    /// The incident was opened in cluster version 3, whose keys differ from Alertmanager's.
    pub has_version_3_key: bool,
    /// Services do not page for an acknowledged incident, so each later page opens a further one. This counts them.
    pub follow_ups: u32,
    /// The acknowledgement of the latest incident.
    pub acknowledgement: Acknowledgement,
}

/// Whether the service has received an acknowledgement.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Acknowledgement {
    #[default]
    NotSent,
    Unknown,
    Sent,
}

impl Incident {
    pub const OF_VERSION_3: Incident =
        Incident { has_version_3_key: true, follow_ups: 0, acknowledgement: Acknowledgement::NotSent };

    pub fn may_be_acknowledged(self) -> bool {
        self.acknowledgement != Acknowledgement::NotSent
    }

    /// The incident that a page goes to.
    #[must_use]
    pub fn paged(self) -> Incident {
        let follow_ups = self.follow_ups + u32::from(self.may_be_acknowledged());
        Incident { follow_ups, acknowledgement: Acknowledgement::NotSent, ..self }
    }

    pub fn merge(&mut self, other: Incident) {
        self.has_version_3_key |= other.has_version_3_key;
        (self.follow_ups, self.acknowledgement) =
            (self.follow_ups, self.acknowledgement).max((other.follow_ups, other.acknowledgement));
    }
}
