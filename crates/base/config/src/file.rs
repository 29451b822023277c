//! Reads a configuration file into the typed tables. Keys match as in Go's decoder: exactly, else without
//! regard to case. Every problem is collected with its line.

use std::ops::Range;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::problem::{Origin, Problem};
use crate::reading::Reading;
use crate::setting::{Field, Setting, Table};
use crate::suggest::nearest;

/// A walk over one file: the path of the current table, and the problems found so far.
#[derive(Debug)]
pub struct FileWalk<'a> {
    text: &'a str,
    path: String,
    pub(crate) found: Reading,
}

/// Reads the whole text into `root`. With a problem, the table holds what could be read.
pub(crate) fn read_file(root: &mut dyn Table, text: &str) -> Reading {
    let mut walk = FileWalk { text, path: String::new(), found: Reading::default() };
    let (parsed, errors) = DeTable::parse_recoverable(text);

    // A broken line often causes errors in the next ones, so only the first is reported.
    if let Some(error) = errors.first() {
        let span = error.span().unwrap_or(0..0);
        let space = files::non_breaking_space(text, walk.line(span.start)).map(str::to_owned);
        let help = space.or_else(|| missing_quotes(text, span.start));
        walk.problem(span, format!("not valid TOML: {}", error.message()), help);
    }

    if walk.found.problems.is_empty() {
        walk.table(root, parsed.get_ref());
    }

    // The parser returns keys in the order of their names, but people read from the top.
    let line = |problem: &Problem| match problem.origin {
        Origin::Line(line) => line,
        _ => usize::MAX,
    };
    walk.found.problems.sort_by_key(line);
    walk.found.warnings.sort_by_key(line);
    walk.found
}

/// Reads a value that does not come from a file, by the same rules.
pub(crate) fn read_value(setting: &mut dyn Setting, field: &Field, value: toml::Value) -> Result<(), String> {
    let text = toml::Table::from_iter([(field.key.to_owned(), value)]).to_string();
    let mut walk = FileWalk { text: &text, path: String::new(), found: Reading::default() };
    for (_, value) in DeTable::parse_recoverable(&text).0.get_ref() {
        setting.read(value, field, &mut walk);
    }
    let messages: Vec<&str> =
        walk.found.problems.iter().map(|problem| problem.message.trim_start()).collect();
    if messages.is_empty() { Ok(()) } else { Err(messages.join("; ")) }
}

