//! Settings of the handlers' tables in the configuration, found by name.

use config::{Config, Shape, Table};
use serde_json::Value;

/// Null if there is no such table or key. Of a list of tables the default one counts.
pub fn value(config: &Config, table: &str, key: &str) -> Value {
    let table = match shape(config, table) {
        Some(Shape::Table(table)) => table,
        Some(Shape::Tables(tables)) => match default(&tables) {
            Some(table) => table,
            None => return Value::Null,
        },
        _ => return Value::Null,
    };
    plain(table, key)
}

pub fn is_on(config: &Config, table: &str, key: &str) -> bool {
    value(config, table, key) == Value::Bool(true)
}

fn default<'a>(tables: &[&'a dyn Table]) -> Option<&'a dyn Table> {
    match tables {
        [only] => Some(*only),
        tables => tables.iter().copied().find(|table| plain(*table, "default") == Value::Bool(true)),
    }
}

fn plain(table: &dyn Table, key: &str) -> Value {
    match shape(table, key) {
        Some(Shape::Plain(value)) => serde_json::to_value(value).unwrap_or_default(),
        _ => Value::Null,
    }
}

fn shape<'a>(table: &'a dyn Table, key: &str) -> Option<Shape<'a>> {
    let at = table.fields().iter().position(|field| field.key == key)?;
    table.settings().get(at).copied().map(|setting| setting.shape())
}

/// Returns the element of a list of tables that a handler names, or the default one. `about` tells the name of an
/// element, and if it is the default.
pub fn chosen<'a, T>(tables: &'a [T], name: &str, about: impl Fn(&T) -> (&str, bool)) -> Option<&'a T> {
    let named = || tables.iter().find(|table| about(table).0 == name);
    match tables {
        [only] if name.is_empty() => Some(only),
        _ if name.is_empty() => tables.iter().find(|table| about(table).1).or_else(named),
        _ => named(),
    }
}
