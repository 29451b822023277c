//! The log against a plain model: any sequence of appends, purges, truncations, removals, crashes
//! and reopenings gives the same result in both.

use crate::support;
use std::assert_matches;
use std::collections::BTreeMap;
use std::path::Path;

use crate::support::{copy, payload, pretend_restart};
use proptest::prelude::*;
use store::{Error, Log, Options, Record};

#[derive(Debug, Clone)]
enum Step {
    Append { group: u64, lens: Vec<usize> },
    Mixed { groups: Vec<u64> },
    Gap { group: u64 },
    Purge { group: u64, back: u64 },
    PurgeAhead { group: u64 },
    Truncate { group: u64, back: u64 },
    Forget { group: u64 },
    Flush,
    Reopen,
    Crash,
    PowerCut,
}

#[derive(Debug, Default, Clone, PartialEq)]
struct Group {
    purged: Option<u64>,
    entries: BTreeMap<u64, usize>,
    /// With those that were purged.
    all: BTreeMap<u64, usize>,
}

impl Group {
    fn next(&self) -> u64 {
        let last = self.entries.last_key_value().map(|(index, _)| *index);
        last.or(self.purged).map_or(1, |index| index + 1)
    }
}

/// Keeps some of what is purged.
fn open(dir: &Path) -> Log {
    let options = Options { purged_bytes_max: 3 * 4096, ..support::options(4096) };
    Log::open(dir, options).expect("the log opens").0
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let group = 0..4u64;
    let len = prop_oneof![4 => 0..300usize, 1 => 3000..9000usize];
    let step = prop_oneof![
        8 => (group.clone(), prop::collection::vec(len, 1..6))
            .prop_map(|(group, lens)| Step::Append { group, lens }),
        4 => prop::collection::vec(group.clone(), 1..8).prop_map(|groups| Step::Mixed { groups }),
        1 => group.clone().prop_map(|group| Step::Gap { group }),
        3 => (group.clone(), 0..6u64).prop_map(|(group, back)| Step::Purge { group, back }),
        1 => group.clone().prop_map(|group| Step::PurgeAhead { group }),
        2 => (group.clone(), 0..6u64).prop_map(|(group, back)| Step::Truncate { group, back }),
        1 => group.prop_map(|group| Step::Forget { group }),
        1 => Just(Step::Flush),
        1 => Just(Step::Reopen),
        1 => Just(Step::Crash),
        1 => Just(Step::PowerCut),
    ];
    prop::collection::vec(step, 1..60)
}

fn append(log: &Log, model: &mut BTreeMap<u64, Group>, wanted: &[(u64, usize)]) {
    let mut placed = Vec::new();
    for (group, len) in wanted {
        let known = model.entry(*group).or_default();
        let index = known.next();
        known.entries.insert(index, *len);
        if known.all.last_key_value().is_some_and(|(last, _)| last + 1 != index) {
            known.all.clear();
        }
        known.all.insert(index, *len);
        placed.push((*group, index, payload(*group, index, *len)));
    }

    let parts: Vec<[&[u8]; 1]> = placed.iter().map(|(_, _, bytes)| [bytes.as_slice()]).collect();
    let records: Vec<_> = placed
        .iter()
        .zip(&parts)
        .map(|((group, index, _), parts)| Record { group: *group, index: *index, kind: 1, parts })
        .collect();
    log.append(&records).unwrap();
}

