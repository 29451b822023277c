//! Properties of every placement, and bounds on how much one may move.

use super::*;
use proptest::prelude::*;

fn candidate(id: MemberId) -> Candidate {
    Candidate { id, alive: true, weight: 1, witness: false }
}

fn candidates(ids: impl IntoIterator<Item = MemberId>) -> Vec<Candidate> {
    ids.into_iter().map(candidate).collect()
}

fn ids() -> impl Strategy<Value = BTreeSet<MemberId>> {
    prop::collection::btree_set(any::<MemberId>(), 1..12)
}

/// The number of replicas and of led shards of each living member.
fn loads(members: &[Candidate], places: &[Place]) -> Vec<(usize, usize)> {
    let living = members.iter().filter(|member| member.alive);
    let load = living.map(|member| {
        let kept = places.iter().filter(|(replicas, _)| replicas.contains(&member.id)).count();
        (kept, places.iter().filter(|(_, leader)| *leader == member.id).count())
    });
    load.collect()
}

fn spread_of(counts: impl Iterator<Item = usize> + Clone) -> usize {
    counts.clone().max().unwrap_or(0) - counts.min().unwrap_or(0)
}

/// Counts the replicas that are new on their member.
fn moved(before: &[Place], after: &[Place]) -> usize {
    let new = after
        .iter()
        .zip(before)
        .map(|((after, _), (before, _))| after.iter().filter(|id| !before.contains(id)).count());
    new.sum()
}

fn check(shards: u32, replication: usize, members: &[Candidate], places: &[Place]) {
    let living: BTreeSet<MemberId> = members.iter().filter(|member| member.alive).map(|m| m.id).collect();
    let wanted = replication.clamp(1, living.len());
    assert_eq!(places.len(), shards as usize);

    for (replicas, leader) in places {
        assert_eq!(replicas.len(), wanted, "{places:?}");
        assert!(replicas.is_sorted_by(|left, right| left < right), "{replicas:?}");
        assert!(replicas.iter().all(|id| living.contains(id)), "{replicas:?}");
        assert!(replicas.contains(leader), "{leader} of {replicas:?}");
    }

    let loads = loads(members, places);
    assert!(spread_of(loads.iter().map(|load| load.0)) <= 1, "replicas: {loads:?}");
    assert!(spread_of(loads.iter().map(|load| load.1)) <= 1, "leaders: {loads:?}");
}

/// True if the survivors can keep all they have and be evenly loaded. Tries all ways to fill the
/// gaps.
fn can_keep_all(places: &[Place], survivors: &[MemberId], replication: usize) -> bool {
    let Some(gap) = places.iter().position(|(replicas, _)| replicas.len() < replication) else {
        let counts = survivors.iter().map(|id| places.iter().filter(|place| place.0.contains(id)).count());
        return spread_of(counts) <= 1;
    };
    survivors.iter().filter(|id| !places[gap].0.contains(id)).any(|id| {
        let mut filled = places.to_vec();
        filled[gap].0.push(*id);
        can_keep_all(&filled, survivors, replication)
    })
}

#[test]
fn a_witness_makes_up_for_a_missing_member() {
    let witness = Candidate { witness: true, ..candidate(9) };
    for (workers, replication, kept) in [(2, 3, true), (3, 3, false), (2, 2, false), (1, 3, true)] {
        let members: Vec<Candidate> = candidates(1..=workers).into_iter().chain([witness]).collect();
        let places = place(6, replication, &members, &[]);
        assert!(
            places.iter().all(|(replicas, leader)| replicas.contains(&9) == kept && *leader != 9),
            "{places:?}"
        );
        assert_eq!(place(6, replication, &members, &places), places, "it stays");
        assert!(control_voters(&members, &BTreeSet::new(), 5).contains(&9));
    }

    let current = vec![(vec![1, 9], 1)];
    assert_eq!(place(1, 3, &[witness], &current), current, "a witness never runs a shard by itself");
}

