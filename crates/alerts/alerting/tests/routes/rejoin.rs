//! Merges in which the log's order differs from what the isolated member knew, or from the order of arrival.

use super::Story;
use catalog::Command;
use model::Level::{Critical, Ok, Warning};
use serde_json::json;

impl Story {
    pub(super) fn merge(&mut self, isolated: &Story, fork: u64) -> &mut Story {
        let reports = isolated.member.catalog.alerting().reports_after(fork);
        self.apply(Command::MergeIsolation { member: 2, fork, reports })
    }
}

#[test]
fn an_alert_is_resolved_although_its_sender_was_isolated_without_the_record_of_it() {
    let [mut isolated, mut cluster] = [(); 2].map(|()| Story::routed(json!({ "repeat_interval": "4h" })));
    isolated.level("a", Critical);
    let fork = cluster.level("a", Critical).member.index;
    cluster.owner.id = 2;
    assert_eq!(cluster.level("b", Critical).until(40).got, ["30 webhook0 +a +b"]);
    isolated.now = cluster.now;
    assert_eq!(isolated.until(50).got, ["50 webhook0 +a"]);
    cluster.until(50).merge(&isolated, fork).level("b", Ok).end_rejoin();
    assert_eq!(cluster.until(300).got[1..], ["110 webhook0 +a -b"]);
}

#[test]
fn an_event_that_is_recorded_after_a_merge_is_repeated_if_it_was_delivered_before() {
    for is_delivered_before in [true, false] {
        let [mut isolated, mut cluster] = [(); 2].map(|()| Story::with("post", json!({ "url": "http://a" })));
        let fork = cluster.member.index;
        isolated.level("a", Warning).until(10);
        cluster.level("a", Warning).until(10).level("a", Critical).merge(&isolated, fork);

        let Story { member, owner, now, .. } = &mut cluster;
        let critical = owner.deliveries(member)[0].id;
        if is_delivered_before {
            owner.planner.doubt_unrecorded(member.catalog.alerting(), &[critical]);
        }

        owner.delivered(member, critical, *now);
        let repeated = cluster.end_rejoin().until(100).got.len() - 1;
        assert_eq!(repeated, usize::from(is_delivered_before));
    }
}
