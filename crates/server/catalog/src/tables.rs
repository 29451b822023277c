//! Tables that `sideload` nodes read, such as thresholds by host: named rows of scalar values.

use crate::maxima::{TABLE_BYTES_MAX, TABLES_MAX};
use crate::{Outcome, Rejection};
use model::Name;
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Each row is an object.
pub type Table = Map<String, Value>;

/// The pointer of a table changes whenever its content does, and that of the map with it.
pub type Tables = Arc<BTreeMap<Name, Arc<Table>>>;

#[derive(Clone, Debug, Default)]
pub(crate) struct StoredTables {
    pub all: Tables,
    pub changed: BTreeSet<Name>,
}

impl StoredTables {
    pub(crate) fn change_table(
        &mut self,
        name: &Name,
        rows: &str,
        replaces: bool,
    ) -> Result<Outcome, Rejection> {
        let before = self.all.get(name);
        let mut table = match before {
            Some(table) if !replaces => Table::clone(table),
            _ => Table::default(),
        };
        for (row, values) in serde_json::from_str::<Table>(rows).unwrap_or_default() {
            let mut merged = table.remove(&row).and_then(|row| row.as_object().cloned()).unwrap_or_default();
            match values {
                Value::Object(values) => merged.extend(values),
                _ => merged.clear(),
            }
            merged.retain(|_, value| !value.is_null());
            merged.sort_keys();
            if !merged.is_empty() {
                table.insert(row, merged.into());
            }
        }

        table.sort_keys();
        if json(&table).len() > TABLE_BYTES_MAX || (before.is_none() && self.all.len() >= TABLES_MAX) {
            return Err(Rejection::TableLimit);
        }

        if before.is_none_or(|before| **before != table) {
            Arc::make_mut(&mut self.all).insert(name.clone(), Arc::new(table));
            self.changed.insert(name.clone());
        }
        Ok(Outcome::Done)
    }

    pub(crate) fn delete_table(&mut self, name: &Name) -> Outcome {
        Arc::make_mut(&mut self.all).remove(name);
        self.changed.insert(name.clone());
        Outcome::Done
    }
}

pub fn json(table: &Table) -> String {
    serde_json::to_string(table).expect("JSON values always encode")
}
