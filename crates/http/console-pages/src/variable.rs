//! The variables of a script as form fields, in the units in which people write them.

use crate::limit::{self, quote};
use crate::text::{short, shown, variable_label};
use crate::trial::FORM;
use crate::url::Query;
use maud::{Html, html};
use std::collections::BTreeMap;
use std::ops::Range;
use tick::ast::{Expr, ExprKind, Span, UnaryOp};
use tick::{Value, ValueType};

const VARIABLES_MAX: usize = 100;

pub struct Variable {
    pub name: String,
    kind: ValueType,
    /// Its value, as it is typed.
    text: String,
    description: String,
    is_editable: bool,
    /// The bytes of its default in the script.
    pub default: Option<Range<usize>>,
}

/// An expression as it is typed into a form.
pub(crate) fn as_typed(expr: &Expr) -> String {
    match &expr.kind {
        ExprKind::String { value, .. } | ExprKind::Regex(value) => value.clone(),
        ExprKind::Lambda(body) => tick::format_expr(body),
        ExprKind::List(items) => items.iter().map(as_typed).collect::<Vec<_>>().join(", "),
        _ => tick::format_expr(expr),
    }
}

/// Reads what was typed. The error is for the reader.
pub(crate) fn parse(kind: ValueType, typed: &str) -> Result<Value, String> {
    let text = typed.trim();
    let item = |item: &str| if item == "*" { Value::Star } else { Value::String(item.to_owned()) };
    match kind {
        ValueType::String => Ok(Value::String(typed.to_owned())),
        ValueType::Regex => Ok(Value::Regex(typed.to_owned())),
        ValueType::List => Ok(Value::List(
            text.split(',').map(str::trim).filter(|part| !part.is_empty()).map(item).collect(),
        )),
        _ if text.is_empty() => Err("Enter a value.".to_owned()),
        ValueType::Bool => {
            text.to_lowercase().parse().map(Value::Bool).map_err(|_| "Enter true or false.".to_owned())
        }
        ValueType::Int => text.parse().map(Value::Int).map_err(|_| format!("{text} is not a whole number.")),
        ValueType::Float => limit::number(text).map(Value::Float),
        ValueType::Duration => match tick::duration::parse_influx(text) {
            Ok(nanos) if nanos >= 0 => Ok(Value::Duration(nanos)),
            _ => Err(format!("{text} is not a duration: enter a value such as 30s, 5m or 1h.")),
        },
        ValueType::Lambda => {
            let source = text.trim_prefix("lambda:");
            let invalid = |error: tick::Diagnostic| format!("Invalid expression: {}", error.one_line(source));
            tick::parse_lambda(source).map(Value::Lambda).map_err(invalid)
        }
        ValueType::Star | ValueType::Invalid => Err("This variable cannot be changed here.".to_owned()),
    }
}

/// A value as a script has it.
pub fn literal(value: &Value) -> String {
    match value {
        Value::String(text) => quote(text),
        Value::Float(number) => limit::in_script(&model::Value::Float(*number)),
        _ => value.to_literal(Span::default()).map_or_default(|expr| tick::format_expr(&expr)),
    }
}

/// Whether [`parse`] reads what [`as_typed`] writes.
fn is_editable(expr: &Expr) -> bool {
    let is_plain = |item: &Expr| match &item.kind {
        ExprKind::String { value, .. } => {
            !value.contains([',', '*']) && value.trim() == value && !value.is_empty()
        }
        kind => matches!(kind, ExprKind::Star),
    };

    match &expr.kind {
        ExprKind::List(items) => items.iter().all(is_plain),
        kind => !matches!(kind, ExprKind::Star),
    }
}

/// The type of a negative number.
fn negative(expr: &Expr) -> Option<ValueType> {
    let ExprKind::Unary { op: UnaryOp::Neg, operand } = &expr.kind else { return None };
    match operand.kind {
        ExprKind::Int { .. } => Some(ValueType::Int),
        ExprKind::Float(_) => Some(ValueType::Float),
        _ => None,
    }
}

