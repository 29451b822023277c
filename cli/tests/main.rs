//! The integration tests of this package, in one binary.

mod ca_file;
mod interrupt;
mod kapacitor;
mod kapacitorctl;
mod lsp;
mod names;
mod questions;
mod saved_files;
mod support;
mod terminal;
mod tickfmt;
