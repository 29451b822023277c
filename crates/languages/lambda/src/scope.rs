//! The interface through which a lambda reads one point.

use jiff::tz::TimeZone;
use model::{Column, Data, Rows, SeriesTable, TagSet, Time, Value};

#[derive(Clone, Debug)]
pub struct Env {
    /// The result of `now()`.
    pub now: Time,
    /// The server's time zone, which `hour()`, `day()` and similar functions use.
    pub zone: TimeZone,
    /// Makes tasks with the same lambda draw different random numbers.
    pub seed: u64,
}

impl Env {
    /// Uses UTC as the time zone.
    pub fn utc(now: Time) -> Env {
        Env { now, zone: TimeZone::UTC, seed: 0 }
    }
}

/// The value of a name in a [`Scope`].
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Lookup<'a> {
    /// Neither a field nor a tag.
    Missing,
    /// The field is null. Using it is an error.
    Null,
    /// Both a field and a tag. Using it is an error.
    Ambiguous,
    Float(f64),
    Int(i64),
    Bool(bool),
    Str(&'a str),
    /// Nanoseconds since the epoch.
    Time(i64),
    /// Nanoseconds.
    Duration(i64),
}

impl<'a> From<&'a Value> for Lookup<'a> {
    fn from(value: &'a Value) -> Lookup<'a> {
        match value {
            Value::Null => Lookup::Null,
            Value::Float(v) => Lookup::Float(*v),
            Value::Int(v) => Lookup::Int(*v),
            Value::Bool(v) => Lookup::Bool(*v),
            Value::Str(v) => Lookup::Str(v),
            Value::Time(v) => Lookup::Time(*v),
            Value::Duration(v) => Lookup::Duration(*v),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MatchCall {
    /// `changed()`: a boolean, true if the event's level differs from the one before.
    Changed,
    /// `level()`: an integer, 0 for OK to 3 for CRITICAL.
    Level,
    /// `name()`: a string, the measurement.
    Name,
    /// `taskName()`: a string.
    TaskName,
    /// `alertDuration()`: a duration, the time since the alert left OK.
    AlertDuration,
}

/// One point (or, for a match expression, one event).
pub trait Scope {
    /// Looks up a field or tag. Only match expressions ask for `time` here.
    fn get(&self, name: &str) -> Lookup<'_>;

    fn time(&self) -> Time;

    /// The result of a match function, of the type that [`MatchCall`] states.
    fn call(&self, call: MatchCall) -> Lookup<'_> {
        let _ = call;
        Lookup::Missing
    }
}

/// A scope that has only tags.
#[derive(Clone, Copy, Debug)]
pub struct TagScope<'a> {
    pub tags: &'a TagSet,
    pub time: Time,
}

impl Scope for TagScope<'_> {
    fn get(&self, name: &str) -> Lookup<'_> {
        self.tags.get(name).map_or(Lookup::Missing, Lookup::Str)
    }

    fn time(&self) -> Time {
        self.time
    }
}

/// One row of a run, for nodes that look at single points.
#[derive(Clone, Copy, Debug)]
pub struct RowScope<'a> {
    pub rows: &'a Rows,
    /// Resolves the series numbers in `rows.tags`.
    pub table: &'a SeriesTable,
    pub row: usize,
}

impl Scope for RowScope<'_> {
    fn get(&self, name: &str) -> Lookup<'_> {
        let field = self.rows.column(name).and_then(|column| field_at(column, self.row));
        let tag = self.rows.tags.get(self.row, self.table).get(name);
        match (field, tag) {
            (Some(_), Some(_)) => Lookup::Ambiguous,
            (Some(value), None) => value,
            (None, tag) => tag.map_or(Lookup::Missing, Lookup::Str),
        }
    }

    fn time(&self) -> Time {
        self.rows.times[self.row]
    }
}

/// The value of a field in one row, without copying its text. `None` if it is missing.
pub(crate) fn field_at(column: &Column, row: usize) -> Option<Lookup<'_>> {
    column.mask.get(row).then(|| match &column.data {
        Data::Float(v) => Lookup::Float(v[row]),
        Data::Int(v) => Lookup::Int(v[row]),
        Data::Bool(v) => Lookup::Bool(v[row]),
        Data::Str(v) => Lookup::Str(v.get(row)),
        Data::Mixed(_) | Data::Sparse(_) => column.untyped(row).map_or(Lookup::Missing, Lookup::from),
    })
}
