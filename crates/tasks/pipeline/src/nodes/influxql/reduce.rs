//! Applies a function to a number of points.

use super::fold::{Acc, Fold};
use super::function::{Function, Method};
use super::points::{Points, Values};
use super::reduction::Reduction;
use super::{select, statistics, top};
use crate::reasons::NodeError;
use model::Kind;

impl Acc {
    pub fn of(fold: Fold, points: &Points<'_>) -> Acc {
        match &points.values {
            Values::Float(values) => {
                let mut acc = Acc::new(fold, Kind::Float);
                for &v in values.iter() {
                    acc.float(v);
                }
                acc
            }
            Values::Int(values) => {
                let mut acc = Acc::new(fold, Kind::Int);
                for &v in values.iter() {
                    acc.int(v);
                }
                acc
            }
            // Only count takes booleans and strings.
            Values::Bool(_) | Values::Str(_) => Acc::Count(points.len() as u64),
        }
    }
}

impl Function {
    /// Returns an error if the points cannot be reduced.
    pub fn reduce(&self, points: &Points<'_>) -> Result<Vec<Reduction>, NodeError> {
        let times = &points.times[..];
        let single = |result| Ok(vec![result]);
        match (self.method, &points.values) {
            (Method::Fold(fold), _) => single(Acc::of(fold, points).result()),
            (Method::Distinct, values) => Ok(statistics::distinct(times, values)),
            (Method::First, values) => single(select::by_time(times, values, select::End::First)),
            (Method::Last, values) => single(select::by_time(times, values, select::End::Last)),
            (Method::Min, Values::Float(v)) => single(select::extreme(times, v, |a, b| a < b)),
            (Method::Min, Values::Int(v)) => single(select::extreme(times, v, |a, b| a < b)),
            (Method::Max, Values::Float(v)) => single(select::extreme(times, v, |a, b| a > b)),
            (Method::Max, Values::Int(v)) => single(select::extreme(times, v, |a, b| a > b)),
            (Method::Percentile(p), Values::Float(v)) => {
                Ok(select::percentile(times, v, p).into_iter().collect())
            }
            (Method::Percentile(p), Values::Int(v)) => {
                Ok(select::percentile(times, v, p).into_iter().collect())
            }
            (Method::Median, Values::Float(v)) => single(statistics::median_of_floats(times, v)),
            (Method::Median, Values::Int(v)) => single(statistics::median_of_ints(v)),
            (Method::Mode, Values::Float(v)) => single(statistics::mode(times, v)),
            (Method::Mode, Values::Int(v)) => single(statistics::mode(times, v)),
            (Method::Stddev, Values::Float(v)) => single(statistics::stddev(v)),
            (Method::Stddev, Values::Int(v)) => single(statistics::stddev(v)),
            (Method::Top(n), Values::Float(v)) => Ok(top::best(times, v, n, top::Best::Greatest)),
            (Method::Top(n), Values::Int(v)) => Ok(top::best(times, v, n, top::Best::Greatest)),
            (Method::Bottom(n), Values::Float(v)) => Ok(top::best(times, v, n, top::Best::Smallest)),
            (Method::Bottom(n), Values::Int(v)) => Ok(top::best(times, v, n, top::Best::Smallest)),
            (Method::HoltWinters(forecast), Values::Float(v)) => forecast.of(times, v),
            (Method::HoltWinters(forecast), Values::Int(v)) => {
                let floats: Vec<f64> = v.iter().map(|&v| v as f64).collect();
                forecast.of(times, &floats)
            }
            // Not reached, because the latch excludes other kinds, and transformations are not reduced.
            _ => Ok(Vec::new()),
        }
    }
}
