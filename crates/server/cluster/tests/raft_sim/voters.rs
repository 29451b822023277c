//! Members that come to a group, and come back to it.

use std::assert_matches;
use std::collections::BTreeSet;
use std::time::Duration;
use test_support::LIMIT;

use cluster::MemberId;
use cluster::raft::{Error, Group, Timing};

use super::member::Member;
use super::oracle::Oracle;
use super::story::proposal;
use test_network::Net;

/// Starts three members. The first one bootstraps the group with `voters`, and leads.
async fn start(voters: impl IntoIterator<Item = MemberId>) -> (Net, Vec<Member>) {
    let net = Net::new(1, Duration::ZERO);
    let oracle = Oracle::default();
    let mut members: Vec<Member> = (1..=3).map(|me| Member::new(me, &net, &oracle, 10)).collect();
    for member in &mut members {
        // No leader is to change because the machine is busy.
        let heartbeat = Duration::from_millis(50);
        let election = Duration::from_secs(2)..Duration::from_secs(4);
        member.timing = Timing { heartbeat, election, commit_notice_delay: Duration::ZERO };
        member.start().await;
    }

    let leader = members[0].group().unwrap();
    leader.bootstrap(voters.into_iter().collect()).await.unwrap();

    // The configuration, and the first entry of the leader.
    assert!(leader.wait_applied(1, LIMIT).await, "{:?}", leader.status());
    (net, members)
}

async fn propose(group: &Group, value: u64) -> u64 {
    let taken = tokio::time::timeout(LIMIT, group.propose(proposal(value, 0))).await;
    taken.expect("there is a majority").unwrap().0.index
}

async fn stop(members: Vec<Member>) {
    for mut member in members {
        member.crash().await;
    }
}

/// A change of voters has two steps. Whoever leads after the first one has to make the second.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_next_leader_completes_a_change_of_voters() {
    let (net, mut members) = start([1]).await;
    let [first, second] = [0, 1].map(|at| members[at].group().unwrap().clone());
    let all: BTreeSet<MemberId> = (1..=3).collect();
    for id in 2..=3 {
        first.add_learner(id, LIMIT).await.unwrap();
    }

    // The leader gives up after it has proposed the first step.
    net.cut(1, 2, false);
    net.cut(1, 3, false);
    let changed = tokio::time::timeout(Duration::from_millis(50), first.set_voters(all.clone())).await;
    assert!(changed.is_err(), "{changed:?}");
    net.heal();
    first.hand_over(2, LIMIT).await.unwrap();
    let status = second.status();
    assert!(status.voters == all && !status.has_voters(&all), "{status:?}");

    let completed = async {
        while let Err(error) = second.set_voters(all.clone()).await {
            assert_matches!(error, Error::Retry(_), "{error}");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(LIMIT, completed).await.expect("all members are there");
    assert!(second.status().has_voters(&all), "{:?}", second.status());
    drop(first);
    members[0].crash().await;
    propose(&second, 1).await;
    drop(second);
    stop(members).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_deleted_its_log_gets_it_again() {
    let (_net, mut members) = start(1..=3).await;
    let first = members[0].group().unwrap().clone();
    let last = propose(&first, 1).await;
    assert!(members[2].group().unwrap().wait_applied(last, LIMIT).await);

    members[2].give_up().await;
    members[2].start().await;
    let last = propose(&first, 2).await;
    assert!(members[2].group().unwrap().wait_applied(last, LIMIT).await, "{:?}", first.status());
    // The same leader continues.
    propose(&first, 3).await;
    drop(first);
    stop(members).await;
}
