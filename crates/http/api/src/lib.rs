//! The HTTP API of one member: Kapacitor's routes and JSON over the [`engine::Engine`].
//!
//! [`bind`] opens the port, and [`serve`] handles requests until shutdown. `routes.rs` lists the routes, with one file
//! for each family. Routes use the shared state in `state.rs`; `server.rs` accepts connections and calls them. The public
//! modules are for the crate `console-routes`.

mod access;
mod body;
mod call;
mod clients;
mod cpu_profile;
mod error;
pub mod fields;
mod gather;
mod go_json;
pub mod guard;
pub mod handler_request;
mod health;
mod host_access;
pub mod json;
mod listen;
mod listing;
mod live;
pub mod load_dir;
mod logs;
pub mod merged_alerts;
pub mod operations;
mod origin;
mod own_stats;
pub mod pagers;
pub mod pages;
mod patch;
mod path;
mod prefix;
pub mod query;
pub mod reply;
mod route;
mod routes;
mod server;
mod settings;
pub mod silence_request;
mod slots;
mod socket;
mod state;
mod task_json;
pub mod task_request;
mod tls;
pub mod var_json;

pub use call::Call;
pub use clients::ClientLimits;
pub use cpu_profile::{CpuProfile, CpuProfileError};
pub use error::ApiError;
pub use listen::{Listener, bind};
pub use logs::{BUFFER_BYTES_MAX, LogLine, LogStreams, STREAMS_MAX};
pub use origin::Origins;
pub use prefix::Prefix;
pub use route::Route;
pub use server::serve;
pub use settings::{KAPACITOR_VERSION, Log, OwnStats, Settings, Timeouts};
pub use state::{Backend, Server};
pub use tls::{Tls, TlsSettings, open_tls};
