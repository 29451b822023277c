//! Derives from the members' reports whether this member accepts writes, whether it is ready, and whether a member can
//! be stopped.

use super::Member;
use super::peers::{PROBE_INTERVAL, Report};
use super::replica::GroupReplica;
use crate::membership::WriteTarget;
use catalog::{MemberStatus, ShardPlace};
use cluster::MemberId;
use cluster::raft::Status;
use status::problems::format::{list, shard_list};
use status::{ClusterError, ClusterStatus, Details, FLUSHES_HANG, GroupView, Health, StopCheck};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// A shard counts as available for this long after a report lists it, which covers a leader transfer and a lost probe.
const AVAILABLE_FOR: Duration = PROBE_INTERVAL.saturating_mul(4);

const FAILOVER_MAX: Duration = Duration::from_secs(5);

/// A replica that has applied none of its waiting entries for this long makes no progress.
const STUCK_AFTER: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Observations {
    /// The reports of this member, and of the peers that responded to their last probe.
    reports: BTreeMap<MemberId, Report>,
    /// When each of those reports was requested.
    requested: BTreeMap<MemberId, Instant>,
    /// When a leader last accepted points for each shard.
    accepted: BTreeMap<u32, Instant>,
    /// For the control group and each led shard, if it has unapplied entries: its applied index, and since when it has had that.
    waiting: BTreeMap<u64, (Option<u64>, Instant)>,
    lost: BTreeSet<u32>,
    /// This member has had all its replicas, up to date, since it started.
    was_complete: bool,
}

impl Observations {
    /// Each member with a shard of which it has an empty replica. An old report, as after a stall of this member, is no evidence.
    fn empty_replicas(&self, now: Instant) -> BTreeSet<(MemberId, u32)> {
        let is_recent = |id| self.requested.get(id).is_some_and(|at| now < *at + AVAILABLE_FOR);
        let recent = self.reports.iter().filter(|(id, _)| is_recent(id));
        recent.flat_map(|(id, report)| report.empty.iter().map(|shard| (*id, *shard))).collect()
    }
}

/// Whether a majority of `voters` passes `test`.
pub(super) fn has_majority<'v>(
    voters: impl IntoIterator<Item = &'v MemberId>,
    test: impl Fn(MemberId) -> bool,
) -> bool {
    let votes: Vec<bool> = voters.into_iter().map(|id| test(*id)).collect();
    votes.iter().filter(|vote| **vote).count() > votes.len() / 2
}

impl Member {
    pub(super) fn report(&self) -> Report {
        let with_status = |replica: &Arc<GroupReplica>| (replica.clone(), replica.group.status());
        let replicas: Vec<_> = self.replicas.read().values().map(with_status).collect();
        let shards = |test: &dyn Fn(&GroupReplica, &Status) -> bool| {
            replicas
                .iter()
                .filter(|(replica, status)| test(replica, status))
                .map(|(replica, _)| replica.shard)
                .collect()
        };

        // A leader accepts no points until its catalog is up to date.
        let is_current = *self.current.borrow();
        let is_damaged = self.host.recovery.state.damage().is_some();
        let relayed = |id| Some((id, self.carrier.via(id)?));

        let control = self.control.status();
        let has_backlog = control.applied_index < control.commit_index;

        let mut report = Report {
            accepting: shards(&|replica, status| self.accepts_points(replica, status)),
            catching_up: shards(&|_, status| {
                !status.has_caught_up || status.fatal.is_some() || is_damaged || !is_current
            }),
            lacks_control_log: self.is_stuck(0, &control, has_backlog) || !is_current,
            empty: shards(&|_, status| status.last_index.is_none()),
            disk_failure: self.disk_failure(),
            isolated: *self.isolated.borrow(),
            relays: self.probed_peers().into_iter().filter_map(relayed).collect(),
        };

        // A replica is closed for a while after a start or a reset, although its group counts on it.
        let is_closed = |(shard, place): &(u32, &ShardPlace)| {
            place.voters.contains(&self.me()) && replicas.iter().all(|(replica, _)| replica.shard != *shard)
        };
        report.catching_up.extend(self.catalog().places().filter(is_closed).map(|(shard, _)| shard));

        report
    }

    fn accepts_points(&self, replica: &GroupReplica, status: &Status) -> bool {
        let is_open =
            status.leads() && status.confirmed_leader().is_some() && replica.intake.accepts_points();
        let has_backlog = is_open && status.applied_index < status.last_index;
        let is_stuck = self.is_stuck(shard::entry::group(replica.shard), status, has_backlog);
        if has_backlog { !is_stuck } else { is_open && status.stalled.is_none() }
    }

