//! The server's clock is wrong, while the store's clock is right.

use super::fake_store::FakeStore;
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

/// The clock is so many seconds ahead at first.
fn start(seconds: i64) -> (Setup, Clock) {
    let store = FakeStore::start();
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
