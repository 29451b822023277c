//! The 21 methods that apply a function of InfluxQL to the points of a batch, or to the points with equal
//! time on a stream. Functions that give a result for each point are in [`transform`], all others in
//! [`aggregate`].

mod aggregate;
mod fold;
mod function;
mod holt_winters;
mod nelder_mead;
mod number;
mod output;
mod points;
mod reduce;
mod reduction;
mod select;
mod statistics;
#[cfg(test)]
pub(super) mod tests;
mod top;
mod transform;

pub(super) use fold::{Acc, Fold};
pub(super) use output::{Place, PointBuilder};
pub(super) use points::{InputKind, go_kind, why_not};

use crate::args::{Args, ArgumentError, Duration};
use crate::cadence::Cadence;
use crate::edge::EdgeKind;
use crate::node::{AnyNode, Build, Definition, Demand, Kind, Property, TimeOrder};
use crate::properties;
use function::{Function, Method};
use holt_winters::HoltWinters;

pub fn all() -> impl Iterator<Item = &'static Kind> {
    KINDS.iter()
}

#[derive(Clone, Debug)]
pub struct InfluxQl {
    function: Function,
    /// The name of the field that holds the result.
    as_: String,
    /// Give the selected point's time to the result, not the batch's.
    point_times: bool,
}

/// A function that can be updated point by point.
#[derive(Clone, Copy, Debug)]
pub(super) struct FusableFunction<'a> {
    pub fold: Fold,
    /// Name in errors.
    pub name: &'static str,
    pub field: &'a str,
    /// Name of the result's field.
    pub as_: &'a str,
    /// Results have the time of the selected point, not that of the batch.
    pub point_times: bool,
}

const PROPERTIES: &[Property] = properties!(InfluxQl {
    "as" => |node, args| node.as_ = args.set()?,
    "usePointTimes" => |node, args| node.point_times = args.flag()?,
});

