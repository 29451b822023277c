//! The fields and tags of the points between the nodes, as far as the script decides them.

use crate::names::Names;
use crate::recorder::Step;
use crate::script::{Script, is_open};
use crate::types::{Type, Types, type_of};
use influxql::ast::Expr as Column;
use lambda::Ty;
use pipeline::group::GroupBy;
use std::sync::Arc;
use tick::Value;
use tick::ast::Expr;

/// Fields and tags that the points of an edge may have.
#[derive(Clone, Debug)]
pub struct Shape {
    pub fields: Names,
    pub tags: Names,
    pub types: Types,
}

impl Shape {
    fn any() -> Shape {
        Shape { fields: Names::any(), tags: Names::any(), types: Types::new() }
    }

    fn set(&mut self, field: &str, ty: Option<Type>) {
        self.fields.add(field);
        match ty {
            Some(ty) => self.types.insert(field.to_owned(), ty),
            None => self.types.remove(field),
        };
    }

    fn remove(&mut self, field: &str) {
        self.fields.remove(field);
        self.types.remove(field);
    }

    fn bytes(&self) -> usize {
        let types = self.types.keys().map(|name| 32 + name.len()).sum::<usize>();
        self.fields.bytes() + self.tags.bytes() + types
    }

    /// True if no point has a field or tag of that name.
    pub fn lacks(&self, name: &str) -> bool {
        !self.fields.may_have(name) && !self.tags.may_have(name)
    }
}

/// Beyond this size nothing is known of a shape, because joins and unions can double it again and again.
const BYTES_MAX: usize = 8_000;

/// The points that go into each step. Those with several parents have the points of all of them.
pub fn inputs(script: &Script<'_>) -> Vec<Shape> {
    let mut inputs: Vec<Shape> = Vec::new();
    let mut outputs: Vec<Shape> = Vec::new();
    for (at, step) in script.steps.iter().enumerate() {
        let parents: Vec<&Shape> = step.parents.iter().map(|&parent| &outputs[parent]).collect();
        let input = parents.first().map_or_else(Shape::any, |&first| first.clone());
        let by = script.groups[at].as_ref();
        let output = output(step, &input, &parents, by);
        let is_known = !is_open(step) && output.bytes() < BYTES_MAX;
        inputs.push(input);
        outputs.push(if is_known { output } else { Shape::any() });
    }
    inputs
}

/// The lambda expressions of a step, each with the points that it sees.
pub fn lambdas(step: &Step, input: &Shape, by: Option<&GroupBy>) -> Vec<(Arc<Expr>, Shape)> {
    let mut seen = if step.kind == "deadman" { emitted(by) } else { input.clone() };
    let names: Vec<&str> = step.property("as").into_iter().flat_map(|call| call.strings()).collect();
    let mut lambdas = Vec::new();
    for (at, arg) in step.calls().flat_map(|call| &call.args).enumerate() {
        if let Value::Lambda(expr) = &arg.value {
            lambdas.push((expr.clone(), seen.clone()));
            // A lambda sees the results of those before it.
            if step.kind == "eval"
                && let Some(name) = names.get(at)
            {
                let ty = type_of(expr, &seen.types, &mut Vec::new());
                seen.set(name, ty);
            }
        }
    }
    lambdas
}

/// The points of `stats`.
fn emitted(by: Option<&GroupBy>) -> Shape {
    let mut shape = Shape { fields: Names::default(), tags: group_tags(by), types: Types::new() };
    shape.set("emitted", None);
    shape
}

/// The tags of a group.
fn group_tags(by: Option<&GroupBy>) -> Names {
    match by {
        Some(by) if !by.all => Names::only(by.tags.iter().map(|tag| tag.to_string())),
        _ => Names::any(),
    }
}

