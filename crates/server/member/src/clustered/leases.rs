//! Decides which members are stalled. A member holds its duties by a lease that its reports renew.
//!
//! Leases are counted in rounds of probes instead of time, so that a pause of the observer expires none.

use cluster::MemberId;
use std::collections::{BTreeMap, BTreeSet};

/// Rounds without progress after which a lease expires. They outlast an election, and two flushes of 3 seconds.
const LEASE_ROUNDS: u32 = 14;

/// Consecutive rounds with progress after which a stalled member gets its duties back.
const PROBATION_ROUNDS: u32 = 10;

/// Each relapse extends the probation up to this length. A very slow disk has good spells of a few seconds.
const PROBATION_ROUNDS_MAX: u32 = 120;

/// A member's behavior in one round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Evidence {
    Progress,
    /// The member did not respond, or does not apply the control log. That may pass.
    NoProgress,
    /// The member has reported that it cannot work.
    Failure,
}

pub(super) struct Sample {
    pub id: MemberId,
    pub is_witness: bool,
    pub evidence: Evidence,
}

#[derive(Default)]
struct Lease {
    is_witness: bool,
    /// Rounds since the last renewal.
    missed: u32,
    /// Consecutive renewals.
    renewals: u32,
    /// The member was listed as stalled, and has not lasted the longest probation since.
    was_stalled: bool,
    /// How often its progress has stopped again in that time.
    relapses: u32,
}

impl Lease {
    fn has_passed_probation(&self) -> bool {
        let rounds = PROBATION_ROUNDS.saturating_mul(self.relapses.saturating_add(1));
        self.renewals >= rounds.min(PROBATION_ROUNDS_MAX)
    }

    fn is_expired(&self) -> bool {
        self.missed >= LEASE_ROUNDS
    }
}

#[derive(Default)]
pub(super) struct DutyLeases(BTreeMap<MemberId, Lease>);

impl DutyLeases {
    /// Takes one sample of each member that is alive. The others start with a new lease when they return.
    pub fn record_round(&mut self, samples: &[Sample], listed: &BTreeSet<MemberId>) {
        self.0.retain(|id, _| samples.iter().any(|sample| sample.id == *id));

        // Without quorum nobody makes progress, which is not the fault of any one member.
        let is_progress_possible = samples.iter().any(|sample| sample.evidence == Evidence::Progress);

        for sample in samples {
            let lease = self.0.entry(sample.id).or_default();
            lease.is_witness = sample.is_witness;
            if lease.renewals >= PROBATION_ROUNDS_MAX {
                lease.was_stalled = false;
                lease.relapses = 0;
            }

            lease.was_stalled |= listed.contains(&sample.id);
            if lease.was_stalled && lease.renewals > 0 && sample.evidence != Evidence::Progress {
                lease.relapses = lease.relapses.saturating_add(1);
            }

            match sample.evidence {
                Evidence::Progress => {
                    lease.missed = 0;
                    lease.renewals = lease.renewals.saturating_add(1);
                }
                Evidence::NoProgress => {
                    lease.missed = lease.missed.saturating_add(u32::from(is_progress_possible));
                    lease.renewals = 0;
                }
                Evidence::Failure => {
                    lease.missed = LEASE_ROUNDS;
                    lease.renewals = 0;
                }
            }
        }
    }

    /// The members that should have no duties, given those that the catalog has `listed` as stalled.
    pub fn stalled(&self, listed: &BTreeSet<MemberId>) -> BTreeSet<MemberId> {
        let expired = self.select(|_, lease| lease.is_expired());
        let on_probation = self.select(|id, lease| listed.contains(&id) && !lease.has_passed_probation());
        let workers = self.select(|_, lease| !lease.is_witness);

        // A worker must remain to take the duties, if need be one on probation.
        let choices = [&expired | &on_probation, expired];
        choices.into_iter().find(|stalled| !workers.is_subset(stalled)).unwrap_or_default()
    }

    fn select(&self, test: impl Fn(MemberId, &Lease) -> bool) -> BTreeSet<MemberId> {
        self.0.iter().filter(|(id, lease)| test(**id, lease)).map(|(id, _)| *id).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::Evidence::{Failure, NoProgress, Progress};
    use super::*;

    /// The leader of the workers 1 and 2 and the witness 3.
    #[derive(Default)]
    struct Leader {
        leases: DutyLeases,
        listed: BTreeSet<MemberId>,
    }

    impl Leader {
        fn stalled_after(&mut self, rounds: u32, evidence: [Evidence; 3]) -> Vec<MemberId> {
            let sample = |(id, evidence)| Sample { id, is_witness: id == 3, evidence };
            let samples: Vec<Sample> = (1..).zip(evidence).map(sample).collect();
            for _ in 0..rounds {
                self.leases.record_round(&samples, &self.listed);
                self.listed = self.leases.stalled(&self.listed);
            }
            self.listed.iter().copied().collect()
        }
    }

    #[test]
    fn occasional_progress_keeps_duties_but_does_not_regain_them() {
        let mut leader = Leader::default();
        for _ in 0..3 {
            assert!(leader.stalled_after(LEASE_ROUNDS - 1, [NoProgress, Progress, Progress]).is_empty());
            assert!(leader.stalled_after(1, [Progress; 3]).is_empty());
        }

        assert_eq!(leader.stalled_after(LEASE_ROUNDS, [NoProgress, Progress, Progress]), [1]);
        for attempt in 1..=3 {
            assert_eq!(leader.stalled_after(PROBATION_ROUNDS * attempt - 1, [Progress; 3]), [1]);
            assert_eq!(leader.stalled_after(1, [NoProgress, Progress, Progress]), [1]);
        }
        assert!(leader.stalled_after(PROBATION_ROUNDS * 4, [Progress; 3]).is_empty());

        // A stall soon afterwards is a relapse too.
        assert_eq!(leader.stalled_after(1, [Failure, Progress, Progress]), [1]);
        assert_eq!(leader.stalled_after(PROBATION_ROUNDS * 4, [Progress; 3]), [1]);
        assert!(leader.stalled_after(PROBATION_ROUNDS_MAX, [Progress; 3]).is_empty());

        // After lasting progress, the probation is the shortest again.
        assert_eq!(leader.stalled_after(1, [Failure, Progress, Progress]), [1]);
        assert!(leader.stalled_after(PROBATION_ROUNDS, [Progress; 3]).is_empty());
    }

    #[test]
    fn a_loss_of_quorum_expires_no_lease() {
        let mut leader = Leader::default();
        leader.stalled_after(LEASE_ROUNDS * 2, [NoProgress; 3]);
        assert!(leader.stalled_after(1, [NoProgress, Progress, NoProgress]).is_empty());
    }

    #[test]
    fn nobody_loses_duties_that_no_worker_can_take() {
        let mut leader = Leader::default();
        assert_eq!(leader.stalled_after(1, [Failure, Progress, Progress]), [1]);
        assert_eq!(leader.stalled_after(1, [Progress, Failure, Progress]), [2]);
        assert!(leader.stalled_after(1, [Failure, Failure, Progress]).is_empty());
    }
}
