//! The cluster version, which determines what commands, messages and stored types may be used. It rises once
//! every member supports the next one, and never falls (`docs/internals/formats.md`).

use crate::members::Roster;
use crate::{Member, Outcome, Rejection};

/// The version of a catalog that stores none, and the one that a build supports if it advertises none.
pub const BASE: u32 = 2;

/// The oldest version in which this build runs tasks: that of the previous release.
pub const OLDEST: u32 = 5;

/// The newest version that this build supports.
pub const SUPPORTED: u32 = 6;

/// Separates the release from the supported cluster version in what a member advertises. Builds of version 2 pass the
/// whole string on, so it needs no field that they could not decode.
const SEPARATOR: &str = "+cluster.";

/// The string that a member of this build advertises as its version, in gossip and in [`Member::version`].
pub fn advertise(release: &str) -> String {
    format!("{release}{SEPARATOR}{SUPPORTED}")
}

/// Splits an advertised version into the release and the newest cluster version that it supports.
pub fn split(advertised: &str) -> (&str, u32) {
    let parts = advertised.rsplit_once(SEPARATOR);
    parts.and_then(|(release, number)| Some((release, number.parse().ok()?))).unwrap_or((advertised, BASE))
}

impl Member {
    /// The newest cluster version that the member supported when it last registered.
    pub fn supported_version(&self) -> u32 {
        split(&self.version).1
    }
}

impl Roster {
    pub(crate) fn version(&self) -> u32 {
        self.version.unwrap_or(BASE)
    }

    pub(crate) fn raise_version(&mut self, version: u32) -> Result<Outcome, Rejection> {
        if version > self.version() {
            // A member may have joined or been rolled back since the proposer checked.
            self.members.values().try_for_each(|member| check_support(member, version))?;
            *self.version.edit() = Some(version);
        }
        Ok(Outcome::Done)
    }
}

pub(crate) fn check_support(member: &Member, version: u32) -> Result<(), Rejection> {
    match member.supported_version() {
        supported if supported >= version => Ok(()),
        supported => Err(Rejection::OldMember { name: member.name.to_string(), supported, version }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::key::Key;
    use crate::{Catalog, Command, Error, MemberStatus};

    fn member(id: u64, version: &str) -> Member {
        Member {
            id,
            uuid: id.to_string(),
            name: format!("m{id}").into(),
            gossip: String::new(),
            rpc: String::new(),
            api: String::new(),
            roles: Vec::new(),
            version: version.to_owned(),
            joined: 0,
            status: MemberStatus::Alive,
            status_since: 0,
        }
    }

    #[test]
    fn the_history_moves_from_rows_to_blocks_when_the_version_rises() {
        let mut catalog = Catalog::default();
        let mut store = std::collections::BTreeMap::new();
        let mut add_and_save = |catalog: &mut Catalog| {
            // Each round also evicts changes.
            for _ in 0..alert_types::history::CHANGES_OF_ALERT_MAX - 10 {
                let history = &mut catalog.alerting.history;
                let number = *history
                    .push(test_support::golden::values::<alert_types::Change>().remove(0))
                    .last()
                    .unwrap();
                history.put_cause(number, alert_types::Cause::default());
                history.put_lost(number, test_support::golden::values());
            }

            for (key, value) in catalog.take_changes() {
                store.remove(&key);
                store.extend(value.map(|value| (key, value)));
            }

            assert_eq!(Vec::from_iter(store.clone()), catalog.entries());
            let loaded = Catalog::load(&store).unwrap();
            assert_eq!(loaded.digest(), std::mem::replace(catalog, loaded).digest());
            store.len()
        };

        catalog.apply(1, &Command::RaiseVersion { version: 3 }).unwrap();
        assert!(add_and_save(&mut catalog) > 270);

        catalog.apply(2, &Command::RaiseVersion { version: 4 }).unwrap();
        assert!(add_and_save(&mut catalog) < 12);
        assert!(add_and_save(&mut catalog) < 12);
    }

    #[test]
    fn advertised_versions_split_into_release_and_cluster_version() {
        assert_eq!(split(&advertise("1.2.0+deb12")), ("1.2.0+deb12", SUPPORTED));
        assert_eq!(split("0.1.0"), ("0.1.0", BASE));
    }

    #[test]
    fn the_version_rises_when_all_members_support_it_and_then_keeps_older_ones_out() {
        let old = "0.1.0";
        let new = &*advertise("0.2.0");
        let mut catalog = Catalog::new();
        let mut apply = |command| catalog.apply(catalog.applied() + 1, &command).map(|_| catalog.version());
        let put = |id, version| Command::PutMember { member: member(id, version), now: 0 };
        let raise = |version| Command::RaiseVersion { version };
        let refused = Err(Rejection::OldMember { name: "m2".into(), supported: BASE, version: SUPPORTED });
        let bootstrap =
            Command::Found { cluster: "c".into(), shards: 1, replication: 1, member: member(1, new), now: 0 };
        assert_eq!(apply(bootstrap), Ok(BASE));
        assert_eq!(apply(put(2, new)), Ok(BASE));
        assert_eq!(apply(put(2, old)), Ok(BASE), "a member can be rolled back");
        assert_eq!(apply(raise(SUPPORTED)), refused);
        assert_eq!(apply(put(2, new)), Ok(BASE));
        assert_eq!(apply(raise(SUPPORTED)), Ok(SUPPORTED));
        assert_eq!(apply(raise(BASE)), Ok(SUPPORTED));
        assert_eq!(apply(put(2, old)), refused);
        assert_eq!(Catalog::load(catalog.entries()).map(|loaded| loaded.version()), Ok(SUPPORTED));
    }

    #[test]
    fn a_catalog_of_a_newer_version_is_refused_by_its_version_and_not_as_damaged() {
        let next = SUPPORTED + 1;
        let entries = [(b"?".to_vec(), Vec::new()), (Key::Version.encode(), crate::codec::encode(&next))];
        assert_eq!(Catalog::load(entries).unwrap_err(), Error::ClusterVersion(next));
    }
}
