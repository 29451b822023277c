//! Overrides that the API applies on top of the file and the environment. The error messages are Kapacitor's,
//! because clients show parts of them.

mod hosts;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::address::{HIDDEN, shown_url};
use crate::file::read_value;
use crate::setting::{Field, Setting, Shape, Table};
use crate::tables::Config;
use crate::url_password;
use crate::validate::{Findings, validate};
use hosts::Transition;

type Options = BTreeMap<String, Value>;

/// Shorter secrets occur in common words. Hiding them would garble a message, and reveal them by their context.
const SECRET_BYTES_MIN: usize = 4;

/// All overrides by section and name of the element. The element of a section that is not a list has an empty name.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Overrides(BTreeMap<String, BTreeMap<String, Override>>);

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct Override {
    /// The element was added through the API.
    added: bool,
    options: Options,
}

/// A change of one element, or of the elements of a list.
#[derive(Clone, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Change {
    pub set: Option<Options>,
    pub delete: Option<Vec<String>>,
    pub add: Option<Options>,
    pub remove: Option<Vec<String>>,
}

/// An element of a section, without its secrets.
#[derive(Clone, Debug, PartialEq)]
pub struct RedactedElement {
    pub name: String,
    /// A secret shows only whether it is set, and a map of secrets only its keys. URLs have no passwords, and that
    /// of a webhook has no path.
    pub options: BTreeMap<&'static str, Value>,
    pub redacted: Vec<&'static str>,
}

