//! One result of a function.

use model::{Time, Value};

#[derive(Clone, Debug, PartialEq)]
pub struct Reduction {
    /// `None` if the result has the time of the batch.
    pub time: Option<Time>,
    pub value: Value,
    /// Index of the selected point, if the result is one.
    pub at: Option<usize>,
}
