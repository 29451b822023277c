//! The HTTP API of one member: Kapacitor's routes and JSON over the [`engine::Engine`].
//!
//! [`bind`] takes the address, [`serve`] answers until it is told to stop. `routes.rs` lists the routes; each
//! family has a file of its own.

mod access;
mod auth;
mod body;
mod call;
mod consistency;
mod cpu_profile;
mod gather;
mod glob;
mod go_json;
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
mod path;
mod places;
mod query;
mod reply;
mod routes;
mod server;
mod settings;
mod task_json;
#[cfg(test)]
mod tests;
mod tls;
mod var_json;

pub use auth::{AuthSettings, Enterprise};
pub use cpu_profile::{CpuProfile, CpuProfileError};
pub use listen::{Listener, bind};
pub use logs::{LogLine, LogStreams};
pub use origin::Origins;
pub use own_stats::OwnStats;
pub use server::clients::ClientLimits;
pub use server::serve;
pub use settings::{KAPACITOR_VERSION, Log, Settings, Timeouts};
pub use tls::{Tls, TlsSettings, open_tls};
