//! The cluster version, and the versions that the members support.

use schemars::JsonSchema;
use serde::Serialize;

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
    pub fn attainable(&self) -> u32 {
        let limit = |member: &MemberVersion| if member.reachable { member.supported } else { self.current };
        self.members.iter().map(limit).fold(self.supported, u32::min)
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