impl FileWalk<'_> {
    pub(crate) fn table(&mut self, table: &mut dyn Table, entries: &DeTable<'_>) {
        let fields = table.fields();
        let mut seen: Vec<Option<&str>> = vec![None; fields.len()];
        for (key, value) in entries {
            let name: &str = key.get_ref();
            let Some(index) = find_field(fields, name) else {
                self.unknown_key(table, name, key.span());
                continue;
            };

            if let Some(other) = seen[index] {
                let message = format!("{} is set twice, as {other} and as {name}", self.dotted(name));
                self.problem(key.span(), message, Some("keep one of them".to_owned()));
                continue;
            }

            seen[index] = Some(name);
            self.inside(fields[index].key, |walk| {
                walk.found.given.insert(&walk.path);
                table.settings_mut()[index].read(value, &fields[index], walk);
            });
        }
    }

    pub(crate) fn element(
        &mut self,
        index: usize,
        setting: &mut dyn Setting,
        value: &Spanned<DeValue<'_>>,
        field: &Field,
    ) {
        let length = self.path.len();
        self.path.push_str(&format!("[{index}]"));
        setting.read(value, field, self);
        self.path.truncate(length);
    }

    /// Runs `read` with `key` at the end of the path.
    pub(crate) fn inside(&mut self, key: &str, read: impl FnOnce(&mut Self)) {
        let length = self.path.len();
        if length > 0 {
            self.path.push('.');
        }
        self.path.push_str(key);
        read(self);
        self.path.truncate(length);
    }

    /// The dotted key of `name` in the current table.
    fn dotted(&self, name: &str) -> String {
        if self.path.is_empty() { name.to_owned() } else { format!("{}.{name}", self.path) }
    }

    fn unknown_key(&mut self, table: &dyn Table, name: &str, span: Range<usize>) {
        let key = self.dotted(name);
        if let Some(retired) = table.retired().iter().find(|r| r.key.eq_ignore_ascii_case(name)) {
            let origin = Origin::Line(self.line(span.start));
            let message = format!("{key} has no effect: {}", retired.reason);
            let help = Some("remove it".to_owned());
            self.found.warnings.push(Problem { origin, key, message, help });
            return;
        }

        let help = nearest(name, table.fields().iter().map(|field| field.key))
            .map(|candidate| format!("did you mean {candidate}?"));
        let message = format!("unknown key {key}");
        let origin = Origin::Line(self.line(span.start));
        self.found.problems.push(Problem { origin, key, message, help });
    }

    pub(crate) fn wrong_type(&mut self, span: Range<usize>, wanted: &str, found: &DeValue<'_>) {
        let message = format!("{} must be {wanted}, found {}", self.path, describe(found));
        self.problem(span, message, None);
    }

    /// Reports a value of the right type that cannot be used.
    pub(crate) fn wrong_value(&mut self, span: Range<usize>, shown: &str, why: &str) {
        let message = format!("{} cannot be {shown:?}: {why}", self.path);
        self.problem(span, message, None);
    }

    /// Reports a list section that was written as one table.
    pub(crate) fn not_a_list(&mut self, span: Range<usize>) {
        let message = format!("{} must be a list of tables", self.path);
        let help = Some(format!("write [[{}]] instead of [{}]", self.path, self.path));
        self.problem(span, message, help);
    }

    /// Reports a value that is used, but is probably unintended. The message follows the key.
    pub(crate) fn warn(&mut self, span: Range<usize>, message: &str, help: String) {
        let origin = Origin::Line(self.line(span.start));
        let key = self.path.clone();
        self.found.warnings.push(Problem {
            origin,
            message: format!("{key} {message}"),
            key,
            help: Some(help),
        });
    }

    fn problem(&mut self, span: Range<usize>, message: String, help: Option<String>) {
        let origin = Origin::Line(self.line(span.start));
        let key = self.path.clone();
        self.found.problems.push(Problem { origin, key, message, help });
    }

    /// The line, from 1, of a byte offset.
    fn line(&self, offset: usize) -> usize {
        let before = self.text.as_bytes().get(..offset).unwrap_or_default();
        1 + before.iter().filter(|byte| **byte == b'\n').count()
    }
}

/// A hint for a line like `bind-address = 127.0.0.1:9092`. The value is not shown: it may be a secret.
fn missing_quotes(text: &str, offset: usize) -> Option<String> {
    let before = text.get(..offset)?;
    let line = text[before.rfind('\n').map_or(0, |at| at + 1)..].lines().next()?;
    let (key, value) = line.split_once('=')?;

    // Quotes would not fix a duplicate key, or a misspelled Boolean such as `True`.
    let (_, errors) = DeTable::parse_recoverable(line);
    let flag = ["true", "false"].iter().any(|word| value.trim().eq_ignore_ascii_case(word));
    if errors.is_empty() || flag {
        return None;
    }

    let bare = value.trim_start().starts_with(|first: char| first.is_alphanumeric() || "/:.".contains(first));
    bare.then(|| format!("a string needs quotes: {} = \"…\"", key.trim()))
}

/// The field for a key: the exact name first, then any case, then another accepted name.
fn find_field(fields: &[Field], name: &str) -> Option<usize> {
    fields
        .iter()
        .position(|field| field.key == name)
        .or_else(|| fields.iter().position(|field| field.key.eq_ignore_ascii_case(name)))
        .or_else(|| {
            fields.iter().position(|field| field.alias.is_some_and(|alias| alias.eq_ignore_ascii_case(name)))
        })
}

/// Describes a value for messages. Strings are not shown: they may be secrets.
fn describe(value: &DeValue<'_>) -> String {
    match value {
        DeValue::String(_) => "a string".to_owned(),
        DeValue::Integer(number) => format!("the number {}", number.as_str()),
        DeValue::Float(number) => format!("the number {}", number.as_str()),
        DeValue::Boolean(flag) => flag.to_string(),
        DeValue::Datetime(time) => format!("the date {time}"),
        DeValue::Array(_) => "a list".to_owned(),
        DeValue::Table(_) => "a table".to_owned(),
    }
}
