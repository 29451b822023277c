//! Reads `kapacitor.db`, the file in which Kapacitor keeps its tasks, templates, handlers and alert states. The file is
//! never changed. It may be damaged or malicious: every length in it is checked, and no page is read twice.

pub mod bolt;
mod gob;
pub mod objects;

use std::io;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot read it: {0}")]
    Io(#[from] io::Error),
    #[error(
        "Kapacitor is using it: stop Kapacitor, or import a copy that `kapacitor backup FILE` makes while it runs"
    )]
    InUse,
    #[error("it is not a Kapacitor database, or it is damaged: {0}")]
    Damaged(&'static str),
}
