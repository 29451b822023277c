//! Merges in which the log's order differs from what the isolated member knew, or from the order of arrival, and the
//! evidence on which a partial view pages.

use super::{SECOND, Story};
use crate::common::owner::Owner;
use alerting::planner::Attempt;
use alerting::view::PartialView;
use catalog::Command;
use model::Level::{Critical, Ok, Warning};
use serde_json::json;

impl Story {
    pub(super) fn merge(&mut self, isolated: &Story, fork: u64) -> &mut Story {
        let reports = isolated.member.catalog.alerting().reports_after(fork);
        self.apply(Command::MergeIsolation { member: 2, fork, reports, now: self.now })
    }

    fn with_partial_view() -> Story {
        let mut story = Story::routed(json!({}));
        story.apply(Command::Isolate { member: "m".into(), now: 0, limits: Default::default() });
        story.member.catalog.alerting_mut().local.partial_view = Some(PartialView::default());
        story
    }

    fn observe(&mut self, task: &str) -> &mut Story {
        self.publish_by(task).age_observations()
    }

    /// Reports the alert `a` without reloading the catalog, which would lose the view and its observations.
    fn publish_by(&mut self, task: &str) -> &mut Story {
        let command = self.publication("a", Critical, |event| {
            event.task = task.into();
            event.previous_level = Ok;
        });
        self.member.apply(&command).unwrap();
        self.follow_changes()
    }

    fn age_observations(&mut self) -> &mut Story {
        self.member.catalog.alerting_mut().age_observations(self.now, true);
        self.follow_changes()
    }

