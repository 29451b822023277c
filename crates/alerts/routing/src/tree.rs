//! The tree of routes: which of them an alert ends in.

use crate::Section;
use crate::matchers::Matchers;
use crate::templates::LabelTemplates;
use model::units::SECOND;
use model::{Name, TagSet};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use template::Library;

/// Bounds the recursion of reading and matching.
const DEPTH_MAX: usize = 24;

/// When a group notifies. Durations are in nanoseconds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timing {
    pub wait: i64,
    pub interval: i64,
    pub repeat: i64,
    /// Names of time intervals.
    pub muted_in: Vec<Name>,
    pub active_in: Vec<Name>,
}

impl Timing {
    /// `current` are the time intervals that contain the present moment.
    pub fn is_muted(&self, current: &[Name]) -> bool {
        let any = |names: &[Name]| names.iter().any(|name| current.contains(name));
        any(&self.muted_in) || (!self.active_in.is_empty() && !any(&self.active_in))
    }
}

#[derive(Clone, Debug)]
pub struct Route {
    pub receiver: Name,
    /// The matchers from the root to here.
    key: String,
    /// `None` groups by all labels.
    pub group_by: Option<Vec<String>>,
    pub timing: Timing,
    pub matchers: Matchers,
    pub continues: bool,
    /// With the inherited ones.
    pub labels: LabelTemplates,
    pub children: Vec<Route>,
    /// The children that need certain values of a label, by its name and value.
    indexed: BTreeMap<String, BTreeMap<String, Vec<usize>>>,
    unindexed: Vec<usize>,
}

/// Checks the names that routes refer to.
pub(crate) struct DefinedNames<'a> {
    pub has_receiver: &'a dyn Fn(&str) -> bool,
    pub has_interval: &'a dyn Fn(&str) -> bool,
    pub library: &'a Arc<Library>,
}

impl Route {
    pub(crate) fn read_root(section: &Section<'_>, known: &DefinedNames<'_>) -> Route {
        let muted_in = Vec::new();
        let active_in = Vec::new();
        let defaults = Route {
            receiver: section.required("receiver").into(),
            key: String::new(),
            group_by: Some(Vec::new()),
            timing: Timing {
                wait: 30 * SECOND,
                interval: 300 * SECOND,
                repeat: 14_400 * SECOND,
                muted_in,
                active_in,
            },
            matchers: Matchers::default(),
            continues: false,
            labels: LabelTemplates::default(),
            children: Vec::new(),
            indexed: BTreeMap::new(),
            unindexed: Vec::new(),
        };
        let mut root = Route::read(section, &defaults, known, 0);
        root.separate_keys(&mut BTreeMap::new());

        let Timing { muted_in, active_in, .. } = &root.timing;
        if !root.matchers.0.is_empty() || root.continues || muted_in.len() + active_in.len() > 0 {
            section.report(&[], "the root route cannot have matchers, time intervals or continue");
        }
        root
    }

    fn read(section: &Section<'_>, parent: &Route, known: &DefinedNames<'_>, depth: usize) -> Route {
        let defined = |name: &str, is_defined: &dyn Fn(&str) -> bool, list: &str| {
            if is_defined(name) {
                Ok(Name::from(name))
            } else {
                Err(format!("{name:?} is not defined in {list}"))
            }
        };

        let receiver = section.parsed("receiver", |name| match name {
            "" => Ok(parent.receiver.clone()),
            name => defined(name, known.has_receiver, "receivers"),
        });
        let intervals = |key| {
            section.list(key, |name| defined(name, known.has_interval, "time_intervals")).unwrap_or_default()
        };

        let positive = |key| match section.duration(key) {
            Some(0) => {
                section.report(&[key], "must be above zero");
                None
            }
            duration => duration,
        };

        let matchers = Matchers::read(section, "");
        let mut route = Route {
            receiver: receiver.unwrap_or_else(|| parent.receiver.clone()),
            key: if depth == 0 { matchers.key() } else { format!("{}/{}", parent.key, matchers.key()) },
            group_by: match section.strings("group_by") {
                None => parent.group_by.clone(),
                Some(names) if names == ["..."] => None,
                Some(names) => Some(names),
            },
            timing: Timing {
                wait: section.duration("group_wait").unwrap_or(parent.timing.wait),
                interval: positive("group_interval").unwrap_or(parent.timing.interval),
                repeat: positive("repeat_interval").unwrap_or(parent.timing.repeat),
                muted_in: intervals("mute_time_intervals"),
                active_in: intervals("active_time_intervals"),
            },
            matchers,
            continues: section.flag("continue").unwrap_or(false),
            labels: parent.labels.extended(&section.section("labels"), known.library),
            children: Vec::new(),
            indexed: BTreeMap::new(),
            unindexed: Vec::new(),
        };

        if route.group_by.iter().flatten().any(|name| name == "...") {
            section.report(&["group_by"], "'...' cannot be combined with other labels");
        }

        let names = section.strings("group_by").unwrap_or_default();
        if let Some(name) = names.iter().find(|name| name.contains([',', ' '])) {
            section.warn(
                &["group_by"],
                format_args!("{name:?} is taken as one label: write a list such as [a, b]"),
            );
        }

        for child in section.sections("routes") {
            if depth == DEPTH_MAX {
                child.report(&[], format_args!("routes can be nested {DEPTH_MAX} levels deep"));
                child.accept_all();
                continue;
            }
            route.children.push(Route::read(&child, &route, known, depth + 1));
        }

        route.index_children();
        route
    }

