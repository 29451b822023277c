//! Tracks the files that members have loaded from their load directories. Several members may have the same
//! directory, or get a new version of it one after another: each content is loaded once, and no member restores
//! an older one.

use crate::{MemberId, Outcome, Rejection};
use model::{Name, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Contents of a file that are remembered.
const VERSIONS_MAX: usize = 16;

/// Deleted files that are remembered, for new members that still have them.
const DELETED_MAX: usize = 1000;

/// Time after which others may load although a member has not finished, in nanoseconds.
const TURN_MAX: Time = 60_000_000_000;

/// The version of a file that does not exist.
pub const MISSING: u64 = 0;

/// The name of a template, a task or a handler that a file defines.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Definition {
    Template(Name),
    Task(Name),
    Handler {
        topic: Name,
        id: Name,
    },
    /// A Flux task by the name in its script.
    Flux(Name),
    /// The routing tree.
    Routes,
    Table(Name),
    Silence(Name),
    /// A Prometheus rule file.
    Rules(Name),
}

/// A file as a member has found and loaded it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoadedFile {
    /// Relative to the load directory.
    pub path: Name,
    pub definition: Definition,
    /// A hash of its content, or [`MISSING`].
    pub version: u64,
}

/// The history of a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct History {
    definition: Definition,
    /// The last one is in force.
    versions: Vec<u64>,
    /// The version that each member had at its last scan.
    seen: BTreeMap<MemberId, u64>,
}

/// The content of a file, compared with what members have loaded from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Freshness {
    /// No member has loaded the file.
    New,
    /// The file is in force.
    Current,
    /// Another member has loaded a newer one.
    Outdated,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoadDir {
    /// The member that is loading, and since when.
    turn: Option<(MemberId, Time)>,
    files: BTreeMap<Name, History>,
}

impl LoadDir {
    pub(crate) fn is_empty(&self) -> bool {
        *self == LoadDir::default()
    }

    /// Classifies the version of a file that a member has found.
    pub fn freshness(&self, member: MemberId, path: &str, version: u64) -> Freshness {
        let Some(file) = self.files.get(path) else { return Freshness::New };
        let outdated = match file.seen.get(&member) {
            Some(seen) => *seen == version,
            None => file.versions.contains(&version),
        };

        if file.versions.last() == Some(&version) {
            Freshness::Current
        } else if outdated {
            Freshness::Outdated
        } else {
            Freshness::New
        }
    }

    /// The object that a file defines, unless the file was deleted.
    pub fn definition(&self, path: &str) -> Option<&Definition> {
        let file = self.files.get(path)?;
        (file.versions.last() != Some(&MISSING)).then_some(&file.definition)
    }

    /// The files that have not been deleted, with the objects that they define.
    pub fn definitions(&self) -> impl Iterator<Item = (&Name, &Definition)> {
        self.files.keys().filter_map(|path| Some((path, self.definition(path)?)))
    }

    /// The files that a member had at its last scan.
    pub fn seen_by(&self, member: MemberId) -> impl Iterator<Item = (&Name, &Definition)> {
        let had = move |file: &History| file.seen.get(&member).is_some_and(|version| *version != MISSING);
        self.files.iter().filter(move |(_, file)| had(file)).map(|(path, file)| (path, &file.definition))
    }

    fn loaded(&mut self, member: MemberId, file: &LoadedFile) {
        let LoadedFile { path, definition, version } = file;
        let freshness = self.freshness(member, path, *version);
        let new = || History { definition: definition.clone(), versions: Vec::new(), seen: BTreeMap::new() };
        let history = self.files.entry(path.clone()).or_insert_with(new);
        if freshness == Freshness::New {
            history.definition.clone_from(definition);
            history.versions.push(*version);
            let excess = history.versions.len().saturating_sub(VERSIONS_MAX);
            history.versions.drain(..excess);
        }

        history.seen.insert(member, *version);
        self.forget();
    }

    /// Forgets files that no member has, except that they were deleted.
    fn forget(&mut self) {
        let is_there = |file: &History| file.seen.values().any(|version| *version != MISSING);
        let is_deleted = |file: &History| !is_there(file) && file.versions.last() == Some(&MISSING);
        let deleted = self.files.values().filter(|file| is_deleted(file)).count();
        let mut excess = deleted.saturating_sub(DELETED_MAX);
        self.files.retain(|_, file| {
            let is_excess = is_deleted(file) && excess > 0;
            excess -= usize::from(is_excess);
            is_there(file) || (is_deleted(file) && !is_excess)
        });
    }

    pub(crate) fn begin_load(&mut self, member: MemberId, now: Time) -> Result<Outcome, Rejection> {
        if let Some((other, since)) = self.turn
            && other != member
            && now.saturating_sub(since) < TURN_MAX
        {
            return Err(Rejection::Loading);
        }
        self.turn = Some((member, now));
        Ok(Outcome::Done)
    }

    pub(crate) fn end_load(&mut self, member: MemberId, files: &[LoadedFile]) -> Outcome {
        for file in files.iter() {
            self.loaded(member, file);
        }
        self.turn.take_if(|(loading, _)| *loading == member);
        Outcome::Done
    }

    /// A member that was removed has no files. What it has loaded stays in force.
    pub(crate) fn lose_load_dir(&mut self, member: MemberId) {
        self.turn.take_if(|(loading, _)| *loading == member);
        for file in self.files.values_mut() {
            file.seen.remove(&member);
        }
        self.forget();
    }
}