    fn follow_changes(&mut self) -> &mut Story {
        self.member.inputs.append(self.member.catalog.take_plan_inputs());
        self.owner.plan(&mut self.member, self.now);
        self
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

/// After a power failure, a member can be isolated with a copy that lacks its own last deliveries.
#[test]
fn a_correction_gets_another_key_although_the_isolated_member_sent_its_event_before() {
    let [mut isolated, mut cluster] = [(); 2].map(|()| Story::with("post", json!({})));
    let fork = cluster.member.index;
    cluster.owner.id = 2;
    assert_eq!(cluster.level("a", Warning).until(10).level("a", Ok).until(20).got, ["10 h +a", "20 h -a"]);

    isolated.level("a", Critical).now = cluster.now;
    assert_eq!(isolated.until(30).got, ["30 h +a"]);

    cluster.until(30).merge(&isolated, fork).end_rejoin();
    cluster.owner.plan(&mut cluster.member, cluster.now);
    let correction = cluster.owner.deliveries(&cluster.member).remove(0);
    assert_eq!(correction.event.state.level, Ok);
    assert_ne!(correction.variant, 0);
}

#[test]
fn a_group_gets_one_correction_after_the_backfill_but_a_new_alert_does_not_wait() {
    for (new_alert, expected) in [(None, "170 webhook0 +a +b"), (Some("c"), "130 webhook0 +a +c")] {
        let [mut isolated, mut cluster] = [(); 2].map(|()| Story::routed(json!({})));
        let fork = cluster.member.index;
        cluster.level("a", Critical).until(70);
        isolated.until(40).level("b", Critical).until(70);

        // Only the backfill brings `b` to the cluster.
        cluster.merge(&isolated, fork).got.clear();
        cluster.until(100);
        if let Some(host) = new_alert {
            cluster.level(host, Critical);
        }

        cluster.until(150).level("b", Critical).end_rejoin().until(200);
        assert_eq!(cluster.got[0], expected);
    }
}

/// The event may have arrived before that of the isolated member, and a receiver would drop a retry under its key.
#[test]
fn an_event_that_a_merge_contradicts_is_corrected_although_its_sender_is_replaced() {
    for (level, expected) in [(Critical, 2), (Warning, 1)] {
        let [mut isolated, mut cluster] = [(); 2].map(|()| Story::with("post", json!({ "url": "http://a" })));
        let fork = cluster.member.index;
        isolated.level("a", Warning).until(10);
        cluster.level("a", Warning).until(10).level("a", level).merge(&isolated, fork);

        cluster.got.clear();
        cluster.owner = Owner::new(3);
        assert_eq!(cluster.end_rejoin().until(100).got.len(), expected, "{level}");
    }
}

#[test]
fn a_partial_view_flushes_a_group_only_with_a_report_from_the_flush_or_later() {
    let mut story = Story::with_partial_view();
    story.observe("first").until(20).observe("first");
    assert_eq!(story.until(40).got, [""; 0]);
    assert_eq!(story.observe("first").until(50).got, ["50 webhook0 +a"]);
}

#[test]
fn a_partial_view_needs_another_report_after_an_interruption() {
    let mut story = Story::with_partial_view();
    story.observe("first").until(20).observe("first");
    story.member.catalog.alerting_mut().interrupt_observations(story.now);
    assert_eq!(story.until(80).got, [""; 0]);
    assert_eq!(story.observe("first").until(90).got, ["90 webhook0 +a"]);
}

#[test]
fn a_source_that_reports_rarely_pages_two_minutes_after_an_interruption() {
    let mut story = Story::with_partial_view();
    story.observe("first").until(20);
    story.member.catalog.alerting_mut().interrupt_observations(story.now);

    assert_eq!(story.until(120).age_observations().until(130).got, [""; 0]);
    assert_eq!(story.age_observations().until(140).got, ["140 webhook0 +a"]);
}

#[test]
fn a_full_view_reminds_after_an_interruption_once_the_source_reports_or_two_minutes_have_passed() {
    let cases = [(false, true, "110"), (false, false, "160"), (true, true, "110"), (true, false, "160")];
    for (restarts, reports, reminded_at) in cases {
        let mut story = Story::routed(json!({"group_interval": "10s", "repeat_interval": "30s"}));
        story.apply(Command::Isolate { member: "m".into(), now: 0, limits: Default::default() });
        assert_eq!(story.publish_by("first").until(40).got, ["30 webhook0 +a"]);

        if restarts {
            story.member.restart();
        }
        story.member.catalog.alerting_mut().interrupt_observations(story.now);
        story.follow_changes().until(100);
        if reports {
            story.publish_by("first");
        }
        assert_eq!(story.until(170).got[1], format!("{reminded_at} webhook0 +a"));
    }
}

#[test]
fn a_point_from_before_the_isolation_pages_but_does_not_show_that_its_source_reports_here() {
    let mut story = Story::routed(json!({"group_interval": "10s", "repeat_interval": "30s"}));
    story.apply(Command::Isolate { member: "m".into(), now: 0, limits: Default::default() });
    story.member.catalog.alerting_mut().local.first_isolated_entries = vec![story.member.index + 2];
    story.publish_by("first").until(20);

    story.member.catalog.alerting_mut().age_observations(story.now, false);
    assert_eq!(story.until(300).got, ["30 webhook0 +a"]);
    assert_eq!(story.publish_by("first").until(310).got[1..], ["310 webhook0 +a"]);
}

#[test]
fn a_full_view_retries_after_a_timeout_without_the_alerts_whose_points_it_lacks() {
    let mut story = Story::routed(json!({}));
    story.level("a", Critical).until(40);
    story.apply(Command::Isolate { member: "m".into(), now: story.now, limits: Default::default() });
    story.level("b", Critical).now = 90 * SECOND;

    story.owner.plan(&mut story.member, story.now);
    let attempt = story.owner.deliveries(&story.member).pop().unwrap();
    let timeout =
        Attempt::Failed { attempts: 1, next_at: story.now, error: String::new(), may_have_arrived: true };
    story.owner.planner.attempted(attempt.id, timeout, story.now);
    assert_eq!(story.level("c", Critical).until(200).got, ["30 webhook0 +a", "100 webhook0 +b +c"]);
}

#[test]
fn a_report_does_not_confirm_the_alert_of_another_task_with_the_same_id() {
    let mut story = Story::with_partial_view();
    story.observe("first").observe("second").until(30).observe("second");
    assert_eq!(story.until(40).got, ["40 webhook0 +a"]);
}

#[test]
fn the_majority_closes_a_group_later_while_a_member_may_be_isolated() {
    for (may_have_isolated_peer, closed) in [(false, "90 webhook0 -a"), (true, "140 webhook0 -a")] {
        let mut story = Story::routed(json!({}));
        story.level("a", Critical).until(80).level("a", Ok);
        story.member.catalog.alerting_mut().local.may_have_isolated_peer = may_have_isolated_peer;
        assert_eq!(story.until(200).got, ["30 webhook0 +a", closed]);
    }
}

#[test]
fn the_later_closing_of_a_group_does_not_delay_its_next_alert() {
    let mut story = Story::routed(json!({}));
    story.level("a", Critical).until(80).level("a", Ok);
    story.member.catalog.alerting_mut().local.may_have_isolated_peer = true;
    story.until(100);

    let command = story.publication("b", Critical, |_| ());
    story.member.apply(&command).unwrap();
    story.member.inputs.append(story.member.catalog.take_plan_inputs());
    assert_eq!(story.until(130).got, ["30 webhook0 +a", "120 webhook0 -a +b"], "the next flush is at 150");
}

#[test]
fn a_new_owner_resolves_an_unrecorded_alert_that_the_merged_member_never_saw() {
    let [mut isolated, mut cluster] = [(); 2].map(|()| Story::routed(json!({ "repeat_interval": "4h" })));
    let fork = cluster.member.index;
    assert_eq!(isolated.level("a", Critical).until(40).got, ["30 webhook0 +a"]);

    cluster.level("b", Critical).now = 40 * SECOND;
    cluster.owner.plan(&mut cluster.member, cluster.now);
    assert_eq!(cluster.owner.deliveries(&cluster.member).len(), 1);

    cluster.owner = Owner::new(3);
    cluster.level("b", Ok).merge(&isolated, fork).level("a", Critical).until(50).end_rejoin();
    assert_eq!(cluster.until(300).got, ["90 webhook0 +a -b"]);
}

#[test]
fn a_report_from_before_the_isolation_repeats_nothing_after_the_merge() {
    let [mut isolated, mut cluster] = [(); 2].map(|()| Story::routed(json!({ "repeat_interval": "4h" })));
    isolated.level("a", Critical).now = 30 * SECOND;
    let fork = cluster.level("a", Critical).member.index;

    let mut cut_off = Owner::new(2);
    cut_off.plan(&mut isolated.member, isolated.now);
    let id = cut_off.deliveries(&isolated.member).remove(0).id;
    cut_off.delivered(&mut isolated.member, id, isolated.now);
    let results = cut_off.planner.results().to_vec();
    let report =
        |now| Command::RecordPlans { member: 2, results: results.clone(), now, limits: Default::default() };

    isolated.owner = Owner::new(2);
    isolated.apply(report(isolated.now));
    assert_eq!(isolated.level("b", Critical).until(100).got, ["90 webhook0 +a +b"]);

    cluster.now = isolated.now;
    cluster.merge(&isolated, fork).apply(report(isolated.now)).level("b", Critical).end_rejoin();
    assert_eq!(cluster.until(300).got, [""; 0]);
}