proptest! {
    #[test]
    fn any_placement_becomes_a_good_one(
        ids in ids(),
        dead in prop::collection::vec(any::<bool>(), 12),
        shards in 0..40u32,
        replication in 0..6usize,
        current in prop::collection::vec(
            (prop::collection::vec(any::<prop::sample::Index>(), 0..7), any::<prop::sample::Index>()), 0..50),
        strangers in 0..3u64,
    ) {
        let known: Vec<MemberId> = ids.iter().copied().chain(0..strangers).collect();
        let current: Vec<Place> = current.iter().map(|(replicas, leader)| {
            (replicas.iter().map(|at| *at.get(&known)).collect(), *leader.get(&known))
        }).collect();
        let mut members = candidates(ids);
        for (member, dead) in members.iter_mut().zip(dead).skip(1) {
            member.alive = !dead;
        }
        let places = place(shards, replication, &members, &current);
        check(shards, replication, &members, &places);
        prop_assert_eq!(&place(shards, replication, &members, &places), &places, "a good one stays");
        members.reverse();
        prop_assert_eq!(&place(shards, replication, &members, &current), &places, "the order of members does not matter");
    }

    #[test]
    fn a_new_member_moves_its_share(
        ids in prop::collection::btree_set(any::<MemberId>(), 5..13),
        shards in 1..80u32,
        replication in 1..5usize,
        new: prop::sample::Index,
    ) {
        let all: Vec<MemberId> = ids.iter().copied().collect();
        let new = *new.get(&all);
        let ids: Vec<MemberId> = all.into_iter().filter(|id| *id != new).collect();
        let before = place(shards, replication, &candidates(ids.iter().copied()), &[]);
        let members = candidates(ids.into_iter().chain([new]));
        let after = place(shards, replication, &members, &before);
        check(shards, replication, &members, &after);
        let share = (shards as usize * replication).div_ceil(members.len());
        prop_assert!(moved(&before, &after) <= share, "{} moves, {share} are its share", moved(&before, &after));
        let strangers = after.iter().zip(&before).filter(|(after, before)| {
            after.0.iter().any(|id| *id != new && !before.0.contains(id))
        });
        prop_assert_eq!(strangers.count(), 0, "nothing moves between existing members");
    }

    #[test]
    fn only_the_replicas_of_a_departed_member_move(ids in prop::collection::btree_set(any::<MemberId>(), 2..12), shards in 1..80u32, replication in 1..5usize, who: prop::sample::Index) {
        let mut members = candidates(ids);
        let before = place(shards, replication, &members, &[]);
        let who = who.index(members.len());
        let had = before.iter().filter(|place| place.0.contains(&members[who].id)).count();
        members[who].alive = false;
        let after = place(shards, replication, &members, &before);
        check(shards, replication, &members, &after);
        // Where few shards tie members to each other, an even load may need a few moves more.
        prop_assert!(moved(&before, &after) <= had + 2, "{} moves, it had {had}", moved(&before, &after));
    }

    #[test]
    fn survivors_keep_all_they_can(members in 2..5u64, shards in 1..6u32, replication in 1..3usize, lost in 0..5u64, rounds in 0..4u64) {
        // Members leave and return first, so that the start is not always a fresh placement.
        let mut before = place(shards, replication, &candidates(0..members), &[]);
        for round in 0..rounds {
            let away = (lost + round) % members;
            let rest = (0..members).filter(|id| *id != away);
            before = place(shards, replication, &candidates(rest), &before);
            before = place(shards, replication, &candidates(0..members), &before);
        }
        let lost = lost % members;
        let survivors: Vec<MemberId> = (0..members).filter(|id| *id != lost).collect();
        let after = place(shards, replication, &candidates(survivors.iter().copied()), &before);
        let mut rest = before.clone();
        for (replicas, _) in &mut rest {
            replicas.retain(|id| *id != lost);
        }
        let had = before.iter().zip(&rest).filter(|(before, rest)| before.0.len() > rest.0.len()).count();
        let wanted = replication.min(survivors.len());
        if wanted == replication && can_keep_all(&rest, &survivors, replication) {
            prop_assert_eq!(moved(&before, &after), had, "{:?} -> {:?}", before, after);
        }
    }

    #[test]
    fn weights_are_shares(weights in prop::collection::btree_map(any::<MemberId>(), 0..5u32, 1..8), shards in 0..60u32) {
        let members: Vec<Candidate> =
            weights.iter().map(|(id, weight)| Candidate { weight: *weight, ..candidate(*id) }).collect();
        let places = place(shards, 1, &members, &[]);
        let sum: u32 = weights.values().sum();
        if sum > 0 {
            for (member, (kept, led)) in members.iter().zip(loads(&members, &places)) {
                let share = f64::from(shards) * f64::from(member.weight) / f64::from(sum);
                prop_assert!((kept as f64 - share).abs() < 2.0 + share / 4.0, "{kept} kept, {share} is its share");
                prop_assert_eq!(led, kept);
                prop_assert!(member.weight > 0 || kept == 0);
            }
        }
        let kept: usize = loads(&members, &places).iter().map(|load| load.0).sum();
        prop_assert_eq!(kept, shards as usize);
    }

    #[test]
    fn voters_stay_and_are_filled_up(
        ids in ids(),
        dead in prop::collection::vec(any::<bool>(), 12),
        current in prop::collection::vec(any::<prop::sample::Index>(), 0..7),
        max in 1..7usize,
    ) {
        let all: Vec<MemberId> = ids.iter().copied().collect();
        let current: BTreeSet<MemberId> = current.iter().map(|at| *at.get(&all)).collect();
        let mut members = candidates(ids);
        for (member, dead) in members.iter_mut().zip(dead) {
            member.alive = !dead;
        }
        let living: BTreeSet<MemberId> = members.iter().filter(|member| member.alive).map(|m| m.id).collect();
        let voters = control_voters(&members, &current, max);
        if living.is_empty() {
            prop_assert_eq!(voters, current);
        } else {
            prop_assert_eq!(voters.len(), living.len().min(max));
            prop_assert!(voters.is_subset(&living));
            let staying = current.intersection(&living).count();
            prop_assert_eq!(voters.intersection(&current).count(), staying.min(max));
            prop_assert_eq!(&control_voters(&members, &voters, max), &voters);
        }
    }
}

