//! Raises the cluster version once every member supports the newest one, and reports what it waits for.

use crate::engine::Engine;
use catalog::Command;
use catalog::version::SUPPORTED;
use schemars::JsonSchema;
use serde::Serialize;
use std::sync::Weak;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

// The format of a data directory follows the cluster version.
const _: () = assert!(SUPPORTED == store::format::NEWEST && catalog::version::BASE == store::format::INITIAL);

/// The cluster version as one member sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct ClusterVersion {
    /// The version in force. A build that does not support it cannot be a member.
    pub current: u32,
    /// The newest version that the reporting member supports.
    pub supported: u32,
    /// All members, sorted by name. Empty for a server that is not clustered.
    pub members: Vec<MemberVersion>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct MemberVersion {
    pub name: String,
    /// The newest cluster version that its build supports.
    pub supported: u32,
    /// An unreachable member holds the version back, because it may return with an older build.
    pub reachable: bool,
}

impl ClusterVersion {
    /// The newest version that the cluster can use now.
    fn attainable(&self) -> u32 {
        let limit = |member: &MemberVersion| if member.reachable { member.supported } else { self.current };
        self.members.iter().map(limit).fold(self.supported, u32::min)
    }
}

impl Engine {
    pub fn cluster_version(&self) -> ClusterVersion {
        let current = self.catalog().version();
        ClusterVersion { current, supported: SUPPORTED, members: self.membership.member_versions() }
    }
}

/// Runs until the cluster has the newest version of this build. Every member proposes, since the command is idempotent.
pub async fn raise(engine: Weak<Engine>) {
    // Does not hold the engine while it waits.
    let state = || engine.upgrade().map(|engine| (engine.cluster_version(), engine.membership.clone()));
    while let Some((seen, membership)) = state().filter(|(seen, _)| seen.current < SUPPORTED) {
        let version = seen.attainable();
        if version > seen.current && membership.ready(Duration::ZERO).await.is_ok() {
            match membership.change(Command::RaiseVersion { version }).await {
                Ok(_) => tracing::info!(version, "raised the cluster version"),
                Err(error) => tracing::debug!(version, ?error, "cannot raise the cluster version; retrying"),
            }
        }
        drop(membership);
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_or_an_unreachable_member_limits_the_version() {
        for (members, attainable) in [
            (vec![], 5),
            (vec![(5, true), (6, true)], 5),
            (vec![(5, true), (4, true)], 4),
            (vec![(5, true), (3, true)], 3),
            (vec![(5, true), (5, false)], 3),
        ] {
            let member =
                |&(supported, reachable)| MemberVersion { name: String::new(), supported, reachable };
            let seen =
                ClusterVersion { current: 3, supported: 5, members: members.iter().map(member).collect() };
            assert_eq!(seen.attainable(), attainable, "{members:?}");
        }
    }
}