fn compare(log: &Log, model: &BTreeMap<u64, Group>) {
    for (id, group) in model {
        let bounds = log.bounds(*id);
        assert_eq!(bounds.purged, group.purged, "purge mark of {id}");
        assert_eq!(bounds.first, group.entries.first_key_value().map(|(index, _)| *index));
        assert_eq!(bounds.last, group.entries.last_key_value().map(|(index, _)| *index));

        let read = log.read(*id, bounds.first.unwrap_or(u64::MAX)..u64::MAX);
        let read: Vec<_> = read.map(Result::unwrap).map(|e| (e.index, e.bytes.to_vec())).collect();
        let expected = group.entries.iter();
        let expected: Vec<_> = expected.map(|(index, len)| (*index, payload(*id, *index, *len))).collect();
        assert_eq!(read, expected, "group {id}");

        let read = log.read_purged(*id, 0..u64::MAX).map(Result::unwrap);
        let read: Vec<_> = read.map(|e| (e.index, e.bytes.to_vec())).collect();
        assert!(read.len() >= expected.len(), "group {id}");

        let all = group.all.iter().skip(group.all.len().saturating_sub(read.len()));
        let all: Vec<_> = all.map(|(index, len)| (*index, payload(*id, *index, *len))).collect();
        assert_eq!(read, all, "group {id} with purged entries");
    }
}

fn run(steps: &[Step]) {
    let mut dir = tempfile::tempdir().unwrap();
    let mut log = open(dir.path());
    let mut model: BTreeMap<u64, Group> = BTreeMap::new();
    for step in steps {
        match step {
            Step::Append { group, lens } => {
                let wanted: Vec<_> = lens.iter().map(|len| (*group, *len)).collect();
                append(&log, &mut model, &wanted);
            }
            Step::Mixed { groups } => {
                let wanted: Vec<_> = groups.iter().map(|group| (*group, 40)).collect();
                append(&log, &mut model, &wanted);
            }
            Step::Gap { group } => {
                let known = model.entry(*group).or_default();
                let record = Record { group: *group, index: known.next() + 1, kind: 0, parts: &[] };
                if !known.entries.is_empty() {
                    let refused = log.append(&[record]);
                    assert_matches!(refused, Err(Error::OutOfOrder { .. }));
                }
            }
            Step::Purge { group, back } => {
                let known = model.entry(*group).or_default();
                let index = (known.next() - 1).saturating_sub(*back);
                log.purge(*group, index).unwrap();
                known.purged = Some(known.purged.unwrap_or(0).max(index));
                known.entries.retain(|entry, _| *entry > index);
            }
            Step::PurgeAhead { group } => {
                let known = model.entry(*group).or_default();
                let index = known.next() + 5;
                log.purge(*group, index).unwrap();
                known.purged = Some(index);
                known.entries.clear();
            }
            Step::Truncate { group, back } => {
                let known = model.entry(*group).or_default();
                let index = (known.next() - 1).saturating_sub(*back);
                log.truncate_after(*group, index).unwrap();
                known.entries.retain(|entry, _| *entry <= index);
                let stays = known.purged.unwrap_or(0).max(index);
                known.all.retain(|entry, _| *entry <= stays);
            }
            Step::Forget { group } => {
                log.forget(*group).unwrap();
                model.insert(*group, Group::default());
            }
            Step::Flush => {
                let position = log.append(&[]).unwrap();
                log.wait_durable(position).unwrap();
            }
            Step::Reopen => {
                drop(log);
                log = open(dir.path());
            }
            Step::Crash | Step::PowerCut => {
                // Copied while it is open, whether or not it is flushed. All the bytes are there, so that
                // even a power cut may lose nothing.
                let copied = tempfile::tempdir().unwrap();
                copy(dir.path(), copied.path());
                drop(log);

                if matches!(step, Step::PowerCut) {
                    pretend_restart(copied.path());
                }

                dir = copied;
                log = open(dir.path());
            }
        }
        compare(&log, &model);
    }

    drop(log);
    compare(&open(dir.path()), &model);
}

/// Few by default, since each case writes files; `PROPTEST_CASES` asks for more.
fn cases() -> u32 {
    std::env::var("PROPTEST_CASES").ok().and_then(|cases| cases.parse().ok()).unwrap_or(40)
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(cases()) })]
    #[test]
    fn the_log_does_what_the_model_does(steps in steps()) {
        run(&steps);
    }
}