    /// Routes with the same matchers and receiver share their groups, unless their timing differs.
    fn separate_keys(&mut self, seen: &mut BTreeMap<(String, Name), Vec<Timing>>) {
        let timings = seen.entry((self.key.clone(), self.receiver.clone())).or_default();
        if !timings.contains(&self.timing) {
            timings.push(self.timing.clone());
        }
        if let Some(ordinal @ 1..) = timings.iter().position(|timing| *timing == self.timing) {
            self.key += &format!("/{ordinal}");
        }

        for child in self.children.iter_mut() {
            child.separate_keys(seen);
        }
    }

    /// Lists each child under its rarest required label value.
    fn index_children(&mut self) {
        let required = |child: &Route| -> Vec<(String, Vec<String>)> {
            let owned = |values: Vec<&str>| values.into_iter().map(str::to_owned).collect();
            child
                .matchers
                .0
                .iter()
                .filter_map(|matcher| Some((matcher.name.clone(), owned(matcher.literals()?))))
                .collect()
        };

        let mut counts: BTreeMap<_, usize> = BTreeMap::new();
        for requirement in self.children.iter().flat_map(required) {
            *counts.entry(requirement).or_default() += 1;
        }

        for (at, child) in self.children.iter().enumerate() {
            let Some((name, values)) =
                required(child).into_iter().min_by_key(|requirement| counts[requirement])
            else {
                self.unindexed.push(at);
                continue;
            };
            let by_value = self.indexed.entry(name).or_default();
            for value in values {
                by_value.entry(value).or_default().push(at);
            }
        }
    }

    /// The routes in which an alert with these labels ends, in order.
    pub fn route(&self, labels: &TagSet) -> Vec<&Route> {
        let mut found = Vec::new();
        self.descend(labels, &mut found);
        found
    }

    fn descend<'r>(&'r self, labels: &TagSet, found: &mut Vec<&'r Route>) {
        let listed =
            self.indexed.iter().filter_map(|(name, values)| values.get(labels.get(name).unwrap_or("")));
        let mut candidates: Vec<usize> = listed.flatten().chain(&self.unindexed).copied().collect();
        candidates.sort_unstable();
        candidates.dedup();

        let before = found.len();
        for child in candidates.into_iter().map(|at| &self.children[at]) {
            if child.matchers.matches(labels) {
                child.descend(labels, found);
                if !child.continues {
                    break;
                }
            }
        }

        if found.len() == before {
            found.push(self);
        }
    }

    /// This route and those below it, in the order of the file.
    pub fn all(&self) -> impl Iterator<Item = &Route> {
        let mut stack = vec![self];
        std::iter::from_fn(move || {
            let route = stack.pop()?;
            stack.extend(route.children.iter().rev());
            Some(route)
        })
    }

    /// The keys of the routes at or below this one that name a receiver.
    pub fn keys_of(&self, receiver: &str) -> Vec<&str> {
        self.all().filter(|route| *route.receiver == *receiver).map(|route| route.key.as_str()).collect()
    }

    /// Whether this route gives a group with these labels this key.
    pub(crate) fn has_group(&self, labels: &TagSet, key: &str) -> bool {
        key.starts_with(&self.key) && self.group(labels).1 == key
    }

    /// The labels of an alert's group in this route, and Alertmanager's key of that group.
    pub fn group(&self, labels: &TagSet) -> (TagSet, String) {
        let is_shared =
            |name: &str| self.group_by.as_ref().is_none_or(|by| by.iter().any(|label| label == name));
        let shared = TagSet::new(labels.iter().filter(|(name, _)| is_shared(name)));
        let pairs = shared.iter().map(|(name, value)| format!("{name}={}", gofmt::quote(value)));
        let key = format!("{}:{{{}}}", self.key, pairs.collect::<Vec<_>>().join(", "));
        (shared, key)
    }
}
