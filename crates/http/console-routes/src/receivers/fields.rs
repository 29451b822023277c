//! Form fields for the declared options of handlers and settings of services, and the JSON that they stand for.

use super::essentials::Essentials;
use crate::firing::plain;
use crate::form::lines;
use console_pages::receivers::{Field, Input};
use console_pages::url::Query;
use handler::{OptionDef, OptionKind};
use serde_json::{Map, Value};

/// Separates the names of options from the form's other fields.
const PREFIX: &str = "option-";

pub struct OptionField {
    pub name: &'static str,
    pub label: String,
    /// Most users leave it empty.
    pub is_advanced: bool,
    about: String,
    kind: OptionKind,
    /// Replaces the secrets in a value.
    hide: Option<fn(&Value) -> Value>,
}

impl OptionField {
    pub fn new(name: &'static str, kind: OptionKind, about: &str) -> OptionField {
        let label = console_pages::text::label(name);
        OptionField { name, label, is_advanced: false, about: about.to_owned(), kind, hide: None }
    }

    pub fn of_option(option: &OptionDef) -> OptionField {
        OptionField { hide: option.hide, ..OptionField::new(option.name, option.kind, option.about) }
    }

    /// `sample` has the setting's type.
    pub fn of_setting(field: &config::Field, sample: &Value) -> OptionField {
        let kind = match sample {
            Value::Bool(_) => OptionKind::Flag,
            Value::Number(_) => OptionKind::Int,
            Value::Array(_) => OptionKind::Strings,
            Value::Object(_) => OptionKind::Map,
            _ => OptionKind::Text,
        };

        let about = field.doc.iter().map(|line| line.trim()).collect::<Vec<_>>().join(" ");
        let hide: fn(&Value) -> Value = if field.redacted {
            |_| Value::Null
        } else if field.secret_path {
            handler::hide_in_url
        } else {
            |value| {
                value.as_str().map_or_else(|| value.clone(), |url| config::replace_password(url, "").into())
            }
        };
        OptionField { hide: Some(hide), ..OptionField::new(field.option(), kind, &about) }
    }

    /// Takes the words of a common kind of receiver. Its other fields are advanced.
    pub fn describe(&mut self, essentials: &Essentials) {
        match essentials.field(self.name) {
            Some(essential) => {
                essential.label.clone_into(&mut self.label);
                essential.about.clone_into(&mut self.about);
            }
            None => self.is_advanced = true,
        }
    }

    fn is_secret(&self, value: &Value) -> bool {
        self.hide.is_some_and(|hide| hide(value) != *value)
    }

    /// The field with what `form` has for it, unless that is secret.
    pub fn field(&self, form: &Query) -> Field {
        let name = format!("{PREFIX}{}", self.name);
        let (input, format) = match self.kind {
            OptionKind::Flag => (Input::Choice(vec!["true", "false"]), ""),
            OptionKind::Choice(names) => {
                (Input::Choice(names.iter().filter_map(|names| names.split('|').next()).collect()), "")
            }
            OptionKind::Strings => (Input::Lines, " One per line."),
            OptionKind::Map | OptionKind::Values => (Input::Lines, " One `name: value` per line."),
            OptionKind::Objects(_) => (Input::Lines, " A JSON list of objects."),
            OptionKind::Duration => (Input::Text(Vec::new()), " Such as `30s` or `15m`."),
            // Of a URL, only parts are secret.
            _ if self.is_secret(&"text".into()) => (Input::Password, ""),
            _ => (Input::Text(Vec::new()), ""),
        };

        let typed = form.get(&name).trim();
        let is_withheld =
            !typed.is_empty() && self.is_secret(&self.parse(typed).unwrap_or_else(|_| typed.into()));
        Field {
            value: if is_withheld { String::new() } else { typed.to_owned() },
            name,
            label: self.label.clone(),
            about: format!("{}{format}", self.about),
            input,
            is_required: false,
            is_advanced: self.is_advanced,
            is_withheld,
        }
    }

