//! `types.db`: the names of the values that a type has.

use std::collections::BTreeMap;

/// The names of the data sources, by type.
#[derive(Clone, Debug, Default)]
pub struct Types(BTreeMap<String, Vec<String>>);

impl Types {
    /// Adds the types of a file. Later ones replace those of the same name. Lines are `TYPE SOURCE:KIND:MIN:MAX, ...`; others
    /// are ignored, as collectd does it. Returns the number of types in the file.
    pub fn add(&mut self, file: &str) -> usize {
        let mut count = 0;
        for line in file.lines().filter(|line| !line.starts_with('#')) {
            let mut words = line.split_whitespace();
            let Some(name) = words.next() else { continue };
            let source = |word: &str| {
                let mut parts = word.trim_end_matches(',').split(':');
                let source = parts.next()?.to_owned();
                (parts.count() == 3).then_some(source)
            };
            let sources: Option<Vec<String>> = words.map(source).collect();

            if let Some(sources) = sources.filter(|sources| !sources.is_empty()) {
                self.0.insert(name.to_owned(), sources);
                count += 1;
            }
        }
        count
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn sources(&self, kind: &str) -> Option<&[String]> {
        self.0.get(kind).map(Vec::as_slice)
    }
}