    /// Samples the applied index of a replica, and returns whether it has stopped advancing through a backlog.
    fn is_stuck(&self, group: u64, status: &Status, has_backlog: bool) -> bool {
        let waiting = &mut self.observations.lock().waiting;
        if !has_backlog {
            waiting.remove(&group);
            return false;
        }

        let now = Instant::now();
        let (applied, since) = waiting.entry(group).or_insert((status.applied_index, now));
        if *applied != status.applied_index {
            *applied = status.applied_index;
            *since = now;
        }
        since.elapsed() >= STUCK_AFTER
    }

    /// Why this member cannot write to its disk.
    pub fn disk_failure(&self) -> Option<String> {
        let stalled = self.groups.all().iter().find_map(cluster::raft::Group::stalled);
        stalled
            .or_else(|| self.host.recovery.state.is_full().then(|| "no space left for the state".to_owned()))
            .or_else(|| self.is_disk_hung().then(|| FLUSHES_HANG.to_owned()))
    }

    /// How long this member has been waiting for its disk to complete a flush.
    pub(super) fn flush_wait(&self) -> Duration {
        let recovery = &self.host.recovery;
        recovery.log.flushes().waited().max(recovery.state.flushes().waited())
    }

    fn is_disk_hung(&self) -> bool {
        self.flush_wait() >= store::Flushes::HUNG_AFTER
    }

    /// `None` if the member did not respond to its last probe.
    pub(super) fn report_of(&self, id: MemberId) -> Option<Report> {
        self.observations.lock().reports.get(&id).cloned()
    }

    /// `None` means that the member did not respond.
    pub(super) fn record_report(&self, id: MemberId, requested: Instant, report: Option<Report>) {
        let mut observations = self.observations.lock();
        let Some(report) = report else {
            observations.reports.remove(&id);
            observations.requested.remove(&id);
            return;
        };

        observations.accepted.extend(report.accepting.iter().map(|shard| (*shard, Instant::now())));
        observations.reports.insert(id, report);
        observations.requested.insert(id, requested);
    }

    /// False if the member is stalled, or has reported that it should not lead.
    pub(super) fn is_fit_to_lead(&self, id: MemberId) -> bool {
        !self.is_stalled(id) && self.observations.lock().reports.get(&id).is_none_or(Report::is_fit_to_lead)
    }

    /// A witness or an unfit member would transfer the leadership again, possibly back to the last leader.
    pub(super) fn would_keep_leading(&self, id: MemberId) -> bool {
        let is_witness = self.catalog().member(id).is_some_and(catalog::Member::is_witness);
        !is_witness && self.is_fit_to_lead(id)
    }

    /// Whether the member has reported that it could serve the shard immediately.
    pub(super) fn is_ready_to_lead(&self, id: MemberId, shard: u32) -> bool {
        !self.is_stalled(id)
            && self.observations.lock().reports.get(&id).is_some_and(|report| report.works(Some(shard)))
    }

    /// Whether no leader has accepted points for the shard for longer than a failover takes.
    pub(super) fn was_down(&self, shard: u32) -> bool {
        self.observations.lock().accepted.get(&shard).is_none_or(|at| at.elapsed() > FAILOVER_MAX)
    }

    /// The members that have reported that they cannot write.
    fn members_with_disk_failure(&self) -> BTreeSet<MemberId> {
        let reports = &self.observations.lock().reports;
        reports.iter().filter(|(_, report)| report.disk_failure.is_some()).map(|(id, _)| *id).collect()
    }

    /// Records this member's own report, and updates the conclusions that are cached.
    pub(super) fn assess(&self) {
        self.record_report(self.me(), Instant::now(), Some(self.report()));
        let unavailable = self.unavailable_shards();
        let empty = self.observations.lock().empty_replicas(Instant::now());
        let lost = {
            let catalog = self.catalog();
            let is_lost = |shard: &u32| {
                let can_vote = |id| catalog.member(id).is_some() && !empty.contains(&(id, *shard));
                let voters = catalog.place(*shard).map(|place| &place.voters);
                voters.is_some_and(|voters| !voters.is_empty() && !has_majority(voters, can_vote))
            };
            unavailable.into_iter().filter(is_lost).collect()
        };
        self.observations.lock().lost = lost;

        if !self.observations.lock().was_complete {
            let is_complete = self.incomplete().is_none();
            self.observations.lock().was_complete |= is_complete;
        }
    }

    /// Whether the shard cannot regain quorum without [`Member::recover_shard`].
    pub(super) fn is_lost(&self, shard: u32) -> bool {
        self.observations.lock().lost.contains(&shard)
    }

