//! Reads a file with the rows of a table that `sideload` nodes read.

use crate::table;
use files::Document;
use serde_json::{Map, Value};
use std::path::Path;

/// The extension of `path` selects CSV or YAML. The rows are as a server stores them: sorted, and without nulls and
/// empty rows.
pub fn read(path: &Path, text: &str, warnings: &mut Vec<String>) -> Result<Map<String, Value>, String> {
    let mut rows = if table::is_table(&files::extension(path)) {
        table::named_rows(text, warnings)?
    } else {
        yaml(text, warnings)?
    };

    for (name, row) in &mut rows {
        let is_flat = |values: &Map<String, Value>| {
            values.values().all(|value| !value.is_array() && !value.is_object())
        };
        match row {
            Value::Null => {}
            Value::Object(values) if is_flat(values) => {
                values.retain(|_, value| !value.is_null());
                values.sort_keys();
            }
            _ => return Err(format!("row {name:?} must map keys to numbers, strings or booleans")),
        }
    }

    rows.retain(|_, row| row.as_object().is_some_and(|values| !values.is_empty()));
    rows.sort_keys();
    Ok(rows)
}

fn yaml(text: &str, warnings: &mut Vec<String>) -> Result<Map<String, Value>, String> {
    let mut file = Document::from_yaml(text).map_err(|error| error.to_string())?;
    // An empty file is usually left by a failed command. An empty table is `{}`.
    if file.values.is_empty() && file.spelling.is_null() {
        return Err("it is empty".to_owned());
    }
    warnings.append(&mut file.warnings);
    Ok(file.into_written().as_object().cloned().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use std::assert_matches;

    fn csv(text: &str) -> Result<Value, String> {
        read(Path::new("t.CSV"), text, &mut Vec::new()).map(Value::from)
    }

    #[test]
    fn spreadsheets_of_any_locale_give_the_same_rows() {
        let expected = json!({"007": {"crit": 99.5, "team": "a, b", "warn": 90}, "cpu/db1": {"crit": 1200, "team": "007"}});
        for text in [
            "row,warn,crit,team\ncpu/db1,,1200,007\n007,90,99.5,\"a, b\"\n",
            "sep=;\nRow;Warn;CRIT;team;;\ncpu/db1;;1.200,0;007;;\n;;;;;\n007;90 %;99,5;a, b;;\n",
            "\twarn\tcrit\tteam\tinfo\n 007 \t90\t99.50\ta, b\t-\ncpu/db1\tn/a\t1200\t007\tN/A",
        ] {
            assert_eq!(csv(text), Ok(expected.clone()), "{text}");
        }
    }

    #[test]
    fn a_spreadsheet_error_sets_no_value_and_is_reported_with_its_row() {
        for error in ["#REF!", "#N/A", "#NAME?", "#DIV/0!", "#BEZUG!", "Err:502"] {
            let text = format!("row,warn,channel\na,80,#ops\nb,{error},#db\n");
            let mut warnings = Vec::new();
            let rows = read(Path::new("t.csv"), &text, &mut warnings).map(Value::from);

            assert_eq!(rows, Ok(json!({"a": {"channel": "#ops", "warn": 80}, "b": {"channel": "#db"}})));
            let expected = format!("line 3: the row \"b\" has the spreadsheet error {error} as \"warn\"");
            assert_matches!(&warnings[..], [warning] if warning.starts_with(&expected), "{warnings:?}");
        }
    }

    #[test]
    fn doubtful_rows_are_errors() {
        for (text, error) in [
            ("row,warn\na,1\na,2\n", "line 3: the row \"a\" occurs twice"),
            ("row,warn\n,1\n", "line 2: the row has no name in its first column"),
            ("row,warn,\na,1,2\n", "line 2: a value is in a column without a name"),
            ("row,warn\na,1,5\n", "line 2: the header has 2 columns"),
            ("cpu/db1,90,95\ncpu/db2,80,85\n", "it needs a header"),
            ("", "it needs a header"),
        ] {
            assert!(csv(text).is_err_and(|why| why.contains(error)), "{text}: {:?}", csv(text));
        }
    }
}
