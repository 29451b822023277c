//! A column: one field of many rows.

use crate::{Kind, Mask, Value};
use serde::{Deserialize, Serialize};

/// The values of one field over the rows of a [`crate::Rows`]. A row without the field has its
/// mask bit clear and an arbitrary (zero) value in `data`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Column {
    /// One value per row, unless the column is sparse.
    pub data: Data,
    pub mask: Mask,
}

/// The values of a column. Rows of different types (or null, time, duration) make it `Mixed`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Data {
    Float(Vec<f64>),
    Int(Vec<i64>),
    Bool(Vec<bool>),
    Str(Strings),
    Mixed(Vec<Value>),
    /// Only the values that exist, of any type. See [`Column::pad_sparse`].
    Sparse(Vec<Value>),
}

/// A column becomes sparse when fewer than one in this many rows has a value.
const SPARSE: usize = 16;

/// A sparse column becomes dense again when more than one in this many rows has a value.
const CROWDED: usize = 4;

/// A column can become sparse only when at least this many missing rows are added in one call.
const GAP: usize = 64;

impl Default for Data {
    fn default() -> Data {
        Data::Mixed(Vec::new())
    }
}

/// Many strings in one buffer.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Strings {
    text: String,
    /// End of each string in `text`; 32 bits bound one column of one run to 4 GiB.
    ends: Vec<u32>,
}

impl Strings {
    pub fn len(&self) -> usize {
        self.ends.len()
    }

    pub fn is_empty(&self) -> bool {
        self.ends.is_empty()
    }

    #[inline]
    pub fn get(&self, row: usize) -> &str {
        let start = if row == 0 { 0 } else { self.ends[row - 1] as usize };
        &self.text[start..self.ends[row] as usize]
    }

    #[inline]
    pub fn push(&mut self, text: &str) {
        self.text.push_str(text);
        self.ends.push(u32::try_from(self.text.len()).expect("a run's text stays below 4 GiB"));
    }

    /// The concatenated strings, and the end offset of each.
    pub fn parts(&self) -> (&str, &[u32]) {
        (&self.text, &self.ends)
    }

    /// From [`Self::parts`]; `None` when the ends do not fit the text.
    pub fn from_parts(text: String, ends: Vec<u32>) -> Option<Strings> {
        let mut last = 0;
        for &end in &ends {
            if end < last || !text.is_char_boundary(end as usize) {
                return None;
            }
            last = end;
        }
        Some(Strings { text, ends })
    }

    fn truncate(&mut self, len: usize) {
        self.ends.truncate(len);
        self.text.truncate(self.ends.last().copied().unwrap_or(0) as usize);
    }
}

impl Data {
    pub fn of(kind: Kind) -> Data {
        match kind {
            Kind::Float => Data::Float(Vec::new()),
            Kind::Int => Data::Int(Vec::new()),
            Kind::Bool => Data::Bool(Vec::new()),
            Kind::Str => Data::Str(Strings::default()),
            _ => Data::Mixed(Vec::new()),
        }
    }

