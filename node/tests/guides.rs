//! Follows Kapacitor's guides with the real binaries. A guide is a file in `guides/`: scripts, points and
//! commands in order, and the responses of Kapacitor 1.5.7. Guides that depend on the clock are in
//! `guides/clock.rs`, those with user-defined functions in `guides/functions.rs`, and those with a real InfluxDB in
//! `guides/batch.rs` and `guides/continuous_queries.rs`. `guides/manual.rs` follows pages of our own manual,
//! and `guides/migration.rs` its migration guide.

mod batch;
mod clock;
mod continuous_queries;
mod functions;
mod load_directory;
mod manual;
mod migration;
pub mod receiver;
mod run;
mod script;

use std::collections::BTreeSet;

/// One test for each file, and the list of them.
macro_rules! guides {
    ($($name:ident)*) => {
        $(#[test]
        fn $name() {
            run::guide(stringify!($name));
        })*

        #[test]
        fn every_file_is_run() {
            let listed: BTreeSet<String> = [$(stringify!($name).to_owned()),*].into();
            assert_eq!(script::names(), listed);
        }
    };
}

guides! {
    alert_topics
    as_code
    client
    downtime
    getting_started
    handlers
    inhibition
    joined_rates
    language
    leaderboard
    loopback
    managing_alerts
    newer
    nodes
    recordings
    reference_scripts
    template_tasks
    two_measurements
    variables
}
