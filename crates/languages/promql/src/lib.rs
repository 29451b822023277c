//! Looks into PromQL expressions, for warnings, explanations and charts. Stores have dialects, so an expression that cannot be
//! parsed here may still work.

mod inputs;
mod missing_data;
mod size;

pub use inputs::{Inputs, words};
pub use missing_data::missing_data_can_add_series;

use promql_parser::label::Matcher;
use promql_parser::parser::token::{T_EQLC, T_GTE, T_GTR, T_LAND, T_LSS, T_LTE, T_LUNLESS, T_NEQ};
use promql_parser::parser::{Expr, VectorSelector};
use promql_parser::util::{ExprVisitor, walk_expr};
use std::convert::Infallible;

/// The comparison with a constant that decides which series an expression returns.
#[derive(Clone, Debug, PartialEq)]
pub struct Comparison {
    /// The expression that is compared.
    pub value: String,
    pub operator: Operator,
    pub threshold: f64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operator {
    Above,
    AtLeast,
    Below,
    AtMost,
    Equal,
    Unequal,
}

impl Operator {
    pub fn symbol(self) -> &'static str {
        match self {
            Operator::Above => ">",
            Operator::AtLeast => ">=",
            Operator::Below => "<",
            Operator::AtMost => "<=",
            Operator::Equal => "==",
            Operator::Unequal => "!=",
        }
    }

    /// The operator with the same meaning if its operands change places.
    fn mirrored(self) -> Operator {
        match self {
            Operator::Above => Operator::Below,
            Operator::AtLeast => Operator::AtMost,
            Operator::Below => Operator::Above,
            Operator::AtMost => Operator::AtLeast,
            Operator::Equal | Operator::Unequal => self,
        }
    }
}

impl Comparison {
    pub fn holds(&self, value: f64) -> bool {
        match self.operator {
            Operator::Above => value > self.threshold,
            Operator::AtLeast => value >= self.threshold,
            Operator::Below => value < self.threshold,
            Operator::AtMost => value <= self.threshold,
            Operator::Equal => value == self.threshold,
            Operator::Unequal => value != self.threshold,
        }
    }

    /// Orders values: the highest is the closest to the condition, or the furthest beyond its threshold.
    pub fn severity(&self, value: f64) -> f64 {
        let excess = value - self.threshold;
        match self.operator {
            _ if value.is_nan() => f64::NEG_INFINITY,
            Operator::Above | Operator::AtLeast => excess,
            Operator::Below | Operator::AtMost => -excess,
            Operator::Equal => -excess.abs(),
            Operator::Unequal => excess.abs(),
        }
    }
}

/// `None` if the expression is too large.
fn parse(expr: &str) -> Option<Result<Expr, String>> {
    (!size::is_too_large(expr)).then(|| promql_parser::parser::parse(expr))
}

/// Why an expression is not valid PromQL, if that is known.
pub fn syntax_error(expr: &str) -> Option<String> {
    parse(expr)?.err()
}

pub fn comparison(expr: &str) -> Option<Comparison> {
    comparison_of(&parse(expr)?.ok()?)
}

fn comparison_of(expr: &Expr) -> Option<Comparison> {
    let binary = match expr {
        Expr::Paren(inner) => return comparison_of(&inner.expr),
        Expr::Binary(binary) if !binary.return_bool() => binary,
        _ => return None,
    };

    let operator = match binary.op.id() {
        // These keep series and values of their left side.
        T_LAND | T_LUNLESS => return comparison_of(&binary.lhs),
        T_GTR => Operator::Above,
        T_GTE => Operator::AtLeast,
        T_LSS => Operator::Below,
        T_LTE => Operator::AtMost,
        T_EQLC => Operator::Equal,
        T_NEQ => Operator::Unequal,
        _ => return None,
    };

    match (constant(&binary.lhs), constant(&binary.rhs)) {
        (None, Some(threshold)) => Some(Comparison { value: binary.lhs.to_string(), operator, threshold }),
        (Some(threshold), None) => {
            Some(Comparison { value: binary.rhs.to_string(), operator: operator.mirrored(), threshold })
        }
        _ => None,
    }
}

/// The value of an expression that is only arithmetic on numbers, and so needs no store.
pub fn constant_value(expr: &str) -> Option<f64> {
    constant(&parse(expr)?.ok()?)
}

