//! Supervises one shard replica: starts and stops the pipeline as leadership changes and, on the leader, reconciles the
//! group's membership with the catalog.

use super::Member;
use super::replica::GroupReplica;
use super::voters::{prepare_successor, would_have_quorum};
use crate::supervisor;
use crate::wire::Order;
use catalog::{Command, MemberStatus, ShardPlace};
use cluster::raft::{Error as RaftError, Role, Status};
use cluster::{MemberId, Topic, carrier};
use limits::Failure;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// How long to wait for a new replica to catch up. Copying continues afterwards, but the placement is checked again.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);

const TRANSFER_TIMEOUT: Duration = Duration::from_secs(3);

/// Minimum time as leader before a transfer to the preferred leader. Prevents flapping while members restart.
const TENURE_MIN: Duration = Duration::from_secs(3);

/// Interval between requests for a full checkpoint, which is slow to produce.
const FULL_CHECKPOINT_INTERVAL: Duration = Duration::from_secs(30);

/// Timeout for the leader to acknowledge such a request.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// How long points wait on a leader that cannot reach the control group, although other members may.
const CATALOG_TIMEOUT: Duration = Duration::from_secs(10);

/// Failed attempts to lead before leadership is transferred.
const FAILURES_MAX: u32 = 20;

#[derive(Default)]
struct Supervision {
    /// The term in which this member leads, and since when.
    led: Option<(u64, Instant)>,
    /// The start of that term, until the catalog has it or is known not to need it.
    term_start: Option<Command>,
    /// The membership change in progress.
    moving: Option<tokio::task::JoinHandle<()>>,
    transferred_at: Option<Instant>,
    /// When a full checkpoint was last requested.
    requested_at: Option<Instant>,
    /// The version of the wanted tasks that the shard runs, once all their starts are logged.
    runs: Option<u64>,
    /// Consecutive failures to restore the shard.
    failures: u32,
}

/// Supervises a replica until the member stops or removes it.
pub async fn supervise(member: Arc<Member>, replica: Arc<GroupReplica>) {
    let mut group = replica.group.changes();
    let mut catalog = member.host.runs.routed.subscribe();
    let mut saved = replica.saved.changed.subscribe();
    let mut current = member.current.subscribe();
    let mut isolated = member.isolated.subscribe();
    let mut state = Supervision::default();

    while member.holds(&replica) {
        reconcile(&member, &replica, &mut state).await;
        tokio::select! {
            Some(_) = group.next() => {}
            _ = catalog.changed() => {}
            _ = current.changed() => {}
            _ = isolated.changed() => {}
            _ = saved.changed() => compact_log(&replica).await,
            () = limits::pulse(POLL_INTERVAL) => {}
        }
    }
    replica.step_down();
}

/// Compacts the group's log up to the checkpoint.
async fn compact_log(replica: &GroupReplica) {
    if let Err(error) = replica.group.snapshot_saved().await {
        tracing::warn!(shard = replica.shard, %error, "cannot compact the log of a shard");
    }
}

async fn reconcile(member: &Arc<Member>, replica: &Arc<GroupReplica>, state: &mut Supervision) {
    // While the member is isolated, the isolated engine runs the shard.
    let is_isolated = *member.isolated.borrow();
    if is_isolated {
        replica.step_down();
    }

    // Followers would not replace a leader that is alive but accepts no points.
    let is_unfit = is_isolated || !member.is_fit_to_lead(member.me());

    // Until their next reports, two unfit members would pass the leadership back and forth.
    let has_just_transferred =
        state.transferred_at.is_some_and(|at| at.elapsed() < super::peers::PROBE_INTERVAL);
    if is_unfit && !has_just_transferred && replica.group.status().confirmed_leader() == Some(member.me()) {
        state.transferred_at = Some(Instant::now());
        member.transfer_leadership(&replica.group).await;
    }

    let status = replica.group.status();
    if is_isolated || status.role != Role::Leader {
        replica.step_down();
        state.led = None;
        if !is_isolated {
            bootstrap_group(member, replica, &status).await;
            request_checkpoint(member, replica, &status, state).await;
        }
        return;
    }

    if member.options.is_witness() {
        // The others must be voters before they can lead.
        move_replicas(member, replica, &status, state);
        return member.yield_if_witness(&replica.group).await;
    }

    if member.catalog().is_outdated() {
        // A running shard would write entries and checkpoints that the cluster's version lacks.
        return;
    }

    let leads = state.led.is_some_and(|(term, _)| term == status.term) && replica.intake.is_open();
    if !leads {
        replica.intake.close();
        state.led = None;
        state.runs = None;
        if status.confirmed_leader().is_none() {
            // The leader has lost its quorum.
            return;
        }

        member.check_clock().await;
        member.collect_crashes(replica).await;
        match supervisor::lead(&member.host, &replica.replica, member.was_down(replica.shard)).await {
            Ok(supervisor::TermStart { term, clock }) => {
                let last_index = replica.feed.committed();
                state.term_start = Some(Command::BeginTerm { shard: replica.shard, term, last_index, clock });
                state.led = Some((term, Instant::now()));
            }
            Err(why) => return cannot_lead(member, replica, state, &why).await,
        }
        state.failures = 0;
    }

    // After a restart the catalog may be older than the shard. Tasks missing from it would stop and lose their state. Points
    // wait until the tasks run.
    let is_current = *member.current.borrow();
    if state.runs.is_none()
        && !(is_current && member.catch_up().await && record_term_start(member, state).await)
    {
        let is_late = state.led.is_some_and(|(_, since)| since.elapsed() >= CATALOG_TIMEOUT);
        if is_late && !replica.intake.accepts_points() {
            let shard = replica.shard;
            tracing::warn!(
                shard,
                "this member leads the shard and cannot ask which tasks should run: it accepts points for those that were running"
            );
            replica.intake.admit_points();
        }
        return;
    }

    supervisor::reconcile(&member.host, &replica.replica, &mut state.runs).await;
    move_replicas(member, replica, &status, state);
    transfer_to_preferred(member, replica, &status, state).await;
}

