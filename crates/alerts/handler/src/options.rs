//! The options of a handler: checked against what its kind declares, read with their types.

mod declare;
mod go;

pub use declare::OptionDef;
pub(crate) use declare::{
    append, choice, duration, id, int, map, mode, objects, push, strings, switch, text, truth, url, values,
};

use crate::BuildError;
use routing::secrets::HIDDEN;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::time::Duration;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OptionKind {
    Text,
    /// A string or an integer.
    Id,
    Strings,
    Flag,
    Int,
    /// One of these names, or its index. `|` separates synonyms.
    Choice(&'static [&'static str]),
    /// Nanoseconds as a number, or a duration such as `"10s"`.
    Duration,
    /// The permission bits of a file: a number, or octal digits as a string.
    Mode,
    /// An object whose values are strings.
    Map,
    /// An object with values of any type.
    Values,
    /// A list of objects with these fields, all of them strings.
    Objects(&'static [&'static str]),
}

impl OptionKind {
    /// For error messages.
    pub fn expected(self) -> &'static str {
        match self {
            OptionKind::Text => "a string",
            OptionKind::Id => "a string or an integer",
            OptionKind::Strings => "a list of strings",
            OptionKind::Flag => "true or false",
            OptionKind::Int => "an integer",
            OptionKind::Choice(_) => "a known name or its number",
            OptionKind::Duration => "a duration, in nanoseconds or as a string such as \"10s\"",
            OptionKind::Mode => "a file mode, as a number or as a string of octal digits such as \"0644\"",
            OptionKind::Map => "an object whose values are strings",
            OptionKind::Values => "an object",
            OptionKind::Objects(_) => "a list of objects whose values are strings",
        }
    }
}

/// The options of one handler, all of them known to its kind.
#[derive(Debug)]
pub struct CheckedOptions<'a> {
    kind: &'static str,
    values: BTreeMap<&'static str, &'a Value>,
}

impl<'a> CheckedOptions<'a> {
    /// Checks names and types. Letter case, `-` and `_` in names do not matter. Null counts as absent. `config` is the name of the options in error messages.
    pub fn check(
        kind: &'static str,
        config: &'static str,
        defs: &'static [OptionDef],
        given: &'a Map<String, Value>,
    ) -> Result<CheckedOptions<'a>, BuildError> {
        let mut values = BTreeMap::new();
        let mut unknown = Vec::new();
        let mut problems = Vec::new();
        for (name, value) in given {
            let def = defs.iter().find(|def| def.is_named(name));
            let Some(def) = def else {
                unknown.push(name.as_str());
                continue;
            };

            if def.hide.is_some() && is_hidden(value) {
                return Err(BuildError::Hidden(def.name));
            }

            if !value.is_null() {
                problems.extend(go::type_errors(def.name, def.kind, value));
                values.insert(def.name, value);
            }
        }

        if !unknown.is_empty() {
            unknown.sort_unstable();
            problems.push(format!("'' has invalid keys: {}", unknown.join(", ")));
        }

