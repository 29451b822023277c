//! The one exception to encryption. Without `[rpc] tls-enabled`, members of version 5 speak only clear text, so a rolling
//! upgrade must use it with them. Delete this module and its uses when the oldest supported cluster version is 6.

use super::hello::{Reason, Refusal};
use crate::MemberId;
use futures::FutureExt;
use futures::future::BoxFuture;
use std::collections::BTreeSet;
use std::io;
use tokio::sync::watch;

/// Decides which connections may be unencrypted: by default, none. Clones share the decision.
#[derive(Clone, Debug, Default)]
pub struct ClearText {
    /// The members that run version 5. `None` if the cluster cannot have any.
    old_members: watch::Sender<Option<BTreeSet<MemberId>>>,
}

/// The other end of a connection.
#[derive(Clone, Copy, Debug)]
pub(super) enum Peer {
    /// A member that is dialed by its id.
    Member(MemberId),
    /// A server that has itself chosen clear text, as only version 5 does.
    WithoutTls,
}

impl ClearText {
    /// Dials `old_members` in clear text, and accepts it from callers that know the secret. Closes the unencrypted
    /// connections that were dialed to other members.
    pub fn allow(&self, old_members: BTreeSet<MemberId>) {
        self.old_members.send_replace(Some(old_members));
    }

    /// Closes all unencrypted connections, and allows no new ones.
    pub fn forbid(&self) {
        self.old_members.send_replace(None);
    }

    pub(super) fn is_allowed(&self, peer: Peer) -> bool {
        match (&*self.old_members.borrow(), peer) {
            (None, _) => false,
            (Some(old_members), Peer::Member(id)) => old_members.contains(&id),
            (Some(_), Peer::WithoutTls) => true,
        }
    }

    /// Checks a caller that has connected in clear text.
    pub(super) fn admit(&self) -> Result<(), Refusal> {
        if self.is_allowed(Peer::WithoutTls) {
            return Ok(());
        }
        let why =
            "the cluster has version 6, and accepts only encrypted connections: upgrade the joining server";
        Err(Refusal::new(Reason::Version, why))
    }

    /// Resolves when an unencrypted connection with `peer` must end.
    pub(super) fn revoked(&self, peer: Peer) -> BoxFuture<'static, ()> {
        let decision = self.clone();
        let mut changes = self.old_members.subscribe();
        async move { while decision.is_allowed(peer) && changes.changed().await.is_ok() {} }.boxed()
    }
}

/// Whether a TLS handshake failed because the response was not TLS.
pub(super) fn is_response_without_tls(error: &io::Error) -> bool {
    let cause = error.get_ref().and_then(|inner| inner.downcast_ref());
    matches!(cause, Some(rustls::Error::InvalidMessage(rustls::InvalidMessage::InvalidContentType)))
}
