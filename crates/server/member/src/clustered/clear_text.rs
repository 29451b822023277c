//! Decides which peers may be reached without encryption: those that run version 5, until the cluster version rises. See
//! [`cluster::rpc::ClearText`].

use super::Member;
use catalog::version::split;
use std::collections::BTreeMap;

/// The first cluster version whose members encrypt their connections without certificates.
const ENCRYPTING_VERSION: u32 = 6;

impl Member {
    /// Must be called before the peer port opens, and whenever the catalog or gossip has changed.
    pub(super) fn limit_clear_text(&self) {
        let catalog = self.catalog();
        if catalog.has_version_6() {
            self.clear_text.forbid();
            return;
        }

        // Gossip takes precedence, because it learns first that a member has restarted with another build.
        let mut versions: BTreeMap<_, _> =
            catalog.members().map(|member| (member.id, member.supported_version())).collect();
        let alive = self.network.seen().into_iter().filter(|seen| seen.alive);
        versions.extend(alive.map(|seen| (seen.about.id, split(&seen.about.version).1)));

        versions.retain(|_, version| *version < ENCRYPTING_VERSION);
        self.clear_text.allow(versions.into_keys().collect());
    }
}
