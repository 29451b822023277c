//! Keeps one replica of a shard what it should be: leads and stops leading as its group elects,
//! and, while leading, brings the group's members to what the catalog says.

use super::Member;
use super::replica::GroupReplica;
use crate::supervisor;
use crate::wanted::Wanted;
use crate::wire;
use crate::wire::Order;
use catalog::{Command, MemberStatus, ShardPlace};
use cluster::raft::{Error as RaftError, Role, Status};
use cluster::{Carrier, MemberId, Topic, carrier};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Longest wait before a replica is looked after, when nothing else says so.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Longest wait for a new replica to catch up. It goes on copying after that, but the placement may have changed.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);

const HAND_OVER_TIMEOUT: Duration = Duration::from_secs(3);

/// Shortest time that a member leads before it hands over to the preferred leader. It keeps leadership from
/// wandering while members come back.
const SETTLED_MIN: Duration = Duration::from_secs(3);

/// Time between two requests for a whole checkpoint: it takes the leader a while to make one.
const WHOLE_CHECKPOINT_INTERVAL: Duration = Duration::from_secs(30);

/// Longest wait for the leader to promise one.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// Longest wait of points for a leader that does not reach the control group, although the others may.
const CATALOG_TIMEOUT: Duration = Duration::from_secs(10);

/// So often a member tries to lead before it lets another one try.
const FAILURES_MAX: u32 = 20;

/// The part of a replica's life that only its supervisor knows.
#[derive(Default)]
struct Life {
    /// The term that the member leads in, and since when.
    led: Option<(u64, Instant)>,
    /// A change of the group's members is under way.
    moving: Option<tokio::task::JoinHandle<()>>,
    handed_over: Option<Instant>,
    /// When the leader was last asked for a whole checkpoint.
    asked: Option<Instant>,
    /// The tasks that the shard runs, since all of it is in its log.
    runs: Option<Arc<Wanted>>,
    /// Times in a row that the shard could not be brought to where its group is.
    failures: u32,
}

/// Looks after a replica until the member stops or gives it up.
pub async fn follow(member: Arc<Member>, replica: Arc<GroupReplica>) {
    let mut group = replica.group.changes();
    let mut catalog = member.host.runs.routed.subscribe();
    let mut saved = replica.saved.changed.subscribe();
    let mut current = member.current.subscribe();
    let mut isolated = member.isolated.subscribe();
    let mut life = Life::default();
    while member.keeps(&replica) {
        look_after(&member, &replica, &mut life).await;
        tokio::select! {
            Some(_) = group.next() => {}
            _ = catalog.changed() => {}
            _ = current.changed() => {}
            _ = isolated.changed() => {}
            _ = saved.changed() => shorten(&replica).await,
            () = tokio::time::sleep(POLL_INTERVAL) => {}
        }
    }
    replica.intake.close();
    replica.feed.unlead();
}

/// Lets the group's log go up to the checkpoint.
async fn shorten(replica: &GroupReplica) {
    if let Err(error) = replica.group.snapshot_saved().await {
        tracing::warn!(shard = replica.shard, %error, "cannot compact the log of a shard");
    }
}

