//! Applies the catalog's commands as earlier cluster versions did, and converts their state when the version rises. This is the
//! only place where the version selects how to notify.
//!
//! Members stop at different points of the control log, and cannot know offline which entries are committed. All must reach
//! the same catalog, whichever build applies an entry, so the behaviour of this crate never changes
//! (`docs/internals/formats.md`).

#[cfg(test)]
mod golden;
mod v2;
mod v3;

pub use v2::isolation::{Levels, upgrade_copy, upgrade_isolated};
pub use v3::running::{alert_bytes, journal_after, proposal, timers, with_group};

use catalog::{Catalog, Command, Error, Outcome, Rejection};

/// The last version whose commands this crate applies.
const NEWEST: u32 = 3;

/// Whether an earlier version decides who is notified. No member plans until that ends.
pub fn is_active(catalog: &Catalog) -> bool {
    catalog.version() <= NEWEST
}

/// [`Catalog::load`] for a store of any version.
pub fn load<K: AsRef<[u8]>, V: AsRef<[u8]>>(
    pairs: impl IntoIterator<Item = (K, V)>,
) -> Result<Catalog, Error> {
    let mut catalog = Catalog::load(pairs)?;
    if is_active(&catalog) {
        v3::decode(&mut catalog)?;
    }
    Ok(catalog)
}

/// [`Catalog::apply`] for a log of any version.
pub fn apply(catalog: &mut Catalog, index: u64, command: &Command) -> Result<Outcome, Rejection> {
    if catalog.is_outdated() {
        return apply_outdated(catalog, &[(index, command.clone())]).remove(0).map(|()| Outcome::Done);
    }
    if is_active(catalog) { v3::apply(catalog, index, command) } else { catalog.apply(index, command) }
}

/// Applies the leading `commands` that belong to an outdated version, up to the one that raises it, and returns one result for
/// each. It stores all alerts again, once for the whole call.
pub fn apply_outdated(catalog: &mut Catalog, commands: &[(u64, Command)]) -> Vec<Result<(), Rejection>> {
    if catalog.is_outdated() && !commands.is_empty() { v2::apply(catalog, commands) } else { Vec::new() }
}
