//! Checks of the values as a whole, after file, environment and flags were applied. All problems
//! are collected; Kapacitor stops at the first.

mod addresses;
mod discovery;
mod handlers;
mod notifications;
mod password;
mod secret;
mod server;

pub use notifications::check_external_url;
pub(crate) use password::unused_password;

use crate::problem::{Origin, Problem};
use crate::setting::{Shape, Table};
use crate::tables::Config;

/// The problems of a configuration.
pub(crate) struct Findings {
    /// They keep the server from starting.
    pub(crate) errors: Vec<Problem>,
    /// Those in sections with `enabled = false`.
    pub(crate) in_disabled: Vec<Problem>,
}

pub(crate) fn validate(config: &Config) -> Findings {
    let mut checks = Checks::default();
    server::check(config, &mut checks);
    handlers::check(config, &mut checks);
    notifications::check(config, &mut checks);
    discovery::check(config, &mut checks);
    let (in_disabled, errors) =
        checks.problems.into_iter().partition(|problem| is_disabled(config, &problem.key));
    Findings { errors, in_disabled }
}

/// Sections with settings that apply even if `enabled` is false.
const ALWAYS_READ: [&str; 2] = ["auth", "cluster"];

/// Whether a key such as `smtp.from`, `dns[1].port` or `slack` concerns only disabled sections.
fn is_disabled(config: &Config, key: &str) -> bool {
    let head = key.split('.').next().unwrap_or_default();
    let (name, index) = match head.split_once('[') {
        Some((name, index)) => (name, index.trim_end_matches(']').parse::<usize>().ok()),
        None => (head, None),
    };

    let has_enabled_false = |table: &dyn Table| {
        let mut settings = table.fields().iter().zip(table.settings());
        settings.any(|(field, setting)| {
            field.key == "enabled" && matches!(setting.shape(), Shape::Plain(toml::Value::Boolean(false)))
        })
    };

    let mut sections = config.fields().iter().zip(config.settings());
    let section = sections.find(|(field, _)| field.key == name && !ALWAYS_READ.contains(&name));
    match (section.map(|(_, setting)| setting.shape()), index) {
        (Some(Shape::Table(table)), _) => has_enabled_false(table),
        (Some(Shape::Tables(tables)), Some(index)) => {
            tables.get(index).copied().is_some_and(has_enabled_false)
        }
        (Some(Shape::Tables(tables)), None) => tables.into_iter().all(has_enabled_false),
        _ => false,
    }
}

#[derive(Debug, Default)]
pub(crate) struct Checks {
    problems: Vec<Problem>,
}

impl Checks {
    /// Records a problem with `key` unless `good`. The message states the requirement.
    fn require(&mut self, good: bool, key: &str, message: impl Into<String>) {
        if !good {
            self.problems.push(Problem {
                origin: Origin::Check,
                key: key.to_owned(),
                message: format!("{key}: {}", message.into()),
                help: None,
            });
        }
    }

    /// Records a problem if the check failed.
    fn accept(&mut self, key: &str, result: Result<(), String>) {
        if let Err(message) = result {
            self.require(false, key, message);
        }
    }

    /// The value must be one of `words`, letter case aside.
    fn one_of(&mut self, key: &str, value: &str, words: &[&str]) {
        let known = words.iter().any(|word| word.eq_ignore_ascii_case(value));
        let list = words.iter().filter(|word| !word.is_empty()).map(|word| format!("{word:?}"));
        let list: Vec<String> = list.collect();
        self.require(known, key, format!("{value:?} is not one of {}", list.join(", ")));
    }

    /// The value must not be empty.
    fn filled(&mut self, key: &str, value: &str) {
        self.require(!value.is_empty(), key, "must be set");
    }

    /// The names of a list's elements must differ.
    fn distinct<'a>(&mut self, section: &str, key: &str, names: impl Iterator<Item = &'a str>) {
        let mut seen = std::collections::BTreeSet::new();
        for name in names {
            self.require(seen.insert(name), section, format!("two elements have the {key} {name:?}"));
        }
    }
}
