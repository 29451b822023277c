//! The clock of the server or of a proxy is wrong, while the store's clock is right.

use super::fake_store::{FakeStore, QueryFault};
use super::{HOSTS, Pager, Setup};
use crate::support::Site;
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::process::Command;

const EXPR: &str = "disk_used > 90";

/// The file from which the preloaded library reads the offset of the server's clock.
struct Clock(File);

impl Clock {
    fn shift(&self, seconds: i64) {
        self.0.write_all_at(&(seconds * 1_000_000_000).to_ne_bytes(), 0).unwrap();
    }
}

fn start(seconds: i64) -> (Setup, Clock) {
    start_with(FakeStore::start(), seconds)
}

/// The server's clock is so many seconds ahead at first.
fn start_with(store: FakeStore, seconds: i64) -> (Setup, Clock) {
    let site = Site::new();
    site.configure(&store.section());

    let source = site.save("offset.c", include_str!("../../../cluster-tests/src/clock/offset.c"));
    let library = format!("{source}.so");
    assert!(
        Command::new("cc").args(["-shared", "-fPIC", "-o", &library, &source]).status().unwrap().success()
    );
    let offset = site.save("offset", &"\0".repeat(size_of::<i64>()));
    let clock = Clock(File::options().write(true).open(&offset).unwrap());
    clock.shift(seconds);
    let environment = [("LD_PRELOAD", &*library), ("FARAD_CLOCK_FILE", &*offset)];

    let setup = Setup { server: site.start_in(&environment, &[]), site, store, pager: Pager::start() };
    setup.pager.connect(&setup.site);
    setup.apply(&format!("{HOSTS}      - {{alert: Patient, expr: 'disk_used > 80', for: 1h}}\n"), &[]);
    (setup, clock)
}

#[test]
fn a_clock_that_is_ahead_hides_no_problem_and_shortens_no_pending_period() {
    let (setup, clock) = start(0);
    setup.store.set_history("disk_used", &[("db1", 0.0)]);
    setup.store.set("disk_used", &[("db1", 95.0)]);
    setup.pager.expect("DiskFull db1", "F");

    clock.shift(7200);
    setup.store.set("disk_used", &[("db1", 95.0), ("db2", 95.0)]);
    setup.pager.expect("DiskFull db2", "F");
    setup.store.await_evaluations(EXPR, 5);
    assert_eq!(setup.pager.stories().into_values().collect::<Vec<_>>(), ["F", "F"]);
}

#[test]
fn a_clock_that_is_behind_repeats_no_page_and_delays_none() {
    let (setup, clock) = start(0);
    setup.store.set_history(EXPR, &[("db1", 95.0)]);
    setup.pager.expect("DiskFull db1", "F");
    setup.store.set(EXPR, &[]);
    setup.pager.expect("DiskFull db1", "FR");

    clock.shift(-7200);
    setup.store.set(EXPR, &[("db2", 95.0)]);
    setup.pager.expect("DiskFull db2", "F");
    assert_eq!(setup.pager.stories()["DiskFull db1"], "FR");
}

#[test]
fn a_clock_that_is_ahead_from_the_start_hides_no_problem() {
    let (setup, _clock) = start(7200);
    setup.store.set(EXPR, &[("db1", 95.0)]);
    setup.pager.expect("DiskFull db1", "F");
}

#[test]
fn a_proxy_with_a_wrong_clock_hides_no_problem() {
    for proxy_lead in [7_200_000, -7_200_000] {
        let store = FakeStore::start();
        store.set_proxy_lead(proxy_lead);
        let (setup, _clock) = start_with(store, 0);
        setup.store.set(EXPR, &[("db1", 95.0)]);
        setup.pager.expect("DiskFull db1", "F");
    }
}

#[test]
fn a_step_that_a_proxy_shares_hides_no_problem() {
    let (setup, clock) = start(0);
    setup.store.await_evaluations(EXPR, 1);

    setup.store.set_proxy_lead(7_200_000);
    clock.shift(7200);
    setup.store.set(EXPR, &[("db1", 95.0)]);
    setup.pager.expect("DiskFull db1", "F");
}

#[test]
fn a_step_during_an_outage_fakes_no_recovery() {
    let (setup, clock) = start(0);
    setup.store.set_history(EXPR, &[("db1", 95.0)]);
    setup.pager.expect("DiskFull db1", "F");

    setup.store.set_query_fault(Some(QueryFault::Error(503)));
    clock.shift(7200);
    setup.store.await_evaluations("vector(1)", 3);

    setup.store.set_query_fault(None);
    setup.store.set(EXPR, &[("db1", 95.0), ("db2", 95.0)]);
    setup.pager.expect("DiskFull db2", "F");
    assert_eq!(setup.pager.stories()["DiskFull db1"], "F");
}
