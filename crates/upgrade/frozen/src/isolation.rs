//! Converts the copy of the catalog that an isolated member has. No other member applies its commands.

use crate::v2::isolation::{Levels, sent_in_isolation, write_journal};
use crate::{v2, v3};
use catalog::version::{OLDEST, advertise, split};
use catalog::{Catalog, Command, Member};
use model::Time;

/// Raises an outdated copy to the oldest version that runs tasks. Any other copy stays as it is.
pub fn upgrade_copy(catalog: &mut Catalog, now: Time) {
    raise(catalog, OLDEST, now);
}

/// Upgrades the copy of a member that became isolated in an outdated version, and keeps what its rejoin must report.
/// `committed` and `last_delivery` are from the start of the isolation. Only version 2 recorded them.
pub fn upgrade_isolated(catalog: &mut Catalog, committed: &Levels, last_delivery: u64, now: Time) {
    // The conversion from version 3 reads a journal of the isolation, which version 2 did not keep.
    if catalog.version() <= v2::VERSION {
        let sent = sent_in_isolation(catalog, committed, last_delivery, now);
        let fork = catalog.applied();
        raise(catalog, v3::VERSION, now);
        write_journal(catalog, fork, sent);
    }

    upgrade_copy(catalog, now);
}

/// Raises the version of an outdated copy, whichever builds its members have registered.
fn raise(catalog: &mut Catalog, version: u32, now: Time) {
    let registrations = catalog.members().map(|member| {
        let (release, _) = split(&member.version);
        Command::PutMember { member: Member { version: advertise(release), ..member.clone() }, now }
    });
    let commands = registrations.chain([Command::RaiseVersion { version }]);
    let commands: Vec<_> = (catalog.applied() + 1..).zip(commands).collect();
    crate::apply_outdated(catalog, &commands);
}
