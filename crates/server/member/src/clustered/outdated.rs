//! A cluster whose version is older than the previous release's. A member of this build stops if it meets a build that old.
//! Otherwise it only follows the logs and manages members until the version has risen, so that it writes nothing that the
//! old build cannot read (`docs/internals/formats.md`).

use super::Member;
use catalog::version::{OLDEST, split};
use cluster::gossip::DiscoveredMember;
use limits::{Failure, permanent};

impl Member {
    /// Stops this member, and fails, if one of `seen` runs the cluster with a build that is too old.
    pub(super) fn stop_beside_old_build(&self, seen: &[DiscoveredMember]) -> Result<(), Failure> {
        let catalog = self.catalog();
        // Any other cluster refuses the old build instead.
        if !catalog.is_outdated() {
            return Ok(());
        }

        for peer in seen.iter().filter(|peer| peer.alive && !peer.cluster.is_empty()) {
            let (_, supported) = split(&peer.about.version);
            if supported < OLDEST && catalog.removed(peer.about.id).is_none() {
                let why = permanent!(
                    "{} runs a release with cluster version {supported}, but a rolling upgrade to this release starts from \
                     version {OLDEST}. Start this member with the old release again; a new member needs an empty data \
                     directory for that. Then either upgrade one member at a time \
                     to the release with version {OLDEST} first, or, if all members have persistent disks, stop them all and \
                     start them with this release. See docs/manual/operate/upgrade.md",
                    peer.about.name
                );
                self.shut_down(why.to_string());
                return Err(why);
            }
        }
        Ok(())
    }

    /// Names the members that an outdated cluster waits for. `None` if it is not outdated, or about to raise its version.
    pub(super) fn awaited_upgrade(&self) -> Option<String> {
        if !self.catalog().is_outdated() {
            return None;
        }

        let missing = self.versions().into_iter().filter(|member| !member.reachable);
        let names: Vec<String> = missing.map(|member| member.name).collect();
        (!names.is_empty()).then(|| {
            format!(
                "the cluster has data of an old release, and runs no tasks until all members have started with this one: it waits for {}",
                names.join(", ")
            )
        })
    }

    /// Why this member accepts no writes, while it is not current.
    pub(super) fn why_not_current(&self) -> String {
        let why = self.awaited_upgrade().or_else(|| self.no_quorum());
        // A converted server is its own quorum while it waits for its peers.
        let why = why.or_else(|| self.cluster_id().is_none().then(|| self.waiting_for()));
        why.unwrap_or_else(|| "this member is catching up with the others".to_owned())
    }
}
