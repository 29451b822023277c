//! The columns of joined rows: each parent's fields under its prefix, and what fills the gaps.

use crate::buffer::column_of;
use model::{Column, Field, Name, Value};
use std::sync::Arc;

/// The fields of joined rows, sorted by name.
#[derive(Default)]
pub struct Fields(Vec<Field>);

impl Fields {
    /// Adds a parent's column. If no delimiter separates the prefixes, columns of two parents can have the
    /// same name. The values of the later parent then count.
    pub fn put(&mut self, prefix: &str, name: &str, column: Arc<Column>) {
        if column.mask.count() == 0 {
            return;
        }

        let name = Name::from([prefix, name].concat());
        match self.0.binary_search_by(|field| (*field.name).cmp(&name)) {
            Err(at) => self.0.insert(at, Field { name, column }),
            Ok(at) => {
                let below = std::mem::take(&mut self.0[at].column);
                self.0[at].column = Arc::new(overlay(&below, &column));
            }
        }
    }

    /// Adds grown columns, padded to `rows` rows.
    pub fn put_grown(&mut self, prefix: &str, grown: SparseColumns, rows: usize) {
        for (name, mut column) in grown.0 {
            column.pad_sparse(rows);
            self.put(prefix, &name, Arc::new(column));
        }
    }

    pub fn finish(self) -> Vec<Field> {
        self.0
    }
}

fn overlay(below: &Column, above: &Column) -> Column {
    let mut column = Column::default();
    for row in 0..above.len() {
        column.push_from(if above.mask.get(row) { above } else { below }, row);
    }
    column
}

/// Columns that are written row by row, sorted by name; rows in between are missing.
#[derive(Default)]
pub struct SparseColumns(Vec<(Name, Column)>);

impl SparseColumns {
    /// Returns the column of a field, padded to `row` rows.
    pub fn at(&mut self, name: &Name, row: usize) -> &mut Column {
        let column = column_of(&mut self.0, name);
        column.pad_sparse(row);
        column
    }

    /// Copies row `from` of some fields to row `row`.
    pub fn copy(&mut self, fields: &[Field], from: usize, row: usize) {
        for Field { name, column } in fields {
            if column.mask.get(from) {
                self.at(name, row).push_from(column, from);
            }
        }
    }

    pub fn push(&mut self, name: &Name, value: Value, row: usize) {
        self.at(name, row).push(value);
    }
}
