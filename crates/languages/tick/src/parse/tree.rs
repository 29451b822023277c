//! Helpers for the tree that the parser builds.

use crate::ast::{Comment, Expr, ExprKind, Span};
use crate::comment;

/// Returns the byte that Kapacitor uses as the position of a node: the operator of an infix
/// expression or a link, otherwise the start. A call or an expression spans several lines if there
/// is a line break between such positions.
pub(super) fn position(expr: &Expr) -> usize {
    let start = match &expr.kind {
        ExprKind::Binary { op_span, .. } => op_span.start,
        ExprKind::Chain { link_span, .. } => link_span.start,
        _ => expr.span.start,
    };
    start as usize
}

/// Returns where to store a comment that stands in front of `expr`.
pub(super) fn front(mut expr: &mut Expr) -> &mut Option<Comment> {
    loop {
        match expr.kind {
            ExprKind::Binary { parens: false, .. } | ExprKind::Chain { .. } => {}
            _ => return &mut expr.comment,
        }
        expr = match &mut expr.kind {
            ExprKind::Binary { left, .. } => left,
            ExprKind::Chain { receiver, .. } => receiver,
            _ => unreachable!("all other kinds returned above"),
        };
    }
}

/// Marks an expression as `(inner)`. Only infix expressions keep their parentheses.
pub(super) fn parenthesised(inner: &mut Expr, span: Span, comment: Option<Comment>) {
    if let ExprKind::Binary { parens, .. } = &mut inner.kind {
        // A comment before the first operand stays inside. A second pair of parentheses replaces
        // the first.
        *parens = true;
        inner.span = span;
        comment::prepend(&mut inner.comment, comment);
    } else {
        comment::prepend(front(inner), comment);
    }
}
