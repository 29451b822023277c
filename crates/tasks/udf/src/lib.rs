//! Agents of user-defined functions: programs of the users that take points and give points. They speak
//! Kapacitor's protocol, over the pipes of a process or over a Unix socket.
//!
//! [`info`] asks an agent what it is. [`Agent::start`] starts one for a node of a task; its [`Input`] takes the
//! node's points, [`Agent::next`] returns what comes of them.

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
