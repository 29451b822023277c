//! Tests the pipeline with cases from Markdown files.
//!
//! A case has a script, input and expected results, in the format of [`cases`]. [`run`] runs it on
//! a small [`server`] without log or network: line by line, saved and loaded between the lines, as
//! one write, and spread over shards. All ways must give the same results. [`check`] does this for
//! a whole file, and rewrites its expectations when asked to.

mod agent;
pub mod cases;
pub mod check;
pub mod diff;
mod influx;
pub mod observed;
mod routes;
pub mod run;
pub mod server;
pub mod steps;
pub mod store;

pub use cases::{Case, CaseFile};
pub use check::{FileReport, check_file};
pub use observed::Observation;
pub use run::{WAYS, Way};
pub use server::Server;
