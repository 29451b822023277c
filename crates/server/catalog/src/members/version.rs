//! Raises the [cluster version](crate::version), and keeps out the members that do not support it.

use super::{Member, Roster};
use crate::version::{OLDEST, split};
use crate::{Outcome, Rejection};

impl Member {
    /// The newest cluster version that the member supported when it last registered.
    pub fn supported_version(&self) -> u32 {
        split(&self.version).1
    }
}

impl Roster {
    pub(crate) fn version(&self) -> u32 {
        self.version.unwrap_or(OLDEST)
    }

    pub(crate) fn awaits_conversion(&self) -> bool {
        self.version() < OLDEST
    }

    pub(crate) fn raise_version(&mut self, version: u32) -> Result<Outcome, Rejection> {
        if Some(version) <= *self.version {
            return Ok(Outcome::Done);
        }

        // A member may have joined or been rolled back since the proposer checked.
        self.members.values().try_for_each(|member| check_support(member, version))?;
        if self.awaits_conversion() && version >= OLDEST {
            return Err(Rejection::ConvertedByEarlierRelease(self.version()));
        }

        *self.version.edit() = Some(version);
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
    use crate::version::{SEPARATOR, SUPPORTED, UNADVERTISED, advertise};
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
    fn advertised_versions_split_into_release_and_cluster_version() {
        assert_eq!(split(&advertise("1.2.0+deb12")), ("1.2.0+deb12", SUPPORTED));
        assert_eq!(split("0.1.0"), ("0.1.0", UNADVERTISED));
    }

    #[test]
    fn the_version_rises_when_all_members_support_it_and_then_keeps_older_ones_out() {
        let old = &*format!("0.1.0{SEPARATOR}{OLDEST}");
        let new = &*advertise("0.2.0");
        let mut catalog = Catalog::new();
        let mut apply = |command| catalog.apply(catalog.applied() + 1, &command).map(|_| catalog.version());
        let put = |id, version| Command::PutMember { member: member(id, version), now: 0 };
        let raise = |version| Command::RaiseVersion { version };
        let refused = Err(Rejection::OldMember { name: "m2".into(), supported: OLDEST, version: SUPPORTED });
        let bootstrap =
            Command::Found { cluster: "c".into(), shards: 1, replication: 1, member: member(1, new), now: 0 };
        assert_eq!(apply(bootstrap), Ok(OLDEST));
        assert_eq!(apply(put(2, new)), Ok(OLDEST));
        assert_eq!(apply(put(2, old)), Ok(OLDEST), "a member can be rolled back");
        assert_eq!(apply(raise(SUPPORTED)), refused);
        assert_eq!(apply(put(2, new)), Ok(OLDEST));
        assert_eq!(apply(raise(SUPPORTED)), Ok(SUPPORTED));
        assert_eq!(apply(raise(OLDEST)), Ok(SUPPORTED));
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
