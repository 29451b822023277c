//! Members with separate load directories agree on the current version of each file.

use crate::common::Member;
use catalog::load_dir::MISSING;
use catalog::{Command, Definition, Freshness, LoadedFile};
use model::units::MINUTE;

const PATH: &str = "tasks/cpu.tick";

/// Makes a member scan its copy of the file, and load it if it is new.
fn look(catalog: &mut Member, member: u64, version: u64) -> Freshness {
    let freshness = catalog.catalog.load_dir().freshness(member, PATH, version);
    let file = LoadedFile { path: PATH.into(), definition: Definition::Task("cpu".into()), version };
    catalog.apply(&Command::BeginLoad { member, now: 1 }).expect("nobody else loads");
    catalog.apply(&Command::EndLoad { member, files: vec![file] }).expect("it is never refused");
    catalog.restart();
    freshness
}

#[test]
fn the_last_change_of_a_file_is_in_force() {
    use Freshness::{Current, New, Outdated};

    let mut catalog = Member::default();
    for (member, version, expected) in [
        (1, 10, New),
        (2, 10, Current),
        // The new version reaches one member after the other.
        (1, 11, New),
        (2, 10, Outdated),
        (2, 11, Current),
        // A new member has an old copy.
        (3, 10, Outdated),
        (3, 11, Current),
        // The change is reverted.
        (1, 10, New),
        (2, 11, Outdated),
        (2, 10, Current),
        // It is deleted, and comes back.
        (2, MISSING, New),
        (1, 10, Outdated),
        (1, MISSING, Current),
        (2, 12, New),
    ] {
        assert_eq!(look(&mut catalog, member, version), expected, "{member} has {version}");
    }
}

#[test]
fn a_deletion_wins_over_an_unchanged_file() {
    let mut catalog = Member::default();
    look(&mut catalog, 1, 10);
    assert_eq!(catalog.catalog.load_dir().seen_by(1).count(), 1);
    assert_eq!(catalog.catalog.load_dir().seen_by(2).count(), 0);
    assert_eq!(catalog.catalog.load_dir().definition(PATH), Some(&Definition::Task("cpu".into())));

    look(&mut catalog, 2, 10);
    look(&mut catalog, 1, MISSING);
    assert_eq!(catalog.catalog.load_dir().definition(PATH), None);
    assert_eq!(look(&mut catalog, 2, 10), Freshness::Outdated);

    look(&mut catalog, 2, MISSING);
    assert_eq!(look(&mut catalog, 3, 10), Freshness::Outdated, "a new member has the file as it was");
    assert_eq!(look(&mut catalog, 3, 11), Freshness::New);

    look(&mut catalog, 3, MISSING);
    assert_eq!(look(&mut catalog, 2, 10), Freshness::New, "one that has deleted it gets it back");
}

#[test]
fn deleted_files_are_forgotten_when_they_are_many() {
    let mut catalog = Member::default();
    let files = |version| {
        let file = |at| LoadedFile {
            path: format!("tasks/{at:04}.tick").as_str().into(),
            definition: Definition::Task("cpu".into()),
            version,
        };
        (0..1001).map(file).collect()
    };

    for version in [10, MISSING] {
        catalog.apply(&Command::EndLoad { member: 1, files: files(version) }).expect("it is never refused");
    }

    let freshness = |path| catalog.catalog.load_dir().freshness(2, path, 10);
    assert_eq!(freshness("tasks/0000.tick"), Freshness::New);
    assert_eq!(freshness("tasks/0001.tick"), Freshness::Outdated);
    assert_eq!(freshness("tasks/1000.tick"), Freshness::Outdated);
}

#[test]
fn one_member_loads_at_a_time() {
    let mut catalog = Member::default();
    let begin = |member, now| Command::BeginLoad { member, now };
    catalog.apply(&begin(1, 0)).expect("nobody loads");
    catalog.apply(&begin(1, 5)).expect("it renews its lease");
    assert!(catalog.apply(&begin(2, MINUTE)).is_err());

    catalog.apply(&begin(2, MINUTE + 5)).expect("the first one has died");
    catalog.apply(&Command::EndLoad { member: 1, files: Vec::new() }).expect("it is never refused");
    assert!(catalog.apply(&begin(1, MINUTE + 6)).is_err(), "it is the turn of the other one");

    catalog.apply(&Command::EndLoad { member: 2, files: Vec::new() }).expect("it is never refused");
    catalog.apply(&begin(1, MINUTE + 7)).expect("nobody loads");
}
