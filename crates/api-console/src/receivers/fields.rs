//! Form fields for the declared options of handlers and settings of services, and the JSON that they stand for.

use console::receivers::{Field, Input};
use console::url::Query;
use handler::{OptionDef, OptionKind};
use serde_json::{Map, Value};

/// Keeps the names of options apart from the form's other fields.
const PREFIX: &str = "option-";

pub struct Declared {
    name: &'static str,
    about: String,
    kind: OptionKind,
    /// Replaces the secrets in a value.
    hide: Option<fn(&Value) -> Value>,
}

impl Declared {
    pub fn new(name: &'static str, kind: OptionKind, about: &str) -> Declared {
        Declared { name, about: about.to_owned(), kind, hide: None }
    }

    pub fn of_option(option: &OptionDef) -> Declared {
        Declared { hide: option.hide, ..Declared::new(option.name, option.kind, option.about) }
    }

    /// `sample` has the setting's type.
    pub fn of_setting(field: &config::Field, sample: &Value) -> Declared {
        let kind = match sample {
            Value::Bool(_) => OptionKind::Flag,
            Value::Number(_) => OptionKind::Int,
            Value::Array(_) => OptionKind::Texts,
            Value::Object(_) => OptionKind::Map,
            _ => OptionKind::Text,
        };
        let about = field.doc.iter().map(|line| line.trim()).collect::<Vec<_>>().join(" ");
        let hide: fn(&Value) -> Value = match field.redacted {
            true => |_| Value::Null,
            false => |value| {
                value.as_str().map_or_else(|| value.clone(), |url| config::replace_password(url, "").into())
            },
        };
        Declared { hide: Some(hide), ..Declared::new(field.option(), kind, &about) }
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
            OptionKind::Texts => (Input::Lines, " One per line."),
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
            label: self.name.to_owned(),
            about: format!("{}{format}", self.about),
            input,
            is_required: false,
            is_withheld,
        }
    }

    /// The error does not repeat the text, which may be secret.
    fn parse(&self, text: &str) -> Result<Value, &'static str> {
        let lines = || text.lines().map(str::trim).filter(|line| !line.is_empty());
        match self.kind {
            OptionKind::Flag => text.parse::<bool>().map(Value::from).map_err(|_| "true or false"),
            OptionKind::Int => text.parse::<i64>().map(Value::from).map_err(|_| "an integer"),
            OptionKind::Texts => Ok(lines().collect()),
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
pub fn read(declared: &[Declared], form: &Query) -> Result<Map<String, Value>, String> {
    let typed = declared.iter().map(|one| (one, form.get(&format!("{PREFIX}{}", one.name)).trim()));
    let parse = |(one, text): (&Declared, &str)| match one.parse(text) {
        Ok(value) => Ok((one.name.to_owned(), value)),
        Err(expected) => Err(format!("{} must be {expected}", one.name)),
    };
    typed.filter(|(_, text)| !text.is_empty()).map(parse).collect()
}
