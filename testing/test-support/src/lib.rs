//! Fakes and helpers that the tests of several crates share. It depends on no other crate of the workspace, so a
//! change elsewhere never rebuilds it.

pub mod allocator;
pub mod chance;
pub mod checkout;
mod data_dir;
pub mod golden;
pub mod http;
pub mod influxd;
pub mod kapacitor_db;
mod port;
mod skip;
pub mod specification;
mod wait;

pub use data_dir::data_dir;
pub use port::free_port;
pub use skip::{has_program, has_python, is_full_run, skip, skip_unless_required};
pub use wait::{Condition, LIMIT, blocking, until, until_async};
