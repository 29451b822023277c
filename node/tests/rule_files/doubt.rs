//! Doubt about a result holds a recovery, and never a page.

use super::fake_store::{QueryFault, WriteFault};
use super::{HOSTS, Setup};
use serde_json::json;

/// Continues the group of [`HOSTS`].
const RECORDING: &str = "      - {record: 'host:load', expr: load}\n";

/// Starts with a recording rule, and with alerts of `db1` that read it in its own group and in another.
fn fire_readers() -> Setup {
    let setup = Setup::start("", &[]);
    let near = "      - {alert: Near, expr: 'host:load > 0'}\n";
    let far = "  - {name: reader, interval: 200ms, rules: [{alert: Far, expr: 'host:load > 1'}]}\n";
    setup.store.set("load", &[("db1", 2.0)]);
    setup.apply(&format!("{HOSTS}{RECORDING}{near}{far}"), &[]);
    expect_readers(&setup, "db1", "F");
    setup
}

fn expect_readers(setup: &Setup, host: &str, story: &str) {
    for rule in ["Near", "Far"] {
        setup.pager.expect(&format!("{rule} {host}"), story);
    }
}

/// Lets the recorded series expire, which must not resolve the alerts of `db1`.
fn expire_input(setup: &Setup) {
    setup.store.await_evaluations("load", 3);
    setup.store.expire("host:load");
    for rule in ["Near", "Far"] {
        setup.await_held_recoveries(rule);
    }

    setup.store.await_evaluations("load", 5);
    expect_readers(setup, "db1", "F");
}

#[test]
fn a_failed_recording_rule_resolves_no_alert_that_reads_it() {
    let setup = fire_readers();

    // These series have equal labels once they have the name of the rule.
    let old = [("__name__", "old_load"), ("host", "db1")];
    let new = [("__name__", "new_load"), ("host", "db1")];
    setup.store.set_labeled("load", &[(&old, 2.0), (&new, 3.0)]);
    expire_input(&setup);

    setup.store.set("load", &[("db1", 0.0)]);
    expect_readers(&setup, "db1", "FR");
}

#[test]
fn an_unwritten_input_holds_recoveries_but_no_page() {
    let setup = fire_readers();
    setup.store.fail_writes(Some(500));
    expire_input(&setup);

    // Another program records the series of this host.
    let readers = ["host:load > 0", "host:load > 1"];
    for expr in readers {
        setup.store.set_history(expr, &[("db1", 2.0)]);
        setup.store.set(expr, &[("db2", 2.0)]);
    }
    expect_readers(&setup, "db2", "F");
    setup.store.await_evaluations("load", 3);
    expect_readers(&setup, "db1", "F");

    setup.store.fail_writes(None);
    expect_readers(&setup, "db1", "FR");
}

/// The readers would find a stale marker in a store that has all its data, and resolve.
#[test]
fn an_empty_replica_ends_no_recorded_series() {
    let setup = fire_readers();
    setup.store.set_query_fault(Some(QueryFault::EmptyReplica { one_in: 2 }));
    setup.store.await_evaluations("load", 20);
    setup.store.set_query_fault(None);

    setup.store.set("load", &[("db1", 0.0)]);
    expect_readers(&setup, "db1", "FR");
}

#[test]
fn a_series_that_cannot_be_written_is_not_reported_as_absent() {
    let setup = Setup::start("", &[]);
    let reader = "  - {name: reader, interval: 200ms, rules: [{alert: Gone, expr: 'absent(host:load)'}]}\n";
    setup.store.set("load", &[("db1", 2.0)]);
    setup.store.set("absent(host:load)", &[]);
    setup.store.fail_writes(Some(500));
    setup.apply(&format!("{HOSTS}{RECORDING}{reader}"), &[]);
    setup.store.await_evaluations("load", 3);

    setup.store.set("absent(host:load)", &[("db1", 1.0)]);
    setup.store.await_evaluations("absent(host:load)", 5);
    assert_eq!(setup.get("/api/v1/alerts")["data"]["alerts"], json!([]));

    setup.store.fail_writes(None);
    setup.pager.expect("Gone db1", "F");
}

#[test]
fn a_series_that_ends_in_a_healthy_store_is_reported_as_absent() {
    let setup = Setup::start("", &[]);
    setup.store.set_history("heartbeat", &[("db1", 1.0)]);
    setup.apply(&format!("{HOSTS}      - {{alert: Gone, expr: 'absent(heartbeat)'}}\n"), &[]);
    setup.store.await_evaluations("absent(heartbeat)", 2);

    setup.store.set("heartbeat", &[]);
    setup.pager.expect("Gone ", "F");
    setup.store.set("heartbeat", &[("db1", 1.0)]);
    setup.pager.expect("Gone ", "FR");
}

#[test]
fn doubt_passes_through_a_chain_of_recording_rules() {
    let setup = Setup::start("", &[]);
    let second =
        "  - {name: second, interval: 200ms, rules: [{record: 'host:busy', expr: 'host:load > 1'}]}\n";
    let reader = "  - {name: reader, interval: 200ms, rules: [{alert: Far, expr: 'host:busy > 0'}]}\n";
    setup.store.set("load", &[("db1", 2.0)]);
    setup.apply(&format!("{HOSTS}{RECORDING}{second}{reader}"), &[]);
    setup.pager.expect("Far db1", "F");

    setup.store.set_write_fault(Some(WriteFault::Refusing("host:load")));
    setup.store.await_evaluations("load", 3);
    setup.store.expire("host:load");
    setup.store.await_evaluations("host:load > 1", 3);
    setup.store.expire("host:busy");
    setup.await_held_recoveries("Far");

    setup.store.set_write_fault(None);
    setup.store.await_evaluations("host:busy > 0", 10);
    assert_eq!(setup.pager.stories()["Far db1"], "F");

    setup.store.set("load", &[("db1", 0.0)]);
    setup.pager.expect("Far db1", "FR");
}

#[test]
fn samples_that_arrive_minutes_late_do_not_hold_a_recovery() {
    let setup = Setup::start("", &[]);
    setup.store.set_history("disk_used > 90", &[("db1", 95.5)]);
    setup.pager.expect("DiskFull db1", "F");

    setup.store.set_late("disk_used > 90", 120_000, &[]);
    setup.pager.expect("DiskFull db1", "FR");
}

/// Missing data can make this expression true, so a new alert needs the store's confirmation.
#[test]
fn an_alert_whose_value_is_a_label_pages_for_each_value() {
    let setup = Setup::start("", &[]);
    let expr = "sum(up) < 3";
    let rule = format!("      - {{alert: Few, expr: '{expr}', labels: {{host: '{{{{ $value }}}}'}}}}\n");
    setup.store.set_history(expr, &[("all", 2.0)]);
    setup.apply(&format!("{HOSTS}{rule}"), &[]);
    setup.pager.expect("Few 2", "F");

    setup.store.set(expr, &[("all", 1.0)]);
    setup.pager.expect("Few 1", "F");
    setup.pager.expect("Few 2", "FR");
}