/// The value of a number, or of arithmetic on numbers such as `14.4 * 0.01`.
fn constant(expr: &Expr) -> Option<f64> {
    match expr {
        Expr::NumberLiteral(number) => Some(number.val),
        Expr::Paren(inner) => constant(&inner.expr),
        Expr::Unary(negated) => constant(&negated.expr).map(|value| -value),
        Expr::Binary(binary) => {
            let left = constant(&binary.lhs)?;
            let right = constant(&binary.rhs)?;
            match binary.op.to_string().as_str() {
                "+" => Some(left + right),
                "-" => Some(left - right),
                "*" => Some(left * right),
                "/" => Some(left / right),
                _ => None,
            }
        }
        _ => None,
    }
}

/// The distinct series selectors of an expression, without their ranges and offsets. Those within `absent` are left out,
/// because the expression needs no series of them.
pub fn selectors(expr: &str) -> Vec<String> {
    let mut found = Selectors::default();
    if let Some(Ok(expr)) = parse(expr) {
        let Ok(_) = walk_expr(&mut found, &expr);
    }
    found.all
}

#[derive(Default)]
struct Selectors {
    all: Vec<String>,
    /// The number of calls of `absent` around the current node.
    absent_depth: usize,
}

fn is_absent(expr: &Expr) -> bool {
    matches!(expr, Expr::Call(call) if call.func.name.starts_with("absent"))
}

impl ExprVisitor for Selectors {
    type Error = Infallible;

    fn pre_visit(&mut self, expr: &Expr) -> Result<bool, Infallible> {
        self.absent_depth += usize::from(is_absent(expr));
        let selector = match expr {
            Expr::VectorSelector(selector) => selector,
            Expr::MatrixSelector(matrix) => &matrix.vs,
            _ => return Ok(true),
        };

        let text = VectorSelector { offset: None, at: None, ..selector.clone() }.to_string();
        if self.absent_depth == 0 && !self.all.contains(&text) {
            self.all.push(text);
        }
        Ok(true)
    }

    fn post_visit(&mut self, expr: &Expr) -> Result<bool, Infallible> {
        self.absent_depth -= usize::from(is_absent(expr));
        Ok(true)
    }
}

/// A selector such as `{severity="page"}`, as a test for labels.
pub struct LabelFilter(Vec<Matcher>);

impl LabelFilter {
    pub fn parse(selector: &str) -> Result<LabelFilter, String> {
        match parse(selector).transpose()? {
            Some(Expr::VectorSelector(selector)) => Ok(LabelFilter(selector.matchers.matchers)),
            _ => Err(format!("{selector} is not a selector")),
        }
    }

    /// `value` returns that of a label, which is empty if it is missing.
    pub fn matches<'a>(&self, value: impl Fn(&str) -> &'a str) -> bool {
        self.0.iter().all(|matcher| matcher.is_match(value(&matcher.name)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_deciding_comparison_is_found() {
        for (expr, expected) in [
            ("up == 0", "up == 0"),
            ("(rate(errors[5m]) > 2 * 0.5) and on (job) up unless down", "rate(errors[5m]) > 1"),
            ("-1 >= free", "free <= -1"),
            ("used > quota", ""),
            ("up == bool 0", ""),
            ("a > 1 or b > 2", ""),
            ("up ==", ""),
        ] {
            let text = |found: Comparison| {
                format!("{} {} {}", found.value, found.operator.symbol(), found.threshold)
            };
            assert_eq!(comparison(expr).map_or_default(text), expected, "{expr}");
        }
    }

    #[test]
    fn selectors_are_those_that_need_series() {
        let expr = r#"rate(a{job="x"}[5m] offset 1h) / a{job="x"} + b and absent(c)"#;
        assert_eq!(selectors(expr), [r#"a{job="x"}"#, "b"]);
    }

    #[test]
    fn an_expression_of_any_depth_is_safe() {
        assert!(syntax_error("sum(up").is_some());
        for terms in [999, 1000, 100_000] {
            let expr = format!("{}a>1", "a+".repeat(terms));
            assert_eq!(syntax_error(&expr), None);
            assert_eq!(comparison(&expr).is_some(), terms < 1000);
        }
    }
}
