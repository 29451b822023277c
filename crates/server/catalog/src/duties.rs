//! Assigns the work that exactly one member does for the whole cluster.

use crate::{Catalog, Member, MemberId, MemberStatus};
use std::borrow::Cow;
use std::collections::BTreeSet;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

#[derive(Clone, Copy, Debug)]
pub enum Duty<'a> {
    /// Making the deliveries of a topic, and running its timers.
    Topic(&'a str),
    /// Proposing [`Command::Reconcile`](crate::Command::Reconcile).
    Reconciler,
    /// Starting the runs of the Flux task with this id.
    FluxTask(u64),
    /// Maintaining the subscriptions at the InfluxDB with this name.
    Subscriptions(&'a str),
    ScrapeTarget(&'a str),
}

impl Duty<'_> {
    /// Members of different releases must agree on owners during an upgrade, so these hashes must never change.
    fn rank(self, member: &Member) -> u64 {
        let name: Cow<'_, str> = match self {
            Duty::Topic(topic) => topic.into(),
            Duty::Reconciler => "silences".into(),
            Duty::FluxTask(id) => format!("flux:{id}").into(),
            Duty::Subscriptions(influxdb) => format!("subscriptions:{influxdb}").into(),
            Duty::ScrapeTarget(target) => return xxh3_64(format!("{} {target}", member.uuid).as_bytes()),
        };
        xxh3_64_with_seed(name.as_bytes(), member.id)
    }
}

impl Catalog {
    /// The available member that ranks highest for a duty (rendezvous hashing), so that a member that joins or leaves moves
    /// only its own duties. If none is available, all count. A witness owns nothing. `None` on a single server.
    pub fn owner(&self, duty: Duty<'_>) -> Option<MemberId> {
        self.owner_among(duty, |member| self.is_available(member.id))
    }

    /// Whether a member can own duties. One that cannot save the catalog learns of no new work.
    pub fn is_available(&self, id: MemberId) -> bool {
        self.member(id).is_some_and(|member| member.status == MemberStatus::Alive)
            && !self.roster.stalled.contains(&id)
    }

    /// The members that run, but make no progress.
    pub fn stalled(&self) -> &BTreeSet<MemberId> {
        &self.roster.stalled
    }

    /// Like [`Self::owner`], for a member without quorum, whose catalog does not show which members are live.
    pub fn owner_among(&self, duty: Duty<'_>, is_live: impl Fn(&Member) -> bool) -> Option<MemberId> {
        let candidates = self.roster.members.values().filter(|member| !member.is_witness());
        let rank = |member: &&Member| (is_live(member), duty.rank(member), member.id);
        candidates.max_by_key(rank).map(|member| member.id)
    }

    /// A single server owns every duty.
    pub fn is_owner(&self, member: MemberId, duty: Duty<'_>) -> bool {
        self.owner(duty).map_or(self.roster.members.is_empty(), |owner| owner == member)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Members 1 to 3 and the witness 4, of which these are alive.
    fn cluster(alive: &[MemberId]) -> Catalog {
        let member = |id: MemberId| Member {
            id,
            uuid: ["a", "b", "c", "w"][id as usize - 1].to_owned(),
            name: format!("m{id}").into(),
            gossip: String::new(),
            rpc: String::new(),
            api: String::new(),
            roles: vec![if id == 4 { crate::WITNESS } else { "worker" }.to_owned()],
            version: String::new(),
            joined: 0,
            status: if alive.contains(&id) { MemberStatus::Alive } else { MemberStatus::Down },
            status_since: 0,
        };

        let mut catalog = Catalog::new();
        for id in 1..=4 {
            catalog.roster.members.insert(id, member(id));
        }
        catalog
    }

    #[test]
    fn a_stalled_member_owns_nothing_and_stays_alive() {
        let mut catalog = cluster(&[1, 2, 3]);
        let duty = Duty::Topic("cpu");
        let owner = catalog.owner(duty).expect("an owner");
        catalog.roster.set_stalled(&[owner].into());
        assert_ne!(catalog.owner(duty), Some(owner));
        assert_eq!(catalog.member(owner).map(|member| member.status), Some(MemberStatus::Alive));
        catalog.roster.set_stalled(&BTreeSet::new());
        assert_eq!(catalog.owner(duty), Some(owner));
    }

    #[test]
    fn each_scrape_target_has_one_owner() {
        let mut shares = [0; 3];
        for number in 0..300 {
            let target = format!("web{number}:9100");
            let owner =
                |alive: &[MemberId]| cluster(alive).owner(Duty::ScrapeTarget(&target)).expect("an owner");
            let before = owner(&[1, 2, 3]);
            let after = owner(&[1, 2]);
            shares[before as usize - 1] += 1;
            assert_eq!(owner(&[1, 2, 3, 4]), before, "a witness gets no target");
            assert!(
                after != 3 && (before == after || before == 3),
                "{target} moved from {before} to {after}"
            );
        }

        assert!(shares.iter().all(|share| (70..130).contains(share)), "{shares:?}");
        assert!(
            Catalog::new().is_owner(0, Duty::ScrapeTarget("web01:9100")),
            "a single server scrapes everything"
        );
    }
}