#[test]
fn leaders_stay_when_a_member_comes() {
    let before = place(64, 3, &candidates(1..=4), &[]);
    let after = place(64, 3, &candidates(1..=5), &before);
    let changed = after.iter().zip(&before).filter(|(after, before)| after.1 != before.1).count();
    // 12 or 13 of 64 are the newcomer's; a few may change because a leader handed its replica over.
    assert!((12..=20).contains(&changed), "{changed} leaders changed");
}

#[test]
fn nothing_changes_without_live_members() {
    let before = vec![(vec![1, 2], 1)];
    let dead = [Candidate { alive: false, ..candidate(1) }];
    assert_eq!(place(2, 2, &dead, &before), [(vec![1, 2], 1), (vec![], 0)]);
    assert_eq!(place(0, 2, &[], &before), []);
    assert_eq!(control_voters(&dead, &[1].into(), 5), [1].into());
}

#[test]
fn weight_zero_drains_a_member_unless_all_have_it() {
    let mut members = candidates(1..=3);
    let before = place(12, 2, &members, &[]);
    members[1].weight = 0;
    let after = place(12, 2, &members, &before);
    assert!(after.iter().all(|(replicas, _)| *replicas == [1, 3]), "{after:?}");
    for member in members.iter_mut() {
        member.weight = 0;
    }
    check(12, 2, &members, &place(12, 2, &members, &after));
}

#[test]
fn fewer_members_than_replicas_fill_up_as_they_come() {
    let mut places = Vec::new();
    for count in 1..=4 {
        let members = candidates(1..=count);
        let after = place(16, 3, &members, &places);
        check(16, 3, &members, &after);
        let kept = places
            .iter()
            .zip(&after)
            .filter(|((before, _), (after, _))| before.iter().all(|id| after.contains(id)));
        assert!(count == 4 || kept.count() == places.len(), "nothing moves while replicas are missing");
        places = after;
    }
}
