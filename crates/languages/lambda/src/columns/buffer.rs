//! Intermediate columns of an evaluation: borrowed from the run, owned, or one value for all rows.

use super::States;
use super::select::Selection;
use crate::types::{Ty, Val};
use model::{Data, Strings};
use regex::Regex;
use std::borrow::Cow;

/// The maximum size of all strings in one column.
pub(crate) const COLUMN_BYTES_MAX: usize = 1 << 28;

/// The memory limit is checked whenever the strings of a column cross a multiple of this size.
const MEMORY_CHECK_BYTES: usize = 1 << 16;

/// Must be called before a string is added to a column that has `held` bytes of strings.
#[inline]
pub(crate) fn expect_text(states: &dyn States, held: usize, text: usize) {
    if held / MEMORY_CHECK_BYTES != (held + text) / MEMORY_CHECK_BYTES {
        states.expect_bytes(text);
    }
}

#[derive(Clone, Debug)]
pub(crate) enum Buf<'a, T> {
    Scalar(T),
    Slice(&'a [T]),
    Owned(Vec<T>),
}

impl<T: Copy> Buf<'_, T> {
    #[inline]
    pub(crate) fn get(&self, row: usize) -> T {
        match self {
            Buf::Scalar(v) => *v,
            Buf::Slice(v) => v[row],
            Buf::Owned(v) => v[row],
        }
    }

    /// Returns `Err` with the value if it is the same for all rows.
    pub(crate) fn slice(&self) -> Result<&[T], T> {
        match self {
            Buf::Scalar(v) => Err(*v),
            Buf::Slice(v) => Ok(v),
            Buf::Owned(v) => Ok(v),
        }
    }

    /// Returns a vector of `rows` values.
    pub(crate) fn into_vec(self, rows: usize) -> Vec<T> {
        match self {
            Buf::Scalar(v) => vec![v; rows],
            Buf::Slice(v) => v.to_vec(),
            Buf::Owned(v) => v,
        }
    }

    /// Maps each value, in place if the column is owned.
    pub(crate) fn map(self, f: impl Fn(T) -> T) -> Self {
        match self {
            Buf::Scalar(v) => Buf::Scalar(f(v)),
            Buf::Slice(v) => Buf::Owned(v.iter().map(|&v| f(v)).collect()),
            Buf::Owned(mut v) => {
                for v in v.iter_mut() {
                    *v = f(*v);
                }
                Buf::Owned(v)
            }
        }
    }

    /// Like [`zip`], but in place if one of the columns is owned.
    pub(crate) fn combine<'o>(self, other: Buf<'_, T>, f: impl Fn(T, T) -> T) -> Buf<'o, T> {
        match (self, other) {
            (Buf::Owned(mut a), b) => {
                match b.slice() {
                    Ok(b) => {
                        for (a, &b) in a.iter_mut().zip(b) {
                            *a = f(*a, b);
                        }
                    }
                    Err(b) => {
                        for a in &mut a {
                            *a = f(*a, b);
                        }
                    }
                }
                Buf::Owned(a)
            }
            (a, Buf::Owned(mut b)) => {
                match a.slice() {
                    Ok(a) => {
                        for (&a, b) in a.iter().zip(&mut b) {
                            *b = f(a, *b);
                        }
                    }
                    Err(a) => {
                        for b in &mut b {
                            *b = f(a, *b);
                        }
                    }
                }
                Buf::Owned(b)
            }
            (a, b) => zip(&a, &b, f),
        }
    }
}

/// Combines two columns row by row.
pub(crate) fn zip<'o, A: Copy, B: Copy, O>(
    a: &Buf<'_, A>,
    b: &Buf<'_, B>,
    f: impl Fn(A, B) -> O,
) -> Buf<'o, O> {
    match (a.slice(), b.slice()) {
        (Err(a), Err(b)) => Buf::Scalar(f(a, b)),
        (Ok(a), Err(b)) => Buf::Owned(a.iter().map(|&a| f(a, b)).collect()),
        (Err(a), Ok(b)) => Buf::Owned(b.iter().map(|&b| f(a, b)).collect()),
        (Ok(a), Ok(b)) => Buf::Owned(a.iter().zip(b).map(|(&a, &b)| f(a, b)).collect()),
    }
}

