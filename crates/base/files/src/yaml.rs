//! Parses YAML as Kapacitor does, and explains the errors that people make when they type it.

use crate::SyntaxError;
use serde::de::{DeserializeOwned, DeserializeSeed, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value};
use serde_saphyr::{Error, MessageFormatter, NonFiniteFloatPolicy, Options, UserMessageFormatter};
use std::fmt;

fn options() -> Options {
    options_for(usize::MAX)
}

fn options_for(nodes_max: usize) -> Options {
    serde_saphyr::options! {
        // A number with a leading zero is octal, such as the mode of a file.
        legacy_octal_numbers: true,
        non_finite_float_policy: NonFiniteFloatPolicy::AsString,
        // Callers limit the length of the text. The limits on nesting and aliases remain.
        budget: serde_saphyr::budget! { max_nodes: nodes_max, max_events: usize::MAX },
    }
}

pub fn parse<T: DeserializeOwned>(text: &str) -> Result<T, SyntaxError> {
    serde_saphyr::from_str_with_options(text, options()).map_err(|error| explain(text, &error))
}

/// Parses each document of a text, except for empty ones. `nodes_max` limits their keys, values, lists and mappings.
pub fn parse_documents<T: DeserializeOwned>(text: &str, nodes_max: usize) -> Result<Vec<T>, SyntaxError> {
    serde_saphyr::from_multiple_with_options(text, options_for(nodes_max))
        .map_err(|error| explain(text, &error))
}

/// Templating tools end a file with `---`, which begins an empty second document.
pub(crate) fn without_final_separator(text: &str) -> &str {
    let is_blank = |line: &str| line.trim().is_empty() || line.trim_start().starts_with('#');
    match text.rfind("\n---") {
        Some(at) if text[at + 4..].lines().all(is_blank) => &text[..=at],
        _ => text,
    }
}

/// Parses values with the types that YAML infers. Unlike [`Value`] itself, it accepts integers beyond 64 bits, such as the
/// serial number of a SIM card.
pub(crate) fn values(text: &str) -> Result<Value, SyntaxError> {
    read(text, Tree(None)).map_err(|error| explain(text, &error))
}

/// Returns `values`, which were parsed from `text`, with each number and boolean as the string that was written.
/// Returns null for a file that states types itself, as in `!!int 5`.
pub(crate) fn spelling(text: &str, values: &Value) -> Value {
    read(text, Tree(Some(values))).unwrap_or_default()
}

fn read(text: &str, tree: Tree<'_>) -> Result<Value, Error> {
    serde_saphyr::with_deserializer_from_str_with_options(text, options(), |yaml| tree.deserialize(yaml))
}

/// Deserializes any value. Given the result of an earlier pass, it asks for a string wherever that has a number or boolean.
struct Tree<'v>(Option<&'v Value>);

impl<'de> DeserializeSeed<'de> for Tree<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, yaml: D) -> Result<Value, D::Error> {
        // A float that overflows, such as the commit `1234e567`, is inferred as `.inf`.
        let is_inferred = |value: &Value| match value {
            Value::String(text) => [".inf", "-.inf", ".nan"].contains(&text.as_str()),
            other => other.is_boolean() || other.is_number(),
        };
        if self.0.is_some_and(is_inferred) {
            return String::deserialize(yaml).map(Value::String);
        }
        yaml.deserialize_any(self)
    }
}

macro_rules! visit {
    ($($method:ident($value:ident: $type:ty) => $json:expr;)*) => {$(
        fn $method<E>(self, $value: $type) -> Result<Value, E> {
            Ok(Value::from($json))
        }
    )*};
}

impl<'de> Visitor<'de> for Tree<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    visit! {
        visit_bool(value: bool) => value;
        visit_i64(value: i64) => value;
        visit_u64(value: u64) => value;
        visit_i128(value: i128) => value as f64;
        visit_u128(value: u128) => value as f64;
        visit_f64(value: f64) => value;
        visit_str(value: &str) => value;
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Value, A::Error> {
        let mut map = Map::new();
        while let Some(key) = entries.next_key::<String>()? {
            let value = entries.next_value_seed(Tree(self.0.map(|known| &known[&key])))?;
            map.insert(key, value);
        }
        Ok(Value::Object(map))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        let mut list = Vec::new();
        while let Some(item) = items.next_element_seed(Tree(self.0.map(|known| &known[list.len()])))? {
            list.push(item);
        }
        Ok(Value::Array(list))
    }
}

fn explain(text: &str, error: &Error) -> SyntaxError {
    let (line, column) = error.location().map_or((0, 0), |at| (at.line() as usize, at.column() as usize));
    let row = text.lines().nth(line.saturating_sub(1)).unwrap_or_default();
    let original = UserMessageFormatter.format_message(error.original_error());

    let message = match error.original_error() {
        Error::MultipleDocuments { .. } => {
            "a file can hold only one YAML document: move what follows --- into a file of its own".to_owned()
        }
        Error::DuplicateMappingKey { key: Some(key), .. } => {
            format!("the key {key:?} appears twice: remove one")
        }
        error => match advice(row, &original, matches!(error, Error::ExternalMessage { .. })) {
            Some(advice) => advice.to_owned(),
            None => original.escape_debug().to_string().replace("\\'", "'").replace("\\\"", "\""),
        },
    };

    match crate::non_breaking_space(text, line) {
        Some(advice) => SyntaxError { line, column, message: format!("{message} ({advice})") },
        None => SyntaxError { line, column, message },
    }
}

