//! Version 4 has no frozen copy: the current `apply` must give its commands their released meaning.

use crate::commands::v4::Generator;
use crate::{STRIDE, Store, recorded};
use catalog::key::Key;
use catalog::{Catalog, Command};
use std::collections::BTreeMap;

const COMMANDS: usize = 300;

/// Applies a seed's log with a restart after every [`STRIDE`] commands, and returns the XOR of the digests before the restarts.
/// `observe` gets each command and the catalog after it.
fn play(seed: u64, mut observe: impl FnMut(&Command, &Catalog)) -> u64 {
    let mut generator = Generator::new(seed);
    let mut store = Store::default();
    let mut digests = 0;

    for _ in 0..COMMANDS / STRIDE {
        let mut catalog = store.catalog();
        for _ in 0..STRIDE {
            let command = generator.next(&catalog);
            let index = catalog.applied() + 1;
            let _ = frozen::apply(&mut catalog, index, &command);
            observe(&command, &catalog);
        }
        store.save(&mut catalog);
        digests ^= catalog.digest();
    }
    digests
}

#[test]
fn logs_give_the_released_catalogs() {
    for (seed, expected) in recorded(include_str!("v4.txt")) {
        assert_eq!(format!("{:016x}", play(seed as u64, |_, _| ())), expected, "seed {seed}");
    }
}

/// The digests say little about a command that is rejected or finds nothing to change.
#[test]
fn most_generated_commands_take_effect() {
    const SEEDS: usize = 12;
    let bookkeeping = [Key::Meta.encode(), Key::Clock.encode()];
    let mut effective = BTreeMap::<String, usize>::new();

    for seed in 0..SEEDS {
        let mut before = Vec::new();
        play(seed as u64, |command, catalog| {
            let mut after = catalog.entries();
            after.retain(|(key, _)| !bookkeeping.contains(key));

            let variant = format!("{command:?}").chars().take_while(char::is_ascii_alphabetic).collect();
            *effective.entry(variant).or_default() += usize::from(after != before);
            before = after;
        });
    }

    let percent = 100 * effective.values().sum::<usize>() / (SEEDS * COMMANDS);
    assert!(percent >= 70, "only {percent}% took effect: {effective:?}");
    assert!(effective.values().all(|count| *count > 0), "each kind must take effect: {effective:?}");
}