/// The variables of a script that have a plain value. `given` replace their defaults.
pub fn all(script: &str, given: &BTreeMap<String, Value>) -> Vec<Variable> {
    let Ok(program) = tick::parse(script) else { return Vec::new() };
    let variables = tick::declared_vars(&program).into_iter().filter_map(|declared| {
        let given = given.get(&declared.name.name);
        let kind =
            declared.value_type.or(given.map(Value::value_type)).or(declared.default.and_then(negative))?;
        let given = given.and_then(|value| value.to_literal(Span::default()));
        let value = given.as_ref().or(declared.default)?;

        Some(Variable {
            name: declared.name.name.clone(),
            kind,
            text: if is_editable(value) { as_typed(value) } else { tick::format_expr(value) },
            is_editable: is_editable(value),
            description: declared.description,
            default: declared.default.map(|expr| expr.span.start as usize..expr.span.end as usize),
        })
    });
    variables.take(VARIABLES_MAX).collect()
}

impl Variable {
    fn parameter(&self) -> String {
        format!("var.{}", self.name)
    }

    /// What a form has for it, if that differs from its value.
    fn typed(&self, form: &Query) -> Option<String> {
        let lines = |text: &str| text.replace("\r\n", "\n");
        form.all(&self.parameter())
            .next()
            .map(lines)
            .filter(|typed| self.is_editable && *typed != lines(&self.text))
    }

    /// Its new value in a form. The error is for the reader.
    pub fn changed(&self, form: &Query) -> Result<Option<Value>, String> {
        let value = self.typed(form).map(|typed| parse(self.kind, &typed));
        value.transpose().map_err(|why| format!("{}: {why}", self.name))
    }

    fn is_setting(&self) -> bool {
        matches!(self.kind, ValueType::Float | ValueType::Int | ValueType::Duration | ValueType::Bool)
    }

    fn input(&self, form: &Query, is_read_only: bool) -> Html {
        let name = self.parameter();
        let text = self.typed(form).unwrap_or_else(|| self.text.clone());
        let about = format!("about-{}", self.name);
        let is_read_only = is_read_only || !self.is_editable;

        html! {
            div.variable {
                label for=(name) title=(shown(&self.name)) { (shown(&variable_label(&self.name))) }
                @if text.contains('\n') {
                    textarea id=(name) name=(name) form=(FORM) rows="4" spellcheck="false" aria-describedby=(about)
                        readonly[is_read_only] { "\n" (text) }
                } @else {
                    input id=(name) name=(name) form=(FORM) value=(text) spellcheck="false" autocapitalize="off"
                        aria-describedby=(about) readonly[is_read_only];
                }
                p.meta id=(about) { (short(&self.description, 300)) }
            }
        }
    }
}

/// The fields, which belong to the form [`FORM`]. `form` has what was sent last.
pub(crate) fn fields(variables: &[Variable], form: &Query, is_read_only: bool) -> Html {
    let (settings, others): (Vec<_>, Vec<_>) = variables.iter().partition(|variable| variable.is_setting());
    html! {
        div.settings { @for variable in &settings { (variable.input(form, is_read_only)) } }
        @if !others.is_empty() {
            details.texts open[settings.is_empty() || others.iter().any(|variable| variable.typed(form).is_some())] {
                summary { "Messages, filters and grouping" }
                @for variable in &others { (variable.input(form, is_read_only)) }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_value_is_written_back_as_it_was_read() {
        let script = "var a = 90.0\nvar b = 15m\nvar c = ' it\\'s'\nvar d = lambda: \"x\" > 1 AND (\"y\" < 2)\n\
            var e = ['host', *]\nvar f = /^a\\/b$/\nvar g = TRUE\nvar h = 3\nvar i = '''a\\b'''\nvar j = ['a,b']\nvar k = -18.5\nstream|from()";
        let variables = all(script, &BTreeMap::new());
        assert_eq!(
            Vec::from_iter(variables.iter().map(|variable| &*variable.text))[..3],
            ["90.0", "15m", " it's"]
        );
        assert_eq!(variables.iter().filter(|variable| !variable.is_editable).count(), 1);
        assert_eq!(variables.len(), 11);

        for variable in variables.into_iter().filter(|variable| variable.is_editable) {
            let value = parse(variable.kind, &variable.text).expect("a value");
            assert_eq!(literal(&value), script[variable.default.expect("a default")]);
        }
    }
}
