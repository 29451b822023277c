//! Functions that remember a few numbers and not the points: count, sum, mean, spread.

use super::reduction::Reduction;
use model::{Kind, Value};
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fold {
    Count,
    /// A sum of integers wraps around.
    Sum,
    /// A sum of integers wraps around.
    Mean,
    /// Greatest minus smallest value.
    Spread,
}

/// The numbers that a [`Fold`] keeps.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Acc {
    Count(u64),
    SumFloat(f64),
    SumInt(i64),
    /// Sum and number of points.
    MeanFloat(f64, u64),
    /// Sum and number of points.
    MeanInt(i64, u64),
    /// Smallest and greatest.
    SpreadFloat(f64, f64),
    /// Smallest and greatest.
    SpreadInt(i64, i64),
}

impl Acc {
    /// Returns the initial numbers for points of this kind.
    pub fn new(fold: Fold, kind: Kind) -> Acc {
        let ints = kind == Kind::Int;
        match fold {
            Fold::Count => Acc::Count(0),
            Fold::Sum if ints => Acc::SumInt(0),
            Fold::Sum => Acc::SumFloat(0.0),
            Fold::Mean if ints => Acc::MeanInt(0, 0),
            Fold::Mean => Acc::MeanFloat(0.0, 0),
            Fold::Spread if ints => Acc::SpreadInt(i64::MAX, i64::MIN),
            Fold::Spread => Acc::SpreadFloat(f64::INFINITY, f64::NEG_INFINITY),
        }
    }

    /// Returns the numbers for a batch without usable points. Kapacitor treats it as a batch of floats.
    pub fn of_nothing(fold: Fold) -> Option<Acc> {
        matches!(fold, Fold::Count | Fold::Sum).then(|| Acc::new(fold, Kind::Float))
    }

    /// Adds a point. Its value must have the kind given to [`Self::new`].
    pub fn add(&mut self, value: &Value) {
        match value {
            Value::Float(v) => self.float(*v),
            Value::Int(v) => self.int(*v),
            _ => self.count(),
        }
    }

    fn count(&mut self) {
        if let Acc::Count(n) = self {
            *n += 1;
        }
    }

    #[inline]
    pub fn float(&mut self, v: f64) {
        match self {
            Acc::SumFloat(sum) => *sum += v,
            Acc::MeanFloat(sum, n) => {
                *sum += v;
                *n += 1;
            }
            Acc::SpreadFloat(min, max) => {
                *min = -greater(-*min, -v);
                *max = greater(*max, v);
            }
            _ => self.count(),
        }
    }

    #[inline]
    pub fn int(&mut self, v: i64) {
        match self {
            Acc::SumInt(sum) => *sum = sum.wrapping_add(v),
            Acc::MeanInt(sum, n) => {
                *sum = sum.wrapping_add(v);
                *n += 1;
            }
            Acc::SpreadInt(min, max) => {
                *min = v.min(*min);
                *max = v.max(*max);
            }
            _ => self.count(),
        }
    }

    pub fn result(self) -> Reduction {
        let at_end = |value: Value| Reduction { time: None, value, at: None };
        match self {
            // With `usePointTimes` Kapacitor gives sums, and counts of nothing, the time 1970.
            Acc::Count(0) => Reduction { time: Some(0), value: Value::Int(0), at: None },
            Acc::SumFloat(sum) => Reduction { time: Some(0), value: Value::Float(sum), at: None },
            Acc::SumInt(sum) => Reduction { time: Some(0), value: Value::Int(sum), at: None },
            Acc::Count(n) => at_end(Value::Int(i64::try_from(n).unwrap_or(i64::MAX))),
            Acc::MeanFloat(sum, n) => at_end(Value::Float(sum / n as f64)),
            Acc::MeanInt(sum, n) => at_end(Value::Float(sum as f64 / n as f64)),
            Acc::SpreadFloat(min, max) => at_end(Value::Float(max - min)),
            Acc::SpreadInt(min, max) => at_end(Value::Int(max.wrapping_sub(min))),
        }
    }
}

/// Go's `math.Max`: +Inf wins over NaN, and NaN over all others.
fn greater(a: f64, b: f64) -> f64 {
    if a == f64::INFINITY || b == f64::INFINITY {
        f64::INFINITY
    } else if a.is_nan() || b.is_nan() {
        f64::NAN
    } else {
        a.max(b)
    }
}
