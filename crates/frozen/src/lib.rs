//! Applies the catalog's commands as earlier cluster versions did, and converts their state when the version rises.
//!
//! Members stop at different points of the control log, and cannot know offline which entries are committed. All must reach
//! the same catalog, whichever build applies an entry, so the behaviour of this crate never changes
//! (`docs/internals/formats.md`).

mod v2;

pub use v2::isolation::{Levels, upgrade_copy, upgrade_isolated};

use catalog::{Catalog, Command, Rejection};

/// Applies the leading `commands` that belong to an earlier version, up to the one that raises it, and returns one result for
/// each. The caller passes the remaining ones to [`Catalog::apply`].
///
/// A call that applies anything marks the whole catalog as changed.
pub fn apply(catalog: &mut Catalog, commands: &[(u64, Command)]) -> Vec<Result<(), Rejection>> {
    if catalog.is_outdated() && !commands.is_empty() { v2::apply(catalog, commands) } else { Vec::new() }
}
