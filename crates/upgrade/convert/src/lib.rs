//! Converts the catalog of a cluster version below [`OLDEST`], and the commands that follow it in its log. Only this crate knows
//! those records (`docs/internals/formats.md`).
//!
//! The converted catalog [awaits its conversion](Catalog::awaits_conversion) until its owner confirms it: the commands after the
//! checkpoint are applied with today's policy, so members that stopped at different checkpoints can get different results.

mod commands;
#[cfg(test)]
mod golden;
mod isolated_copy;
mod queued_groups;
mod records;
mod version_2;
mod version_3;

pub use commands::{begins_outdated, decode_command};
pub use isolated_copy::{Levels, record_isolation};
pub use queued_groups::with_group;

use catalog::version::{OLDEST, UNADVERTISED};
use catalog::{Catalog, Command, Error};
use records::Records;

/// The commands after the checkpoint report deliveries by their numbers, which today's policy may assign differently. New
/// deliveries skip so many numbers that no such report can be mistaken for one of them. They are sent again instead.
const SKIPPED_DELIVERIES: u64 = 1 << 32;

/// [`Catalog::load`] for the records of any version.
pub fn load(pairs: &[(Vec<u8>, Vec<u8>)]) -> Result<Catalog, Error> {
    let mut records = Records::default();
    let mut current = Vec::new();
    for (key, value) in pairs {
        if !records.load(key, value)? {
            current.push((key, value));
        }
    }

    let mut catalog = Catalog::load(current)?;
    let version = if catalog.is_new() { UNADVERTISED } else { catalog.version() };
    if pairs.is_empty() || version >= OLDEST {
        // An old record that a conversion has left in a current store has no meaning.
        return Ok(catalog);
    }

    catalog.set_version(version);
    records.history.move_to(&mut catalog.alerting_mut().history);
    if records.has_alerts() {
        if version == UNADVERTISED {
            version_2::upgrade(&mut records, &mut catalog);
        }
        version_3::convert(&records, &mut catalog);
    }
    catalog.alerting_mut().outbox.next_delivery += SKIPPED_DELIVERIES;

    // Loading builds the indexes, and shows that the result can be stored.
    Catalog::load(catalog.entries())
}

/// Call this before a command of the control log is applied. An empty catalog may be following a log from its outdated start.
pub fn prepare(catalog: &mut Catalog, command: &Command) {
    if catalog.is_new() && matches!(command, Command::Found { .. }) {
        catalog.set_version(UNADVERTISED);
    }
}
