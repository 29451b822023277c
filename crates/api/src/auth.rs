//! Authentication settings, credentials, passwords and permissions. `guard.rs` applies them to requests.

pub mod credentials;
mod enterprise;
pub mod groups;
pub mod oidc;
mod passwords;
pub mod permissions;
mod proxy;
pub mod token;

pub use enterprise::Enterprise;
pub use groups::Groups;
pub use oidc::{Oidc, OidcSettings};
pub use passwords::{PASSWORD_BYTES_MAX, Passwords};
pub use proxy::TrustedProxy;

use crate::json::compact;
use crate::reply::{Content, Reply};
use catalog::User;
use http::StatusCode;
use serde_json::json;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// `[auth]` and `[http] auth-enabled` of the configuration.
#[derive(Clone, Debug, Default)]
pub struct AuthSettings {
    /// Requests need credentials.
    pub required: bool,
    /// There are routes for users.
    pub users: bool,
    /// 4 to 31.
    pub bcrypt_cost: u32,
    /// Time for which a password that was right needs no new check by bcrypt.
    pub cache_expiration: Duration,
    /// Signs bearer tokens; empty to take none.
    pub shared_secret: String,
    /// Of the first administrator; empty to make none.
    pub admin_password: String,
    /// Profiles need no credentials.
    pub pprof_is_open: bool,
    /// Its users take the place of this server's own.
    pub enterprise: Option<Arc<Enterprise>>,
    pub proxy: Option<TrustedProxy>,
    pub oidc: Option<Arc<Oidc>>,
    /// The permissions of the users of `proxy` and `oidc`.
    pub groups: Groups,
}

/// The client of a request, and its user once he is known. Clones share him.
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

pub fn unavailable(text: &str) -> Reply {
    refusal(StatusCode::SERVICE_UNAVAILABLE, text).retry_after(1)
}

pub fn unauthorized(text: &str) -> Reply {
    refusal(StatusCode::UNAUTHORIZED, text)
}

/// Kapacitor writes these errors on one line.
pub fn refusal(status: StatusCode, text: &str) -> Reply {
    Reply::new(status, Content::Json, compact(&json!({"error": text, "message": text})))
}
