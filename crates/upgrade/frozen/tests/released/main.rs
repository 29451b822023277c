//! Logs of versions 2 to 4 lead to the same bytes as in the released builds.

mod commands;
mod v4;

use alerting::log::KnownLevel;
use catalog::rejoin::Report;
use catalog::version::OLDEST;
use catalog::{Catalog, Command};
use model::Level;
use std::collections::BTreeMap;

/// Commands between two digests.
const STRIDE: usize = 20;

/// The seeds and lines of a file of digests.
fn recorded(file: &str) -> impl Iterator<Item = (usize, &str)> {
    let lines: Vec<&str> = file.lines().filter(|line| !line.starts_with('#')).collect();
    assert_eq!(lines.len(), 200);
    lines.into_iter().enumerate()
}

/// A member that restarts after each batch.
#[derive(Default)]
struct Store(BTreeMap<Vec<u8>, Vec<u8>>);

impl Store {
    fn catalog(&self) -> Catalog {
        frozen::load(&self.0).unwrap()
    }

    /// Returns how many of the commands were applied.
    fn apply(&mut self, commands: &[(u64, Command)]) -> usize {
        let mut catalog = self.catalog();
        let applied = frozen::apply_outdated(&mut catalog, commands).len();
        self.save(&mut catalog);
        applied
    }

    fn save(&mut self, catalog: &mut Catalog) {
        for (key, value) in catalog.take_changes() {
            match value {
                Some(value) => self.0.insert(key, value),
                None => self.0.remove(&key),
            };
        }
    }
}

#[test]
fn logs_and_their_conversion_give_the_released_catalogs() {
    for (seed, expected) in recorded(include_str!("v2.txt")) {
        let log = commands::log(seed as u64);
        let mut store = Store::default();
        let mut digests = 0;
        for commands in log.chunks(STRIDE) {
            let (first, second) = commands.split_at(seed % STRIDE);
            assert_eq!(store.apply(first) + store.apply(second), STRIDE);
            digests ^= store.catalog().digest();
        }

        store.apply(&[(log.len() as u64 + 1, Command::RaiseVersion { version: 3 })]);
        assert_eq!(format!("{digests:016x} {:016x}", store.catalog().digest()), expected, "seed {seed}");
    }
}

#[test]
fn commands_after_the_raise_are_left_to_the_caller() {
    let mut log = commands::log(0);
    let mut store = Store::default();
    log[49] = (50, Command::RaiseVersion { version: 3 });
    log[99] = (100, Command::RaiseVersion { version: OLDEST });
    assert_eq!(store.apply(&log), 100);
    assert_eq!((store.apply(&log[100..]), store.catalog().applied()), (0, 100));
}

#[test]
fn a_replayed_log_changes_nothing() {
    let log = commands::log(0);
    let mut store = Store::default();
    store.apply(&log);
    let digest = store.catalog().digest();
    store.apply(&log);
    assert_eq!(store.catalog().digest(), digest);
}

#[test]
fn logs_of_version_3_give_the_released_catalogs_and_one_conversion() {
    for (seed, expected) in recorded(include_str!("v3.txt")) {
        let mut store = Store::default();
        let mut catalog = Catalog::new();
        let mut digests = 0;
        for commands in commands::log_of_version_3(seed as u64).chunks(STRIDE) {
            catalog = store.catalog();
            for (index, command) in commands.iter() {
                _ = frozen::apply(&mut catalog, *index, command);
            }
            store.save(&mut catalog);
            digests ^= catalog.digest();
        }

        let index = catalog.applied() + 1;
        let raise = Command::RaiseVersion { version: 4 };
        let mut restarted = store.catalog();
        frozen::apply(&mut catalog, index, &raise).unwrap();
        frozen::apply(&mut restarted, index, &raise).unwrap();
        store.save(&mut catalog);
        assert_eq!(format!("{digests:016x} {:016x}", catalog.digest()), expected, "seed {seed}");

        let [one, other] = [store.catalog(), restarted]
            .map(|catalog| std::collections::BTreeSet::from_iter(catalog.entries()));
        let differences = one.symmetric_difference(&other).map(|(key, _)| catalog::key::Key::decode(key));
        assert_eq!(Vec::from_iter(differences), [], "seed {seed}");
        assert!(store.catalog().retired.records.is_empty());
    }
}

/// The reports of a version 3 catalog, once its log has the timers of its queued escalations.
fn expected_reports(mut catalog: Catalog) -> Vec<Report> {
    let outbox = &catalog.alerting().outbox;
    let queued = outbox.deliveries.keys().filter_map(|id| outbox.delivery(*id));
    let timers: Vec<_> = queued.filter(|delivery| *delivery.handler.kind == *alert_types::ESCALATE).collect();

    let log = &mut catalog.alerting_mut().log;
    for timer in timers {
        let id = timer.event.state.id.as_str().into();
        let Some(key) = log.key(&timer.topic, &timer.handler.id, &id) else { continue };
        log.edit(&key, |entry| {
            entry.has = KnownLevel::Level(Level::Ok);
            entry.since = Some(timer.created);
        });
    }
    catalog.alerting().reports_after(0)
}

#[test]
fn an_isolated_copy_of_version_3_keeps_its_queue_and_what_its_rejoin_reports() {
    let queued = |catalog: &Catalog| Vec::from_iter(catalog.deliveries().map(|delivery| delivery.key()));
    let mut reports = 0;

    for seed in 0..20 {
        let mut store = Store::default();
        store.apply(&commands::log_of_version_3(seed));
        let before = store.catalog();
        let Some(fork) = before.alerting().rejoins.fork else { continue };

        let mut upgraded = store.catalog();
        frozen::upgrade_isolated(&mut upgraded, &frozen::Levels::new(), 0, 1000);
        store.save(&mut upgraded);

        let after = store.catalog();
        assert_eq!((after.version(), after.alerting().rejoins.fork), (OLDEST, Some(fork)), "seed {seed}");
        assert_eq!(queued(&after), queued(&before), "seed {seed}");
        assert_eq!(after.alerting().reports_after(0), expected_reports(before), "seed {seed}");
        reports += after.alerting().reports_after(0).len();
    }
    assert!(reports >= 20, "only {reports} reports were compared");
}
