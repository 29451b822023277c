//! Selects the points that a function can use. The kind of the field is latched: the first point with a kind
//! that the function takes decides it for all that follow.

use super::function::Function;
use crate::node::Cx;
use crate::reasons::NodeError;
use model::{Column, Data, Kind, Rows, Time, Value};
use std::borrow::Cow;

/// The place of a point, which errors mention if it is not the first of its batch or time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InputKind {
    /// On a stream.
    Stream,
    /// In a batch, for a function of several points.
    Batch,
    /// In a batch, for a function that gives a result for each point.
    BatchTransform,
}

/// Points that could not be used. They are reported together.
#[derive(Debug)]
pub struct UnusablePoints {
    input_kind: InputKind,
    points: u64,
    first: Option<NodeError>,
}

impl UnusablePoints {
    pub fn new(input_kind: InputKind) -> UnusablePoints {
        UnusablePoints { input_kind, points: 0, first: None }
    }

    /// Counts a point. Only the first reason is kept.
    pub fn add(&mut self, why: impl FnOnce() -> NodeError) {
        self.points += 1;
        self.first.get_or_insert_with(why);
    }

    pub fn report(self, cx: &mut Cx<'_>) {
        if let Some(first) = self.first {
            cx.error(self.points, first);
        }
    }
}

impl Function {
    /// Returns whether a point is used. `got` is the kind of its field, or `None` if the point lacks it.
    /// `latch` is the latched kind.
    #[inline]
    pub fn uses(&self, latch: &mut Option<Kind>, got: Option<Kind>, unused: &mut UnusablePoints) -> bool {
        match (*latch, got) {
            (Some(latched), Some(kind)) if latched == kind => true,
            (None, Some(kind)) if self.method.takes(kind) => {
                *latch = Some(kind);
                true
            }
            (latch, got) => {
                let input_kind = unused.input_kind;
                unused.add(|| why_not(self.name, &self.field, input_kind, latch, got));
                false
            }
        }
    }
}

/// Returns the reason why a point is not used. `got` is the kind of its field, and `latch` the latched kind.
pub fn why_not(
    name: &str,
    field: &str,
    input_kind: InputKind,
    latch: Option<Kind>,
    got: Option<Kind>,
) -> NodeError {
    let realize = "failed to realize reduce context from fields";
    let aggregate = match input_kind {
        InputKind::Stream => "failed to aggregate point",
        InputKind::Batch => "failed to aggregate point in batch",
        InputKind::BatchTransform => "failed to aggregate batch point",
    };

    match (latch, got) {
        (None, None) => NodeError::new(realize, format!("field {field:?} missing from point")),
        (None, Some(kind)) => {
            let kind = go_kind(kind);
            NodeError::new(
                realize,
                format!(
                    "invalid influxql func {name} with field {field}: cannot apply {name} to {kind} field"
                ),
            )
        }
        (Some(_), None) => {
            NodeError::new(aggregate, format!("field {field} missing from point cannot aggregate"))
        }
        (Some(latched), Some(kind)) => {
            let got = go_kind(kind);
            let expected = go_kind(latched);
            NodeError::new(aggregate, format!("field {field} has wrong type: got {got} exp {expected}"))
        }
    }
}

/// Returns the name of a field's type in Kapacitor's errors.
pub fn go_kind(kind: Kind) -> &'static str {
    match kind {
        Kind::Null => "<nil>",
        Kind::Float => "float64",
        Kind::Int => "int64",
        Kind::Bool => "bool",
        Kind::Str => "string",
        Kind::Time => "time.Time",
        Kind::Duration => "time.Duration",
    }
}

/// The points that a function uses. There is at least one.
pub struct Points<'a> {
    pub times: Cow<'a, [Time]>,
    pub values: Values<'a>,
    /// The row of each point, if not all rows are used.
    rows: Option<Vec<u32>>,
}

/// Values of one kind.
pub enum Values<'a> {
    Float(Cow<'a, [f64]>),
    Int(Cow<'a, [i64]>),
    Bool(Vec<bool>),
    Str(Vec<&'a str>),
}

impl<'a> Points<'a> {
    /// Returns the points of `rows` that the function uses, or `None` if it uses none.
    pub fn of(rows: &'a Rows, function: &Function, unused: &mut UnusablePoints) -> Option<Points<'a>> {
        let Some(column) = rows.column(&function.field) else {
            for _ in 0..rows.len() {
                function.uses(&mut None, None, unused);
            }
            return None;
        };

        let whole = match (column.floats(), column.ints()) {
            (Some(floats), _) => Some(Values::Float(Cow::Borrowed(floats))),
            (_, Some(ints)) => Some(Values::Int(Cow::Borrowed(ints))),
            _ => None,
        };

        if let Some(values) = whole {
            let times = Cow::Borrowed(&rows.times[..]);
            return (!rows.is_empty()).then_some(Points { times, values, rows: None });
        }

        let mut latch = None;
        let used = |row: &u32| function.uses(&mut latch, column.kind_at(*row as usize), unused);
        let used: Vec<u32> = (0..rows.len() as u32).filter(used).collect();
        let values = values(column, latch?, &used);
        let times = used.iter().map(|&row| rows.times[row as usize]).collect();
        Some(Points { times, values, rows: Some(used) })
    }

    pub fn len(&self) -> usize {
        self.times.len()
    }

    /// The row of point `at`.
    pub fn row(&self, at: usize) -> usize {
        self.rows.as_ref().map_or(at, |rows| rows[at] as usize)
    }
}

fn values<'a>(column: &'a Column, kind: Kind, used: &[u32]) -> Values<'a> {
    let rows = used.iter().map(|&row| row as usize);
    // The rows cannot have another kind, because the latch excluded those.
    match kind {
        Kind::Float => Values::Float(
            rows.map(|row| match &column.data {
                Data::Float(v) => v[row],
                _ => match column.untyped(row) {
                    Some(&Value::Float(v)) => v,
                    _ => f64::NAN,
                },
            })
            .collect(),
        ),
        Kind::Int => Values::Int(
            rows.map(|row| match &column.data {
                Data::Int(v) => v[row],
                _ => match column.untyped(row) {
                    Some(&Value::Int(v)) => v,
                    _ => 0,
                },
            })
            .collect(),
        ),
        Kind::Bool => Values::Bool(
            rows.map(|row| match &column.data {
                Data::Bool(v) => v[row],
                _ => column.untyped(row) == Some(&Value::Bool(true)),
            })
            .collect(),
        ),
        _ => Values::Str(
            rows.map(|row| match &column.data {
                Data::Str(v) => v.get(row),
                _ => match column.untyped(row) {
                    Some(Value::Str(v)) => v,
                    _ => "",
                },
            })
            .collect(),
        ),
    }
}