impl Overrides {
    pub fn sections(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// The overrides of some sections.
    pub fn only(&self, is_wanted: impl Fn(&str) -> bool) -> Overrides {
        let wanted = self.0.iter().filter(|(section, _)| is_wanted(section));
        Overrides(wanted.map(|(section, elements)| (section.clone(), elements.clone())).collect())
    }

    /// The size of each element as JSON, by `section/name`.
    pub fn sizes(&self) -> impl Iterator<Item = (String, usize)> {
        let elements =
            self.0.iter().flat_map(|(section, elements)| elements.iter().map(move |e| (section, e)));
        elements.map(|(section, (name, element))| {
            let bytes = serde_json::to_string(element).map_or(0, |json| json.len());
            (format!("{section}/{name}"), bytes)
        })
    }

    /// Adds the overrides of other sections.
    pub fn and(mut self, others: Overrides) -> Overrides {
        self.0.extend(others.0);
        self
    }

    /// Changes the overrides of a section of `config`, which is the configuration without overrides. Fails if a stored secret
    /// would go to a new host. Whether the result can be used shows when it is applied.
    pub fn change(
        &mut self,
        config: &Config,
        section: &str,
        element: Option<&str>,
        change: Change,
    ) -> Result<(), String> {
        let given: Options = change.set.iter().chain(&change.add).flat_map(Options::clone).collect();
        let mut changed = self.clone();
        changed.edit(config, section, element, change)?;

        let before = config.with_readable(self);
        let after = config.with_readable(&changed);
        Transition { file: config, before: &before, after: &after, section, given: &given }.check().map_err(
            |why| {
                format!("failed to override configuration {section}/{}: {why}", element.unwrap_or_default())
            },
        )?;
        *self = changed;
        Ok(())
    }

    fn edit(
        &mut self,
        config: &Config,
        section: &str,
        element: Option<&str>,
        change: Change,
    ) -> Result<(), String> {
        let invalid = |why| Err(format!("failed to apply update: invalid update action: {why}"));
        let set = change.set.unwrap_or_default();
        let delete = change.delete.unwrap_or_default();
        let add = change.add.unwrap_or_default();
        let remove = change.remove.unwrap_or_default();

        let changes_options = !set.is_empty() || !delete.is_empty();
        let changes_list = !add.is_empty() || !remove.is_empty();

        match element {
            _ if section.is_empty() => invalid("must provide section name"),
            _ if changes_options && changes_list => {
                invalid("cannot provide both set/delete and add/remove actions in the same update")
            }
            None | Some("") if changes_list => {
                let changed = self.change_list(config, section, add, &remove);
                changed.map_err(|why| format!("failed to apply update: {why}"))
            }
            Some(_) if changes_list => {
                invalid("must not provide an element name when adding or removing elements")
            }
            None => invalid("element not specified, are you missing a trailing '/'?"),
            Some(element) => {
                let changed = self.change_element(config, section, element, set, &delete);
                changed.map_err(|why| format!("failed to override configuration {section}/{element}: {why}"))
            }
        }
    }

    /// Whether an element exists and already has these options, secrets included.
    pub fn has_options(&self, config: &Config, section: &str, element: &str, options: Options) -> bool {
        let mut changed = self.clone();
        let exists = changed.change_element(config, section, element, options, &[]).is_ok();
        exists && config.with(&changed).ok() == config.with(self).ok()
    }

    fn change_list(
        &mut self,
        config: &Config,
        section: &str,
        mut add: Options,
        remove: &[String],
    ) -> Result<(), String> {
        let (field, names) =
            config.names(section).ok_or_else(|| format!("unknown section {}", quoted(section)))?;
        let elements = self.0.entry(section.to_owned()).or_default();
        for name in remove {
            if elements.get(name).is_some_and(|element| element.added) {
                elements.remove(name);
            } else if names.contains(name) {
                return Err(format!(
                    "element {} of section {} is in the configuration file, which alone can remove it",
                    quoted(name),
                    quoted(section)
                ));
            }
        }

        if add.is_empty() {
            return Ok(());
        }

        let Some(key) = field.element_key else {
            return Err(format!("section {} is not a list, cannot add new element", quoted(section)));
        };
        let name = add.get(key).ok_or_else(|| format!("missing key {} in \"add\" map", quoted(key)))?;
        let name =
            name.as_str().ok_or_else(|| format!("expected {} key to be a string", quoted(key)))?.to_owned();

        if names.contains(&name) || elements.get(&name).is_some_and(|element| element.added) {
            return Err(format!("section {} has duplicate elements: {}", quoted(section), quoted(&name)));
        }

        for (option, value) in &mut add {
            url_password::restore(value, Value::Null)?;
            refuse_hidden_part(option, value)?;
        }

        elements.insert(name, Override { added: true, options: add });
        Ok(())
    }

    fn change_element(
        &mut self,
        config: &Config,
        section: &str,
        name: &str,
        mut set: Options,
        delete: &[String],
    ) -> Result<(), String> {
        let (field, names) = config.names(section).ok_or_else(|| format!("unknown section {section}"))?;
        restore_hidden(&mut set, &config.with_readable(self), section, name)?;

        let elements = self.0.entry(section.to_owned()).or_default();
        if !names.iter().any(|known| known == name) && !elements.contains_key(name) {
            return Err(format!("section {section} has no element {}", quoted(name)));
        }

        let is_key = |option: &str| field.element_key == Some(option);
        if let Some(key) = field.element_key
            && set.remove(key).is_some_and(|given| given != name)
        {
            return Err(format!("cannot override element key {key}"));
        }

        let element = elements.entry(name.to_owned()).or_default();
        element.options.extend(set);
        element.options.retain(|option, _| is_key(option) || !delete.contains(option));
        elements.retain(|_, element| element.added || !element.options.is_empty());
        Ok(())
    }
}

impl Config {
    /// The section with this name, if the API may change it.
    pub fn section(&self, name: &str) -> Option<(&'static Field, &dyn Setting)> {
        self.sections().find(|(field, _)| field.overridable && field.key == name)
    }

    fn sections(&self) -> impl Iterator<Item = (&'static Field, &dyn Setting)> {
        self.fields().iter().zip(self.settings())
    }

    /// The names of the elements of a section.
    fn names(&self, section: &str) -> Option<(&'static Field, Vec<String>)> {
        let (field, setting) = self.section(section)?;
        let tables = tables(setting.shape());
        Some((field, tables.into_iter().map(|table| name_of(field, table)).collect()))
    }

    /// The configuration with overrides. Only their types are checked. Those of elements that are no longer there are
    /// left out.
    pub fn with(&self, overrides: &Overrides) -> Result<Config, String> {
        let mut config = self.clone();
        for (field, setting) in self.fields().iter().zip(config.settings_mut()) {
            let elements = if field.overridable { overrides.0.get(field.key) } else { None };
            for (name, element) in elements.into_iter().flatten() {
                element
                    .apply(name, field, setting)
                    .map_err(|why| format!("failed to override configuration {}/{name}: {why}", field.key))?;
            }
        }

        config.fill();
        Ok(config)
    }

