//! Builds commands for the tests of this crate.

pub mod cluster;
mod member;

pub use member::{Member, event, handler, task};

use catalog::{TaskKind, Template};

pub fn template(id: &str, script: &str) -> Template {
    Template { id: id.into(), kind: TaskKind::Stream, script: script.into(), created: 0, modified: 0 }
}
