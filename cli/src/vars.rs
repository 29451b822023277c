//! Variables of tasks: the files that hold them, and how a value is shown.

use api_types::Var;
use files::Document;
use serde_json::{Map, Value};

use crate::go;

const TYPES: [&str; 9] = ["bool", "int", "float", "string", "regex", "duration", "lambda", "list", "star"];

/// A variable, for error messages.
const EXAMPLE: &str = r#"{"type": "float", "value": 90}"#;

#[derive(Clone, Copy, Debug)]
pub enum Format {
    Json,
    Yaml,
}

impl Format {
    /// The format that the extension of a file names.
    pub fn of(path: &str) -> Option<Format> {
        match files::extension(path).as_str() {
            "json" => Some(Format::Json),
            "yaml" | "yml" => Some(Format::Yaml),
            _ => None,
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Format::Json => "json",
            Format::Yaml => "yaml",
        }
    }
}

/// A file for `-file`: a template, and what its task sets.
#[derive(Debug, Default, PartialEq)]
pub struct TaskFile {
    /// Empty if the file has none.
    pub id: String,
    /// `template-id`, `dbrps` and `vars`, as the API takes them.
    pub settings: Map<String, Value>,
    pub warnings: Vec<String>,
}

/// Reads a file for `-vars`: the variables themselves, or a task file with a `vars` key. Also returns warnings.
pub fn read_vars(text: &str, format: Format) -> Result<(Map<String, Value>, Vec<String>), String> {
    let Document { values, spelling, mut warnings } = read_document(text, format)?;
    let (mut vars, spelling) = match values.get("vars") {
        Some(vars @ Value::Object(_)) if check_vars(&values).is_err() => (vars.clone(), &spelling["vars"]),
        _ => (Value::Object(values), &spelling),
    };
    warnings.extend(config::task_file::read_vars(&mut vars, spelling));
    let vars = vars.as_object().cloned().unwrap_or_default();
    check_vars(&vars).map(|()| (vars, warnings))
}

/// Reads a file for `-file`.
pub fn read_task_file(text: &str, format: Format) -> Result<TaskFile, String> {
    let Document { values, warnings, .. } = config::task_file::read(read_document(text, format)?);
    let mut file = TaskFile { warnings, ..TaskFile::default() };
    for (key, value) in values {
        let key = key.to_ascii_lowercase();
        match (key.as_str(), value) {
            ("id", Value::String(id)) => file.id = id,
            ("vars", Value::Object(vars)) => {
                check_vars(&vars)?;
                file.settings.insert(key, Value::Object(vars));
            }
            ("template-id", value @ Value::String(_)) | ("dbrps", value @ Value::Array(_)) => {
                file.settings.insert(key, value);
            }
            (_, Value::Null) => {}
            ("id" | "template-id", _) => return Err(format!("{key} must be a string")),
            ("dbrps", _) => {
                return Err(
                    r#"dbrps must be a list such as [{"db": "telegraf", "rp": "autogen"}]"#.to_owned()
                );
            }
            ("vars", _) => return Err(format!("vars must be a mapping such as {{\"limit\": {EXAMPLE}}}")),
            // Kapacitor's decoder ignores other keys.
            _ => {}
        }
    }
    Ok(file)
}

/// Rejects an empty file. It is usually what a failed command left, and `apply -prune` would delete everything for it.
pub fn read_document(text: &str, format: Format) -> Result<Document, String> {
    let document = match format {
        Format::Json => Document::from_json(text),
        Format::Yaml => Document::from_yaml(text),
    };
    let document = document.map_err(|error| error.to_string())?;
    if document.values.is_empty() && document.spelling.is_null() {
        return Err("it is empty".to_owned());
    }
    Ok(document)
}

fn check_vars(vars: &Map<String, Value>) -> Result<(), String> {
    for (name, var) in vars {
        let kind = var.get("type").and_then(Value::as_str);
        let Some(kind) = kind else {
            return Err(format!("variable {name:?} lacks its type and value: write {EXAMPLE}"));
        };

        if !TYPES.contains(&kind) {
            return Err(format!("unknown VarType {kind} of variable {name:?}; one of {}", TYPES.join(", ")));
        }

        if let Some(value) = var.get("value") {
            check_value(kind, value)
                .map_err(|wanted| format!("invalid var {name:?}: expected {wanted} value"))?;
        }
    }
    Ok(())
}

