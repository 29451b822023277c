//! The command line: `kapacitor`, the client of the HTTP API, `kapacitorctl`, which manages a
//! cluster, and `tickfmt`, the formatter.
//!
//! All are functions of their arguments, the environment and two writers, so that tests run them
//! without a process. Messages, columns and exit codes are Kapacitor's: scripts read them.

mod client;
pub mod commands;
mod complete;
pub mod ctl;
mod dbrp;
mod definition;
mod excerpt;
mod go;
mod interrupt;
mod language_server;
mod printable;
pub mod program;
mod session;
mod shapes;
mod surroundings;
mod tickfmt;
mod vars;

pub use commands::kapacitor;
pub use ctl::kapacitorctl;
pub use surroundings::Surroundings;
pub use tickfmt::{Input, tickfmt};

/// The version of these programs.
fn version() -> &'static str {
    option_env!("FARAD_VERSION").unwrap_or(env!("CARGO_PKG_VERSION"))
}