    /// Like [`Self::field`]. What `saved` has is shown as it is, because its secrets are hidden already. It also replaces a
    /// withheld value, because an empty field would delete the secret.
    pub fn edited_field(&self, form: &Query, saved: &Query) -> Field {
        let field = self.field(form);
        let is_changed = self.typed(form) != self.typed(saved);
        if is_changed && !field.is_withheld {
            return field;
        }
        let value = self.typed(saved);
        // A single line would lose the line breaks of a template.
        let input = if value.contains('\n') { Input::Lines } else { field.input };
        Field { value, input, is_withheld: is_changed, ..field }
    }

    fn typed(&self, form: &Query) -> String {
        lines(form.get(&format!("{PREFIX}{}", self.name)).trim())
    }

    /// The text that [`Self::parse`] reads.
    fn format(&self, value: &Value) -> String {
        match (self.kind, value) {
            (_, Value::Null) => String::new(),
            (OptionKind::Objects(_), _) => value.to_string(),
            (_, Value::Array(items)) => items.iter().map(plain).collect::<Vec<_>>().join("\n"),
            (_, Value::Object(pairs)) => pairs
                .iter()
                .map(|(name, value)| format!("{name}: {}", plain(value)))
                .collect::<Vec<_>>()
                .join("\n"),
            (OptionKind::Duration, Value::Number(nanos)) => {
                tick::duration::format_influx(nanos.as_i64().unwrap_or(0))
            }
            _ => plain(value),
        }
    }

    /// `None` if it is empty.
    fn read(&self, form: &Query) -> Result<Option<Value>, String> {
        let value = Some(self.typed(form)).filter(|text| !text.is_empty()).map(|text| self.parse(&text));
        value.transpose().map_err(|expected| format!("{} must be {expected}", self.name))
    }

    /// The error does not repeat the text, which may be secret.
    fn parse(&self, text: &str) -> Result<Value, &'static str> {
        let lines = || text.lines().map(str::trim).filter(|line| !line.is_empty());
        match self.kind {
            OptionKind::Flag => text.parse::<bool>().map(Value::from).map_err(|_| "true or false"),
            OptionKind::Int => text.parse::<i64>().map(Value::from).map_err(|_| "an integer"),
            OptionKind::Strings => Ok(lines().collect()),
            OptionKind::Map | OptionKind::Values => {
                let pair = |line: &str| {
                    line.split_once(':').map(|(name, value)| (name.trim().to_owned(), value.trim().into()))
                };
                lines()
                    .map(pair)
                    .collect::<Option<Map<_, _>>>()
                    .map(Value::Object)
                    .ok_or("lines of the form name: value")
            }
            OptionKind::Objects(_) => serde_json::from_str(text).map_err(|_| "a JSON list of objects"),
            _ => Ok(text.into()),
        }
    }
}

/// The values of the fields that are filled in.
pub fn read(declared: &[OptionField], form: &Query) -> Result<Map<String, Value>, String> {
    let read = |option: &OptionField| {
        Some(option.read(form).transpose()?.map(|value| (option.name.to_owned(), value)))
    };
    declared.iter().filter_map(read).collect()
}

/// A form whose fields have these values.
pub fn write(declared: &[OptionField], value: impl Fn(&str) -> Option<Value>) -> Query {
    let field = |option: &OptionField| {
        Some((format!("{PREFIX}{}", option.name), option.format(&value(option.name)?)))
    };
    Query(declared.iter().filter_map(field).collect())
}

/// Names with their new values. `None` for a field that was emptied.
pub type Changes = Vec<(&'static str, Option<Value>)>;

pub fn changes(declared: &[OptionField], saved: &Query, form: &Query) -> Result<Changes, String> {
    let is_sent = |option: &&OptionField| form.all(&format!("{PREFIX}{}", option.name)).next().is_some();
    let changed = declared.iter().filter(is_sent).filter(|option| option.typed(form) != option.typed(saved));
    changed.map(|option| Ok((option.name, option.read(form)?))).collect()
}