/// The values of a tag. Rows of one series share an entry, so that a function of the value runs
/// once per series instead of once per row.
#[derive(Clone, Debug)]
pub(crate) struct Tags<'a> {
    /// The index in `values` of each row.
    pub codes: Vec<u32>,
    /// Equal values can occur several times.
    pub values: Vec<Option<&'a str>>,
}

impl<'a> Tags<'a> {
    #[inline]
    pub(crate) fn get(&self, row: usize) -> Option<&'a str> {
        self.values[self.codes[row] as usize]
    }
}

#[derive(Clone, Debug)]
pub(crate) enum StringColumn<'a> {
    Scalar(&'a str),
    Column(&'a Strings),
    Tags(&'a Tags<'a>),
    Owned(Strings),
}

impl StringColumn<'_> {
    #[inline]
    pub(crate) fn get(&self, row: usize) -> &str {
        match self {
            StringColumn::Scalar(v) => v,
            StringColumn::Column(v) => v.get(row),
            StringColumn::Tags(v) => v.get(row).unwrap_or(""),
            StringColumn::Owned(v) => v.get(row),
        }
    }

    /// The bytes that the values of the selected rows take when they are copied. 0 if they need not be.
    pub(crate) fn copied_bytes(&self, rows: &Selection) -> usize {
        match self {
            StringColumn::Owned(_) => 0,
            StringColumn::Scalar(v) => v.len() * rows.count(),
            StringColumn::Column(v) => v.parts().0.len(),
            StringColumn::Tags(_) => rows.rows().map(|row| self.get(row).len()).sum(),
        }
    }

    pub(crate) fn into_strings(self, rows: usize) -> Strings {
        match self {
            StringColumn::Owned(v) => v,
            StringColumn::Column(v) => v.clone(),
            other => {
                let mut out = Strings::default();
                for row in 0..rows {
                    out.push(other.get(row));
                }
                out
            }
        }
    }
}

/// A column of any type. The values of rows that are not selected are meaningless.
#[derive(Clone, Debug)]
pub(crate) enum Col<'a> {
    Float(Buf<'a, f64>),
    Int(Buf<'a, i64>),
    Bool(Buf<'a, bool>),
    Duration(Buf<'a, i64>),
    Time(Buf<'a, i64>),
    Str(StringColumn<'a>),
    Regex(&'a Regex),
}

impl<'a> Col<'a> {
    /// A placeholder column for rows that have all failed.
    pub(crate) fn nothing(ty: Ty) -> Col<'a> {
        match ty {
            Ty::Float => Col::Float(Buf::Scalar(0.0)),
            Ty::Int => Col::Int(Buf::Scalar(0)),
            Ty::Duration => Col::Duration(Buf::Scalar(0)),
            Ty::Time => Col::Time(Buf::Scalar(0)),
            Ty::Str | Ty::Regex => Col::Str(StringColumn::Scalar("")),
            Ty::Bool | Ty::Missing => Col::Bool(Buf::Scalar(false)),
        }
    }

    /// Returns `None` if the field's values have several types.
    pub(crate) fn of_data(data: &'a Data) -> Option<Col<'a>> {
        Some(match data {
            Data::Float(v) => Col::Float(Buf::Slice(v)),
            Data::Int(v) => Col::Int(Buf::Slice(v)),
            Data::Bool(v) => Col::Bool(Buf::Slice(v)),
            Data::Str(v) => Col::Str(StringColumn::Column(v)),
            Data::Mixed(_) | Data::Sparse(_) => return None,
        })
    }

    pub(crate) fn get(&self, row: usize) -> Val<'_> {
        match self {
            Col::Float(v) => Val::Float(v.get(row)),
            Col::Int(v) => Val::Int(v.get(row)),
            Col::Bool(v) => Val::Bool(v.get(row)),
            Col::Duration(v) => Val::Duration(v.get(row)),
            Col::Time(v) => Val::Time(v.get(row)),
            Col::Str(v) => Val::Str(Cow::Borrowed(v.get(row))),
            Col::Regex(v) => Val::Regex(v),
        }
    }
}