    /// The shards for which no leader has accepted points lately, or most of whose replicas cannot write.
    pub fn unavailable_shards(&self) -> Vec<u32> {
        let accepted = self.observations.lock().accepted.clone();
        let is_accepted = |shard: &u32| accepted.get(shard).is_some_and(|at| at.elapsed() < AVAILABLE_FOR);
        // The leader of an idle shard does not notice that its followers cannot write.
        let failing = self.members_with_disk_failure();
        let catalog = self.catalog();
        let is_full = |shard: u32| {
            catalog.place(shard).is_some_and(|place| has_majority(&place.voters, |id| failing.contains(&id)))
        };
        (0..self.host.options.shards).filter(|shard| !is_accepted(shard) || is_full(*shard)).collect()
    }

    pub(super) fn details(&self) -> Details {
        let (reports, lost_shards) = {
            let observations = self.observations.lock();
            (observations.reports.clone(), observations.lost.clone())
        };

        let namesakes = self.namesakes.lock().confirmed();
        let mut details = Details {
            lost_shards,
            stalled: self.catalog().stalled().iter().map(|id| self.uuid_of(*id)).collect(),
            returned_empty: self.returned_empty(),
            namesakes,
            leaving: self.leaving(),
            awaited_upgrade: self.awaited_upgrade(),
            ..Details::default()
        };

        for (id, report) in reports {
            let groups = (0..self.host.options.shards).map(Some).chain([None]);
            details
                .failing_replicas
                .insert(self.uuid_of(id), groups.filter(|shard| !report.works(*shard)).collect());
            details.disk_failures.extend(report.disk_failure.map(|error| (self.uuid_of(id), error)));

            for (to, via) in report.relays {
                let mut ends = [self.uuid_of(id), self.uuid_of(to)];
                ends.sort();
                details.relays.insert(ends.into(), self.uuid_of(via));
            }
        }
        details
    }

    /// One sentence for each member that cannot write to its disk.
    pub(super) fn disk_failures(&self) -> Vec<String> {
        let reports = self.observations.lock().reports.clone();
        let failures =
            reports.into_iter().filter_map(|(id, report)| Some((self.name_of(id), report.disk_failure?)));
        failures.map(|(name, error)| format!("{name} cannot write to its disk: {error}")).collect()
    }

    /// Whether this member accepts writes for the cluster now.
    pub fn health(&self) -> Health {
        let mut health = Health { failures: Vec::new(), warnings: self.disk_failures() };
        if self.is_disk_hung() {
            // The member's Raft groups block, so it cannot follow their leaders either.
            health.failures.push(format!("this member cannot write to its disk: {FLUSHES_HANG}"));
        } else if self.no_quorum().is_some() || !*self.current.borrow() {
            health.failures.push(self.why_not_current());
        } else {
            let unavailable = self.unavailable_shards();
            let is_total = unavailable.len() == self.host.options.shards as usize;
            let (lost, leaderless): (Vec<u32>, Vec<u32>) =
                unavailable.iter().partition(|shard| self.is_lost(**shard));

            let reasons = if is_total { &mut health.failures } else { &mut health.warnings };
            if !lost.is_empty() {
                reasons.push(format!("lost: {}; see kapacitorctl status", shard_list(&lost)));
            }
            if !leaderless.is_empty() {
                reasons.push(format!("no leader accepts points for {}", shard_list(&leaderless)));
            }
        }

        if self.has_lost_duties() && !*self.isolated.borrow() {
            health.warnings.push("this member is stalled: other members have its duties".to_owned());
        }

        if !*self.backfill_done.borrow() || matches!(*self.write_target.borrow(), WriteTarget::Paused) {
            health
                .warnings
                .push("writes wait until any member that was isolated has backfilled its points".to_owned());
        }
        health
    }

    /// Why this member is not ready yet. Once ready, it stays so while replicas move to it.
    pub fn starting(&self) -> Option<String> {
        let was_complete = self.observations.lock().was_complete;
        if was_complete { None } else { self.incomplete() }
    }

