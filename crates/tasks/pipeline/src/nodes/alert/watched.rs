//! The value that an alert's conditions compare with thresholds. It is found in the expressions, and traced for charts.

use super::levels::SLOTS;
use super::scope::RowScope;
use crate::canonical::canonical;
use crate::rowwise::compile_lambda;
use crate::state::States;
use crate::trace::Reading;
use lambda::{Errors, Input, Lambda, Lookup, NoStates};
use model::{Column, Data, Level, Rows, Time, Value};
use std::sync::Arc;
use tick::ast::{BinaryOp, Expr, ExprKind};

/// The value that an alert compares, and its thresholds.
#[derive(Clone, Debug)]
pub struct Thresholds {
    pub value: Arc<Expr>,
    /// The name of the field, or else the expression.
    pub title: String,
    /// Thresholds that are the same for all points.
    pub constants: Vec<(Level, f64)>,
    /// Thresholds that come with each point, as from a table.
    pub fields: Vec<(Level, String)>,
}

pub(super) struct WatchedValue {
    expr: Arc<Expr>,
    value: Operand,
    /// From INFO to CRITICAL. A threshold can be a field, as with `sideload`.
    limits: [Option<Operand>; 3],
    fields: Vec<(Level, String)>,
    /// Low values fire.
    pub is_falling: bool,
}

/// The numbers of many rows, for [`number_at`].
#[derive(Default)]
pub(super) struct Columns<'r> {
    /// `None` if no row has one.
    pub values: Option<Arc<Column>>,
    /// The thresholds that are fields, from INFO to CRITICAL.
    pub limits: [Option<&'r Column>; 3],
}

#[derive(Clone, Copy)]
struct Comparison<'e> {
    value: &'e Expr,
    threshold: &'e Expr,
    is_falling: bool,
}

/// The comparisons of order in a condition. Tests for equality follow them.
fn comparisons(expr: &Expr) -> Vec<Comparison<'_>> {
    use BinaryOp::{And, Eq, Ge, Gt, Le, Lt, Ne, Or};

    let mut ordered = Vec::new();
    let mut equal = Vec::new();
    let mut open = vec![expr];
    while let Some(expr) = open.pop() {
        match &expr.kind {
            ExprKind::Lambda(inner) => open.push(inner),
            ExprKind::Binary { op: And | Or, left, right, .. } => open.extend([&**right, &**left]),
            ExprKind::Binary { op: op @ (Lt | Le | Gt | Ge | Eq | Ne), left, right, .. } => {
                let comparison = match first_reference(left) {
                    Some(_) => {
                        Comparison { value: left, threshold: right, is_falling: matches!(op, Lt | Le) }
                    }
                    None => Comparison { value: right, threshold: left, is_falling: matches!(op, Gt | Ge) },
                };
                let is_number =
                    matches!(comparison.threshold.kind, ExprKind::Int { .. } | ExprKind::Float(_));

                match op {
                    Eq | Ne => equal.extend(is_number.then_some(comparison)),
                    _ => ordered.push(comparison),
                }
            }
            _ => {}
        }
    }

    ordered
        .into_iter()
        .chain(equal)
        .filter(|comparison| first_reference(comparison.value).is_some())
        .collect()
}

fn first_reference(expr: &Expr) -> Option<&Expr> {
    match &expr.kind {
        ExprKind::Reference(name) => (name != "time").then_some(expr),
        ExprKind::Unary { operand, .. } => first_reference(operand),
        ExprKind::Binary { left, right, .. } => first_reference(left).or_else(|| first_reference(right)),
        ExprKind::Call(call) => call.args.iter().find_map(first_reference),
        ExprKind::Lambda(inner) => first_reference(inner),
        _ => None,
    }
}

/// One side of a comparison. Most need no evaluation.
enum Operand {
    Number(f64),
    Field(String),
    Computed(Arc<Lambda>),
}

fn stateless(expr: &Expr) -> Option<Operand> {
    let lambda = compile_lambda(expr, "").ok().filter(|lambda| !lambda.is_stateful())?;
    match &expr.kind {
        ExprKind::Reference(name) => Some(Operand::Field(name.clone())),
        ExprKind::Int { .. } | ExprKind::Float(_) => {
            Operand::Computed(lambda).constant().map(Operand::Number)
        }
        _ => Some(Operand::Computed(lambda)),
    }
}

impl Operand {
    fn constant(&self) -> Option<f64> {
        match self {
            Operand::Number(number) => Some(*number),
            Operand::Computed(lambda) if lambda.references().is_empty() => {
                number(lambda, &EmptyScope, &lambda::Env::utc(0))
            }
            _ => None,
        }
    }

    #[inline]
    fn read(&self, scope: &RowScope<'_>, env: &lambda::Env) -> Option<f64> {
        match self {
            Operand::Number(number) => Some(*number),
            Operand::Field(name) => number_at(scope.rows.column(name)?, scope.row),
            Operand::Computed(lambda) => number(lambda, scope, env),
        }
    }
}

impl WatchedValue {
    /// `conditions` enter INFO, WARNING and CRITICAL. Of several comparisons, the first one counts whose threshold differs
    /// between levels, or else the first of the highest level.
    pub fn of(conditions: &[Option<Arc<Expr>>; 3]) -> Option<WatchedValue> {
        let by_level =
            conditions.each_ref().map(|condition| condition.as_deref().map_or_default(comparisons));
        let thresholds_of = |value: &Expr| {
            let text = canonical(value);
            by_level
                .each_ref()
                .map(|all| Some(all.iter().find(|comparison| canonical(comparison.value) == text)?.threshold))
        };

        let differs = |comparison: &&Comparison<'_>| {
            let limits: Vec<String> =
                thresholds_of(comparison.value).into_iter().flatten().map(canonical).collect();
            limits.array_windows().any(|[before, after]| before != after)
        };
        let all = || by_level.iter().rev().flatten();
        let Comparison { value: expr, is_falling, .. } = *all().find(differs).or_else(|| all().next())?;

