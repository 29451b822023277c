//! The result of an instant query.

use model::TagSet;

/// One series of an instant query.
#[derive(Clone, Debug, PartialEq)]
pub struct Sample {
    pub labels: TagSet,
    /// 0 for a native histogram.
    pub value: f64,
    pub is_histogram: bool,
}
