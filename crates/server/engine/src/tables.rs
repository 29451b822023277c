//! Changes the tables that `sideload` nodes read, and warns about rows and keys that no node reads.

use crate::engine::Engine;
use crate::error::TaskError;
use catalog::Command;
use catalog::tables::{Table, json};
use inspect::table_rows::unused_rows;
use pipeline::Task;
use pipeline::nodes::sideload::SideloadDefinition;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Warnings about one table.
const WARNINGS_MAX: usize = 20;

/// A key for people, which no task has to read.
const COMMENT: &str = "comment";

/// The keys that nodes read of one table, by the rows in which they look.
#[derive(Default)]
struct Readers<'t> {
    /// By the row's name, or by its beginning if the rest depends on tags.
    exact: BTreeMap<&'t str, BTreeSet<&'t str>>,
    by_prefix: BTreeMap<&'t str, BTreeSet<&'t str>>,
    numeric_keys: BTreeSet<&'t str>,
}

impl<'t> Readers<'t> {
    fn of(tasks: impl IntoIterator<Item = &'t Task>, table: &str) -> Readers<'t> {
        let mut readers = Readers::default();
        for task in tasks {
            for sideload in task.sideloads.iter().filter(|node| node.table() == Some(table)) {
                let at = task.names.iter().position(|name| *name == sideload.node);
                let node = at.and_then(|at| task.graph.nodes[at].downcast::<SideloadDefinition>());
                readers.numeric_keys.extend(node.into_iter().flat_map(SideloadDefinition::numeric_keys));
                for (text, is_prefix) in node.into_iter().flat_map(SideloadDefinition::place_prefixes) {
                    let rows = if is_prefix { &mut readers.by_prefix } else { &mut readers.exact };
                    rows.entry(text).or_default().extend(sideload.keys.iter().map(String::as_str));
                }
            }
        }
        readers
    }

    /// Empty if no node can look in the row.
    fn keys(&self, row: &str) -> BTreeSet<&'t str> {
        let prefixes = (0..=row.len()).filter_map(|end| self.by_prefix.get(row.get(..end)?));
        prefixes.chain(self.exact.get(row)).flatten().copied().collect()
    }

    fn warnings(&self, table: &str, (row, values): (&String, &Value)) -> Vec<String> {
        let suggestion = |meant: Option<&str>| {
            meant.map_or_else(String::new, |meant| format!("; did you mean {meant:?}?"))
        };

        let read = self.keys(row);
        if read.is_empty() {
            let meant =
                tick::did_you_mean(row.split('/').next().unwrap_or_default(), self.exact.keys().copied());
            return vec![format!(
                "no running task reads the row {row:?} of the table {table:?}{}",
                suggestion(meant)
            )];
        }

        let warning = |(key, value): (&String, &Value)| {
            let place = format!("the key {key:?} in the row {row:?} of the table {table:?}");
            if !read.contains(key.as_str()) {
                let read = Vec::from_iter(read.iter().copied()).join(", ");
                return (key != COMMENT).then(|| format!("no running task reads {place}; they read {read}"));
            }
            let text = value.as_str().filter(|text| text.parse::<f64>().is_err())?;
            self.numeric_keys
                .contains(key.as_str())
                .then(|| format!("{place} is {text:?}, but tasks need a number"))
        };
        values.as_object().into_iter().flatten().filter_map(warning).collect()
    }
}

impl Engine {
    /// Merges rows into a table, or replaces its content. Null deletes a row or a value.
    pub async fn change_table(&self, name: &str, rows: &Table, replaces: bool) -> Result<(), TaskError> {
        if alert_types::check_task_id(name).and_then(|()| alert_types::check_new_name(name)).is_err() {
            return Err(TaskError::Invalid(format!(
                "the name of a table must contain only letters, numbers, '-', '.' and '_': {name:?}"
            )));
        }

        let is_flat = |row: &Value| {
            row.is_null()
                || row
                    .as_object()
                    .is_some_and(|row| row.values().all(|value| !value.is_array() && !value.is_object()))
        };

        if let Some((row, _)) = rows.iter().find(|(_, row)| !is_flat(row)) {
            return Err(TaskError::Invalid(format!(
                "row {row:?} must map keys to numbers, strings or booleans"
            )));
        }
        self.propose(Command::ChangeTable { name: name.into(), rows: json(rows), replaces }).await.map(drop)
    }

    /// Warns about the rows and keys of a table that no running task reads. A table may be filled before it has any reader.
    pub fn table_warnings(&self, name: &str) -> Vec<String> {
        self.unread(name, |_| true)
    }

    /// Warns about the rows that running tasks could read, but that apply to none of their series.
    pub async fn unused_row_warnings(&self, name: &str) -> Vec<String> {
        let unused = unused_rows(&self.host, &*self.membership, name).await;
        let warning = |row| {
            format!("the row {row:?} of the table {name:?} selects none of the series that have arrived")
        };
        unused.into_iter().take(WARNINGS_MAX).map(warning).collect()
    }

    /// As [`Self::table_warnings`], for the rows in which a task looks.
    pub(crate) fn unread_keys_of(&self, task: &Task) -> Vec<String> {
        let tables: BTreeSet<&str> = task.sideloads.iter().filter_map(|node| node.table()).collect();
        let of_table = |name| {
            let own = Readers::of([task], name);
            self.unread(name, |row| !own.keys(row).is_empty())
        };
        tables.into_iter().flat_map(of_table).collect()
    }

    fn unread(&self, name: &str, is_wanted: impl Fn(&str) -> bool) -> Vec<String> {
        let tasks = self.host.router.tasks();
        let table = self.catalog().tables().get(name).cloned();
        let readers = Readers::of(tasks.iter().map(|task| &**task), name);
        if readers.exact.is_empty() && readers.by_prefix.is_empty() {
            return Vec::new();
        }
        let Some(table) = table else {
            return Vec::new();
        };
        let rows = table.iter().filter(|(row, _)| is_wanted(row));
        rows.flat_map(|row| readers.warnings(name, row)).take(WARNINGS_MAX).collect()
    }

    /// Nodes that read a deleted table use their defaults.
    pub async fn delete_table(&self, name: &str) -> Result<(), TaskError> {
        self.propose(Command::DeleteTable { name: name.into() }).await.map(drop)
    }
}
