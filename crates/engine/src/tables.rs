//! The tables that `sideload` nodes read, as the API changes them.

use crate::engine::Engine;
use crate::error::TaskError;
use catalog::Command;
use catalog::tables::{Table, json};
use serde_json::Value;

impl Engine {
    /// Merges rows into a table, or replaces its content. Null deletes a row or a value.
    pub async fn change_table(&self, name: &str, rows: &Table, replaces: bool) -> Result<(), TaskError> {
        if alert::check_task_id(name).and_then(|()| alert::check_new_name(name)).is_err() {
            return Err(TaskError::Invalid(format!(
                "the name of a table must contain only letters, numbers, '-', '.' and '_': {name:?}"
            )));
        }
        let is_flat = |row: &Value| {
            row.is_null()
                || row
                    .as_object()
                    .is_some_and(|row| row.values().all(|one| !one.is_array() && !one.is_object()))
        };
        if let Some((row, _)) = rows.iter().find(|(_, row)| !is_flat(row)) {
            return Err(TaskError::Invalid(format!(
                "row {row:?} must map keys to numbers, strings or booleans"
            )));
        }
        self.propose(Command::ChangeTable { name: name.into(), rows: json(rows), replaces }).await.map(drop)
    }

    /// Nodes that read a deleted table use their defaults.
    pub async fn delete_table(&self, name: &str) -> Result<(), TaskError> {
        self.propose(Command::DeleteTable { name: name.into() }).await.map(drop)
    }
}
