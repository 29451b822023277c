//! The calls of a script in a form that shows only what they do. Layout, comments, variables and the way in
//! which numbers are written do not matter.

use std::fmt::{self, Display, Formatter, Write};
use tick::Value;
use tick::ast::{Expr, ExprKind};

/// Writes a call. Nodes among the arguments are left out, because they are parents in the graph.
pub(crate) fn write_call(out: &mut String, name: &str, args: &[Value]) {
    // Writing to a string cannot fail.
    let _ = write!(out, "{name}({})", Args(args));
}

/// The form in which expressions are compared. Formatted source is ambiguous, because it has no parentheses around the value
/// of a variable, or around the filters that a `from` combines.
pub(crate) fn canonical(expr: &Expr) -> String {
    Canonical(expr).to_string()
}

struct Args<'a>(&'a [Value]);

impl Display for Args<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|value| match value {
            Value::Object(_) => Ok(()),
            Value::Lambda(expr) => write!(f, "{},", Canonical(expr)),
            Value::List(items) => write!(f, "[{}],", Args(items)),
            other => write!(f, "{other:?},"),
        })
    }
}

struct Canonical<'a>(&'a Expr);

impl Display for Canonical<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match &self.0.kind {
            ExprKind::Int { value, .. } => write!(f, "{value}"),
            ExprKind::Duration { ns, .. } => write!(f, "{ns}ns"),
            ExprKind::String { value, .. } => write!(f, "{value:?}"),
            ExprKind::Unary { op, operand } => write!(f, "{op:?}({})", Canonical(operand)),
            ExprKind::Binary { op, left, right, .. } => {
                write!(f, "({} {} {})", Canonical(left), op.symbol(), Canonical(right))
            }
            ExprKind::Call(call) => {
                write!(f, "{}(", call.name.name)?;
                call.args.iter().try_for_each(|arg| write!(f, "{},", Canonical(arg)))?;
                f.write_str(")")
            }
            ExprKind::Lambda(body) => Canonical(body).fmt(f),
            // Plain values and names. Lists and chains have no place in a lambda.
            other => write!(f, "{other:?}"),
        }
    }
}