    /// Why this member does not have its replicas up to date. An isolated member cannot catch up, and only needs to have them.
    fn incomplete(&self) -> Option<String> {
        let me = self.me();
        let is_isolated = *self.isolated.borrow();
        if self.status_of(me).is_none() {
            return Some("this member has not joined a cluster yet".to_owned());
        }
        if !is_isolated && (!*self.current.borrow() || self.status_of(me) == Some(MemberStatus::Down)) {
            return Some(self.why_not_current());
        }

        let control = self.control.status();
        if !is_isolated
            && self.wanted_voters(&control).contains(&me)
            && (!control.voters.contains(&me) || control.is_changing)
        {
            return Some("this member does not vote in the control group yet".to_owned());
        }

        if !is_isolated && self.awaits_initial_voters() {
            let expected = self.members_for_bootstrap();
            return Some(format!(
                "the cluster is new, and waits until {expected} of its members vote ([cluster] bootstrap-expect)"
            ));
        }

        // The catalog may not have the placement for a new member yet, so it is computed here.
        let Some(wanted) = self.wanted_places() else {
            return Some("the shards are not placed yet".to_owned());
        };

        let places: BTreeMap<u32, ShardPlace> =
            self.catalog().places().map(|(shard, place)| (shard, place.clone())).collect();
        let report = self.report();
        let has = |shard: &u32| {
            let Some(place) = places.get(shard).filter(|place| place.voters.contains(&me)) else {
                return false;
            };
            // Nobody can catch up with a shard that has no quorum, and the other shards need this member.
            let has_quorum = has_majority(&place.voters, |id| id == me || self.catalog().is_available(id));
            self.replica(*shard).is_some() && (is_isolated || !has_quorum || report.is_up_to_date(*shard))
        };

        let mine = (0..)
            .zip(wanted)
            .filter(|(_shard, (replicas, _leader))| replicas.contains(&me))
            .map(|(shard, _)| shard);
        let mut missing: Vec<u32> = mine.filter(|shard| !has(shard)).collect();
        if is_isolated && places.keys().any(has) {
            // Without quorum, the replicas of members that are down cannot move here.
            missing.retain(|shard| places.get(shard).is_some_and(|place| place.replicas.contains(&me)));
        }

        (!missing.is_empty()).then(|| format!("this member is still receiving {}", shard_list(&missing)))
    }

    /// Checks whether stopping a member now keeps quorum and every shard, even if its data never returns.
    pub async fn can_stop(&self, id_or_name: &str) -> Result<StopCheck, ClusterError> {
        let id = self.find_member(id_or_name)?;
        let reasons = match self.no_quorum() {
            Some(why) => vec![why],
            None => {
                self.linearizable().await?;
                self.reasons_to_keep(id).await
            }
        };
        Ok(StopCheck { member: self.name_of(id), can_stop: reasons.is_empty(), reasons })
    }

    /// Names the groups that have too few working replicas on the other members.
    pub(super) fn quorums_lost_without(&self, id: MemberId, status: &ClusterStatus) -> Vec<String> {
        let uuid = self.uuid_of(id);
        let has_reported = |voter: &&String| status.details.failing_replicas.contains_key(*voter);
        let survives = |group: &GroupView, shard: Option<u32>| {
            let others =
                status.working_voters(group, shard).filter(|voter| **voter != uuid).filter(has_reported);
            group.leader.is_some()
                && (shard.is_some() || group.fatal.is_none())
                && others.count() >= group.quorum()
        };

        let mut reasons = Vec::new();
        if !survives(&status.control, None) {
            reasons.push("the control group would have no quorum".to_owned());
        }

        let failing = status.shards.iter().filter(|view| !survives(&view.group, Some(view.shard)));
        let failing: Vec<u32> = failing.map(|view| view.shard).collect();
        if !failing.is_empty() {
            reasons.push(format!("{} would have no quorum", shard_list(&failing)));
        }
        reasons
    }

    async fn reasons_to_keep(&self, id: MemberId) -> Vec<String> {
        let status = self.status().await;
        let uuid = self.uuid_of(id);
        let name = self.name_of(id);
        let mut reasons = self.quorums_lost_without(id, &status);
        let catalog = self.catalog();

        // During a change of voters a group needs a majority of both the old and the new ones.
        let control = self.control.status();
        let is_placed =
            |((_shard, place), (replicas, _leader)): ((u32, &ShardPlace), (Vec<MemberId>, MemberId))| {
                place.voters == replicas && place.replicas == replicas
            };
        let is_settled = control.has_voters(&self.wanted_voters(&control))
            && self.wanted_places().is_some_and(|wanted| catalog.places().zip(wanted).all(is_placed));

        if !is_settled && self.is_seen(id) {
            reasons.push("replicas or votes are being moved".to_owned());
        }

        let view = status.members.iter().find(|view| view.id == uuid);
        if view.and_then(|view| view.alone.as_ref()).is_some_and(|isolation| isolation.until.is_none()) {
            reasons.push(format!("{name} has points from an isolation that it has not backfilled"));
        }

        let relayed = status.details.relays.iter().filter(|(_, via)| **via == uuid);
        reasons.extend(relayed.map(|((from, to), _via)| {
            format!("{name} relays between {}", list(&[status.name(from), status.name(to)], "and"))
        }));
        reasons
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_from_before_a_stall_shows_no_empty_replica() {
        let start = Instant::now();
        let observations = Observations {
            reports: [(2, Report { empty: vec![7], ..Report::default() })].into(),
            requested: [(2, start)].into(),
            ..Observations::default()
        };

        assert_eq!(observations.empty_replicas(start + PROBE_INTERVAL), [(2, 7)].into());
        assert_eq!(observations.empty_replicas(start + Duration::from_secs(6)), [].into());
    }
}
