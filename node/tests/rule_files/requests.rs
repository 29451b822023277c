//! Queries and writes get through, although others fail or hang.

use super::fake_store::{FakeStore, QueryFault, WriteFault};
use super::{HOSTS, Pager, Setup};
use crate::support::{Site, free_port, start_members};

const RECORDING: &str = "
groups:
  - name: load
    interval: 1s
    rules:
      - {record: 'host:load', expr: load}
      - {alert: Busy, expr: 'host:load > 1'}
";

/// The lines of so many groups in a rule file, each with one alerting rule that has the group's name.
fn groups(count: usize, expr: &str) -> String {
    let group =
        |at| format!("  - {{name: G{at}, interval: 1s, rules: [{{alert: G{at}, expr: '{expr}'}}]}}\n");
    (0..count).map(group).collect()
}

#[test]
fn a_refused_series_costs_only_itself() {
    let setup = Setup::start("", &[]);
    let refused = r#"host:load{host="db2"}"#;
    setup.store.set("load", &[("db1", 2.0), ("db2", 2.0), ("db3", 0.0)]);
    setup.apply(RECORDING, &[]);
    setup.pager.expect("Busy db1", "F");
    setup.pager.expect("Busy db2", "F");

    setup.store.set_write_fault(Some(WriteFault::Refusing(refused)));
    setup.store.await_evaluations("load", 2);
    setup.store.expire(refused);
    setup.store.set("load", &[("db1", 0.0), ("db2", 2.0), ("db3", 2.0)]);
    setup.pager.expect("Busy db1", "FR");
    setup.pager.expect("Busy db3", "F");
    setup.await_held_recoveries("Busy");
    assert_eq!(setup.pager.stories()["Busy db2"], "F");
}

#[test]
fn a_write_is_retried_after_503_and_429() {
    let setup = Setup::start("", &[]);
    setup.apply(RECORDING, &[]);

    // Each evaluation writes another time, so only a retry repeats a request.
    for (status, value) in [(503, 0.25), (429, 0.5)] {
        setup.store.set_write_fault(Some(WriteFault::FirstAttempt(status)));
        setup.store.set("load", &[("db1", value)]);
        setup.store.expect_written("host:load{host=db1}", &value.to_string());
    }
}

/// The hanging groups outnumber the default `concurrency`, and the default `timeout` is longer than a test waits.
#[test]
fn hanging_groups_do_not_delay_a_fast_rule() {
    let setup = Setup::start("", &[]);
    let slow = "avg_over_time(errors[30d]) > 2";
    setup.apply(&format!("{HOSTS}{}", groups(40, slow)), &[]);
    setup.store.await_evaluations(slow, 40);

    // Every slow group has two slots meanwhile.
    setup.store.set_query_fault(Some(QueryFault::Hanging(slow)));
    setup.store.await_evaluations("disk_used > 90", 10);

    setup.fire_db1();
    setup.pager.expect("DiskFull db1", "F");
    setup.store.set("disk_used > 90", &[]);
    setup.pager.expect("DiskFull db1", "FR");
}

#[test]
fn a_member_that_cannot_reach_the_store_still_pages() {
    // With so many groups, each member evaluates some.
    const GROUPS: usize = 24;

    let store = FakeStore::start();
    // On a busy machine a member could be isolated, and would notify too.
    let sites = Site::cluster(&store.section(), "alone-after = '10m'\n");
    let configuration = std::fs::read_to_string(sites[0].path("kapacitor.conf")).unwrap();
    let unreachable = format!("http://127.0.0.1:{}", free_port());
    sites[0].save("kapacitor.conf", &configuration.replace(&store.url(), &unreachable));
    let _members = start_members(&sites);

    let pager = Pager::start();
    pager.connect(&sites[1]);
    let file = sites[1].save("many.yml", &format!("groups:\n{}", groups(GROUPS, "broken > 0")));
    sites[1].kapacitor(&["rules", "apply", &file]);

    for (value, story) in [(1.0, "F"), (0.0, "FR")] {
        store.set("broken", &[("db1", value)]);
        for group in 0..GROUPS {
            pager.expect(&format!("G{group} db1"), story);
        }
    }
}

#[test]
fn queries_leave_a_replica_that_has_lost_its_data() {
    let replicas = [FakeStore::start(), FakeStore::start()];
    let site = Site::new();
    let urls = replicas.each_ref().map(FakeStore::url);
    site.configure(&format!("[[influxdb]]\nenabled = false\n[[prometheus]]\nurl = {urls:?}\n"));
    let _server = site.start();
    let pager = Pager::start();
    pager.connect(&site);
    site.kapacitor(&["rules", "apply", &site.save("node.yml", HOSTS)]);

    for replica in &replicas {
        replica.set("disk_used", &[("db1", 95.0)]);
    }
    pager.expect("DiskFull db1", "F");

    // The first replica keeps responding, with empty results.
    replicas[0].wipe();
    replicas[1].set("disk_used", &[("db1", 95.0), ("db2", 95.0)]);
    pager.expect("DiskFull db2", "F");
    assert_eq!(pager.stories()["DiskFull db1"], "F");
}