        problems.sort();
        if problems.is_empty() {
            Ok(CheckedOptions { kind, values })
        } else {
            Err(BuildError::Decode { config, problems })
        }
    }

    fn read<T>(
        &self,
        option: &'static str,
        kind: OptionKind,
        read: impl Fn(&Value) -> Option<T>,
    ) -> Result<Option<T>, BuildError> {
        let Some(value) = self.values.get(option) else {
            return Ok(None);
        };
        let wrong = BuildError::OptionType { kind: self.kind, option, expected: kind.expected() };
        read(value).map(Some).ok_or(wrong)
    }

    /// Empty when the option is absent.
    pub fn text(&self, option: &'static str) -> Result<String, BuildError> {
        Ok(self
            .read(option, OptionKind::Text, |value| value.as_str().map(str::to_owned))?
            .unwrap_or_default())
    }

    /// The setting of the configuration stands in for an absent or empty option.
    pub fn text_or(&self, option: &'static str, setting: &str) -> Result<String, BuildError> {
        let text = self.text(option)?;
        Ok(if text.is_empty() { setting.to_owned() } else { text })
    }

    /// The setting of the configuration stands in for an absent or empty option.
    pub fn id_or(&self, option: &'static str, setting: &str) -> Result<String, BuildError> {
        match self.values.get(option).and_then(|value| value.as_i64()) {
            Some(number) => Ok(number.to_string()),
            None => self.text_or(option, setting),
        }
    }

    /// Fails when the option is absent or empty.
    pub fn needed_text(&self, option: &'static str) -> Result<String, BuildError> {
        let text = self.text(option)?;
        if text.is_empty() { Err(BuildError::Missing { kind: self.kind, option }) } else { Ok(text) }
    }

    /// Empty when the option is absent.
    pub fn strings(&self, option: &'static str) -> Result<Vec<String>, BuildError> {
        let read = |value: &Value| {
            value.as_array()?.iter().map(|item| item.as_str().map(str::to_owned)).collect::<Option<Vec<_>>>()
        };
        Ok(self.read(option, OptionKind::Strings, read)?.unwrap_or_default())
    }

    /// The setting of the configuration stands in for an absent or empty option.
    pub fn strings_or(&self, option: &'static str, setting: &[String]) -> Result<Vec<String>, BuildError> {
        let strings = self.strings(option)?;
        Ok(if strings.is_empty() { setting.to_vec() } else { strings })
    }

    /// Zero when the option is absent.
    pub fn int(&self, option: &'static str) -> Result<i64, BuildError> {
        Ok(self.read(option, OptionKind::Int, alert_types::spec::integer)?.unwrap_or_default())
    }

    /// The number of the chosen name. 0 when the option is absent.
    pub fn choice(&self, option: &'static str, names: &'static [&'static str]) -> Result<usize, BuildError> {
        let read = |value: &Value| match value {
            Value::String(name) => names.iter().position(|known| known.split('|').any(|known| known == name)),
            value => usize::try_from(alert_types::spec::integer(value)?)
                .ok()
                .filter(|number| *number < names.len()),
        };
        let chosen = self.read(option, OptionKind::Choice(names), read);
        chosen.map(Option::unwrap_or_default)
    }

    /// False when the option is absent.
    pub fn flag(&self, option: &'static str) -> Result<bool, BuildError> {
        Ok(self.read(option, OptionKind::Flag, Value::as_bool)?.unwrap_or_default())
    }

    pub fn duration(&self, option: &'static str) -> Result<Option<Duration>, BuildError> {
        self.read(option, OptionKind::Duration, |value| {
            let nanos = match value {
                Value::String(text) => tick::duration::parse_influx(text).ok()?,
                value => alert_types::spec::integer(value)?,
            };
            u64::try_from(nanos).ok().map(Duration::from_nanos)
        })
    }

    pub fn mode(&self, option: &'static str) -> Result<Option<u32>, BuildError> {
        self.read(option, OptionKind::Mode, |value| {
            let mode = match value {
                Value::String(text) => u32::from_str_radix(text, 8).ok()?,
                value => u32::try_from(alert_types::spec::integer(value)?).ok()?,
            };
            (mode <= 0o7777).then_some(mode)
        })
    }

    /// Empty when the option is absent.
    pub fn map(&self, option: &'static str) -> Result<BTreeMap<String, String>, BuildError> {
        let read = |value: &Value| {
            let pairs = value.as_object()?.iter();
            pairs.map(|(name, value)| Some((name.clone(), value.as_str()?.to_owned()))).collect::<Option<_>>()
        };
        Ok(self.read(option, OptionKind::Map, read)?.unwrap_or_default())
    }

    /// Empty when the option is absent.
    pub fn values(&self, option: &'static str) -> Result<Map<String, Value>, BuildError> {
        Ok(self.read(option, OptionKind::Values, |value| value.as_object().cloned())?.unwrap_or_default())
    }

    /// The values of each object, in the order of `fields`. An absent field is empty.
    pub fn objects<const N: usize>(
        &self,
        option: &'static str,
        fields: [&'static str; N],
    ) -> Result<Vec<[String; N]>, BuildError> {
        let field = |object: &Map<String, Value>, name: &str| {
            let found = object.iter().find(|(key, _)| is_same(key, name));
            found.and_then(|(_, value)| value.as_str()).unwrap_or_default().to_owned()
        };

        let read = |value: &Value| {
            let objects = value.as_array()?.iter();
            objects
                .map(|object| object.as_object().map(|object| fields.map(|name| field(object, name))))
                .collect()
        };
        Ok(self.read(option, OptionKind::Objects(&[]), read)?.unwrap_or_default())
    }
}

/// True for the placeholder that API responses show instead of a secret.
fn is_hidden(value: &Value) -> bool {
    match value {
        Value::String(text) => text.contains(HIDDEN),
        Value::Object(fields) => fields.values().any(is_hidden),
        _ => false,
    }
}

/// Kapacitor documents some names as `metric_name` and reads them as `metricname`. Both count.
pub(crate) fn is_same(name: &str, other: &str) -> bool {
    let letters = |name: &str| -> Vec<char> {
        name.chars().filter(|c| !matches!(c, '-' | '_')).map(|c| c.to_ascii_lowercase()).collect()
    };
    letters(name) == letters(other)
}
