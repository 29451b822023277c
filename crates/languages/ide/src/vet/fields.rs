//! Fields and tags that are not there, or of another type.

use super::{Findings, Flow};
use crate::flow::{self, Shape};
use crate::types::{Flaw, type_of};
use std::collections::BTreeSet;
use tick::ast::{BinaryOp, Expr, ExprKind, Span, UnaryOp};

/// Nodes whose first string argument is the name of a field.
const OF_FIELD: [&str; 24] = [
    "count",
    "distinct",
    "mean",
    "median",
    "mode",
    "spread",
    "sum",
    "first",
    "last",
    "min",
    "max",
    "percentile",
    "top",
    "bottom",
    "stddev",
    "elapsed",
    "difference",
    "movingAverage",
    "holtWinters",
    "cumulativeSum",
    "derivative",
    "histogramQuantile",
    "linearRegression",
    "changeDetect",
];

pub fn missing(flow: &Flow<'_>, found: &mut Findings) {
    for (at, step) in flow.steps() {
        for (expr, shape) in flow::lambdas(step, &flow.inputs[at], flow.input_groups(at)) {
            let mut read = References::default();
            read.collect(&expr, false);
            for (name, span, is_number) in &read.names {
                let is_missing = shape.lacks(name) || (*is_number && !shape.fields.may_have(name));
                if is_missing && !read.tested.contains(name) && !name.is_empty() && name != "time" {
                    let message =
                        format!("No point has {name:?} here, so this gives an error for each of them.");
                    found.add(*span, message, help(flow, at, name, |shape| !shape.fields.may_have(name)));
                }
            }
        }

        let field = OF_FIELD.contains(&step.kind).then(|| step.call.strings().next()).flatten();
        if let Some(name) = field.filter(|name| !name.is_empty() && !flow.inputs[at].fields.may_have(name)) {
            let span = step.call.args.iter().find(|arg| arg.value == tick::Value::String(name.to_owned()));
            let message = format!("No point has a field {name:?} here, so {} has no result.", step.kind);
            let help = help(flow, at, name, |shape| !shape.fields.may_have(name));
            found.add(span.map_or(step.call.name.span, |arg| arg.span), message, help);
        }
    }
}

/// Explains which node dropped a name, and how to keep it.
fn help(flow: &Flow<'_>, at: usize, name: &str, is_missing: impl Fn(&Shape) -> bool) -> String {
    if name.parse::<f64>().is_ok_and(f64::is_finite) {
        return format!("Double quotes make it a field name. Write the number without them: {name}.");
    }

    let known: Vec<&str> = flow.inputs[at].fields.known().collect();
    if let Some(near) = tick::did_you_mean(name, known.iter().copied()) {
        return format!("Did you mean {near:?}?");
    }

    let dropped = flow.dropped_by(at, is_missing);
    match dropped.map(|step| (step.kind, step.property("as").and_then(|call| call.strings().next()))) {
        Some(("eval", _)) => {
            format!(
                "The eval above drops all fields but its results. Add .keep() to it, or .keep('{name}', …)."
            )
        }
        Some(("join", Some(first))) => {
            format!("The join above adds prefixes to the field names, such as \"{first}.{name}\".")
        }
        Some(("delete", _)) => "The delete above removes it.".to_owned(),
        Some(("query", _)) => format!("The query returns {}. Name its columns with AS.", known.join(", ")),
        Some((kind, None)) => {
            format!("The {kind} above emits only {}. Name its result with .as().", known.join(", "))
        }
        Some((kind, Some(_))) => format!("The {kind} above emits only {}.", known.join(", ")),
        None => "No node above produces it.".to_owned(),
    }
}

/// The names that an expression reads.
#[derive(Default)]
struct References {
    /// With their spans, and whether only a number makes sense there.
    names: Vec<(String, Span, bool)>,
    /// Names that `isPresent` tests.
    tested: BTreeSet<String>,
}

impl References {
    fn collect(&mut self, expr: &Expr, is_number: bool) {
        match &expr.kind {
            ExprKind::Reference(name) => self.names.push((name.clone(), expr.span, is_number)),
            ExprKind::Unary { op, operand } => self.collect(operand, *op == UnaryOp::Neg),
            ExprKind::Binary { op, left, right, .. } => {
                use BinaryOp::{Div, Ge, Gt, Le, Lt, Mod, Mul, Sub};
                let is_math = matches!(op, Sub | Mul | Div | Mod);
                let compares = matches!(op, Lt | Le | Gt | Ge);
                let is_literal = |side: &Expr| matches!(side.kind, ExprKind::Int { .. } | ExprKind::Float(_));
                self.collect(left, is_math || (compares && is_literal(right)));
                self.collect(right, is_math || (compares && is_literal(left)));
            }
            ExprKind::Call(call) => {
                for arg in &call.args {
                    if call.name.name == "isPresent"
                        && let ExprKind::Reference(name) = &arg.kind
                    {
                        self.tested.insert(name.clone());
                    }
                    self.collect(arg, false);
                }
            }
            ExprKind::Lambda(body) => self.collect(body, is_number),
            _ => {}
        }
    }
}

/// The flaws of all lambda expressions.
fn flaws(flow: &Flow<'_>) -> Vec<(Span, Flaw)> {
    let mut flaws = Vec::new();
    for (at, step) in flow.steps() {
        for (expr, shape) in flow::lambdas(step, &flow.inputs[at], flow.input_groups(at)) {
            type_of(&expr, &shape.types, &mut flaws);
        }
    }
    flaws
}

pub fn types(flow: &Flow<'_>, found: &mut Findings) {
    for (span, flaw) in flaws(flow) {
        if let Flaw::NoValue { what } = flaw {
            found.add(
                span,
                format!("There is no `{what}`, so this gives an error for each point."),
                "Convert one side: float(…), int(…), string(…). A float literal has a decimal point: 100.0.",
            );
        }
    }
}

pub fn fractions(flow: &Flow<'_>, found: &mut Findings) {
    for (span, flaw) in flaws(flow) {
        if matches!(flaw, Flaw::Truncation) {
            found.add(
                span,
                "Both sides of the division are integers, so the result has no fraction: 3 / 4 is 0.",
                "Divide floats: float(\"errors\") / float(\"requests\").",
            );
        }
    }
}

pub fn templates(flow: &Flow<'_>, found: &mut Findings) {
    for (at, step) in flow.steps().filter(|(_, step)| step.kind == "alert") {
        let input = &flow.inputs[at];
        for call in step
            .properties
            .iter()
            .filter(|call| ["id", "message", "details"].iter().any(|name| call.is(name)))
        {
            let Some(text) = call.strings().next() else { continue };
            for (part, names, kind) in [(".Tags", &input.tags, "tag"), (".Fields", &input.fields, "field")] {
                if let Some(name) = shown(text, part).find(|name| !names.may_have(name)) {
                    let message = format!(
                        "No point has a {kind} {name:?} here: the text will have a gap in its place."
                    );
                    let help = match kind {
                        "field" => help(flow, at, name, |shape| !shape.fields.may_have(name)),
                        _ => "Functions over a window keep only the tags of the groups: add it to groupBy."
                            .to_owned(),
                    };
                    found.at(call, message, help);
                }
            }
        }
    }
}

/// The names in `index .Tags "name"` of a template.
fn shown<'a>(template: &'a str, part: &'a str) -> impl Iterator<Item = &'a str> {
    let after = template.split("index ").skip(1).filter_map(move |rest| rest.trim_start().strip_prefix(part));
    after.filter_map(|rest| rest.trim_start().strip_prefix('"')?.split_once('"')).map(|(name, _)| name)
}
