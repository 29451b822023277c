//! The cards of all known members, and whether foca considers them alive.

use super::about::About;
use super::identity::Identity;
use super::packet::Card;
use crate::carrier::MemberId;
use std::collections::{BTreeMap, HashMap, HashSet};

/// Far more members than a cluster has. The limit bounds the memory that a peer can make us use.
pub(super) const MEMBERS_MAX: usize = 1024;

/// Another member, as seen from here.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiscoveredMember {
    pub about: About,
    /// The cluster it belongs to, empty if to none yet.
    pub cluster: String,
    pub alive: bool,
    /// True if it sent a leave message before it fell silent.
    pub left: bool,
    /// When `alive` last changed, in Unix milliseconds by this member's clock.
    pub since: i64,
}

struct TableEntry {
    card: Card,
    alive: bool,
    left: bool,
    since: i64,
}

#[derive(Default)]
pub(super) struct Table {
    known: BTreeMap<MemberId, TableEntry>,
    /// Start times of the processes of forgotten members.
    forgotten: HashMap<MemberId, i64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TableUpdate {
    Unchanged,
    Changed,
    /// There are too many members.
    Full,
}

impl Table {
    /// `direct` means that the card comes from the member itself.
    pub fn learn(&mut self, card: Card, direct: bool, wall: i64) -> TableUpdate {
        let id = card.about.id;
        if self.forgotten.get(&id) == Some(&card.about.started) {
            return TableUpdate::Unchanged;
        }

        let full = self.known.len() >= MEMBERS_MAX;
        match self.known.get_mut(&id) {
            Some(known) if !supersedes(&card, &known.card, direct) => return TableUpdate::Unchanged,
            Some(known) => known.card = card,
            None if full => return TableUpdate::Full,
            None => {
                self.known.insert(id, TableEntry { card, alive: false, left: false, since: wall });
            }
        }

        self.forgotten.remove(&id);
        TableUpdate::Changed
    }

    /// Records the cluster that a member names outside of its card.
    pub fn belongs(&mut self, id: MemberId, cluster: &str) -> TableUpdate {
        match self.known.get_mut(&id) {
            Some(known) if known.card.cluster != cluster => {
                cluster.clone_into(&mut known.card.cluster);
                TableUpdate::Changed
            }
            _ => TableUpdate::Unchanged,
        }
    }

    /// Records a member's leave message.
    pub fn left(&mut self, id: MemberId) {
        if let Some(known) = self.known.get_mut(&id) {
            known.left = true;
        }
    }

    /// Updates which members are alive. Returns true if anything changed.
    pub fn refresh<'a>(&mut self, active: impl Iterator<Item = &'a Identity>, wall: i64) -> bool {
        let active: HashSet<MemberId> = active.map(|identity| identity.id).collect();
        let mut changed = false;
        for (id, known) in &mut self.known {
            let alive = active.contains(id);
            if alive != known.alive {
                known.alive = alive;
                known.left &= !alive;
                known.since = wall;
                changed = true;
            }
        }
        changed
    }

    /// Removes a member until its process restarts.
    pub fn forget(&mut self, id: MemberId) {
        if let Some(known) = self.known.remove(&id) {
            self.forgotten.insert(id, known.card.about.started);
        }
    }

    pub fn remember(&mut self, id: MemberId) {
        self.forgotten.remove(&id);
    }

    pub fn is_forgotten(&self, id: MemberId) -> bool {
        self.forgotten.contains_key(&id)
    }

    pub fn forgotten(&self) -> impl Iterator<Item = MemberId> {
        self.forgotten.keys().copied()
    }

    pub fn card(&self, id: MemberId) -> Option<&Card> {
        self.known.get(&id).map(|known| &known.card)
    }

    /// Returns the addresses of members that are down, and since when. Members of clusters other than
    /// `cluster` are left out, because they would not listen.
    pub fn down(&self, cluster: &str) -> impl Iterator<Item = (&str, i64)> {
        self.known
            .values()
            .filter(|known| !known.alive)
            .filter(move |TableEntry { card, .. }| {
                cluster.is_empty() || card.cluster.is_empty() || card.cluster == cluster
            })
            .map(|known| (known.card.about.gossip.as_str(), known.since))
    }

