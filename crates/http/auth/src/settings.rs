//! How users are authenticated.

use crate::allow_list::AllowList;
use crate::enterprise::Enterprise;
use crate::groups::Groups;
use crate::oidc::Oidc;
use crate::proxy::TrustedProxy;
use std::sync::Arc;
use std::time::Duration;

/// `[auth]`, `[http] auth-enabled` and `[farad] allow` of the configuration.
#[derive(Clone, Debug, Default)]
pub struct AuthSettings {
    /// Requests need credentials.
    pub required: bool,
    /// The exceptions for clients that are not local, while requests need no credentials.
    pub allowed: AllowList,
    /// There are routes for users.
    pub users: bool,
    /// 4 to 31.
    pub bcrypt_cost: u32,
    /// How long a verified password needs no new check by bcrypt.
    pub cache_expiration: Duration,
    /// Signs bearer tokens; empty to accept none.
    pub shared_secret: String,
    /// The password of the first administrator; empty to create none.
    pub admin_password: String,
    /// Profiles need no credentials.
    pub pprof_is_open: bool,
    /// Its users replace this server's own.
    pub enterprise: Option<Arc<Enterprise>>,
    pub proxy: Option<TrustedProxy>,
    pub oidc: Option<Arc<Oidc>>,
    /// The permissions of the users of `proxy` and `oidc`.
    pub groups: Groups,
    pub sessions: SessionLimits,
}

impl AuthSettings {
    /// A server has a password without authentication only so that its operator can reset a lost one.
    pub fn is_resetting_password(&self) -> bool {
        !self.required && !self.admin_password.is_empty()
    }
}

/// How long a login to the console lasts.
#[derive(Clone, Copy, Debug)]
pub struct SessionLimits {
    /// After the last page.
    pub idle: Duration,
    /// In total.
    pub lifetime: Duration,
}

impl SessionLimits {
    /// Logouts are remembered for this long, because members can have different lifetimes.
    pub const LIFETIME_MAX: Duration = Duration::from_hours(720);
}

impl Default for SessionLimits {
    fn default() -> SessionLimits {
        SessionLimits { idle: Duration::from_hours(1), lifetime: Duration::from_hours(12) }
    }
}
