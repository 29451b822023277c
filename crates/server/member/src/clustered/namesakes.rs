//! Finds running members that have the same name. Only one of them can join, and neither bootstraps a cluster.

use super::Member;
use cluster::MemberId;
use status::problems::format::list;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Gossip reports a replaced member as alive for a few seconds, beside its successor. An overlap this long has another cause.
const OVERLAP_MAX: Duration = Duration::from_secs(10);

/// The RPC addresses of the members with one name.
type Bearers = BTreeMap<MemberId, String>;

/// The names that several members had at the last sample.
#[derive(Default)]
pub(super) struct Namesakes(BTreeMap<String, Overlap>);

struct Overlap {
    bearers: Bearers,
    since: Instant,
    /// Set once the overlap has lasted for [`OVERLAP_MAX`].
    is_confirmed: bool,
}

impl Namesakes {
    /// Records who has which name, and returns the names whose overlap this sample confirms.
    fn sample(&mut self, mut names: BTreeMap<String, Bearers>, now: Instant) -> Vec<String> {
        names.retain(|_, bearers| bearers.len() > 1);
        self.0.retain(|name, overlap| names.get(name) == Some(&overlap.bearers));

        let mut confirmed = Vec::new();
        for (name, bearers) in names {
            let overlap =
                self.0.entry(name.clone()).or_insert(Overlap { bearers, since: now, is_confirmed: false });
            if !overlap.is_confirmed && now.duration_since(overlap.since) >= OVERLAP_MAX {
                overlap.is_confirmed = true;
                confirmed.push(name);
            }
        }
        confirmed
    }

    /// The RPC addresses of the members that share each name.
    pub fn confirmed(&self) -> BTreeMap<String, Vec<String>> {
        let confirmed = self.0.iter().filter(|(_, overlap)| overlap.is_confirmed);
        confirmed.map(|(name, overlap)| (name.clone(), overlap.bearers.values().cloned().collect())).collect()
    }
}

impl Member {
    /// Samples the names of the running members, and logs each new conflict once.
    pub(super) fn sample_names(&self) {
        let mut names: BTreeMap<String, Bearers> = BTreeMap::new();
        names
            .entry(self.options.name.clone())
            .or_default()
            .insert(self.me(), self.options.rpc_advertise.clone());
        for seen in self.network.seen().into_iter().filter(|seen| seen.alive) {
            names.entry(seen.about.name).or_default().insert(seen.about.id, seen.about.rpc);
        }

        let mut namesakes = self.namesakes.lock();
        for name in namesakes.sample(names, Instant::now()) {
            let addresses = list(&namesakes.confirmed().remove(&name).unwrap_or_default(), "and");
            tracing::error!(
                member = name,
                addresses,
                "several members have the same name; give each its own hostname"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn called_a(ids: &[MemberId]) -> BTreeMap<String, Bearers> {
        [("a".to_owned(), ids.iter().map(|id| (*id, format!("m{id}:9091"))).collect())].into()
    }

    #[test]
    fn a_lasting_overlap_is_reported_once_and_until_it_ends() {
        let mut namesakes = Namesakes::default();
        let start = Instant::now();
        assert!(namesakes.sample(called_a(&[1, 2]), start).is_empty());
        assert!(namesakes.confirmed().is_empty());

        assert_eq!(namesakes.sample(called_a(&[1, 2]), start + OVERLAP_MAX), ["a"]);
        assert!(namesakes.sample(called_a(&[1, 2]), start + OVERLAP_MAX * 2).is_empty());
        assert_eq!(namesakes.confirmed()["a"], ["m1:9091", "m2:9091"]);

        namesakes.sample(called_a(&[1]), start + OVERLAP_MAX * 3);
        assert!(namesakes.confirmed().is_empty());
    }

    #[test]
    fn successive_replacements_are_no_conflict() {
        let mut namesakes = Namesakes::default();
        let mut now = Instant::now();
        for ids in [&[1, 2][..], &[1, 2], &[2, 3], &[2, 3], &[3], &[3], &[3]] {
            assert!(namesakes.sample(called_a(ids), now).is_empty(), "{ids:?}");
            now += OVERLAP_MAX / 2;
        }
    }
}