    pub fn len(&self) -> usize {
        match self {
            Data::Float(v) => v.len(),
            Data::Int(v) => v.len(),
            Data::Bool(v) => v.len(),
            Data::Str(v) => v.len(),
            Data::Mixed(v) | Data::Sparse(v) => v.len(),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    fn get(&self, place: usize) -> Value {
        match self {
            Data::Float(v) => Value::Float(v[place]),
            Data::Int(v) => Value::Int(v[place]),
            Data::Bool(v) => Value::Bool(v[place]),
            Data::Str(v) => Value::str(v.get(place)),
            Data::Mixed(v) | Data::Sparse(v) => v[place].clone(),
        }
    }

    /// Adds zeros until there are `len` rows.
    fn grow(&mut self, len: usize) {
        match self {
            Data::Float(v) => v.resize(len, 0.0),
            Data::Int(v) => v.resize(len, 0),
            Data::Bool(v) => v.resize(len, false),
            Data::Str(v) => v.ends.resize(len, v.ends.last().copied().unwrap_or(0)),
            Data::Mixed(v) => v.resize(len, Value::Null),
            Data::Sparse(_) => {}
        }
    }

    fn push_zero(&mut self) {
        match self {
            Data::Float(v) => v.push(0.0),
            Data::Int(v) => v.push(0),
            Data::Bool(v) => v.push(false),
            Data::Str(v) => v.push(""),
            Data::Mixed(v) => v.push(Value::Null),
            Data::Sparse(_) => {}
        }
    }
}

impl From<Vec<f64>> for Column {
    fn from(values: Vec<f64>) -> Column {
        Column { mask: Mask::all(values.len()), data: Data::Float(values) }
    }
}

impl From<Vec<i64>> for Column {
    fn from(values: Vec<i64>) -> Column {
        Column { mask: Mask::all(values.len()), data: Data::Int(values) }
    }
}

impl From<Vec<bool>> for Column {
    fn from(values: Vec<bool>) -> Column {
        Column { mask: Mask::all(values.len()), data: Data::Bool(values) }
    }
}

impl Column {
    pub fn of(kind: Kind) -> Column {
        Column { data: Data::of(kind), mask: Mask::default() }
    }

    #[inline]
    pub fn len(&self) -> usize {
        self.mask.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// True if the data has a value for every row of the mask. A column from a damaged file may lack some.
    pub fn is_whole(&self) -> bool {
        let values = match self.data {
            Data::Sparse(_) => self.mask.rows().len(),
            _ => self.len(),
        };
        self.data.len() == values
    }

    /// Size of the column for memory estimates, in values. A sparse value counts as four.
    pub fn stored(&self) -> usize {
        match &self.data {
            Data::Sparse(v) => v.len() * 4,
            data => data.len(),
        }
    }

    /// The value at `row`, or `None` where the field is missing.
    pub fn get(&self, row: usize) -> Option<Value> {
        self.mask.place(row).map(|at| self.data.get(at))
    }

    /// The value at `row` without a copy. Always `None` for a column of a single type.
    #[inline]
    pub fn untyped(&self, row: usize) -> Option<&Value> {
        match &self.data {
            Data::Mixed(v) | Data::Sparse(v) => self.mask.place(row).map(|at| &v[at]),
            _ => None,
        }
    }

    /// The kind of the value at `row`, without building it.
    pub fn kind_at(&self, row: usize) -> Option<Kind> {
        self.mask.place(row).map(|at| match &self.data {
            Data::Float(_) => Kind::Float,
            Data::Int(_) => Kind::Int,
            Data::Bool(_) => Kind::Bool,
            Data::Str(_) => Kind::Str,
            Data::Mixed(v) | Data::Sparse(v) => v[at].kind(),
        })
    }

    pub fn push_missing(&mut self) {
        self.data.push_zero();
        self.mask.push(false);
    }

    /// Adds rows without the field until there are `rows`.
    pub fn pad(&mut self, rows: usize) {
        match rows.saturating_sub(self.len()) {
            0 => {}
            1 => self.push_missing(),
            _ => {
                self.data.grow(rows);
                self.mask.grow(rows);
            }
        }
    }

    /// Like [`Self::pad`], but makes the column sparse if few rows have a value. For columns of
    /// long-lived or gathered rows.
    pub fn pad_sparse(&mut self, rows: usize) {
        let dense = !matches!(self.data, Data::Sparse(_));
        if dense && rows >= self.len() + GAP && self.mask.count() * SPARSE < rows {
            let present: Vec<u32> =
                (0..self.len() as u32).filter(|&row| self.mask.get(row as usize)).collect();
            self.data = Data::Sparse(present.iter().map(|&row| self.data.get(row as usize)).collect());
            self.mask = Mask::of_rows(present, self.len());
        }
        self.pad(rows);
    }

    /// A copy that is not sparse.
    pub fn dense(&self) -> Column {
        let mut dense = Column::default();
        for row in 0..self.len() {
            dense.push_option(self.get(row));
        }
        dense
    }

    /// The rows that have a value, with the values. Empty if the column is not sparse.
    fn sparse(&self) -> impl Iterator<Item = (u32, &Value)> {
        let values = match &self.data {
            Data::Sparse(values) => &values[..],
            _ => &[],
        };
        self.mask.rows().iter().copied().zip(values)
    }

    /// A column of `rows` rows from pairs of row and value, in ascending order of rows.
    fn of_values<'a>(values: impl Iterator<Item = (usize, &'a Value)>, rows: usize) -> Column {
        let mut column = Column::default();
        for (row, value) in values {
            column.pad_sparse(row);
            column.push(value.clone());
        }
        column.pad_sparse(rows);
        column
    }

    #[inline]
    pub fn push_float(&mut self, value: f64) {
        match &mut self.data {
            Data::Float(v) => v.push(value),
            _ => return self.push_other(Value::Float(value)),
        }
        self.mask.push(true);
    }

    #[inline]
    pub fn push_int(&mut self, value: i64) {
        match &mut self.data {
            Data::Int(v) => v.push(value),
            _ => return self.push_other(Value::Int(value)),
        }
        self.mask.push(true);
    }

    #[inline]
    pub fn push_bool(&mut self, value: bool) {
        match &mut self.data {
            Data::Bool(v) => v.push(value),
            _ => return self.push_other(Value::Bool(value)),
        }
        self.mask.push(true);
    }

    #[inline]
    pub fn push_str(&mut self, value: &str) {
        match &mut self.data {
            Data::Str(v) => v.push(value),
            _ => return self.push_other(Value::str(value)),
        }
        self.mask.push(true);
    }

    pub fn push(&mut self, value: Value) {
        match value {
            Value::Float(v) => self.push_float(v),
            Value::Int(v) => self.push_int(v),
            Value::Bool(v) => self.push_bool(v),
            Value::Str(v) => self.push_str(&v),
            other => self.push_other(other),
        }
    }

    pub fn push_option(&mut self, value: Option<Value>) {
        match value {
            Some(value) => self.push(value),
            None => self.push_missing(),
        }
    }

    /// Adds a value whose type does not match `data`. A column without values takes the new type, any
    /// other becomes mixed.
    #[cold]
    fn push_other(&mut self, value: Value) {
        if let Data::Sparse(values) = &mut self.data {
            values.push(value);
            self.mask.push(true);
            if values.len() * CROWDED > self.mask.len() {
                *self = self.dense();
            }
            return;
        }

        let kind = value.kind();
        if self.mask.count() == 0 && !matches!(kind, Kind::Null | Kind::Time | Kind::Duration) {
            let rows = self.len();
            self.data = Data::of(kind);
            for _ in 0..rows {
                self.data.push_zero();
            }
            return self.push(value);
        }

        let mut mixed = match std::mem::take(&mut self.data) {
            Data::Mixed(v) => v,
            other => (0..other.len()).map(|row| other.get(row)).collect(),
        };
        mixed.push(value);
        self.data = Data::Mixed(mixed);
        self.mask.push(true);
    }

    pub fn push_from(&mut self, from: &Column, row: usize) {
        let Some(at) = from.mask.place(row) else { return self.push_missing() };
        match &from.data {
            Data::Float(v) => self.push_float(v[at]),
            Data::Int(v) => self.push_int(v[at]),
            Data::Bool(v) => self.push_bool(v[at]),
            Data::Str(v) => self.push_str(v.get(at)),
            Data::Mixed(v) | Data::Sparse(v) => self.push(v[at].clone()),
        }
    }

    /// Adds the rows of another column.
    pub fn append(&mut self, more: &Column) {
        match (&mut self.data, &more.data) {
            (Data::Float(own), Data::Float(more)) => own.extend_from_slice(more),
            (Data::Int(own), Data::Int(more)) => own.extend_from_slice(more),
            (Data::Bool(own), Data::Bool(more)) => own.extend_from_slice(more),
            _ => {
                for row in 0..more.len() {
                    self.push_from(more, row);
                }
                return;
            }
        }

        for row in 0..more.len() {
            self.mask.push(more.mask.get(row));
        }
    }

    /// The rows at `rows`, in that order.
    pub fn gather(&self, rows: &[u32]) -> Column {
        let data = match &self.data {
            Data::Float(v) => Data::Float(rows.iter().map(|&r| v[r as usize]).collect()),
            Data::Int(v) => Data::Int(rows.iter().map(|&r| v[r as usize]).collect()),
            Data::Bool(v) => Data::Bool(rows.iter().map(|&r| v[r as usize]).collect()),
            Data::Str(v) => {
                let mut out = Strings::default();
                for &r in rows.iter() {
                    out.push(v.get(r as usize));
                }
                Data::Str(out)
            }
            Data::Mixed(v) => Data::Mixed(rows.iter().map(|&r| v[r as usize].clone()).collect()),
            Data::Sparse(_) if rows.is_sorted() => {
                let places = |(row, value)| {
                    let from = rows.partition_point(|&r| r < row);
                    let to = rows.partition_point(|&r| r <= row);
                    (from..to).map(move |at| (at, value))
                };
                return Column::of_values(self.sparse().flat_map(places), rows.len());
            }
            Data::Sparse(_) => {
                let value = |(at, &row): (usize, &u32)| Some((at, self.untyped(row as usize)?));
                return Column::of_values(rows.iter().enumerate().filter_map(value), rows.len());
            }
        };

        let mut mask = Mask::all(rows.len());
        if !self.mask.is_full() {
            for (to, &row) in rows.iter().enumerate() {
                if !self.mask.get(row as usize) {
                    mask.set(to, false);
                }
            }
        }
        Column { data, mask }
    }

    pub fn truncate(&mut self, len: usize) {
        if len >= self.len() {
            return;
        }

        match &mut self.data {
            Data::Float(v) => v.truncate(len),
            Data::Int(v) => v.truncate(len),
            Data::Bool(v) => v.truncate(len),
            Data::Str(v) => v.truncate(len),
            Data::Mixed(v) => v.truncate(len),
            Data::Sparse(v) => v.truncate(self.mask.rows().partition_point(|&row| (row as usize) < len)),
        }
        self.mask.truncate(len);
    }

    /// The values, if every row has a float.
    pub fn floats(&self) -> Option<&[f64]> {
        match &self.data {
            Data::Float(v) if self.mask.is_full() => Some(v),
            _ => None,
        }
    }

    /// The values, if every row has an integer.
    pub fn ints(&self) -> Option<&[i64]> {
        match &self.data {
            Data::Int(v) if self.mask.is_full() => Some(v),
            _ => None,
        }
    }
}

impl Column {
    pub fn slice(&self, from: usize, to: usize) -> Column {
        let data = match &self.data {
            Data::Float(v) => Data::Float(v[from..to].to_vec()),
            Data::Int(v) => Data::Int(v[from..to].to_vec()),
            Data::Bool(v) => Data::Bool(v[from..to].to_vec()),
            Data::Str(v) => {
                let mut out = Strings::default();
                for row in from..to {
                    out.push(v.get(row));
                }
                Data::Str(out)
            }
            Data::Mixed(v) => Data::Mixed(v[from..to].to_vec()),
            Data::Sparse(_) => {
                let present = self.sparse().filter(|(row, _)| (from..to).contains(&(*row as usize)));
                return Column::of_values(
                    present.map(|(row, value)| (row as usize - from, value)),
                    to - from,
                );
            }
        };

        let mut mask = Mask::all(to - from);
        if !self.mask.is_full() {
            for row in from..to {
                if !self.mask.get(row) {
                    mask.set(row - from, false);
                }
            }
        }
        Column { data, mask }
    }
}