    /// Like [`Self::with`], without the sections whose overrides cannot be read. Members ignore those.
    pub fn with_readable(&self, overrides: &Overrides) -> Config {
        let is_readable = |section: &str| self.with(&overrides.only(|other| other == section)).is_ok();
        self.with(&overrides.only(is_readable)).expect("sections are read independently")
    }

    /// Checks the values as at the start. Disabled sections are checked too, except for the problems that `file`, the
    /// configuration without overrides, already has in them.
    pub fn check(&self, file: &Config) -> Result<(), String> {
        let Findings { errors, in_disabled } = validate(self);
        let known = validate(file).in_disabled;
        let new = in_disabled.iter().filter(|problem| !known.contains(problem));
        let problems: Vec<String> = errors.iter().chain(new).map(ToString::to_string).collect();
        if problems.is_empty() { Ok(()) } else { Err(problems.join("; ")) }
    }

    /// The sections that the API may change, without those that have no element.
    pub fn shown(&self) -> BTreeMap<&'static str, Vec<RedactedElement>> {
        let sections = self.sections().filter(|(field, _)| field.overridable);
        let shown = sections.map(|(field, setting)| {
            let tables = tables(setting.shape()).into_iter();
            (field.key, tables.map(|table| RedactedElement::of(field, table)).collect::<Vec<_>>())
        });
        shown.filter(|(_, elements)| !elements.is_empty()).collect()
    }

    /// Redacts the secrets of all overridable sections from a message.
    pub fn without_secrets(&self, mut text: String) -> String {
        let sections = self.sections().filter(|(field, _)| field.overridable);
        let tables = sections.flat_map(|(_, setting)| tables(setting.shape()));
        let settings = tables.flat_map(|table| table.fields().iter().zip(table.settings()));

        for (field, setting) in settings {
            if field.redacted {
                for secret in strings(setting.shape()) {
                    if secret.len() >= SECRET_BYTES_MIN {
                        text = text.replace(secret.as_str(), HIDDEN);
                    }
                }
            } else {
                let mut value = json(setting.shape());
                for url in url_password::strings(&mut value) {
                    text = text.replace(url.as_str(), &shown_string(field, url));
                }
            }
        }
        text
    }
}

impl Override {
    fn apply(&self, name: &str, section: &Field, setting: &mut dyn Setting) -> Result<(), String> {
        let found = setting.tables_mut().iter().position(|table| name_of(section, &**table) == name);
        if found.is_none() && self.added {
            setting.add_preset_table();
        }

        let mut tables = setting.tables_mut();
        let table = match found {
            Some(at) => tables.swap_remove(at),
            None if self.added => tables.pop().expect("it was added"),
            None => return Ok(()),
        };

        let fields = table.fields();
        let is_unknown = |option: &&str| fields.iter().all(|field| field.option() != *option);
        let unknown: Vec<&str> = self.options.keys().map(String::as_str).filter(is_unknown).collect();
        if !unknown.is_empty() {
            return Err(format!("unknown options [{}] in section {}", unknown.join(" "), section.key));
        }

        for (field, setting) in fields.iter().zip(table.settings_mut()) {
            if let Some(value) = self.options.get(field.option()) {
                set(setting, field, value)
                    .map_err(|why| format!("cannot set option {}: {why}", field.option()))?;
            }
        }
        Ok(())
    }
}

fn set(setting: &mut dyn Setting, field: &Field, value: &Value) -> Result<(), String> {
    let value = match (setting.shape(), value) {
        (_, Value::Null) => {
            return Err("must not be null; delete it to get back the value of the file".into());
        }
        // Forms send numbers as strings.
        (Shape::Plain(toml::Value::Integer(_)), Value::String(text)) => {
            text.parse::<i64>().map_or_else(|_| value.clone(), Value::from)
        }
        _ => value.clone(),
    };
    let value = toml::Value::try_from(value).map_err(|error| error.to_string())?;
    setting.clear();
    read_value(setting, field, value)
}

