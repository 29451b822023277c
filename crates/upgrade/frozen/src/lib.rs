//! Applies the catalog's commands as earlier cluster versions did, and converts their state when the version rises. This is the
//! only place where the version selects how to notify.
//!
//! Members stop at different points of the control log, and cannot know offline which entries are committed. All must reach
//! the same catalog, whichever build applies an entry, so the behaviour of this crate never changes
//! (`docs/internals/formats.md`).

#![allow(
    clippy::disallowed_names,
    clippy::match_bool,
    clippy::needless_for_each,
    clippy::some_filter,
    reason = "frozen code is not restyled"
)]

#[cfg(test)]
mod golden;
mod isolation;
mod v2;
mod v3;

pub use isolation::{upgrade_copy, upgrade_isolated};
pub use v2::isolation::Levels;
pub use v3::rows::with_group;

use catalog::{Catalog, Command, Error, Outcome, Rejection};

/// [`Catalog::load`] for a store of any version.
pub fn load<K: AsRef<[u8]>, V: AsRef<[u8]>>(
    pairs: impl IntoIterator<Item = (K, V)>,
) -> Result<Catalog, Error> {
    let mut catalog = Catalog::load(pairs)?;
    if catalog.version() <= v3::VERSION {
        v3::decode(&mut catalog)?;
    }
    Ok(catalog)
}

/// [`Catalog::apply`] for a log of any version.
pub fn apply(catalog: &mut Catalog, index: u64, command: &Command) -> Result<Outcome, Rejection> {
    match catalog.version() {
        ..=v2::VERSION => v2::apply(catalog, &[(index, command.clone())]).remove(0).map(|()| Outcome::Done),
        v3::VERSION => v3::apply(catalog, index, command),
        _ => catalog.apply(index, command),
    }
}

/// Applies the leading `commands` for as long as the catalog is outdated, and returns one result for each.
pub fn apply_outdated(catalog: &mut Catalog, commands: &[(u64, Command)]) -> Vec<Result<(), Rejection>> {
    let mut results = Vec::new();

    // Version 2 stores all alerts again with each call, so it gets its commands together.
    if catalog.version() <= v2::VERSION && !commands.is_empty() {
        results = v2::apply(catalog, commands);
    }

    while catalog.is_outdated()
        && let Some((index, command)) = commands.get(results.len())
    {
        results.push(apply(catalog, *index, command).map(drop));
    }
    results
}
