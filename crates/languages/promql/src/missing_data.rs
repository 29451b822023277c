//! What missing data does to the result of an expression.

use crate::parse;
use promql_parser::parser::token::{
    T_ADD, T_COUNT, T_COUNT_VALUES, T_DIV, T_EQLC, T_GTE, T_GTR, T_LAND, T_LOR, T_LSS, T_LTE, T_LUNLESS,
    T_MAX, T_MIN, T_MUL, T_NEQ, T_SUB, T_SUM,
};
use promql_parser::parser::{AggregateExpr, BinaryExpr, Call, Expr};

/// Functions whose value is lower if samples of their range are missing.
const ACCUMULATING: [&str; 6] = ["changes", "count_over_time", "increase", "rate", "resets", "sum_over_time"];

/// Functions whose value falls and rises with that of their first argument.
const MONOTONIC: [&str; 14] = [
    "avg_over_time",
    "ceil",
    "clamp",
    "clamp_max",
    "clamp_min",
    "floor",
    "label_join",
    "label_replace",
    "last_over_time",
    "max_over_time",
    "min_over_time",
    "round",
    "scalar",
    "vector",
];

/// Whether missing data can add a series to the result, as with `absent`, `unless` or a sum that must be low. False if the
/// expression cannot be parsed.
pub fn missing_data_can_add_series(expr: &str) -> bool {
    matches!(parse(expr), Some(Ok(expr)) if effect(&expr).adds_series)
}

#[derive(Clone, Copy, Default)]
struct Effect {
    adds_series: bool,
    drift: Drift,
}

/// The direction in which missing data moves the values of the series that remain.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Drift {
    /// Also if the direction is not known, as for a ratio of two sums.
    #[default]
    None,
    Down,
    Up,
}

impl Drift {
    fn reversed(self) -> Drift {
        match self {
            Drift::None => Drift::None,
            Drift::Down => Drift::Up,
            Drift::Up => Drift::Down,
        }
    }

    /// The drift of a sum or product. Opposite drifts cancel each other.
    fn plus(self, other: Drift) -> Drift {
        match (self, other) {
            (Drift::None, drift) | (drift, Drift::None) => drift,
            _ if self == other => self,
            _ => Drift::None,
        }
    }
}

fn effect(expr: &Expr) -> Effect {
    match expr {
        Expr::Paren(inner) => effect(&inner.expr),
        Expr::Subquery(inner) => effect(&inner.expr),
        Expr::Unary(negated) => {
            let inner = effect(&negated.expr);
            Effect { drift: inner.drift.reversed(), ..inner }
        }
        Expr::Aggregate(aggregate) => of_aggregate(aggregate),
        Expr::Call(call) => of_call(call),
        Expr::Binary(binary) => of_binary(binary),
        _ => Effect::default(),
    }
}

fn of_aggregate(aggregate: &AggregateExpr) -> Effect {
    let inner = effect(&aggregate.expr);
    let drift = match aggregate.op.id() {
        T_COUNT | T_COUNT_VALUES if inner.adds_series => Drift::Up,
        T_COUNT | T_COUNT_VALUES | T_MAX | T_SUM => Drift::Down,
        T_MIN => Drift::Up.plus(inner.drift),
        _ => inner.drift,
    };
    Effect { drift, ..inner }
}

fn of_call(call: &Call) -> Effect {
    let name = call.func.name;
    let arguments: Vec<Effect> = call.args.args.iter().map(|argument| effect(argument)).collect();
    let adds_series = name.starts_with("absent") || arguments.iter().any(|argument| argument.adds_series);

    let drift = match arguments.first() {
        Some(_) if ACCUMULATING.contains(&name) => Drift::Down,
        Some(first) if MONOTONIC.contains(&name) => first.drift,
        _ => Drift::None,
    };
    Effect { adds_series, drift }
}

fn of_binary(binary: &BinaryExpr) -> Effect {
    let left = effect(&binary.lhs);
    let right = effect(&binary.rhs);
    let adds_series = left.adds_series || right.adds_series;
    let difference = left.drift.plus(right.drift.reversed());

    let filter = |becomes_true: bool| {
        if binary.return_bool() {
            return Effect { adds_series, drift: Drift::None };
        }
        Effect { adds_series: adds_series || becomes_true, drift: left.drift }
    };

    match binary.op.id() {
        T_LUNLESS => Effect { adds_series: true, drift: left.drift },
        T_LAND => Effect { adds_series, drift: left.drift },
        // A default such as `or vector(0)` takes the place of missing series.
        T_LOR if is_default(&binary.rhs) => Effect { adds_series, drift: Drift::Down },
        T_ADD | T_MUL | T_LOR => Effect { adds_series, drift: left.drift.plus(right.drift) },
        T_SUB | T_DIV => Effect { adds_series, drift: difference },
        T_LSS | T_LTE | T_EQLC => filter(difference == Drift::Down),
        T_GTR | T_GTE => filter(difference == Drift::Up),
        T_NEQ => filter(difference != Drift::None && crate::constant(&binary.rhs) != Some(0.0)),
        _ => Effect { adds_series, drift: Drift::None },
    }
}

fn is_default(expr: &Expr) -> bool {
    matches!(expr, Expr::Call(call) if call.func.name == "vector")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn absence_and_low_aggregates_depend_on_complete_data() {
        for expr in [
            "absent(up)",
            "up == 0 or absent_over_time(up[5m])",
            "backup_due unless backup_done",
            "sum(up) < 2",
            "2 > count by (job) (up == 1)",
            "max(up) == 0",
            "count(member) != 3",
            "increase(jobs_total[1h]) == 0",
            "(orders or vector(0)) < 1",
            "used / sum(capacity) > 0.9",
            "3 - count(up) > 0",
        ] {
            assert!(missing_data_can_add_series(expr), "{expr}");
        }
    }

    #[test]
    fn ordinary_thresholds_and_unknown_dialects_do_not() {
        for expr in [
            "up == 0",
            "free_bytes < 1e9",
            "sum(rate(errors[5m])) > 1",
            "sum(rate(errors[5m])) / sum(rate(requests[5m])) > 0.05",
            "1 - sum(rate(ok[5m])) / sum(rate(requests[5m])) > 0.05",
            "increase(errors[5m]) != 0",
            "min(up) == 0",
            "avg(free_ratio) < 0.1",
            "histogram_quantile(0.9, sum by (le) (rate(seconds_bucket[5m]))) > 1",
            "load > 5 and on (host) sum by (host) (users) > 0",
            "absent(up) default 1",
        ] {
            assert!(!missing_data_can_add_series(expr), "{expr}");
        }
    }
}
