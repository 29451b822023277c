//! Finds comparisons in a match expression that fail for every event, because their sides have different types.

use model::Level;
use tick::ast::{Expr, ExprKind};

/// Calls `visit` for an expression and all its parts.
pub(super) fn walk<'e>(expr: &'e Expr, visit: &mut impl FnMut(&'e Expr)) {
    visit(expr);
    match &expr.kind {
        ExprKind::Unary { operand, .. } => walk(operand, visit),
        ExprKind::Binary { left, right, .. } => [left, right].into_iter().for_each(|side| walk(side, visit)),
        ExprKind::Call(call) => call.args.iter().for_each(|argument| walk(argument, visit)),
        ExprKind::Lambda(body) => walk(body, visit),
        _ => {}
    }
}

pub(super) fn warnings(expression: &Expr) -> Vec<String> {
    let mut found = Vec::new();
    walk(expression, &mut |expr| {
        if let ExprKind::Binary { op, left, right, .. } = &expr.kind
            && ["==", "!=", "<", "<=", ">", ">="].contains(&op.symbol())
            && let Some(advice) = advice(left, right).or_else(|| advice(right, left))
        {
            let sides = (tick::format_expr(left), tick::format_expr(right));
            found.push(format!(
                "match: {} {} {} fails for every event: {advice}",
                sides.0,
                op.symbol(),
                sides.1
            ));
        }
    });
    found
}

fn advice(subject: &Expr, other: &Expr) -> Option<String> {
    use ExprKind::{Call, Float, Int, Reference, String};

    let function = if let Call(call) = &subject.kind { call.name.name.as_str() } else { "" };
    Some(match (function, &other.kind) {
        ("level", String { value: name, .. } | Reference(name)) => {
            let level = Level::ALL.into_iter().find(|level| level.name().eq_ignore_ascii_case(name));
            format!(
                "write {} without quotes",
                level.map_or("OK, INFO, WARNING or CRITICAL", |level| level.name())
            )
        }
        ("changed", String { .. } | Reference(_) | Int { .. }) => {
            "write TRUE or FALSE without quotes".to_owned()
        }
        ("alertDuration", String { .. } | Reference(_) | Int { .. } | Float(_)) => {
            "write a duration with a unit and without quotes, such as 5m".to_owned()
        }
        (_, Int { .. } | Float(_)) if matches!(subject.kind, Reference(_)) => {
            let tag = tick::format_expr(subject);
            let number = tick::format_expr(other);
            format!("a match sees only tags, which are strings: write '{number}' or float({tag})")
        }
        _ => return None,
    })
}
