//! Edits of a rule whose alert is firing while the store has trouble.

use super::fake_store::QueryFault;
use super::{HOSTS, Setup};
use crate::support::until;

const EXPR: &str = "disk_used > 90";

/// [`HOSTS`] with its rule in another group. The old group remains, because one that is deleted within a second of its
/// creation gets a grace period of minutes.
fn moved() -> String {
    let emptied = "  - {name: hosts, interval: 200ms, rules: [{alert: Other, expr: other}]}\n";
    HOSTS.replace("name: hosts", "name: disks") + emptied
}

fn fire() -> Setup {
    let setup = Setup::start("", &[]);
    setup.store.set("disk_used", &[("db1", 95.0)]);
    setup.pager.expect("DiskFull db1", "F");
    setup
}

/// Applies an edit while a wipe holds the recovery. `expr` is the expression after it. The old alert must
/// outlast its usual grace period many times.
fn edit_after_a_wipe(file: &str, expr: &str) -> Setup {
    let setup = fire();
    setup.store.wipe();
    until("the hold", || setup.site.kapacitor(&["why", "DiskFull"]).contains("is held"));

    setup.apply(file, &[]);
    setup.store.await_evaluations(expr, 25);
    assert_eq!(setup.pager.stories()["DiskFull db1"], "F");

    setup.store.resume_scrapes();
    setup.store.await_evaluations(expr, 15);
    setup
}

/// The severity and the status of each notification.
fn notifications(setup: &Setup) -> Vec<String> {
    let describe = |alert: serde_json::Value| format!("{} {}", alert["labels"]["severity"], alert["status"]);
    setup.pager.alerts().into_iter().map(|alert| describe(alert).replace('"', "")).collect()
}

fn expect_replacement(setup: &Setup) {
    setup.pager.expect("DiskFull db1", "FFR");
    assert_eq!(notifications(setup), ["warning firing", "critical firing", "warning resolved"]);
}

#[test]
fn moving_a_rule_does_not_end_a_hold() {
    let setup = edit_after_a_wipe(&moved(), EXPR);
    setup.store.set("disk_used", &[("db1", 0.0)]);
    setup.pager.expect("DiskFull db1", "FR");
}

#[test]
fn editing_an_expression_does_not_end_a_hold() {
    let setup = edit_after_a_wipe(&HOSTS.replace("> 90", "> 91"), "disk_used > 91");
    setup.store.set("disk_used", &[("db1", 0.0)]);
    setup.pager.expect("DiskFull db1", "FR");
}

#[test]
fn editing_a_label_does_not_end_a_hold() {
    expect_replacement(&edit_after_a_wipe(&HOSTS.replace("warning", "critical"), EXPR));
}

#[test]
fn a_series_that_returns_after_a_wipe_does_not_end_the_hold_of_another() {
    let setup = fire();
    setup.store.wipe();
    until("the hold", || setup.site.kapacitor(&["why", "DiskFull"]).contains("is held"));
    setup.apply(&moved(), &[]);

    setup.store.set("disk_used", &[("db2", 95.0)]);
    setup.store.resume_scrapes();
    setup.pager.expect("DiskFull db2", "F");
    setup.store.await_evaluations(EXPR, 25);
    assert_eq!(setup.pager.stories()["DiskFull db1"], "F");
}

#[test]
fn an_alert_whose_label_is_edited_lasts_throughout_the_new_pending_period() {
    let setup = fire();
    setup.apply(&HOSTS.replace("warning}", "critical}\n        for: 4s"), &[]);
    expect_replacement(&setup);
}

#[test]
fn a_removed_rule_resolves_although_the_queries_of_one_with_its_name_in_another_group_fail() {
    let setup = fire();
    let other = "  - {name: other, interval: 200ms, rules: [{alert: DiskFull, expr: slow, labels: {severity: page}}]}\n";
    setup.store.set_query_fault(Some(QueryFault::ErrorOf("slow", 503)));
    setup.apply(&format!("{}{other}", HOSTS.replace("DiskFull", "Other")), &[]);
    setup.pager.expect("DiskFull db1", "FR");
}

#[test]
fn a_removed_rule_resolves_although_the_queries_of_one_with_its_name_in_its_group_fail() {
    let setup = Setup::start("", &[]);
    let failing = "      - {alert: DiskFull, expr: slow, labels: {severity: page}}\n";
    setup.store.set_query_fault(Some(QueryFault::ErrorOf("slow", 503)));
    setup.apply(&format!("{HOSTS}{failing}"), &[]);
    setup.store.await_evaluations("slow", 2);
    setup.store.set("disk_used", &[("db1", 95.0)]);
    setup.pager.expect("DiskFull db1", "F");

    setup.apply(&format!("{}{failing}", HOSTS.replace("DiskFull", "Other")), &[]);
    setup.pager.expect("DiskFull db1", "FR");
}

#[test]
fn an_alert_whose_label_is_edited_during_an_outage_lasts_until_it_is_replaced() {
    let setup = fire();
    setup.store.fail_queries(Some(503));
    setup.apply(&HOSTS.replace("warning", "critical"), &[]);
    setup.store.await_evaluations(EXPR, 25);
    assert_eq!(notifications(&setup), ["warning firing"]);

    setup.store.fail_queries(None);
    expect_replacement(&setup);
}

#[test]
fn a_moved_rule_with_a_higher_threshold_resolves_in_a_healthy_store() {
    let setup = fire();
    setup.apply(&moved().replace("> 90", "> 99"), &[]);
    setup.pager.expect("DiskFull db1", "FR");
}
