//! Looks up settings by name in the handlers' sections of the configuration.

use config::{Config, Shape, Table};
use serde_json::Value;

/// Null if there is no such section or key. In a list of sections, the default one is used.
pub fn value(config: &Config, section: &str, key: &str) -> Value {
    let section = match shape(config, section) {
        Some(Shape::Table(section)) => section,
        Some(Shape::Tables(sections)) => match default(&sections) {
            Some(section) => section,
            None => return Value::Null,
        },
        _ => return Value::Null,
    };
    plain(section, key)
}

pub fn is_on(config: &Config, section: &str, key: &str) -> bool {
    value(config, section, key) == Value::Bool(true)
}

fn default<'a>(sections: &[&'a dyn Table]) -> Option<&'a dyn Table> {
    match sections {
        [only] => Some(*only),
        sections => sections.iter().copied().find(|section| plain(*section, "default") == Value::Bool(true)),
    }
}

fn plain(section: &dyn Table, key: &str) -> Value {
    match shape(section, key) {
        Some(Shape::Plain(value)) => serde_json::to_value(value).unwrap_or_default(),
        _ => Value::Null,
    }
}

fn shape<'a>(section: &'a dyn Table, key: &str) -> Option<Shape<'a>> {
    let at = section.fields().iter().position(|field| field.key == key)?;
    section.settings().get(at).copied().map(|setting| setting.shape())
}

/// Returns the section that a handler names, or the default one. `describe` returns a section's name, and whether it is
/// the default.
pub fn chosen<'a, T>(sections: &'a [T], name: &str, describe: impl Fn(&T) -> (&str, bool)) -> Option<&'a T> {
    let named = || sections.iter().find(|section| describe(section).0 == name);
    match sections {
        [only] if name.is_empty() => Some(only),
        _ if name.is_empty() => sections.iter().find(|section| describe(section).1).or_else(named),
        _ => named(),
    }
}
