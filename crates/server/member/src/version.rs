//! Raises the cluster version once every member supports the newest one, and reports what it waits for.

use crate::host::Host;
use crate::membership::Membership;
use catalog::Command;
use catalog::version::SUPPORTED;
use status::ClusterVersion;
use std::sync::Arc;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

// The format of a data directory follows the cluster version.
const _: () =
    assert!(SUPPORTED == store::format::NEWEST && catalog::version::OLDEST == store::format::INITIAL);

pub fn current(host: &Host, membership: &dyn Membership) -> ClusterVersion {
    let current = host.catalog().version();
    ClusterVersion { current, supported: SUPPORTED, members: membership.member_versions() }
}

/// Runs until the cluster has the newest version of this build. Every member proposes, since the command is idempotent.
pub(crate) async fn raise(host: Arc<Host>, membership: Arc<dyn Membership>) {
    let next = || {
        let seen = current(&host, &*membership);
        // A conversion raises the version itself.
        let can_rise = seen.attainable() > seen.current && !host.catalog().awaits_conversion();
        (can_rise && membership.no_quorum().is_none()).then(|| seen.attainable())
    };

    while host.catalog().version() < SUPPORTED {
        // Check again after catching up, because a stale catalog may lack members.
        if next().is_some()
            && membership.linearizable().await.is_ok()
            && let Some(version) = next()
        {
            match membership.change(Command::RaiseVersion { version }).await {
                Ok(_) => tracing::info!(version, "raised the cluster version"),
                Err(error) => tracing::debug!(version, %error, "cannot raise the cluster version; retrying"),
            }
        }

        limits::pulse(POLL_INTERVAL).await;
    }
}