/// What to change in a row for which the parser has this message.
fn advice(row: &str, message: &str, is_syntax: bool) -> Option<&'static str> {
    let row_after_dashes = row.trim_start_matches([' ', '-']);
    let value = row_after_dashes.split_once(": ").map_or(row_after_dashes, |(_, value)| value.trim_start());
    let has = |part: &str| message.contains(part);
    Some(match () {
        () if value.starts_with("{{") => "put a value that begins with {{ in quotes, as in '{{ .ID }}'",
        () if value.starts_with('*') && (is_syntax || has("unknown value")) => {
            "* refers to an anchor that does not exist: put a value that begins with * in quotes, as in '*'"
        }
        () if !is_syntax => return None,
        () if row.starts_with("```") => "remove the Markdown fence around the YAML",
        () if row.trim_start_matches(' ').starts_with('\t') => "indent with spaces, not tabs",
        () if value.starts_with(['@', '`', '%']) => {
            "put a value that begins with @, ` or % in quotes, as in '@oncall'"
        }
        () if has("escape character") || has("hexadecimal") => {
            r"in double quotes a backslash begins an escape: use single quotes, as in 'C:\logs'"
        }
        () if has("trailing content after") => {
            r#"text follows the closing quote: put the whole value in quotes, as in '"host" == ''a'''"#
        }
        () if has("mapping values are not allowed") && value.contains(": ") => {
            "put a value that contains a colon and a space in quotes"
        }
        () if has("mapping values are not allowed") || has("did not find expected key") => {
            "check the indentation and quotes here and in the line above: keys of one mapping begin in the same \
             column, and a colon and a space follow each"
        }
        () if has("simple key") => "a colon and a space must follow the key, as in id: cpu",
        () => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn numbers_are_those_of_kapacitor() {
        assert_eq!(parse::<Vec<u32>>("[0644, 10, 0x10]"), Ok(vec![0o644, 10, 16]));
    }

    #[test]
    fn the_limit_on_nodes_holds_for_all_documents_together() {
        let text = "[1, 2]\n---\n[3]\n";
        assert_eq!(parse_documents::<Vec<u32>>(text, 5), Ok(vec![vec![1, 2], vec![3]]));
        let error = parse_documents::<Vec<u32>>(text, 4).expect_err("five nodes").to_string();
        assert!(error.contains("too large"), "{error}");
    }

    #[test]
    fn spelling_is_kept() {
        let text = "base: &b {team: NO}\nhost:\n  <<: *b\n  on: [007, 1.10, 'x', ~, 0x10]\n1: 1e3\n";
        let values = values(text).expect("YAML");
        assert_eq!(values["host"], json!({"team": false, "on": [7, 1.1, "x", null, 16]}));
        let spelled = spelling(text, &values);
        assert_eq!(spelled["host"], json!({"team": "NO", "on": ["007", "1.10", "x", null, "0x10"]}));
        assert_eq!(spelled["1"], "1e3");
        assert_eq!(spelling("a: !!int 5", &json!({"a": 5})), Value::Null);
    }

    #[test]
    fn a_non_breaking_space_is_named_where_it_makes_a_value_of_another_type() {
        type Sections = std::collections::BTreeMap<String, std::collections::BTreeMap<String, u32>>;
        for text in ["a:\u{a0}1\n", "a:\n\u{a0}\u{a0}b: 1\n", "a:\n  b:\u{202f}1\n"] {
            let error = parse::<Sections>(text).expect_err(text).to_string();
            assert!(error.contains("non-breaking space"), "{text}: {error}");
        }

        let error = parse::<Sections>("a: 'x\u{a0}y'\n").expect_err("a string").to_string();
        assert!(!error.contains("non-breaking space"), "{error}");
    }

    #[test]
    fn errors_show_the_right_form() {
        for (text, expected) in [
            ("a: 1\n---\nb: 2\n", "only one YAML document"),
            ("a: 1\na: 2\n", "line 2, column 1: the key \"a\" appears twice"),
            ("a:\u{a0}1\nb: 2\n", "non-breaking space"),
            ("a:\n\tb: 1\n", "indent with spaces"),
            ("message: {{ .ID }} is down\n", "begins with {{ in quotes"),
            ("message: {{ .ID }}\n", "begins with {{ in quotes"),
            ("to: @oncall\n", "begins with @"),
            ("by: *\n", "begins with * in quotes"),
            ("path: \"C:\\data\"\n", "use single quotes"),
            ("match: \"host\" == 'a'\n", "put the whole value in quotes"),
            ("message: disk: full\n", "contains a colon and a space"),
            ("a: 1\n b: 2\n", "check the indentation"),
            ("a: 1\nb:2\nc: 3\n", "a colon and a space must follow"),
        ] {
            let error = values(text).expect_err(text).to_string();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