/// `stem` is the name of the node and of its result.
const fn kind(
    name: &'static str,
    stem: &'static str,
    provides: Option<EdgeKind>,
    create: fn(&Args<'_>) -> Result<Box<dyn Definition>, ArgumentError>,
) -> Kind {
    Kind {
        name,
        stem,
        go: "InfluxQLNode",
        wants: None,
        provides,
        joins: false,
        grouped: true,
        create,
        properties: PROPERTIES,
        counters: &[],
    }
}

const STREAM: Option<EdgeKind> = Some(EdgeKind::Stream);
const BATCH: Option<EdgeKind> = Some(EdgeKind::Batch);

static KINDS: [Kind; 21] = [
    kind("count", "count", STREAM, |args| of_field(args, "count", Method::Fold(Fold::Count))),
    kind("distinct", "distinct", BATCH, |args| of_field(args, "distinct", Method::Distinct)),
    kind("mean", "mean", STREAM, |args| of_field(args, "mean", Method::Fold(Fold::Mean))),
    kind("median", "median", STREAM, |args| of_field(args, "median", Method::Median)),
    kind("mode", "mode", STREAM, |args| of_field(args, "mode", Method::Mode)),
    kind("spread", "spread", STREAM, |args| of_field(args, "spread", Method::Fold(Fold::Spread))),
    kind("sum", "sum", STREAM, |args| of_field(args, "sum", Method::Fold(Fold::Sum))),
    kind("first", "first", STREAM, |args| of_field(args, "first", Method::First)),
    kind("last", "last", STREAM, |args| of_field(args, "last", Method::Last)),
    kind("min", "min", STREAM, |args| of_field(args, "min", Method::Min)),
    kind("max", "max", STREAM, |args| of_field(args, "max", Method::Max)),
    kind("percentile", "percentile", STREAM, |args| {
        args.exactly(2)?;
        Ok(definition("percentile", args.get(0)?, Method::Percentile(args.get(1)?)))
    }),
    kind("top", "top", BATCH, |args| best(args, "top", Method::Top)),
    kind("bottom", "bottom", BATCH, |args| best(args, "bottom", Method::Bottom)),
    kind("stddev", "stddev", STREAM, |args| of_field(args, "stddev", Method::Stddev)),
    kind("elapsed", "elapsed", None, |args| {
        args.exactly(2)?;
        let field = args.get(0)?;
        let unit = args.get::<Duration>(1)?.0;
        Ok(definition("elapsed", field, Method::Elapsed(unit)))
    }),
    kind("difference", "difference", None, |args| of_field(args, "difference", Method::Difference)),
    kind("movingAverage", "movingAverage", None, |args| {
        args.exactly(2)?;
        Ok(definition("movingAverage", args.get(0)?, Method::MovingAverage(args.get(1)?)))
    }),
    kind("cumulativeSum", "cumulativeSum", None, |args| {
        of_field(args, "cumulativeSum", Method::CumulativeSum)
    }),
    kind("holtWinters", "holtWinters", BATCH, |args| forecast(args, false)),
    // Kapacitor calls both variants, and the result of both, `holtWinters`.
    kind("holtWintersWithFit", "holtWinters", BATCH, |args| forecast(args, true)),
];

fn definition(name: &'static str, field: String, method: Method) -> Box<dyn Definition> {
    let point_times = matches!(method, Method::HoltWinters(_));
    Box::new(InfluxQl { function: Function { name, field, method }, as_: name.into(), point_times })
}

fn of_field(
    args: &Args<'_>,
    name: &'static str,
    method: Method,
) -> Result<Box<dyn Definition>, ArgumentError> {
    Ok(definition(name, args.one()?, method))
}

fn best(
    args: &Args<'_>,
    name: &'static str,
    method: fn(i64) -> Method,
) -> Result<Box<dyn Definition>, ArgumentError> {
    args.between(2, usize::MAX)?;
    let n = args.get(0)?;
    let field = args.get(1)?;
    // As in Kapacitor, further fields and tags are accepted but add nothing to the result.
    args.rest::<String>(2)?;
    Ok(definition(name, field, method(n)))
}

fn forecast(args: &Args<'_>, with_fit: bool) -> Result<Box<dyn Definition>, ArgumentError> {
    args.exactly(4)?;
    let field = args.get(0)?;
    let horizon = args.get(1)?;
    let season = args.get(2)?;
    let interval = args.get::<Duration>(3)?.0;
    let method = Method::HoltWinters(HoltWinters { horizon, season, interval, with_fit });
    Ok(definition("holtWinters", field, method))
}

impl InfluxQl {
    /// The name of the result, unless it is that of the field that the function reads.
    pub fn renames_to(&self) -> Option<&str> {
        (self.as_ != self.function.field).then_some(self.as_.as_str())
    }

    /// Returns the function if it can be updated point by point while a window fills.
    pub(super) fn fusable(&self) -> Option<FusableFunction<'_>> {
        let InfluxQl { function: Function { name, field, method }, as_, point_times } = self;
        match *method {
            Method::Fold(fold @ (Fold::Count | Fold::Sum | Fold::Mean)) => {
                Some(FusableFunction { fold, name, field, as_, point_times: *point_times })
            }
            _ => None,
        }
    }
}

impl Definition for InfluxQl {
    fn cadence(&self, parents: &[Cadence], edge: EdgeKind) -> Cadence {
        let input = Cadence::of(parents);
        match edge {
            _ if self.function.method.is_transformation() => input,
            EdgeKind::Stream => input.buffered(),
            EdgeKind::Batch if self.point_times => input.unbatched(),
            EdgeKind::Batch => input,
        }
    }

    fn demand(&self) -> Demand {
        if self.function.method.gives_points() {
            Demand::All
        } else {
            Demand::Field(self.function.field.clone())
        }
    }

    fn time_order(&self) -> TimeOrder {
        match self.function.method {
            Method::CumulativeSum => TimeOrder::Irrelevant,
            method if method.is_transformation() => TimeOrder::Required,
            _ => TimeOrder::Deferred,
        }
    }

    fn is_stateful(&self) -> bool {
        true
    }

    fn build(&self, _cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        self.function.check()?;
        let as_ = self.as_.as_str().into();
        Ok(if self.function.method.is_transformation() {
            Box::new(transform::Transform { function: self.function.clone(), as_ })
        } else {
            Box::new(aggregate::Aggregate {
                function: self.function.clone(),
                wanted: self.function.wanted(),
                as_,
                point_times: self.point_times,
            })
        })
    }
}
