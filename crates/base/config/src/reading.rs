//! What reading a file or the environment has found, beside the values.

use std::collections::BTreeSet;

use crate::problem::Problem;

#[derive(Debug, Default)]
pub(crate) struct Reading {
    /// These keep the server from starting.
    pub(crate) problems: Vec<Problem>,
    pub(crate) warnings: Vec<Problem>,
    pub(crate) given: GivenKeys,
}

impl Reading {
    pub(crate) fn append(&mut self, other: Reading) {
        self.problems.extend(other.problems);
        self.warnings.extend(other.warnings);
        self.given.0.extend(other.given.0);
    }
}

/// The dotted keys that the file or the environment sets, even if to their defaults. A key of a list's element, such as
/// `scraper.job`, has no index and stands for all elements.
#[derive(Clone, Debug, Default)]
pub struct GivenKeys(BTreeSet<String>);

impl GivenKeys {
    /// Adds a path such as `scraper[1].job`.
    pub(crate) fn insert(&mut self, path: &str) {
        let names = path.split('.').map(|name| name.split_once('[').map_or(name, |(name, _index)| name));
        self.0.insert(names.collect::<Vec<_>>().join("."));
    }

    pub fn contains(&self, key: &str) -> bool {
        self.0.contains(key)
    }
}
