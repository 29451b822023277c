//! Decides which calls and infix expressions are broken into lines.
//!
//! The parser looks for line breaks between the positions of operands. The formatter must use the
//! same rule, or a second pass would change its output. The rule depends on the formatted text of
//! all children, so one pass goes from the leaves up.

use std::collections::HashSet;
use std::ptr::from_ref;

use crate::ast::{Call, Expr, ExprKind, Program, StatementKind};

/// The broken calls and infix expressions by address. The tree is borrowed meanwhile.
#[derive(Default)]
pub(super) struct Layout {
    broken: HashSet<*const Expr>,
}

/// The line breaks in the formatted text of an expression.
#[derive(Clone, Copy, Default)]
struct Breaks {
    /// There is a break before the expression's position. The position is the operator of an infix
    /// expression, the last link of a chain, or otherwise the start. A leading comment is such a
    /// break.
    before: bool,
    /// There is a break after the expression's position.
    after: bool,
}

impl Breaks {
    fn any(self) -> bool {
        self.before || self.after
    }
}

impl Layout {
    pub(super) fn of_program(program: &Program) -> Layout {
        let mut layout = Layout::default();
        for statement in &program.statements {
            match &statement.kind {
                StatementKind::Declaration { value: expr, .. } | StatementKind::Expression(expr) => {
                    layout.measure(expr);
                }
                StatementKind::TypeDeclaration { .. } | StatementKind::Dbrp { .. } => {}
            }
        }
        layout
    }

    pub(super) fn of_expr(expr: &Expr) -> Layout {
        let mut layout = Layout::default();
        layout.measure(expr);
        layout
    }

    /// Returns true if a call puts its arguments on separate lines, or an infix expression its
    /// right operand.
    pub(super) fn is_broken(&self, expr: &Expr) -> bool {
        self.broken.contains(&from_ref(expr))
    }

    fn measure(&mut self, expr: &Expr) -> Breaks {
        let mut breaks = match &expr.kind {
            ExprKind::Chain { receiver, member, .. } => {
                self.measure(receiver);
                Breaks { before: true, after: self.measure(member).any() }
            }
            ExprKind::Binary { left, right, multiline, .. } => {
                let left = self.measure(left);
                let right = self.measure(right);
                let broken = *multiline || left.after || right.before;
                self.record(expr, broken);
                Breaks { before: left.any(), after: broken || right.any() }
            }
            ExprKind::Call(call) => {
                let (broken, any) = self.measure_call(call);
                self.record(expr, broken);
                Breaks { before: false, after: any || call.trailing.is_some() }
            }
            ExprKind::Unary { operand: inner, .. } => after(self.measure(inner).any()),
            ExprKind::Lambda(inner) => after(self.measure(inner).any()),
            ExprKind::List(items) => {
                // Every item must be measured, even after one that breaks.
                let broken = items.iter().filter(|item| self.measure(item).any()).count();
                after(broken > 0)
            }
            ExprKind::String { value: text, .. } | ExprKind::Regex(text) | ExprKind::Reference(text) => {
                after(text.contains('\n'))
            }
            ExprKind::Bool(_)
            | ExprKind::Int { .. }
            | ExprKind::Float(_)
            | ExprKind::Duration { .. }
            | ExprKind::Star
            | ExprKind::Ident(_) => Breaks::default(),
        };
        breaks.before |= expr.comment.is_some();
        breaks
    }

    /// Returns whether the arguments go on separate lines, and whether there is any line break.
    fn measure_call(&mut self, call: &Call) -> (bool, bool) {
        let args: Vec<Breaks> = call.args.iter().map(|arg| self.measure(arg)).collect();
        let Some((last, others)) = args.split_last() else {
            return (false, false);
        };
        let broken = call.multiline || last.before || others.iter().any(|arg| arg.any());
        (broken, broken || last.after)
    }

    fn record(&mut self, expr: &Expr, broken: bool) {
        if broken {
            self.broken.insert(from_ref(expr));
        }
    }
}

fn after(after: bool) -> Breaks {
    Breaks { before: false, after }
}
