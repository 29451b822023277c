//! A trial beside a Prometheus, and its end.

use super::{HOSTS, Setup};
use crate::moving::kapacitorctl;
use crate::support::until;

const CHAINED: &str = r#"
groups:
  - name: hosts
    interval: 200ms
    rules:
      - {record: 'host:load', expr: load1}
      - {alert: Busy, expr: 'host:load > 1'}
"#;

#[test]
fn a_trial_shows_that_the_store_refuses_writes_and_keeps_evaluating() {
    let setup = Setup::start("trial = true", &[]);
    setup.store.fail_writes(Some(404));
    setup.store.set("load1", &[("db1", 2.0)]);
    setup.store.set("host:load > 1", &[("db1", 2.0)]);
    setup.apply(CHAINED, &[]);

    let is_refused = || setup.site.kapacitor(&["rules", "list"]).contains("remote write");
    let is_firing = || setup.get("/api/v1/alerts")["data"]["alerts"][0]["state"] == "firing";
    until("the refusal", is_refused);
    until("the alert", is_firing);

    let (code, refused) = kapacitorctl(&setup.site, &["trial", "end", "-strict", &setup.store.url()]);
    assert!(code == 1 && refused.contains("says why: host:load\n"), "{refused}");

    setup.store.set("host:load > 1", &[]);
    until("the recovery", || !is_firing());

    setup.store.fail_writes(None);
    until("an accepted request", || !is_refused());
    assert!(!setup.store.has_writes());
}

#[test]
fn a_strict_trial_does_not_end_while_an_alert_of_prometheus_is_pending() {
    let setup = Setup::start("trial = true", &[]);
    setup.apply(&format!("{HOSTS}        for: 1h\n"), &[]);
    setup.store.set("disk_used > 90", &[("db1", 95.0)]);
    setup.store.set_firing("DiskFull", &["db1"]);
    until("the alert", || setup.get("/api/v1/alerts")["data"]["alerts"][0]["state"] == "pending");

    let (code, refused) = kapacitorctl(&setup.site, &["trial", "end", "-strict", &setup.store.url()]);
    assert!(code == 1 && refused.contains("group_interval: DiskFull:host=db1"), "{refused}");
    assert_eq!(setup.get("/kapacitor/v1/trial")["state"], "running");

    let (code, ended) = kapacitorctl(&setup.site, &["trial", "end", &setup.store.url()]);
    assert!(code == 0 && ended.contains("unless Farad sends them: DiskFull:host=db1"), "{ended}");
}

#[test]
fn the_end_of_a_trial_repeats_no_page_of_prometheus() {
    let setup = Setup::start("trial = true", &[]);
    setup.store.set("disk_used > 90", &[("db1", 95.0), ("db2", 95.0)]);
    setup.store.set_firing("DiskFull", &["db1", "db3"]);
    until("the withheld notifications", || {
        setup.get("/kapacitor/v1/trial")["effects"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|effect| effect["kind"] != "write")
            .count()
            >= 2
    });
    assert!(setup.pager.alerts().is_empty() && !setup.store.has_writes());

    let url = setup.store.url();
    let (code, compared) =
        kapacitorctl(&setup.site, &["compare", "-for", "1s", "-every", "100ms", "-tolerance", "1ms", &url]);
    assert!(
        code == 2
            && compared.contains("firing only on Prometheus")
            && compared.contains("firing only on Farad"),
        "{compared}"
    );

    let (code, ended) = kapacitorctl(&setup.site, &["trial", "end", &url]);
    assert!(code == 0 && ended.contains("yourself: DiskFull:host=db3"), "{ended}");
    setup.pager.expect("DiskFull db2", "F");

    setup.store.set("disk_used > 90", &[]);
    setup.pager.expect("DiskFull db1", "R");
}
