//! Turns the form of a table into a patch of the cells that the user has changed. The form carries the values that it was
//! opened with, so other people's edits are kept, and one of the same cell is a conflict.

use super::cell;
use api::reply::Reply;
use catalog::tables::Table;
use console_pages::url::Query;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use tick::quote;

#[derive(Default)]
pub struct Edits {
    /// The rows for `PATCH /tables/NAME`.
    pub patch: Table,
    /// The changed cells, by row and key.
    pub typed: BTreeMap<String, BTreeMap<String, CellInput>>,
    pub deleted: BTreeSet<String>,
    /// Row, key and value.
    pub additions: Vec<[String; 3]>,
    pub errors: Vec<String>,
}

pub struct CellInput {
    pub text: String,
    pub is_invalid: bool,
}

/// Null if the table lacks the value.
pub fn stored<'t>(table: &'t Table, row: &str, key: &str) -> &'t Value {
    table.get(row).map_or(&Value::Null, |row| &row[key])
}

/// It has the value as text, because a float may not survive being parsed from JSON.
pub fn cell_token(row: &str, key: &str, value: &Value) -> String {
    json!([row, key, cell::text(value)]).to_string()
}

pub fn row_token(table: &Table, row: &str) -> String {
    json!([row, xxhash_rust::xxh3::xxh3_64(json!(table.get(row)).to_string().as_bytes())]).to_string()
}

fn token<T: DeserializeOwned>(text: &str) -> Result<T, Reply> {
    serde_json::from_str(text).map_err(|_| Reply::bad_request("The form is damaged. Open the table again."))
}

/// For each key, a value with the type that all rows have for it; null if they differ. Floats win over integers.
fn column_types(table: &Table) -> BTreeMap<&str, &Value> {
    let mut types: BTreeMap<&str, &Value> = BTreeMap::new();
    for (key, value) in table.values().filter_map(Value::as_object).flatten() {
        let known = types.entry(key).or_insert(value);
        if std::mem::discriminant(*known) != std::mem::discriminant(value) {
            *known = &Value::Null;
        } else if value.is_f64() {
            *known = value;
        }
    }
    types
}

impl Edits {
    /// `table` is the current content. The error is for a form that no page has produced.
    pub fn read(form: &Query, table: &Table) -> Result<Edits, Reply> {
        let mut edits = Edits::default();
        let types = column_types(table);
        for text in form.all("delete") {
            let (row, _): (String, u64) = token(text)?;
            if table.contains_key(&row) && row_token(table, &row) != text {
                let row = quote(&row);
                edits.errors.push(format!(
                    "Someone has changed the row {row} since you opened it. Save again to delete it."
                ));
            }
            edits.patch.insert(row.clone(), Value::Null);
            edits.deleted.insert(row);
        }

        let parse = |row: &str, key: &str, text: &str| {
            let own = Some(stored(table, row, key)).filter(|value| !value.is_null());
            let model = own.or_else(|| types.get(key).copied()).unwrap_or(&Value::Null);
            cell::parse(text, model)
                .map_err(|why| format!("{} of {}: {} {why}.", quote(key), quote(row), quote(text)))
        };

        for (cell, text) in form.all("cell").zip(form.all("value")) {
            let (row, key, before): (String, String, String) = token(cell)?;
            if text.trim() == before || edits.deleted.contains(&row) {
                continue;
            }

            let now = cell::text(stored(table, &row, &key));
            let value = parse(&row, &key, text).and_then(|value| {
                if now == before || now == cell::text(&value) {
                    return Ok(value);
                }
                let change = if now.is_empty() { "deleted".to_owned() } else { format!("changed to {now}") };
                let row = quote(&row);
                let key = quote(&key);
                Err(format!(
                    "{key} of {row} was {change} since you opened the table. Save again to use your value."
                ))
            });
            let typed = CellInput { text: text.to_owned(), is_invalid: value.is_err() };
            edits.set(&row, &key, value);
            edits.typed.entry(row).or_default().insert(key, typed);
        }

        for ((row, key), text) in form.all("new-row").zip(form.all("new-key")).zip(form.all("new-value")) {
            let line @ [row, key, text] = [row, key, text].map(str::trim);
            if line == [""; 3] {
                continue;
            }

            let value = match stored(table, row, key) {
                _ if line.contains(&"") => Err("A new value needs a row, a key and a value.".to_owned()),
                _ if edits.deleted.contains(row) => {
                    Err(format!("The row {} is marked for deletion.", quote(row)))
                }
                _ if edits.patch.get(row).is_some_and(|values| values.get(key).is_some()) => {
                    Err(format!("{} of {} is entered twice.", quote(key), quote(row)))
                }
                Value::Null => parse(row, key, text),
                known => {
                    Err(format!("{} of {} is already {known}. Change it in its row.", quote(key), quote(row)))
                }
            };
            edits.set(row, key, value);
            edits.additions.push(line.map(str::to_owned));
        }
        Ok(edits)
    }

    fn set(&mut self, row: &str, key: &str, value: Result<Value, String>) {
        match value {
            Ok(value) => self.patch.entry(row).or_insert(Value::Null)[key] = value,
            Err(why) => self.errors.push(why),
        }
    }
}