async fn look_after(member: &Arc<Member>, replica: &Arc<GroupReplica>, life: &mut Life) {
    let status = replica.group.status();
    if *member.isolated.borrow() {
        // The shard goes on elsewhere in this member.
        replica.intake.close();
        replica.feed.unlead();
        life.led = None;
        return;
    }
    if status.role != Role::Leader {
        replica.intake.close();
        replica.feed.unlead();
        life.led = None;
        found(member, replica, &status).await;
        ask_for_checkpoint(member, replica, &status, life).await;
        return;
    }
    if member.options.is_witness() {
        // The others have to belong to the group before they can lead it.
        move_replicas(member, replica, &status, life);
        return member.rest(&replica.group).await;
    }
    let leads = life.led.is_some_and(|(term, _)| term == status.term) && replica.intake.is_open();
    if !leads {
        replica.intake.close();
        life.led = None;
        life.runs = None;
        if status.confirmed_leader().is_none() {
            // It lost its majority, and leads in name only.
            return;
        }
        member.collect_crashes(replica).await;
        match supervisor::lead(&member.host, &replica.replica, None).await {
            Ok(term) => life.led = Some((term, Instant::now())),
            Err(why) => return cannot_lead(member, replica, life, &why).await,
        }
        life.failures = 0;
    }
    // After a restart the catalog may be older than the shard. Tasks that it lacks would end, and lose their state. Points
    // wait until the tasks run.
    let is_current = *member.current.borrow();
    if life.runs.is_none() && !(is_current && member.catch_up().await) {
        let is_late = life.led.is_some_and(|(_, since)| since.elapsed() >= CATALOG_TIMEOUT);
        if is_late && !replica.intake.takes_points() {
            let shard = replica.shard;
            tracing::warn!(
                shard,
                "this member leads the shard and cannot ask which tasks should run: it accepts points for those that were running"
            );
            replica.intake.admit_points();
        }
        return;
    }
    supervisor::reconcile(&member.host, &replica.replica, &mut life.runs).await;
    move_replicas(member, replica, &status, life);
    hand_over(member, replica, &status, life).await;
}

/// Founds the group of a shard that never had one. Only the first of its founders does.
async fn found(member: &Member, replica: &GroupReplica, status: &Status) {
    if !status.voters.is_empty() || status.term > 0 {
        return;
    }
    let place = member.replicated().catalog.read_recursive().place(replica.shard).cloned();
    let Some(place) = place.filter(|place| place.voters.is_empty()) else { return };
    if place.founders.first() != Some(&member.me()) {
        return;
    }
    let founders: BTreeSet<MemberId> = place.founders.iter().copied().collect();
    // What was said before may not have been seen yet.
    if let Err(error) = replica.group.found(founders).await
        && !matches!(error, RaftError::Founded(_))
    {
        tracing::warn!(shard = replica.shard, %error, "cannot bootstrap the shard's group");
    }
}

/// Asks the leader for a whole checkpoint when this replica missed one: it cannot take those that
/// build on the missed one, and must keep its log for as long.
async fn ask_for_checkpoint(member: &Member, replica: &GroupReplica, status: &Status, life: &mut Life) {
    let Some(leader) = status.leader.filter(|_| replica.saved.has_missed_one()) else { return };
    if life.asked.is_some_and(|asked| asked.elapsed() < WHOLE_CHECKPOINT_INTERVAL) {
        return;
    }
    life.asked = Some(Instant::now());
    let topic = Topic { kind: carrier::kind::ORDER, group: replica.group.number() };
    let order = wire::encode(&Order::SaveWhole);
    if let Err(error) = member.carrier().call(leader, topic, order, ANSWER_TIMEOUT).await {
        tracing::info!(shard = replica.shard, %error, "the leader has no full checkpoint yet; retrying");
    }
}

/// It is not the leader any more, or it is tried again at once.
async fn cannot_lead(member: &Member, replica: &GroupReplica, life: &mut Life, why: &str) {
    let shard = replica.shard;
    tracing::info!(shard, why, "cannot lead the shard yet");
    life.failures += 1;
    if life.failures.is_multiple_of(FAILURES_MAX) {
        // Another member may be able to.
        if member.no_quorum().is_none() {
            tracing::warn!(shard, why, "this member cannot lead the shard, and transfers leadership");
        }
        member.transfer_leadership(&replica.group).await;
    }
    tokio::time::sleep(Duration::from_millis(50)).await;
}

