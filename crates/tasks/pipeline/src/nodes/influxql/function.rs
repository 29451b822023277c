//! Functions with their arguments, and what they can be applied to.

use super::fold::Fold;
use super::holt_winters::HoltWinters;
use crate::buffer::Projection;
use model::Kind;

#[derive(Clone, Debug)]
pub struct Function {
    /// Name in errors.
    pub name: &'static str,
    pub field: String,
    pub method: Method,
}

#[derive(Clone, Copy, Debug)]
pub enum Method {
    /// Functions that keep a few numbers and not the points.
    Fold(Fold),
    Median,
    Mode,
    /// Sample standard deviation.
    Stddev,
    Distinct,
    /// The earliest point.
    First,
    /// The latest point.
    Last,
    Min,
    Max,
    /// The point at a percentage of the sorted values.
    Percentile(f64),
    /// This many points with the greatest values.
    Top(i64),
    /// This many points with the smallest values.
    Bottom(i64),
    HoltWinters(HoltWinters),
    /// Time since the previous point, in units of this many nanoseconds.
    Elapsed(i64),
    /// Difference to the previous point.
    Difference,
    /// Mean of the last points, of which there are this many.
    MovingAverage(i64),
    CumulativeSum,
}

/// Most points of a moving average, or of `top` and `bottom`, so that a wrong script cannot exhaust memory.
const POINTS_MAX: i64 = 10_000_000;

impl Method {
    /// True if there is a result for each point.
    pub fn is_transformation(self) -> bool {
        use Method::*;
        matches!(self, Elapsed(_) | Difference | MovingAverage(_) | CumulativeSum)
    }

    /// True if the result is a whole point, with its other fields and its tags.
    pub fn is_selector(self) -> bool {
        use Method::*;
        matches!(self, First | Last | Min | Max | Percentile(_))
    }

    /// True if the result needs more of the points than their field and time.
    pub fn gives_points(self) -> bool {
        self.is_selector() || matches!(self, Method::Top(_) | Method::Bottom(_))
    }

    pub fn gives_batches(self) -> bool {
        use Method::*;
        matches!(self, Distinct | Top(_) | Bottom(_) | HoltWinters(_))
    }

    /// True if the function can be applied to fields of this kind.
    pub fn takes(self, kind: Kind) -> bool {
        use Method::*;
        match kind {
            Kind::Float | Kind::Int => true,
            Kind::Bool | Kind::Str => {
                matches!(self, Fold(super::fold::Fold::Count) | Distinct | First | Last | Elapsed(_))
            }
            _ => false,
        }
    }
}

impl Function {
    /// Returns the parts of a point that must be buffered.
    pub fn wanted(&self) -> Projection {
        if self.method.gives_points() { Projection::All } else { Projection::Field(self.field.clone()) }
    }

    /// Refuses arguments that Kapacitor accepts and then crashes on.
    pub fn check(&self) -> Result<(), String> {
        let name = self.name;
        match self.method {
            Method::Elapsed(0) => Err("elapsed unit must not be zero: give it a duration such as 1s".into()),
            Method::MovingAverage(n) if !(1..=POINTS_MAX).contains(&n) => {
                Err(format!("{name} over {n} points is out of range: use 1 to {POINTS_MAX}"))
            }
            Method::Top(n) | Method::Bottom(n) if !(0..=POINTS_MAX).contains(&n) => {
                Err(format!("{name} of {n} points is out of range: use 0 to {POINTS_MAX}"))
            }
            Method::HoltWinters(forecast) => forecast.check(),
            _ => Ok(()),
        }
    }
}
