//! The HTTP API of one member: Kapacitor's routes and JSON over the [`engine::Engine`].
//!
//! [`bind`] takes the address, [`serve`] answers until it is told to stop. `routes.rs` lists the routes; each
//! family has a file of its own. Routes use the shared state in `state.rs`; `server.rs` accepts connections and calls them.

mod access;
mod auth;
mod banner;
mod body;
mod call;
mod clients;
mod cpu_profile;
mod fields;
mod gather;
mod glob;
mod go_json;
mod guard;
mod handler_request;
mod health;
mod json;
mod json_patch;
mod listen;
mod listing;
mod live;
pub mod load_dir;
mod logs;
mod origin;
mod own_stats;
mod pages;
mod path;
mod places;
mod prefix;
mod query;
mod reply;
mod routes;
mod server;
mod settings;
mod silence_request;
mod state;
mod task_json;
mod task_request;
#[cfg(test)]
mod tests;
mod tls;
mod var_json;

pub use auth::{AuthSettings, Enterprise, Groups, Oidc, OidcSettings, TrustedProxy};
pub use clients::ClientLimits;
pub use cpu_profile::{CpuProfile, CpuProfileError};
pub use listen::{Listener, bind};
pub use logs::{LogLine, LogStreams};
pub use origin::Origins;
pub use prefix::Prefix;
pub use server::serve;
pub use settings::{KAPACITOR_VERSION, Log, OwnStats, Settings, Timeouts};
pub use state::Backend;
pub use tls::{Tls, TlsSettings, open_tls};