/// Checks a value against the type of its variable. The error names the expected type.
fn check_value(kind: &str, value: &Value) -> Result<(), &'static str> {
    let (good, wanted) = match kind {
        "bool" => (value.is_boolean(), "bool"),
        "int" => (value.is_i64(), "int"),
        "float" => (value.is_number(), "float"),
        "duration" => match value.as_str() {
            Some(text) => (tick::duration::parse_influx(text).is_ok(), "duration"),
            None => (value.is_i64(), "int or string"),
        },
        "list" => (
            value.as_array().is_some_and(|items| items.iter().all(|item| item.get("type").is_some())),
            "list of vars",
        ),
        "star" => (true, ""),
        _ => (value.is_string(), "string"),
    };
    if good || value.is_null() { Ok(()) } else { Err(wanted) }
}

/// A value as `show` prints it.
pub fn show(var: &Var) -> String {
    match (var.r#type.as_str(), &var.value) {
        (_, Value::Null) => "<nil>".to_owned(),
        ("duration", value) => show_duration(value),
        // The default of a template's variable.
        ("star", Value::Object(_)) => "*".to_owned(),
        ("float", Value::Number(number)) => number.as_f64().map_or_else(|| number.to_string(), go::float),
        ("list", Value::Array(items)) => {
            let items: Vec<String> = items.iter().map(show_item).collect();
            format!("[{}]", items.join(", "))
        }
        (_, Value::String(text)) => text.clone(),
        (_, value) => value.to_string(),
    }
}

fn show_item(item: &Value) -> String {
    if item.get("type").and_then(Value::as_str) == Some("star") {
        return "*".to_owned();
    }
    match item.get("value") {
        Some(Value::String(text)) => text.clone(),
        Some(other) => other.to_string(),
        None => String::new(),
    }
}

fn show_duration(value: &Value) -> String {
    let nanos = match value {
        Value::String(text) => tick::duration::parse_influx(text).ok(),
        value => value.as_i64(),
    };
    nanos.map_or_else(|| value.to_string(), gofmt::duration)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn values_are_shown_as_go_shows_them() {
        for (kind, value, shown) in [
            ("int", json!(42), "42"),
            ("float", json!(1), "1"),
            ("float", json!(0.5), "0.5"),
            ("bool", json!(true), "true"),
            ("string", json!("a b"), "a b"),
            ("regex", json!("^a"), "^a"),
            ("lambda", json!("\"x\" > 1"), "\"x\" > 1"),
            ("duration", json!(60_000_000_000_i64), "1m0s"),
            ("duration", json!("10s"), "10s"),
            ("duration", json!(-1_500_000_000_i64), "-1.5s"),
            ("star", json!(null), "<nil>"),
            ("star", json!({"typeOf": "star"}), "*"),
            ("list", json!([{"type": "string", "value": "a"}, {"type": "star", "value": null}]), "[a, *]"),
        ] {
            assert_eq!(show(&Var { r#type: kind.to_owned(), value, ..Var::default() }), shown);
        }
    }

    #[test]
    fn files_of_variables() {
        let read_vars = |text: &str| read_vars(text, Format::Json).map(|(vars, _)| vars);
        let vars = r#"{"a": {"type": "int", "value": 1}}"#;
        assert_eq!(read_vars(vars).unwrap(), *json!({"a": {"type": "int", "value": 1}}).as_object().unwrap());
        assert_eq!(read_vars("{}"), Ok(Map::new()));
        assert_eq!(read_vars(&format!(r#"{{"template-id": "t", "vars": {vars}}}"#)), read_vars(vars));

        for (text, problem) in [
            ("null", "it is empty"),
            ("[]", "it must be a mapping of keys to values"),
            (r#"{"a": 1}"#, r#"variable "a" lacks its type and value: write {"type": "float", "value": 90}"#),
            (r#"{"a": {"type": "int", "value": 1.5}}"#, "invalid var \"a\": expected int value"),
            (
                r#"{"a": {"type": "duration", "value": "1 week"}}"#,
                "invalid var \"a\": expected duration value",
            ),
            (r#"{"a": {"type": "list", "value": ["x"]}}"#, "invalid var \"a\": expected list of vars value"),
        ] {
            assert_eq!(read_vars(text), Err(problem.to_owned()), "{text}");
        }
    }

    #[test]
    fn task_files() {
        let file = read_task_file(
            r#"{"id": "i", "template-id": "t", "dbrps": [{"db": "d", "rp": "r"}], "vars": null, "more": 1}"#,
            Format::Json,
        )
        .unwrap();
        assert_eq!(file.id, "i");
        assert_eq!(
            Value::Object(file.settings),
            json!({"template-id": "t", "dbrps": [{"db": "d", "rp": "r"}]})
        );

        for format in [Format::Json, Format::Yaml] {
            let wrong = read_task_file(r#"{"dbrps": 1}"#, format);
            assert_eq!(
                wrong,
                Err(r#"dbrps must be a list such as [{"db": "telegraf", "rp": "autogen"}]"#.to_owned())
            );
        }
    }
}
