//! The configuration keys, from their declarations in the `config` crate.

use config::tables::UdfFunction;
use config::{Config, Environment, Field, Origin, Problem, Search, Setting, Shape, Table};
use std::io::Write;

pub struct Section {
    /// Dotted; empty for the top level.
    pub path: String,
    /// Written as `[[path]]`, any number of times.
    pub is_list: bool,
    pub field: Option<Field>,
    pub keys: Vec<Key>,
}

pub struct Key {
    /// Dotted, relative to the section.
    pub name: String,
    pub field: Field,
    pub kind: &'static str,
    pub default: Option<toml::Value>,
    /// False if the default is only that of a list's built-in element, and not of the elements that a file adds.
    pub is_default_inherited: bool,
    /// With `0` for indexes and `NAME` for free names; `None` if only the file can set the key.
    pub variable: Option<String>,
}

/// All sections, in the order of `kapacitord config`.
pub fn sections() -> Vec<Section> {
    let mut config = Config::default();
    config.udf.functions.insert("NAME".to_owned(), UdfFunction::default());

    // The second element of each list is what a file gets for the keys that it omits.
    for setting in config.settings_mut() {
        setting.add_table();
        setting.add_table();
    }

    config.fill();
    let mut top = Section { path: String::new(), is_list: false, field: None, keys: Vec::new() };
    let mut sections = Vec::new();
    for (field, setting) in config.fields().iter().zip(config.settings()) {
        let variable = format!("KAPACITOR_{}", variable_part(field.key));
        let mut keys = Vec::new();
        match setting.shape() {
            Shape::Table(table) => add_table(&mut keys, "", &variable, table, table),
            Shape::Tables(list) => add_table(&mut keys, "", &format!("{variable}_0"), list[0], list[1]),
            _ => {
                add(&mut top.keys, field.key, &variable, field, setting, setting);
                continue;
            }
        }

        let is_list = matches!(setting.shape(), Shape::Tables(_));
        sections.push(Section { path: field.key.to_owned(), is_list, field: Some(*field), keys });
    }

    sections.insert(0, top);
    sections
}

fn add_table(keys: &mut Vec<Key>, prefix: &str, variable: &str, table: &dyn Table, added: &dyn Table) {
    for ((field, setting), added) in table.fields().iter().zip(table.settings()).zip(added.settings()) {
        let variable = format!("{variable}_{}", variable_part(field.key));
        add(keys, &format!("{prefix}{}", field.key), &variable, field, setting, added);
    }
}

fn add(
    keys: &mut Vec<Key>,
    name: &str,
    variable: &str,
    field: &Field,
    setting: &dyn Setting,
    added: &dyn Setting,
) {
    let wanted = setting.wanted();
    let (kind, suffix) = match (setting.shape(), added.shape()) {
        (Shape::Table(table), Shape::Table(added)) => {
            return add_table(keys, &format!("{name}."), variable, table, added);
        }
        (Shape::TableMap(tables), _) => {
            let table = tables.first().unwrap_or_else(|| panic!("sections() must add an entry to {name}")).1;
            return add_table(keys, &format!("{name}.NAME."), &format!("{variable}_NAME"), table, table);
        }
        (Shape::Map(_), _) if wanted.contains("list") => ("map of string lists", Some("_NAME_0")),
        (Shape::Map(_), _) => ("map of strings", Some("_NAME")),
        // Some lists can be given in one variable, separated by commas.
        (Shape::Plain(toml::Value::Array(_)), _) if is_read(variable) => ("string list", Some("")),
        (Shape::Plain(toml::Value::Array(_)), _) => ("string list", Some("_0")),
        _ if wanted.contains("duration") => ("duration", Some("")),
        _ if wanted.contains("size") => ("size", Some("")),
        (Shape::Plain(value), _) => (value.type_str(), Some("")),
        (Shape::Absent, _) if wanted == 0_i64.wanted() => ("integer", Some("")),
        (shape, _) => panic!("{name} has a new type: {shape:?}"),
    };

    let default = value(setting);
    let variable = suffix.map(|suffix| format!("{variable}{suffix}"));
    let is_default_inherited = default == value(added);
    keys.push(Key { name: name.to_owned(), field: *field, kind, default, is_default_inherited, variable });
}

fn value(setting: &dyn Setting) -> Option<toml::Value> {
    match setting.shape() {
        Shape::Plain(value) => Some(value),
        Shape::Map(entries) => Some(toml::Value::Table(entries.into_iter().collect())),
        _ => None,
    }
}

fn variable_part(key: &str) -> String {
    key.replace('-', "_").to_uppercase()
}

/// Whether the configuration reads an environment variable. It either rejects the value or does not warn that the
/// variable is unknown.
pub fn is_read(variable: &str) -> bool {
    let mut file = tempfile::NamedTempFile::new().expect("a temporary file");
    let valid = "data_dir = '/data'\n[udf.functions.NAME]\nprog = 'agent'\ntimeout = '1s'\n";
    file.write_all(valid.as_bytes()).expect("written");
    let load = |environment: &Environment| Config::load(&Search::new(Some(file.path()), environment, None));
    assert!(load(&Environment::default()).is_ok_and(|loaded| loaded.warnings.is_empty()));
    let is_unknown = |warning: &Problem| matches!(warning.origin, Origin::Variable(_));
    !load(&[(variable, "x")].into_iter().collect()).is_ok_and(|loaded| loaded.warnings.iter().any(is_unknown))
}