/// Records [where the log ended](catalog::terms) when this term began, if the catalog needs that. Returns true once the local
/// catalog has all events of lost entries that will ever count, so that the log can be padded beyond them.
async fn record_term_start(member: &Member, state: &mut Supervision) -> bool {
    let Some(command @ Command::BeginTerm { shard, last_index, .. }) = &state.term_start else { return true };
    if !member.catalog().needs_term_start(*shard, *last_index) {
        state.term_start = None;
        return true;
    }

    let Ok(applied) = member.change(command).await else { return false };
    state.term_start = None;
    member.wait_applied(applied.index, RESPONSE_TIMEOUT).await
}

/// Bootstraps the group of a new shard. Only the first of its initial voters does so.
async fn bootstrap_group(member: &Member, replica: &GroupReplica, status: &Status) {
    if !status.voters.is_empty() || status.term > 0 {
        return;
    }

    let place = member.catalog().place(replica.shard).cloned();
    let Some(place) = place.filter(|place| place.voters.is_empty()) else { return };
    if place.founders.first() != Some(&member.me()) {
        return;
    }

    let voters: BTreeSet<MemberId> = place.founders.iter().copied().collect();
    // `status` may not reflect an earlier bootstrap yet.
    if let Err(error) = replica.group.bootstrap(voters).await
        && !matches!(error, RaftError::AlreadyBootstrapped(_))
    {
        tracing::warn!(shard = replica.shard, %error, "cannot bootstrap the shard's group");
    }
}

/// Requests a full checkpoint if this replica missed one. Until then it cannot apply later ones or compact its log.
async fn request_checkpoint(
    member: &Member,
    replica: &GroupReplica,
    status: &Status,
    state: &mut Supervision,
) {
    let Some(leader) = status.leader else { return };
    if !replica.saved.has_missed_one() {
        return;
    }
    if state.requested_at.is_some_and(|requested_at| requested_at.elapsed() < FULL_CHECKPOINT_INTERVAL) {
        return;
    }

    state.requested_at = Some(Instant::now());
    let topic = Topic { kind: carrier::kind::ORDER, group: replica.group.number() };
    if let Err(error) = member.request(leader, topic, &Order::SaveWhole, RESPONSE_TIMEOUT).await {
        tracing::info!(shard = replica.shard, %error, "the leader has no full checkpoint yet; retrying");
    }
}

/// Handles a failed attempt to lead. The caller retries if this member is still the leader.
async fn cannot_lead(member: &Member, replica: &GroupReplica, state: &mut Supervision, why: &Failure) {
    let shard = replica.shard;
    tracing::info!(shard, %why, "cannot lead the shard yet");
    state.failures += 1;
    if state.failures.is_multiple_of(FAILURES_MAX) {
        // Another member may succeed.
        if member.no_quorum().is_none() {
            tracing::warn!(shard, %why, "this member cannot lead the shard, and transfers leadership");
        }
        member.transfer_leadership(&replica.group).await;
    }

    tokio::time::sleep(Duration::from_millis(50)).await;
}