/// Begins to bring the group's voters to what is wanted, one change at a time.
fn move_replicas(member: &Arc<Member>, replica: &Arc<GroupReplica>, status: &Status, life: &mut Life) {
    if life.moving.as_ref().is_some_and(|moving| !moving.is_finished()) {
        return;
    }
    let Some(place) = member.replicated().catalog.read_recursive().place(replica.shard).cloned() else {
        return;
    };
    let wanted: BTreeSet<MemberId> = place.replicas.iter().copied().collect();
    if wanted.is_empty() || is_placed(status, &wanted) && place.voters == place.replicas {
        return;
    }
    let (member, replica, status) = (member.clone(), replica.clone(), status.clone());
    life.moving = Some(tokio::spawn(async move {
        if let Err(why) = change_voters(&member, &replica, &wanted, &status).await {
            tracing::info!(shard = replica.shard, why, "the shard's members cannot be changed yet; retrying");
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }));
}

/// The group has the members that are wanted, and no others.
fn is_placed(status: &Status, wanted: &BTreeSet<MemberId>) -> bool {
    status.has_voters(wanted) && status.learners.is_subset(wanted)
}

async fn change_voters(
    member: &Member,
    replica: &GroupReplica,
    wanted: &BTreeSet<MemberId>,
    status: &Status,
) -> Result<(), String> {
    let voters = &status.voters;
    for &id in wanted.difference(voters) {
        match replica.group.add_learner(id, CATCH_UP_TIMEOUT).await {
            // It is looked at again what is wanted.
            Err(RaftError::Timeout { .. }) => return Ok(()),
            added => added.map_err(|error| error.to_string())?,
        }
        tracing::info!(shard = replica.shard, member = member.name_of(id), "a new replica has caught up");
    }
    // Who is to go hands over first, and lets the next leader do the rest.
    if !wanted.contains(&member.me()) {
        let stay = || wanted.intersection(voters);
        let next =
            stay().find(|id| member.is_seen(**id)).or_else(|| stay().next()).or_else(|| wanted.first());
        let Some(&next) = next else { return Ok(()) };
        if !voters.contains(&next) {
            let both = wanted.union(voters).copied().collect();
            replica.group.set_voters(both).await.map_err(|error| error.to_string())?;
        }
        return replica.group.hand_over(next, HAND_OVER_TIMEOUT).await.map_err(|error| error.to_string());
    }
    if !status.has_voters(wanted) {
        replica.group.set_voters(wanted.clone()).await.map_err(|error| error.to_string())?;
    }
    // Those that never caught up, and are not to come any more.
    for &id in replica.group.status().learners.difference(wanted) {
        replica.group.remove_learner(id).await.map_err(|error| error.to_string())?;
    }
    let command = Command::ShardVoters { shard: replica.shard, voters: wanted.iter().copied().collect() };
    member.change(&command).await.map(|_| ()).map_err(|error| format!("{error:?}"))
}

/// Hands leadership to whoever is preferred, when that member is there and has caught up.
async fn hand_over(member: &Member, replica: &GroupReplica, status: &Status, life: &mut Life) {
    let settled = |at: Option<Instant>| at.is_none_or(|at| at.elapsed() >= SETTLED_MIN);
    if !settled(life.led.map(|(_, since)| since)) || !settled(life.handed_over) {
        return;
    }
    let place: Option<ShardPlace> =
        member.replicated().catalog.read_recursive().place(replica.shard).cloned();
    let Some(next) = place.map(|place| place.leader).filter(|next| *next != member.me()) else { return };
    let ready = status.voters.contains(&next) && member.status_of(next) == Some(MemberStatus::Alive);
    if !ready || !member.is_seen(next) {
        return;
    }
    life.handed_over = Some(Instant::now());
    // An isolated member takes no points for the cluster, and a rejoining one has enough to do.
    if !member.has_rejoined(next).await {
        return;
    }
    if let Err(error) = replica.group.hand_over(next, HAND_OVER_TIMEOUT).await {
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
            let (voters, learners) = (voters.into_iter().collect(), learners.into_iter().collect());
            let status = Status { voters, is_changing, learners, ..Status::default() };
            assert_eq!(is_placed(&status, &wanted), expected, "{status:?}");
        }
    }
}
