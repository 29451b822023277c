//! Reads the mappings of a routing file. Errors are collected with their paths, so that one run reports them all.

use serde_json::{Map, Value};
use std::cell::RefCell;
use std::fmt::{self, Display};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// Keys and list indexes from the top of the file.
    pub path: Vec<String>,
    pub message: String,
}

impl Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.path.is_empty() {
            f.write_str(&self.message)
        } else {
            write!(f, "{}: {}", self.path.join("."), self.message)
        }
    }
}

/// The errors and warnings of a file. Only errors keep it from being applied.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Findings {
    pub errors: Vec<Problem>,
    pub warnings: Vec<Problem>,
}

pub type Problems = RefCell<Findings>;

/// One mapping. When it is dropped, it reports the keys that nobody has asked for. Null counts as absent.
pub struct Section<'a> {
    values: Option<&'a Map<String, Value>>,
    path: Vec<String>,
    asked: RefCell<Vec<String>>,
    problems: &'a Problems,
}

impl<'a> Section<'a> {
    pub fn new(value: &'a Value, path: Vec<String>, problems: &'a Problems) -> Section<'a> {
        Section { values: None, path, asked: RefCell::default(), problems }.child(value, &[])
    }

    fn child(&self, value: &'a Value, keys: &[&str]) -> Section<'a> {
        let section =
            Section { values: value.as_object(), path: self.below(keys), asked: RefCell::default(), ..*self };
        if !value.is_object() && !value.is_null() {
            section.report(&[], "expected a mapping of keys to values");
        }
        section
    }

    fn below(&self, keys: &[&str]) -> Vec<String> {
        self.path.iter().cloned().chain(keys.iter().map(|key| (*key).to_owned())).collect()
    }

    fn note(&self, list: fn(&mut Findings) -> &mut Vec<Problem>, keys: &[&str], message: impl Display) {
        let problem = Problem { path: self.below(keys), message: message.to_string() };
        let mut findings = self.problems.borrow_mut();
        if !list(&mut findings).contains(&problem) {
            list(&mut findings).push(problem);
        }
    }

    /// Reports a problem with what `keys` lead to.
    pub fn report(&self, keys: &[&str], message: impl Display) {
        self.note(|findings| &mut findings.errors, keys, message);
    }

    pub fn warn(&self, keys: &[&str], message: impl Display) {
        self.note(|findings| &mut findings.warnings, keys, message);
    }

    /// Accepts a key that cannot affect a notification. It warns unless the value is false or empty.
    pub fn ignore(&self, key: &str, why: &str) {
        if self.value(key).is_some_and(|value| *value != false && *value != "") {
            self.warn(&[key], format_args!("ignored: {why}"));
        }
    }

    pub fn ignore_all(&self, keys: &[&str], why: &str) {
        for key in keys {
            self.ignore(key, why);
        }
    }

    pub fn keys(&self) -> impl Iterator<Item = &'a str> + use<'a> {
        self.values.into_iter().flat_map(Map::keys).map(String::as_str)
    }

    /// Leaves the remaining keys to another reader.
    pub fn accept_all(&self) {
        self.asked.borrow_mut().extend(self.keys().map(str::to_owned));
    }

    pub fn value(&self, key: &str) -> Option<&'a Value> {
        self.asked.borrow_mut().push(key.to_owned());
        self.values?.get(key).filter(|value| !value.is_null())
    }

    pub fn text(&self, key: &str) -> Option<String> {
        self.scalar(&[key], self.value(key)?)
    }

    /// [`Self::text`], unless it is empty.
    pub fn filled(&self, key: &str) -> Option<String> {
        self.text(key).filter(|text| !text.is_empty())
    }

    pub fn required(&self, key: &str) -> String {
        self.filled(key).unwrap_or_else(|| {
            self.report(&[], format_args!("{key} is missing"));
            String::new()
        })
    }

    fn scalar(&self, keys: &[&str], value: &Value) -> Option<String> {
        match value {
            Value::String(text) => Some(text.clone()),
            Value::Null => Some(String::new()),
            Value::Bool(_) | Value::Number(_) => Some(value.to_string()),
            Value::Array(_) | Value::Object(_) => {
                self.report(keys, "expected a string");
                None
            }
        }
    }

    pub fn parsed<T>(&self, key: &str, parse: impl FnOnce(&str) -> Result<T, String>) -> Option<T> {
        parse(&self.text(key)?).map_err(|why| self.report(&[key], why)).ok()
    }

    pub fn flag(&self, key: &str) -> Option<bool> {
        self.parsed(key, |text| match text.to_ascii_lowercase().as_str() {
            "true" | "yes" | "on" | "y" => Ok(true),
            "false" | "no" | "off" | "n" => Ok(false),
            _ => Err("expected true or false".to_owned()),
        })
    }

    pub fn integer(&self, key: &str) -> Option<i64> {
        self.parsed(key, |text| text.trim().parse().map_err(|_| "expected an integer".to_owned()))
    }

    /// In nanoseconds.
    pub fn duration(&self, key: &str) -> Option<i64> {
        self.parsed(key, |text| {
            prometheus_rules::duration::Duration::try_from(text.to_owned()).map(|duration| duration.0)
        })
    }

    fn items(&self, key: &str) -> Option<impl Iterator<Item = (String, &'a Value)> + use<'a>> {
        let items = self.value(key)?.as_array();
        if items.is_none() {
            self.report(&[key], "expected a list");
        }
        Some(items?.iter().enumerate().map(|(at, item)| (at.to_string(), item)))
    }

    /// Parses each string of a list.
    pub fn list<T>(&self, key: &str, parse: impl Fn(&str) -> Result<T, String>) -> Option<Vec<T>> {
        let parsed = self.items(key)?.filter_map(|(at, item)| {
            parse(&self.scalar(&[key, &at], item)?).map_err(|why| self.report(&[key, &at], why)).ok()
        });
        Some(parsed.collect())
    }

    pub fn strings(&self, key: &str) -> Option<Vec<String>> {
        self.list(key, |text| Ok(text.to_owned()))
    }

    /// Empty if the key is absent.
    pub fn section(&self, key: &str) -> Section<'a> {
        self.child(self.value(key).unwrap_or(&Value::Null), &[key])
    }

    pub fn sections(&self, key: &str) -> Vec<Section<'a>> {
        let items = self.items(key).into_iter().flatten();
        items.map(|(at, item)| self.child(item, &[key, &at])).collect()
    }

    pub fn path(&self) -> &[String] {
        &self.path
    }
}

impl Drop for Section<'_> {
    fn drop(&mut self) {
        let asked = self.asked.take();
        for key in self.keys().filter(|key| !asked.iter().any(|asked| asked == key)) {
            match tick::did_you_mean(key, asked.iter().map(String::as_str)) {
                Some(meant) => self.report(&[key], format_args!("not supported; did you mean {meant}?")),
                None => self.report(&[key], "not supported"),
            }
        }
    }
}
