//! Agents of user-defined functions: external programs that consume and produce points. They speak Kapacitor's protocol,
//! over the pipes of a process or over a Unix socket.
//!
//! [`info`] requests an agent's edge types and options. [`Agent::start`] starts one for a node of a task; its [`Input`]
//! accepts the node's points, and [`Agent::next`] returns the output.

mod agent;
mod connection;
mod data;
mod error;
mod frame;
mod process;
mod replay;
mod socket;
mod stderr;

pub use agent::{Agent, Input, Output, info, start};
pub use config::tables::UdfFunction as Function;
pub use error::{Closed, Error};
pub use pipeline::edge::EdgeKind;
pub use pipeline::nodes::udf::data::{Begin, Data, End, Info, Init, Point};
pub use replay::ReplayAgents;