        if let Some(value) = stateless(expr) {
            let limits = thresholds_of(expr).map(|threshold| stateless(threshold?));
            let fields = Level::ALL[1..].iter().zip(thresholds_of(expr)).filter_map(|(level, threshold)| {
                match &threshold?.kind {
                    ExprKind::Reference(field) => Some((*level, field.clone())),
                    _ => None,
                }
            });

            return Some(WatchedValue {
                expr: Arc::new(expr.clone()),
                value,
                limits,
                fields: fields.collect(),
                is_falling,
            });
        }

        // A function such as `sigma` cannot be evaluated a second time, so its input is shown.
        let expr = first_reference(expr)?;
        Some(WatchedValue {
            expr: Arc::new(expr.clone()),
            value: stateless(expr)?,
            limits: Default::default(),
            fields: Vec::new(),
            is_falling: false,
        })
    }

    pub fn title(&self) -> String {
        match &self.expr.kind {
            ExprKind::Reference(name) => name.clone(),
            _ => tick::format_expr(&self.expr),
        }
    }

    pub fn thresholds(&self) -> Thresholds {
        let levels = Level::ALL[1..].iter().zip(&self.limits);
        let constants =
            levels.filter_map(|(level, threshold)| Some((*level, threshold.as_ref()?.constant()?))).collect();
        Thresholds { value: self.expr.clone(), title: self.title(), constants, fields: self.fields.clone() }
    }

    /// `None` if the point has no number for the value.
    pub fn read(&self, scope: &RowScope<'_>, env: &lambda::Env, time: Time, level: Level) -> Option<Reading> {
        Some(Reading { time, value: self.value.read(scope, env)?, limits: self.limits(scope, env), level })
    }

    pub fn limits(&self, scope: &RowScope<'_>, env: &lambda::Env) -> [Option<f64>; 3] {
        self.limits.each_ref().map(|threshold| threshold.as_ref()?.read(scope, env))
    }

    pub fn columns<'r, S>(&self, input: &Input<'_>, rows: &'r Rows, states: &mut States<S>) -> Columns<'r> {
        let limits = self.limits.each_ref().map(|limit| match limit {
            Some(Operand::Field(name)) => rows.column(name).map(|column| &**column),
            _ => None,
        });
        Columns { values: self.values(input, rows, states), limits }
    }

    fn values<S>(&self, input: &Input<'_>, rows: &Rows, states: &mut States<S>) -> Option<Arc<Column>> {
        match &self.value {
            Operand::Number(_) => None,
            Operand::Field(name) => rows.column(name).cloned(),
            Operand::Computed(lambda) => {
                // The lambda's binding follows those of the conditions.
                let mut binding = states.take_binding(SLOTS);
                let mut values = Column::default();
                let mut errors = Errors::new();
                lambda.eval_rows(input, &mut binding, &mut NoStates::default(), &mut values, &mut errors);
                states.put_binding(SLOTS, binding);
                Some(Arc::new(values))
            }
        }
    }
}

#[inline]
pub(super) fn number_at(column: &Column, row: usize) -> Option<f64> {
    let number = match &column.data {
        Data::Float(values) if column.mask.get(row) => *values.get(row)?,
        Data::Int(values) if column.mask.get(row) => *values.get(row)? as f64,
        _ => match column.untyped(row)? {
            Value::Float(number) => *number,
            Value::Int(number) => *number as f64,
            _ => return None,
        },
    };
    number.is_finite().then_some(number)
}

fn number(lambda: &Lambda, scope: &dyn lambda::Scope, env: &lambda::Env) -> Option<f64> {
    match lambda.eval(scope, &mut lambda::State::default(), env).ok()? {
        Value::Float(number) => number.is_finite().then_some(number),
        Value::Int(number) => Some(number as f64),
        _ => None,
    }
}

/// The scope of a constant.
struct EmptyScope;

impl lambda::Scope for EmptyScope {
    fn get(&self, _name: &str) -> Lookup<'_> {
        Lookup::Missing
    }

    fn time(&self) -> Time {
        0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_value_and_its_thresholds_are_found_in_the_conditions() {
        for (warn, crit, expected) in [
            (r#""v" > 80"#, r#""v" >= 90.5"#, "v [(Warning, 80.0), (Critical, 90.5)]"),
            ("", r#"-5 > "v" AND "host" == 'a'"#, "v [(Critical, -5.0)]"),
            (
                r#""n" > 1 AND "left" < 24"#,
                r#""n" > 1 AND "left" < 4"#,
                "left [(Warning, 24.0), (Critical, 4.0)]",
            ),
            (r#""w" > 1"#, r#"abs("v") > 2 * 3"#, r#"abs("v") [(Critical, 6.0)]"#),
            ("", r#"hour("time") > 8 AND "v" > "threshold""#, "v []"),
            ("", r#"sigma("v") > 3"#, "v []"),
            ("", r#""up" == 0"#, "up [(Critical, 0.0)]"),
            ("", r#""state" == 'down'"#, "none"),
            ("", "TRUE", "none"),
        ] {
            let parse = |text: &str| (!text.is_empty()).then(|| tick::parse_lambda(text).expect(text));
            let found = WatchedValue::of(&[None, parse(warn), parse(crit)]);
            let found = found.map(|found| format!("{} {:?}", found.title(), found.thresholds().constants));
            assert_eq!(found.as_deref().unwrap_or("none"), expected, "{crit}");
        }
    }
}