/// Starts moving the voters towards the placement, one change at a time.
fn move_replicas(
    member: &Arc<Member>,
    replica: &Arc<GroupReplica>,
    status: &Status,
    state: &mut Supervision,
) {
    if state.moving.as_ref().is_some_and(|moving| !moving.is_finished()) {
        return;
    }

    let Some(place) = member.catalog().place(replica.shard).cloned() else {
        return;
    };
    let wanted: BTreeSet<MemberId> = place.replicas.iter().copied().collect();
    if wanted.is_empty() || (is_placed(status, &wanted) && place.voters == place.replicas) {
        return;
    }

    let member = member.clone();
    let replica = replica.clone();
    let status = status.clone();
    state.moving = Some(tokio::spawn(async move {
        if let Err(why) = change_voters(&member, &replica, &wanted, &status).await {
            tracing::info!(shard = replica.shard, %why, "the shard's members cannot be changed yet; retrying");
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }));
}

/// Whether the group has exactly the wanted members.
fn is_placed(status: &Status, wanted: &BTreeSet<MemberId>) -> bool {
    status.has_voters(wanted) && status.learners.is_subset(wanted)
}

async fn change_voters(
    member: &Member,
    replica: &GroupReplica,
    wanted: &BTreeSet<MemberId>,
    status: &Status,
) -> Result<(), Failure> {
    let voters = &status.voters;
    for &id in wanted.difference(voters) {
        match replica.group.add_learner(id, CATCH_UP_TIMEOUT).await {
            // The next round checks the placement again.
            Err(RaftError::Timeout { .. }) => return Ok(()),
            added => added.map_err(Failure::transient)?,
        }
        tracing::info!(shard = replica.shard, member = member.name_of(id), "a new replica has caught up");
    }

    if !would_have_quorum(&replica.group, wanted) {
        return Ok(());
    }

    // A departing leader transfers leadership first; its successor completes the change.
    if !wanted.contains(&member.me()) {
        let next = prepare_successor(member, &replica.group, wanted).await?;
        member.checkpoint_posts(replica).await;
        return replica.group.hand_over(next, TRANSFER_TIMEOUT).await.map_err(Failure::transient);
    }

    if !status.has_voters(wanted) {
        replica.group.set_voters(wanted.clone()).await.map_err(Failure::transient)?;
    }

    // Remove learners that never caught up and are no longer wanted.
    for &id in replica.group.status().learners.difference(wanted) {
        replica.group.remove_learner(id).await.map_err(Failure::transient)?;
    }

    let command = Command::ShardVoters { shard: replica.shard, voters: wanted.iter().copied().collect() };
    member.change(&command).await.map(drop)
}

/// Transfers leadership to the preferred leader once it is reachable and has caught up.
async fn transfer_to_preferred(
    member: &Member,
    replica: &GroupReplica,
    status: &Status,
    state: &mut Supervision,
) {
    let settled = |at: Option<Instant>| at.is_none_or(|at| at.elapsed() >= TENURE_MIN);
    if !settled(state.led.map(|(_, since)| since)) || !settled(state.transferred_at) {
        return;
    }

    let place: Option<ShardPlace> = member.catalog().place(replica.shard).cloned();
    let Some(next) = place.map(|place| place.leader).filter(|next| *next != member.me()) else { return };
    let ready = status.voters.contains(&next) && member.status_of(next) == Some(MemberStatus::Alive);
    if !ready || !member.is_seen(next) || !member.is_ready_to_lead(next, replica.shard) {
        return;
    }

    state.transferred_at = Some(Instant::now());
    // An isolated member accepts no points for the cluster, and a rejoining one is busy.
    if !member.has_rejoined(next).await {
        return;
    }

    member.checkpoint_posts(replica).await;
    if let Err(error) = replica.group.hand_over(next, TRANSFER_TIMEOUT).await {
        tracing::info!(shard = replica.shard, to = member.name_of(next), %error, "leadership stays here for now");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_is_placed_when_nothing_is_left_to_change() {
        let wanted = BTreeSet::from([1, 2, 3]);
        for (voters, is_changing, learners, expected) in [
            (vec![1, 2, 3], false, vec![], true),
            (vec![1, 2], false, vec![3], false),
            (vec![1, 2, 3], false, vec![4], false),
            // An earlier leader was lost between the two steps of the change.
            (vec![1, 2, 3], true, vec![], false),
        ] {
            let voters = voters.into_iter().collect();
            let learners = learners.into_iter().collect();
            let status = Status { voters, is_changing, learners, ..Status::default() };
            assert_eq!(is_placed(&status, &wanted), expected, "{status:?}");
        }
    }
}
