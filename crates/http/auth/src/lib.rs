//! Users, passwords, permissions, tokens, sessions and single sign-on. `api` applies them to requests.

mod allow_list;
mod authenticator;
mod client;
mod enterprise;
mod error;
mod groups;
pub mod oidc;
mod passwords;
pub mod permissions;
mod proxy;
mod session;
mod settings;
mod token;

pub use allow_list::AllowList;
pub use authenticator::Authenticator;
pub use client::Client;
pub use enterprise::Enterprise;
pub use error::AuthError;
pub use groups::Groups;
pub use oidc::{Oidc, OidcSettings};
pub use passwords::{PASSWORD_BYTES_MAX, Passwords};
pub use proxy::TrustedProxy;
pub use session::Session;
pub use settings::{AuthSettings, SessionLimits};