    pub fn seen(&self) -> Vec<DiscoveredMember> {
        self.known
            .values()
            .map(|known| DiscoveredMember {
                about: known.card.about.clone(),
                cluster: known.card.cluster.clone(),
                alive: known.alive,
                left: known.left,
                since: known.since,
            })
            .collect()
    }
}

/// True if `new` replaces `old`, another card of the same member. A card from the member itself counts even
/// if its generation is smaller, because its clock may have gone back between two starts.
fn supersedes(new: &Card, old: &Card, direct: bool) -> bool {
    if new.generation == old.generation {
        return new != old && (direct || old.cluster.is_empty());
    }
    new.generation > old.generation || (direct && new.about.started != old.about.started)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn card(id: MemberId, started: i64, cluster: &str) -> Card {
        let about = About { id, started, gossip: format!("m{id}:1"), ..About::default() };
        Card { generation: started.unsigned_abs(), cluster: cluster.to_owned(), about }
    }

    fn identity(id: MemberId) -> Identity {
        Identity { address: format!("m{id}:1"), id, generation: 1 }
    }

    #[test]
    fn newer_cards_replace_older_ones() {
        let mut table = Table::default();
        let cases = [
            (card(1, 5, ""), false, TableUpdate::Changed),
            (card(1, 5, ""), true, TableUpdate::Unchanged),
            (card(1, 5, "c"), false, TableUpdate::Changed),
            (card(1, 5, ""), false, TableUpdate::Unchanged),
            (card(1, 4, ""), false, TableUpdate::Unchanged),
            (card(1, 6, "c"), false, TableUpdate::Changed),
            (card(1, 2, "c"), true, TableUpdate::Changed),
        ];

        for (number, (card, direct, wanted)) in cases.into_iter().enumerate() {
            assert_eq!(table.learn(card, direct, 0), wanted, "case {number}");
        }

        assert_eq!(table.card(1).map(|card| card.generation), Some(2));
        assert_eq!(table.belongs(1, "d"), TableUpdate::Changed);
        assert_eq!(table.belongs(1, "d"), TableUpdate::Unchanged);
        assert_eq!(table.belongs(2, "d"), TableUpdate::Unchanged);
    }

    #[test]
    fn liveness_follows_foca_and_records_the_time_of_the_change() {
        let mut table = Table::default();
        table.learn(card(1, 5, ""), true, 10);
        assert!(table.refresh([identity(1), identity(2)].iter(), 11));
        assert!(!table.refresh([identity(1)].iter(), 12));
        assert_eq!(table.down("").count(), 0);

        table.left(1);
        assert!(table.refresh([].iter(), 13));

        let seen = table.seen();
        assert_eq!((seen[0].alive, seen[0].left, seen[0].since), (false, true, 13));
        assert_eq!(table.down("c").collect::<Vec<_>>(), [("m1:1", 13)]);

        table.belongs(1, "c");
        assert_eq!(table.down("c").count(), 1);
        assert_eq!(table.down("d").count(), 0);
        assert!(table.refresh([identity(1)].iter(), 14));
        assert!(!table.seen()[0].left, "it is back");
    }

    #[test]
    fn a_forgotten_member_appears_again_only_as_another_process() {
        let mut table = Table::default();
        table.learn(card(1, 5, ""), true, 0);
        table.forget(1);
        table.forget(2);
        assert!(table.seen().is_empty() && table.is_forgotten(1) && !table.is_forgotten(2));
        assert_eq!(table.learn(card(1, 5, ""), true, 0), TableUpdate::Unchanged);
        assert_eq!(table.learn(card(1, 6, ""), true, 0), TableUpdate::Changed);
        assert!(!table.is_forgotten(1));

        table.forget(1);
        table.remember(1);
        assert_eq!(table.learn(card(1, 6, ""), true, 0), TableUpdate::Changed);
    }

    #[test]
    fn the_table_is_bounded() {
        let mut table = Table::default();
        for id in 0..MEMBERS_MAX as u64 {
            assert_eq!(table.learn(card(id, 1, ""), false, 0), TableUpdate::Changed);
        }
        assert_eq!(table.learn(card(u64::MAX, 1, ""), false, 0), TableUpdate::Full);
        assert_eq!(table.learn(card(3, 2, ""), false, 0), TableUpdate::Changed);
    }
}
