//! Collects the results of a run.

use super::buffer::{Buf, Col};
use super::select::Selection;
use crate::types::Val;
use model::{Column, Data, Value};

pub(crate) trait Sink {
    /// Takes the results of the selected rows. `whole` means that there are no other results.
    fn part(&mut self, column: Col<'_>, rows: &Selection, whole: bool);

    fn row(&mut self, row: usize, value: Val<'_>);
}

pub(crate) struct ValueSink<'o> {
    out: &'o mut Column,
    rows: usize,
    /// Collects results that arrive in parts.
    scattered: Vec<Option<Value>>,
    done: bool,
}

impl<'o> ValueSink<'o> {
    pub(crate) fn new(out: &'o mut Column, rows: usize) -> ValueSink<'o> {
        ValueSink { out, rows, scattered: Vec::new(), done: false }
    }

    fn scatter(&mut self, row: usize, value: Option<Value>) {
        if self.scattered.is_empty() {
            self.scattered.resize(self.rows, None);
        }
        self.scattered[row] = value;
    }

    pub(crate) fn finish(mut self) {
        if self.done {
            return;
        }

        *self.out = Column::default();
        if self.scattered.is_empty() {
            return self.out.pad(self.rows);
        }

        for value in std::mem::take(&mut self.scattered) {
            self.out.push_option(value);
        }
    }
}

/// Resets the values of rows without a result, so that nothing of them remains in the column.
fn cleared<T: Default>(mut values: Vec<T>, rows: &Selection) -> Vec<T> {
    if !rows.is_all() {
        for (row, value) in values.iter_mut().enumerate() {
            if !rows.contains(row) {
                *value = T::default();
            }
        }
    }
    values
}

impl Sink for ValueSink<'_> {
    fn part(&mut self, column: Col<'_>, rows: &Selection, whole: bool) {
        if !whole || rows.is_empty() {
            for row in rows.rows() {
                self.scatter(row, column.get(row).into_value());
            }
            return;
        }

        let all = self.rows;
        let data = match column {
            Col::Float(v) => Data::Float(cleared(v.into_vec(all), rows)),
            Col::Int(v) => Data::Int(cleared(v.into_vec(all), rows)),
            Col::Bool(v) => Data::Bool(cleared(v.into_vec(all), rows)),
            Col::Duration(v) => {
                let values = (0..all)
                    .map(|row| if rows.contains(row) { Value::Duration(v.get(row)) } else { Value::Null });
                Data::Mixed(values.collect())
            }
            Col::Str(v) if rows.is_all() => Data::Str(v.into_strings(all)),
            other => {
                for row in rows.rows() {
                    self.scatter(row, other.get(row).into_value());
                }
                return;
            }
        };
        *self.out = Column { data, mask: rows.to_mask() };
        self.done = true;
    }

    fn row(&mut self, row: usize, value: Val<'_>) {
        self.scatter(row, value.into_value());
    }
}

/// Collects one boolean per row, false for rows without a result.
pub(crate) struct TruthSink<'o> {
    out: &'o mut Vec<bool>,
}

impl<'o> TruthSink<'o> {
    pub(crate) fn new(out: &'o mut Vec<bool>, rows: usize) -> TruthSink<'o> {
        out.clear();
        out.resize(rows, false);
        TruthSink { out }
    }
}

impl Sink for TruthSink<'_> {
    fn part(&mut self, column: Col<'_>, rows: &Selection, _: bool) {
        match column {
            Col::Bool(Buf::Owned(v)) if rows.is_all() => *self.out = v,
            Col::Bool(v) => {
                for row in rows.rows() {
                    self.out[row] = v.get(row);
                }
            }
            _ => {}
        }
    }

    fn row(&mut self, row: usize, value: Val<'_>) {
        self.out[row] = matches!(value, Val::Bool(true));
    }
}
