//! The identities of this member and of others.

use crate::MemberId;
use arc_swap::ArcSwap;
use std::fmt;
use std::sync::Arc;

/// This member, as it introduces itself.
#[derive(Clone, Debug)]
pub struct Identity {
    pub me: MemberId,
    /// The host part of the advertised address.
    pub name: String,
    /// Id of the cluster; empty until one is bootstrapped or joined.
    pub cluster: Arc<ArcSwap<String>>,
}

impl Identity {
    pub fn new(me: MemberId, name: impl Into<String>, cluster: impl Into<String>) -> Identity {
        Identity { me, name: name.into(), cluster: Arc::new(ArcSwap::from_pointee(cluster.into())) }
    }
}

/// Looks up the name of a member, to check its certificate. It must know all members that may
/// connect: those in the catalog and, until the catalog has arrived, those known from gossip, which
/// is authenticated by the shared secret.
#[derive(Clone)]
pub struct Names(Arc<dyn Fn(MemberId) -> Option<String> + Send + Sync>);

impl Names {
    pub fn new(names: impl Fn(MemberId) -> Option<String> + Send + Sync + 'static) -> Names {
        Names(Arc::new(names))
    }

    pub fn of(&self, member: MemberId) -> Option<String> {
        (self.0)(member)
    }
}

impl fmt::Debug for Names {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Names")
    }
}
