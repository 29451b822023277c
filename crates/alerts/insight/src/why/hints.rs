//! Finds the parts of a script that are a common cause of a value that stays at zero.

use super::Case;
use pipeline::nodes::alert::Alert;
use pipeline::nodes::eval::Eval;
use tick::ast::{BinaryOp, Expr, ExprKind};

/// A division in an alert node or above it, of which neither side is evidently a float.
pub(super) fn integer_division(case: &Case<'_>, alert: usize) -> Option<String> {
    let nodes = &case.task.graph.nodes;
    let evals = case.task.graph.above(alert).into_iter().filter_map(|node| nodes[node].downcast::<Eval>());
    let computed = evals.flat_map(Eval::results).map(|(_, expr)| expr);
    let conditions = nodes[alert].downcast::<Alert>()?.rules().map(|(_, expr)| expr);
    conditions.chain(computed).find_map(|expr| division_in(expr)).map(tick::format_expr)
}

fn division_in(expr: &Expr) -> Option<&Expr> {
    match &expr.kind {
        ExprKind::Binary { op: BinaryOp::Div, .. } if !has_float(expr) => Some(expr),
        ExprKind::Binary { left, right, .. } => division_in(left).or_else(|| division_in(right)),
        ExprKind::Call(call) => call.args.iter().find_map(division_in),
        ExprKind::Lambda(body) => division_in(body),
        _ => None,
    }
}

fn has_float(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Float(_) => true,
        ExprKind::Call(call) => call.name.name == "float",
        ExprKind::Binary { left, right, .. } => has_float(left) || has_float(right),
        ExprKind::Lambda(body) => has_float(body),
        _ => false,
    }
}
