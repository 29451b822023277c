//! Applies `KAPACITOR_*` environment variables. A variable's name is built from the schema and never
//! parsed, because `_` both separates keys and occurs inside them.

use std::collections::{BTreeMap, BTreeSet};

use crate::problem::{Origin, Problem};
use crate::reading::Reading;
use crate::scalars::ValueError;
use crate::setting::Table;
use crate::suggest::nearest;

const PREFIX: &str = "KAPACITOR";

/// Variables with the prefix that are not configuration: the client's, the launcher's, the
/// container image's.
const FOREIGN: [&str; 8] = [
    "KAPACITOR_URL",
    "KAPACITOR_CA_FILE",
    "KAPACITOR_UNSAFE_SSL",
    "KAPACITOR_CONFIG_PATH",
    "KAPACITOR_OPTS",
    "KAPACITOR_VERSION",
    "KAPACITOR_USER",
    "KAPACITOR_AS_ROOT",
];

/// Kubernetes sets these in every pod when a service is called `kapacitor`.
const FOREIGN_PREFIXES: [&str; 2] = ["KAPACITOR_PORT", "KAPACITOR_SERVICE_"];

/// A snapshot of environment variables, so that a load sees one state of them.
#[derive(Clone, Debug, Default)]
pub struct Environment {
    variables: BTreeMap<String, String>,
}

impl Environment {
    /// The process's variables. Names or values that are not UTF-8 are left out: no setting can
    /// hold them.
    pub fn of_process() -> Self {
        std::env::vars_os()
            .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
            .collect()
    }

    /// The value of a variable; empty counts as not set.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.variables.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }
}

impl<N: Into<String>, V: Into<String>> FromIterator<(N, V)> for Environment {
    fn from_iter<I: IntoIterator<Item = (N, V)>>(pairs: I) -> Self {
        let variables = pairs.into_iter().map(|(name, value)| (name.into(), value.into())).collect();
        Self { variables }
    }
}

#[derive(Debug)]
pub struct EnvWalk<'a> {
    environment: &'a Environment,
    /// Names that the schema has, for suggestions.
    known_names: BTreeSet<String>,
    /// Names of the variables that were applied.
    used: BTreeSet<String>,
    path: String,
    found: Reading,
}

/// Applies the environment to `root`.
pub(crate) fn apply_environment(root: &mut dyn Table, environment: &Environment) -> Reading {
    let mut walk = EnvWalk {
        environment,
        known_names: BTreeSet::new(),
        used: BTreeSet::new(),
        path: String::new(),
        found: Reading::default(),
    };
    walk.table(root, PREFIX);

    walk.found.warnings = walk.unused();
    walk.found
}

impl EnvWalk<'_> {
    /// Overrides the settings of one table whose variables start with `name`.
    pub(crate) fn table(&mut self, table: &mut dyn Table, name: &str) {
        let fields = table.fields();
        for (field, setting) in fields.iter().zip(table.settings_mut()) {
            let part = field.key.replace('-', "_").to_uppercase();
            self.inside(field.key, |walk| {
                setting.override_from(&format!("{name}_{part}"), field, walk);
                if field.nameless {
                    setting.override_from(&format!("{name}__{part}"), field, walk);
                }
            });
        }
    }

    /// Runs `apply` with `key` at the end of the path.
    pub(crate) fn inside(&mut self, key: &str, apply: impl FnOnce(&mut Self)) {
        let length = self.path.len();
        if length > 0 {
            self.path.push('.');
        }
        self.path.push_str(key);
        apply(self);
        self.path.truncate(length);
    }

    /// The value of `name`, if it is set and not empty.
    pub(crate) fn take(&mut self, name: &str) -> Option<String> {
        self.known_names.insert(name.to_owned());
        let value = self.environment.get(name)?.to_owned();
        self.used.insert(name.to_owned());
        self.found.given.insert(&self.path);
        Some(value)
    }

    /// The number of variables that were applied so far.
    pub(crate) fn used(&self) -> usize {
        self.used.len()
    }

    /// All `name_KEY` variables as (KEY, value), the case of KEY kept.
    pub(crate) fn take_entries(&mut self, name: &str) -> Vec<(String, String)> {
        let prefix = format!("{name}_");
        let mut entries = Vec::new();
        for (full, value) in self.environment.variables.range(prefix.clone()..) {
            let Some(rest) = full.strip_prefix(&prefix) else {
                break;
            };
            let key = rest.trim_start_matches('_');
            if key.is_empty() || value.is_empty() {
                continue;
            }
            self.used.insert(full.clone());
            entries.push((key.to_owned(), value.clone()));
        }
        entries
    }

    /// All `name_KEY_INDEX` variables by KEY and INDEX, preserving the case of KEY. The index distinguishes them from
    /// settings whose names also begin with `name`, such as `subscriptions-sync-interval`.
    pub(crate) fn take_indexed_entries(&mut self, name: &str) -> BTreeMap<(String, usize), String> {
        let prefix = format!("{name}_");
        let mut entries = BTreeMap::new();
        for (full, value) in self.environment.variables.range(prefix.clone()..) {
            let Some(rest) = full.strip_prefix(&prefix) else { break };
            let indexed = rest.rsplit_once('_').and_then(|(key, index)| Some((key, index.parse().ok()?)));
            match indexed.filter(|(key, _)| !key.is_empty() && !value.is_empty()) {
                Some((key, index)) => {
                    self.used.insert(full.clone());
                    entries.insert((key.to_owned(), index), value.clone());
                }
                // The warning about this unused variable can then suggest the name with an index.
                None => {
                    self.known_names.insert(format!("{full}_0"));
                }
            }
        }
        entries
    }

    pub(crate) fn wrong_value(&mut self, name: &str, wanted: &str, value: &str, error: ValueError) {
        let mut message = format!("cannot apply {name} to {}: {value:?} is not {wanted}", self.path);
        if let ValueError::Invalid(why) = error {
            message.push_str(&format!(": {why}"));
        }

        self.found.problems.push(Problem {
            origin: Origin::Variable(name.to_owned()),
            key: self.path.clone(),
            message,
            help: None,
        });
    }

    /// A warning for each variable with our prefix that matched nothing.
    fn unused(&self) -> Vec<Problem> {
        let set = self.environment.variables.iter().filter(|(_, value)| !value.is_empty());
        set.map(|(name, _)| name)
            .filter(|name| name.starts_with("KAPACITOR_") && !self.used.contains(*name) && !is_foreign(name))
            .map(|name| Problem {
                origin: Origin::Variable(name.clone()),
                key: String::new(),
                message: format!("environment variable {name} matches no setting and is ignored"),
                help: self.help_for(name),
            })
            .collect()
    }

    fn help_for(&self, name: &str) -> Option<String> {
        let wanted = without_indexes(name);
        if self.known_names.iter().any(|known| without_indexes(known) == wanted) {
            return Some(
                "the list has no such element; variables add elements one after the other, without a gap"
                    .to_owned(),
            );
        }
        nearest(name, self.known_names.iter().map(String::as_str))
            .map(|known| format!("did you mean {known}?"))
    }
}

fn is_foreign(name: &str) -> bool {
    FOREIGN.contains(&name) || FOREIGN_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}

/// The name with every all-digit part replaced, so that names differing only in indexes agree.
fn without_indexes(name: &str) -> String {
    let parts: Vec<&str> = name
        .split('_')
        .map(|part| if !part.is_empty() && part.bytes().all(|b| b.is_ascii_digit()) { "#" } else { part })
        .collect();
    parts.join("_")
}
