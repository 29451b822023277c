//! Takes all duties from a member that shows no progress, whatever the reason. Every member keeps the
//! [leases](super::leases) of all, so a new leader can act immediately, and a stalled member need not learn it from the catalog.

use super::Member;
use super::health::has_majority;
use super::leases::{Evidence, Sample};
use super::peers::{PROBE_INTERVAL, Report};
use catalog::{Command, MemberStatus};
use cluster::MemberId;
use limits::Failure;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Keeps the catalog's list of stalled members up to date while this member leads the control group. It runs beside the
/// placement, which can block on the very member that hangs.
pub async fn reassign(member: Arc<Member>) {
    loop {
        limits::pulse(PROBE_INTERVAL).await;
        if member.is_stalled(member.me()) {
            member.transfer_leadership(&member.control).await;
        }

        if member.control.status().leads()
            && let Err(why) = member.update_stalled().await
        {
            tracing::debug!(%why, "cannot update the stalled members; retrying");
        }
    }
}

fn evidence(report: Option<Report>) -> Evidence {
    match report {
        Some(report) if report.disk_failure.is_some() => Evidence::Failure,
        Some(report) if report.applies_control_log() => Evidence::Progress,
        _ => Evidence::NoProgress,
    }
}

/// Adds nobody to the `listed` members unless the working voters are a majority. The entry would commit only when the stall
/// has ended, and then take the duties from a member that works again.
fn listable(
    stalled: BTreeSet<MemberId>,
    listed: &BTreeSet<MemberId>,
    voters: &BTreeSet<MemberId>,
    is_working: impl Fn(MemberId) -> bool,
) -> BTreeSet<MemberId> {
    // A member on probation is still among the stalled ones, but its vote counts.
    if has_majority(voters, is_working) { stalled } else { &stalled & listed }
}

impl Member {
    /// Call this once for each round of probes.
    pub(super) fn renew_leases(&self) {
        let sample = |member: &catalog::Member| Sample {
            id: member.id,
            is_witness: member.is_witness(),
            evidence: evidence(self.report_of(member.id)),
        };
        let is_alive = |member: &&catalog::Member| member.status == MemberStatus::Alive;

        let catalog = self.catalog();
        let samples: Vec<Sample> = catalog.members().filter(is_alive).map(sample).collect();
        self.duty_leases.lock().record_round(&samples, catalog.stalled());
    }

    /// The members that should have no duties, by this member's own observations.
    fn stalled(&self) -> BTreeSet<MemberId> {
        let catalog = self.catalog();
        self.duty_leases.lock().stalled(catalog.stalled())
    }

    pub(super) fn is_stalled(&self, id: MemberId) -> bool {
        self.stalled().contains(&id)
    }

    /// Whether the member responds and, if it has stalled, makes progress again.
    pub(super) fn is_working(&self, id: MemberId) -> bool {
        let report = self.report_of(id);
        if self.is_stalled(id) { evidence(report) == Evidence::Progress } else { report.is_some() }
    }

    /// Whether other members have taken this member's duties, or are about to.
    pub fn has_lost_duties(&self) -> bool {
        self.is_stalled(self.me()) || self.catalog().stalled().contains(&self.me())
    }

    async fn update_stalled(&self) -> Result<(), Failure> {
        let listed = self.catalog().stalled().clone();
        let voters = self.control.status().voters;
        let stalled = listable(self.stalled(), &listed, &voters, |id| self.is_working(id));
        if stalled == listed || self.catalog().is_outdated() {
            return Ok(());
        }

        self.propose_as_leader(&Command::SetStalled { members: stalled.clone() }).await?;

        for &id in stalled.difference(&listed) {
            tracing::warn!(member = self.name_of(id), "a member is stalled; others take its duties");
        }
        for &id in listed.difference(&stalled) {
            tracing::info!(member = self.name_of(id), "a member no longer counts as stalled");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_are_listed_only_while_the_other_voters_are_a_majority() {
        const ON_PROBATION: MemberId = 8;
        const DOWN: MemberId = 9;
        let set = |ids: Vec<MemberId>| BTreeSet::from_iter(ids);

        for (case, voters, listed, stalled, expected) in [
            ("one of three", vec![1, 2, 3], vec![], vec![2], vec![2]),
            ("one of two", vec![1, 2], vec![], vec![2], vec![]),
            ("a learner", vec![1, 2], vec![], vec![3], vec![3]),
            ("another is down", vec![1, 2, DOWN], vec![], vec![2], vec![]),
            ("a second of three", vec![1, 2, 3], vec![2], vec![2, 3], vec![2]),
            ("another is on probation", vec![1, 2, 8], vec![8], vec![2, 8], vec![2, 8]),
            ("a recovery", vec![1, 2], vec![3], vec![2], vec![]),
        ] {
            let is_working = |id| id == ON_PROBATION || (id != DOWN && !stalled.contains(&id));
            let found = listable(set(stalled.clone()), &set(listed), &set(voters), is_working);
            assert_eq!(found, set(expected), "{case}");
        }
    }
}
