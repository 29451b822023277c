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
    /// All of its text is a secret. Of a URL, only parts are.
    is_password: bool,
}

impl OptionField {
    pub fn new(name: &'static str, kind: OptionKind, about: &str) -> OptionField {
        let label = console_pages::text::label(name);
        OptionField { name, label, is_advanced: false, about: about.to_owned(), kind, is_password: false }
    }

    pub fn of_option(option: &OptionDef) -> OptionField {
        let sample = Value::from("text");
        let is_password = option.hide.is_some_and(|hide| hide(&sample) != sample);
        OptionField { is_password, ..OptionField::new(option.name, option.kind, option.about) }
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
        OptionField { is_password: field.redacted, ..OptionField::new(field.option(), kind, &about) }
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

    /// The field with what `form` has for it. A refused form repeats the secrets that were typed into it, to the user who typed
    /// them: with any other value in their place, the next attempt would save something that the user has not entered.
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
            _ if self.is_password => (Input::Password, ""),
            _ => (Input::Text(Vec::new()), ""),
        };

        let value = self.typed(form);
        Field {
            // A single line would lose the line breaks of a template.
            input: if value.contains('\n') { Input::Lines } else { input },
            value,
            name,
            label: self.label.clone(),
            about: format!("{}{format}", self.about),
            is_required: false,
            is_advanced: self.is_advanced,
        }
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
