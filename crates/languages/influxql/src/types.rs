//! Infers which columns of a result are integers. InfluxDB's JSON writes the float 2.0 as `2`, so the values are ambiguous.

use crate::ast::{Expr, Select, Source};
use std::collections::{BTreeMap, BTreeSet};

/// Functions that return an integer for any argument.
const COUNTING: [&str; 2] = ["count", "elapsed"];

/// Functions that return the type of their first argument.
const TYPE_PRESERVING: [&str; 19] = [
    "abs",
    "bottom",
    "ceil",
    "cumulative_sum",
    "difference",
    "distinct",
    "first",
    "floor",
    "last",
    "max",
    "min",
    "mode",
    "non_negative_difference",
    "percentile",
    "round",
    "sample",
    "spread",
    "sum",
    "top",
];

impl Select {
    /// Whether a column of the result is an integer, given the integer fields of the measurement that it comes from.
    pub fn is_integer(&self, column: &str, integer_fields: &BTreeSet<String>) -> bool {
        let is_source_integer = |name: &str| {
            self.sources.iter().any(|source| match source {
                Source::Measurement(_) => integer_fields.contains(name),
                Source::Subquery(select) => select.is_integer(name, integer_fields),
            })
        };

        let mut repeats: BTreeMap<String, usize> = BTreeMap::new();
        let (wildcards, named): (Vec<_>, Vec<_>) =
            self.fields.iter().partition(|field| has_wildcard(&field.expr));
        for field in named {
            let name = field.alias.clone().unwrap_or_else(|| column_name(&field.expr));
            let before = repeats.entry(name.clone()).or_default();
            let name = if *before == 0 { name } else { format!("{name}_{before}") };
            *before += 1;
            if name == column {
                return is_integer(&field.expr, "", &is_source_integer);
            }
        }

        // `max(*)` makes `max_FIELD` of each field. The longest prefix is the one that made the column.
        let expanded = wildcards.into_iter().filter_map(|field| {
            let prefix = match &field.expr {
                Expr::Call { name, .. } => format!("{}_", field.alias.as_deref().unwrap_or(name)),
                _ => String::new(),
            };
            Some((&field.expr, column.strip_prefix(&prefix)?))
        });
        let expanded = expanded.min_by_key(|(_, field)| field.len());
        expanded.is_some_and(|(expr, field)| is_integer(expr, field, &is_source_integer))
    }
}

fn has_wildcard(expr: &Expr) -> bool {
    match expr {
        Expr::Wildcard { .. } | Expr::Regex(_) => true,
        Expr::Call { args, .. } => args.first().is_some_and(has_wildcard),
        _ => false,
    }
}

/// The name that InfluxDB gives a column without an alias.
fn column_name(expr: &Expr) -> String {
    match expr {
        Expr::Column { name, .. } | Expr::Call { name, .. } => name.clone(),
        Expr::Negative(operand) => column_name(operand),
        Expr::Operation { first, rest, .. } => {
            let operands = std::iter::once(&**first).chain(rest.iter().map(|(_, operand)| operand));
            operands.map(column_name).filter(|name| !name.is_empty()).collect::<Vec<_>>().join("_")
        }
        _ => String::new(),
    }
}

/// `expanded` is the field that a wildcard stands for.
fn is_integer(expr: &Expr, expanded: &str, is_field_integer: &dyn Fn(&str) -> bool) -> bool {
    let is_integer_operand = |operand: &Expr| is_integer(operand, expanded, is_field_integer);
    match expr {
        Expr::Integer(_) | Expr::Column { cast: Some("integer" | "unsigned"), .. } => true,
        Expr::Column { name, cast: None | Some("field") } => is_field_integer(name),
        Expr::Wildcard { .. } | Expr::Regex(_) => is_field_integer(expanded),
        Expr::Call { name, args } => {
            let is_among = |names: &[&str]| names.iter().any(|known| name.eq_ignore_ascii_case(known));
            is_among(&COUNTING)
                || (is_among(&TYPE_PRESERVING) && args.first().is_some_and(is_integer_operand))
        }
        Expr::Negative(operand) => is_integer_operand(operand),
        Expr::Operation { first, rest, .. } => {
            is_integer_operand(first)
                && rest.iter().all(|(operator, operand)| *operator != "/" && is_integer_operand(operand))
        }
        _ => false,
    }
}
