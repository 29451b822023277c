//! The address and the user of a request.

use catalog::User;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, OnceLock};

/// The client of a request, and its user once that is known. Clones share the user.
#[derive(Clone, Debug)]
pub struct Client {
    address: IpAddr,
    user: Arc<OnceLock<Arc<User>>>,
}

impl Client {
    pub fn new(peer: SocketAddr) -> Client {
        Client { address: peer.ip(), user: Arc::default() }
    }

    pub fn user(&self) -> Option<&Arc<User>> {
        self.user.get()
    }

    pub fn user_name(&self) -> Option<&str> {
        self.user().map(|user| &*user.name)
    }

    pub fn address(&self) -> IpAddr {
        self.address
    }

    /// Only the first call has an effect.
    pub fn set_user(&self, user: Arc<User>) {
        let _ = self.user.set(user);
    }

    pub fn unknown() -> Client {
        Client::new(([0; 4], 0).into())
    }
}