fn output(step: &Step, input: &Shape, parents: &[&Shape], by: Option<&GroupBy>) -> Shape {
    let mut shape = input.clone();
    let name = |otherwise: &str| step.text("as").unwrap_or(otherwise).to_owned();
    let first = || step.call.strings().next().unwrap_or_default().to_owned();

    let float = Some(Type::new(Ty::Float));
    match step.kind {
        "from" | "where" | "sample" | "shift" | "log" | "httpOut" | "barrier" | "changeDetect"
        | "trickle" | "window" | "groupBy" | "influxDBOut" | "kapacitorLoopback" => {}
        "eval" => return evaluated(step, input, by),
        "default" | "sideload" => {
            for call in &step.properties {
                let Some(name) = call.strings().next() else { continue };
                if call.is("field") {
                    shape.set(name, None);
                } else if call.is("tag") {
                    shape.tags.add(name);
                }
            }
        }
        "delete" => {
            for call in &step.properties {
                let Some(name) = call.strings().next() else { continue };
                if call.is("field") {
                    shape.remove(name);
                } else {
                    shape.tags.remove(name);
                }
            }
        }
        "derivative" => shape.set(&name(&first()), float),
        "increase" => {
            for field in step.call.strings() {
                shape.set(field, None);
            }
        }
        "markDuplicates" => shape.set("duplicate", None),
        "copyTags" => {
            for source in &parents[1..] {
                shape.tags.join(source.tags.clone());
            }
        }
        "sumSeries" => {
            shape = Shape { fields: Names::default(), tags: group_tags(by), types: Types::new() };
            shape.set("sum", float);
            shape.set("count", Some(Type::new(Ty::Int)));
        }
        "histogramQuantile" => {
            shape = Shape { fields: Names::default(), tags: group_tags(by), types: Types::new() };
            shape.set("quantile", float);
            shape.set("count", float);
        }
        "stateCount" => shape.set(&name("state_count"), Some(Type::new(Ty::Int))),
        "stateDuration" => shape.set(&name("state_duration"), float),
        "alert" | "httpPost" => {
            for property in ["levelField", "idField", "messageField", "durationField", "codeField"] {
                if let Some(field) = step.text(property) {
                    shape.set(field, None);
                }
            }

            for property in ["levelTag", "idTag"] {
                if let Some(tag) = step.text(property) {
                    shape.tags.add(tag);
                }
            }
        }
        "stats" | "deadman" => return emitted(by),
        "join" => return joined(step, parents, by),
        "union" => {
            for &other in &parents[1..] {
                shape.fields.join(other.fields.clone());
                shape.tags.join(other.tags.clone());
            }
            shape.types.clear();
        }
        "query" => return queried(step, by),
        // Whole points, in which the field has a new name.
        "first" | "last" | "min" | "max" | "percentile" => {
            let ty = input.types.get(&first()).copied();
            shape.remove(&first());
            shape.set(&name(step.kind), ty);
        }
        "count" | "sum" | "mean" | "median" | "mode" | "spread" | "stddev" | "distinct" | "difference"
        | "cumulativeSum" | "movingAverage" | "elapsed" | "holtWinters" | "holtWintersWithFit" => {
            let stem = if step.kind == "holtWintersWithFit" { "holtWinters" } else { step.kind };
            let ty = aggregate(step.kind, input.types.get(&first()).copied());
            shape = Shape { fields: Names::default(), tags: group_tags(by), types: Types::new() };
            shape.set(&name(stem), ty);
        }
        "linearRegression" => {
            shape = Shape { fields: Names::default(), tags: group_tags(by), types: Types::new() };
            let optional = [
                ("forecast", "forecast"),
                ("risesTo", "time_to_threshold"),
                ("fallsTo", "time_to_threshold"),
            ];
            let requested = optional.into_iter().filter(|(property, _)| step.property(property).is_some());

            for field in requested.map(|(_, field)| field).chain(["value", "slope"]) {
                shape.set(field, Some(Type::new(Ty::Float)));
            }
        }
        "top" | "bottom" => {
            shape.fields = Names::default();
            shape.types.clear();
            shape.set(&name(step.kind), None);
        }
        _ => return Shape::any(),
    }
    shape
}

/// The type of a function's result, given that of its field.
fn aggregate(function: &str, field: Option<Type>) -> Option<Type> {
    match function {
        "count" | "elapsed" => Some(Type::new(Ty::Int)),
        "mean" | "stddev" | "movingAverage" | "holtWinters" | "holtWintersWithFit" => {
            Some(Type::new(Ty::Float))
        }
        "sum" | "cumulativeSum" | "difference" | "mode" | "spread" | "distinct" => field,
        _ => None,
    }
}

fn evaluated(step: &Step, input: &Shape, by: Option<&GroupBy>) -> Shape {
    let strings =
        |property: &str| -> Option<Vec<&str>> { Some(step.property(property)?.strings().collect()) };
    let names = strings("as").unwrap_or_default();
    let mut seen = input.clone();
    for ((expr, shape), name) in lambdas(step, input, by).iter().zip(&names) {
        seen.set(name, type_of(expr, &shape.types, &mut Vec::new()));
    }

    let tags = strings("tags").unwrap_or_default();
    let kept = match strings("keep") {
        // All fields.
        Some(kept) if kept.is_empty() => None,
        Some(kept) => Some(kept),
        None => Some(names.iter().copied().filter(|name| !tags.contains(name)).collect()),
    };

    if let Some(kept) = kept {
        seen.types.retain(|name, _| kept.contains(&name.as_str()));
        seen.fields = Names::only(kept);
    }

    for tag in tags.iter() {
        seen.tags.add(tag);
    }
    seen
}

fn joined(step: &Step, parents: &[&Shape], by: Option<&GroupBy>) -> Shape {
    let delimiter = step.property("delimiter").and_then(|call| call.strings().next()).unwrap_or(".");
    let prefixes = step.property("as").into_iter().flat_map(|call| call.strings());
    let mut shape = Shape { fields: Names::default(), tags: group_tags(by), types: Types::new() };
    for (parent, prefix) in parents.iter().zip(prefixes) {
        let prefix = format!("{prefix}{delimiter}");
        shape.fields.join(parent.fields.prefixed(&prefix));
        shape.types.extend(parent.types.iter().map(|(name, ty)| (format!("{prefix}{name}"), *ty)));
    }

    // Other points may be filled with nulls or other numbers.
    if step.property("fill").is_some() {
        shape.types.clear();
    }
    shape
}

/// The columns of a query's result.
fn queried(step: &Step, by: Option<&GroupBy>) -> Shape {
    const FUNCTIONS: [&str; 11] =
        ["count", "sum", "mean", "median", "mode", "spread", "stddev", "first", "last", "min", "max"];

    let mut shape = Shape { fields: Names::default(), tags: group_tags(by), types: Types::new() };
    let select = step.call.strings().next().and_then(|text| influxql::parse(text).ok());
    let Some(select) = select else { return Shape::any() };
    for field in &select.fields {
        let function = match &field.expr {
            Column::Call { name, args } if matches!(args.first(), Some(Column::Column { .. })) => {
                FUNCTIONS.into_iter().find(|function| function.eq_ignore_ascii_case(name))
            }
            _ => None,
        };

        let name = match (&field.alias, &field.expr, function) {
            (Some(alias), ..) => alias.as_str(),
            (None, Column::Column { name, .. }, _) => name,
            (None, _, Some(function)) => function,
            _ => return Shape::any(),
        };

        // InfluxDB writes the float 5.0 as 5, so that no type is certain.
        shape.set(name, None);
    }
    shape
}