impl RedactedElement {
    fn of(section: &Field, table: &dyn Table) -> RedactedElement {
        // Farad's own secrets appear only when set, so that `redacted` is otherwise the list that Kapacitor's clients know.
        let listed = |(field, setting): &(&Field, &dyn Setting)| {
            !(field.own && field.redacted && strings(setting.shape()).is_empty())
        };
        let settings = || table.fields().iter().zip(table.settings()).filter(listed);

        let option = |(field, setting): (&Field, &dyn Setting)| {
            let mut value = match (field.redacted, setting.shape()) {
                (true, Shape::Map(entries)) if !entries.is_empty() => {
                    entries.into_iter().map(|(key, _)| (key, Value::from(HIDDEN))).collect()
                }
                (false, shape) | (true, shape @ Shape::Map(_)) => json(shape),
                (true, shape) => Value::Bool(!strings(shape).is_empty()),
            };

            for text in url_password::strings(&mut value) {
                *text = shown_string(field, text);
            }
            (field.option(), value)
        };

        RedactedElement {
            name: name_of(section, table),
            options: settings().map(option).collect(),
            redacted: settings()
                .filter(|(field, setting)| field.redacted && !matches!(setting.shape(), Shape::Map(_)))
                .map(|(field, _)| field.option())
                .collect(),
        }
    }
}

/// A string of a setting, without the parts of a URL that are secret.
fn shown_string(field: &Field, text: &str) -> String {
    if field.secret_path { shown_url(text) } else { url_password::redacted(text) }
}

/// Restores the secrets in maps and URLs that a client copied from a redacted response. `shown` is the
/// configuration from which that response was made.
fn restore_hidden(options: &mut Options, shown: &Config, section: &str, name: &str) -> Result<(), String> {
    let Some((field, setting)) = shown.section(section) else { return Ok(()) };
    let Some(table) = tables(setting.shape()).into_iter().find(|table| name_of(field, *table) == name) else {
        return Ok(());
    };

    for (field, setting) in table.fields().iter().zip(table.settings()) {
        let Some(given) = options.get_mut(field.option()) else { continue };
        if let (Shape::Map(secrets), Value::Object(given)) = (setting.shape(), &mut *given) {
            for (key, secret) in secrets {
                if let Some(given) = given.get_mut(&key).filter(|given| given.as_str() == Some(HIDDEN)) {
                    *given = json(Shape::Plain(secret));
                }
            }
        }

        let stored = json(setting.shape());
        if field.secret_path && stored.as_str().is_some_and(|url| *given == shown_url(url)) {
            given.clone_from(&stored);
        }
        url_password::restore(given, stored)?;
        refuse_hidden_part(field.option(), given)?;
    }
    Ok(())
}

/// A placeholder in a string that differs from the one in the response stands for nothing.
fn refuse_hidden_part(option: &str, value: &Value) -> Result<(), String> {
    if value.as_str().is_some_and(|text| text.contains(HIDDEN)) {
        return Err(format!(
            "{HIDDEN} in {option} stands for a secret in responses: specify all of {option}"
        ));
    }
    Ok(())
}

fn tables(shape: Shape<'_>) -> Vec<&dyn Table> {
    match shape {
        Shape::Table(table) => vec![table],
        Shape::Tables(tables) => tables,
        _ => Vec::new(),
    }
}

/// Empty for sections that are not lists.
fn name_of(section: &Field, table: &dyn Table) -> String {
    let mut settings = table.fields().iter().zip(table.settings());
    let key = settings.find(|(field, _)| section.element_key == Some(field.key));
    key.and_then(|(_, setting)| strings(setting.shape()).pop()).unwrap_or_default()
}

/// The non-empty strings of a setting.
fn strings(shape: Shape<'_>) -> Vec<String> {
    match shape {
        Shape::Plain(toml::Value::String(text)) if !text.is_empty() => vec![text],
        Shape::Table(table) => {
            table.settings().into_iter().flat_map(|setting| strings(setting.shape())).collect()
        }
        _ => Vec::new(),
    }
}

/// As Go writes it: empty lists and maps are null, and the names of nested tables are in lower case.
fn json(shape: Shape<'_>) -> Value {
    let plain = |value| serde_json::to_value::<toml::Value>(value).unwrap_or_default();
    match shape {
        Shape::Plain(toml::Value::Array(items)) if items.is_empty() => Value::Null,
        Shape::Plain(value) => plain(value),
        Shape::Map(entries) if !entries.is_empty() => {
            entries.into_iter().map(|(key, value)| (key, plain(value))).collect()
        }
        Shape::Table(table) => {
            let settings = table.fields().iter().zip(table.settings());
            settings.map(|(field, setting)| (field.key.to_lowercase(), json(setting.shape()))).collect()
        }
        _ => Value::Null,
    }
}

fn quoted(text: &str) -> String {
    Value::from(text).to_string()
}
