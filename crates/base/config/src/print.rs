//! Writing the configuration: as pure TOML that loads again, and as an annotated sample.

use toml::Value;

use crate::reading::GivenKeys;
use crate::setting::{Field, Setting, Shape, Table};
use crate::tables::Config;

/// The configuration as TOML, with every table and the values in force. Secrets are not hidden: the output is a file to
/// start from. Farad's own keys are comments unless they are `given`, so that a saved file follows later defaults.
pub fn to_toml(config: &Config, given: &GivenKeys) -> String {
    let mut printer = Printer { out: String::new(), annotated: false, given };
    printer.table(config, &Place::default());
    printer.out
}

/// The defaults as TOML with the documentation of every table and key in comments, one element
/// of each kind of list included as a comment.
pub fn sample() -> String {
    let mut printer = Printer { out: String::new(), annotated: true, given: &GivenKeys::default() };
    let config = Config { data_dir: "/var/lib/kapacitor".to_owned(), ..Config::default() };
    printer.table(&config, &Place::default());
    printer.out
}

/// True if this list has an element by default.
fn has_element(list: &str) -> bool {
    let config = Config::default();
    let mut all = config.fields().iter().zip(config.settings());
    all.any(|(field, setting)| {
        field.key == list && matches!(setting.shape(), Shape::Tables(elements) if !elements.is_empty())
    })
}

struct Printer<'a> {
    out: String,
    annotated: bool,
    given: &'a GivenKeys,
}

/// The position of a table in the configuration.
#[derive(Default)]
struct Place {
    /// Dotted, and empty at the top.
    path: String,
    depth: usize,
    /// Kapacitor does not have this table, nor any of its keys.
    is_own: bool,
}

impl Place {
    fn path_of(&self, key: &str) -> String {
        if self.path.is_empty() { key.to_owned() } else { format!("{}.{key}", self.path) }
    }

    fn enter(&self, key: &str, field: &Field) -> Place {
        Place { path: self.path_of(key), depth: self.depth + 1, is_own: self.is_own || field.own }
    }
}

impl Printer<'_> {
    /// Writes plain values first: in TOML everything after a header belongs to it.
    fn table(&mut self, table: &dyn Table, place: &Place) {
        let settings = table.settings();
        let fields = || table.fields().iter().zip(&settings);
        for (field, setting) in fields() {
            self.plain(field, *setting, place);
        }
        for (field, setting) in fields() {
            self.nested(field, *setting, place);
        }
    }

    fn plain(&mut self, field: &Field, setting: &dyn Setting, place: &Place) {
        let depth = place.depth;
        match setting.shape() {
            Shape::Plain(value) => {
                self.doc(field, depth);
                if (place.is_own || field.own) && !self.given.contains(&place.path_of(field.key)) {
                    self.line(depth, &format!("# {} = {value}", field.key));
                } else {
                    self.entry(field.key, &value, depth);
                }
            }
            Shape::Absent if self.annotated => {
                self.doc(field, depth);
                self.line(depth, &format!("# {} = {}", field.key, setting.wanted()));
            }
            // Without this line the list would get its default element when read again.
            Shape::Tables(elements) if elements.is_empty() && !self.annotated && has_element(field.key) => {
                self.line(depth, &format!("{} = []", field.key));
            }
            _ => {}
        }
    }

    fn nested(&mut self, field: &Field, setting: &dyn Setting, parent: &Place) {
        let depth = parent.depth;
        let place = parent.enter(field.key, field);
        let path = &place.path;
        match setting.shape() {
            Shape::Plain(_) | Shape::Absent => {}
            Shape::Table(table) => {
                self.header(field, &format!("[{path}]"), depth);
                self.table(table, &place);
            }
            Shape::Tables(elements) => {
                if elements.is_empty() && self.annotated {
                    self.header(field, &format!("# [[{path}]]"), depth);
                }
                for element in elements {
                    self.header(field, &format!("[[{path}]]"), depth);
                    self.table(element, &place);
                }
            }
            Shape::Map(entries) => {
                self.header(field, &format!("[{path}]"), depth);
                for (key, value) in entries {
                    self.entry(&quoted_key(&key), &value, depth + 1);
                }
            }
            Shape::TableMap(entries) => {
                self.header(field, &format!("[{path}]"), depth);
                for (key, table) in entries {
                    let entry = place.enter(&quoted_key(&key), field);
                    self.blank();
                    self.line(depth + 1, &format!("[{}]", entry.path));
                    self.table(table, &entry);
                }
            }
        }
    }

    fn header(&mut self, field: &Field, header: &str, depth: usize) {
        self.blank();
        self.doc(field, depth);
        self.line(depth, header);
    }

    fn doc(&mut self, field: &Field, depth: usize) {
        if self.annotated {
            for line in field.doc {
                self.line(depth, &format!("#{line}"));
            }
        }
    }

    fn entry(&mut self, key: &str, value: &Value, depth: usize) {
        self.line(depth, &format!("{key} = {value}"));
    }

    fn line(&mut self, depth: usize, text: &str) {
        for _ in 0..depth {
            self.out.push_str("  ");
        }
        self.out.push_str(text);
        self.out.push('\n');
    }

    fn blank(&mut self) {
        if !self.out.is_empty() {
            self.out.push('\n');
        }
    }
}

/// A free key as TOML wants it: bare if it can be.
fn quoted_key(key: &str) -> String {
    let bare = !key.is_empty() && key.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-' || b == b'_');
    if bare { key.to_owned() } else { Value::String(key.to_owned()).to_string() }
}
