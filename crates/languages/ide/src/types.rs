//! Infers types in lambda expressions from the fields whose types are certain.

use lambda::{Ty, operator_result};
use std::collections::BTreeMap;
use tick::ast::{BinaryOp, Expr, ExprKind, Span, UnaryOp};

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Type {
    pub ty: Ty,
    /// It comes from a division of integers, which drops the fraction.
    pub is_truncated: bool,
}

impl Type {
    pub fn new(ty: Ty) -> Type {
        Type { ty, is_truncated: false }
    }
}

/// The fields whose types are certain.
pub type Types = BTreeMap<String, Type>;

/// Something in an expression that cannot be meant.
pub enum Flaw {
    /// The expression has no value for any point.
    NoValue { what: String },
    /// The fraction that was dropped matters.
    Truncation,
}

/// Returns the type of an expression if it is certain, and adds the flaws that it finds.
pub fn type_of(expr: &Expr, types: &Types, flaws: &mut Vec<(Span, Flaw)>) -> Option<Type> {
    let ty = match &expr.kind {
        ExprKind::Bool(_) => Ty::Bool,
        ExprKind::Int { .. } => Ty::Int,
        ExprKind::Float(_) => Ty::Float,
        ExprKind::Duration { .. } => Ty::Duration,
        ExprKind::String { .. } => Ty::Str,
        ExprKind::Regex(_) => Ty::Regex,
        ExprKind::Reference(name) if name == "time" => Ty::Time,
        ExprKind::Reference(name) => return types.get(name).copied(),
        ExprKind::Lambda(body) => return type_of(body, types, flaws),
        ExprKind::Unary { op, operand } => {
            let operand = type_of(operand, types, flaws);
            return if *op == UnaryOp::Not { Some(Type::new(Ty::Bool)) } else { operand };
        }
        ExprKind::Binary { op, left, right, .. } => {
            let operands = [type_of(left, types, flaws), type_of(right, types, flaws)];
            return binary(expr.span, *op, [left, right], operands, types, flaws);
        }
        ExprKind::Call(call) => {
            let args: Vec<Option<Type>> = call.args.iter().map(|arg| type_of(arg, types, flaws)).collect();
            return function(expr.span, &call.name.name, &args, flaws);
        }
        _ => return None,
    };
    Some(Type::new(ty))
}

fn binary(
    span: Span,
    op: BinaryOp,
    sides: [&Expr; 2],
    operands: [Option<Type>; 2],
    types: &Types,
    flaws: &mut Vec<(Span, Flaw)>,
) -> Option<Type> {
    use BinaryOp::{Add, Div, Mod, Mul, Sub};

    let is_math = matches!(op, Add | Sub | Mul | Div | Mod);
    let is_literal = |side: &Expr| matches!(side.kind, ExprKind::Int { .. });
    let has_fraction = |side: &Expr| matches!(side.kind, ExprKind::Float(value) if value.fract() != 0.0);
    let is_truncated = |at: usize| operands[at].is_some_and(|side| side.is_truncated);

    // Only an integer can be multiplied by an integer, so such a quotient of fields must be an integer division.
    let must_be_truncated = |at: usize| {
        operands[at].is_none()
            && operands[1 - at].is_some_and(|other| other.ty == Ty::Int)
            && is_quotient(sides[at], types)
    };

    if (op == Mul && (is_truncated(0) || is_truncated(1) || must_be_truncated(0) || must_be_truncated(1)))
        || (!is_math
            && ((is_truncated(0) && has_fraction(sides[1])) || (is_truncated(1) && has_fraction(sides[0]))))
    {
        flaws.push((span, Flaw::Truncation));
    }

    let [Some(left), Some(right)] = operands else {
        return (!is_math).then_some(Type::new(Ty::Bool));
    };
    let Some(ty) = operator_result(op, left.ty, right.ty) else {
        let what = format!("{} {} {}", left.ty, op.symbol(), right.ty);
        flaws.push((span, Flaw::NoValue { what }));
        return None;
    };

    let divides =
        op == Div && (left.ty, right.ty) == (Ty::Int, Ty::Int) && !sides.iter().all(|side| is_literal(side));
    Some(Type { ty, is_truncated: is_math && (divides || left.is_truncated || right.is_truncated) })
}

/// True for one field divided by another, if both may be integers.
fn is_quotient(expr: &Expr, types: &Types) -> bool {
    let may_be_int = |side: &Expr| match &side.kind {
        ExprKind::Reference(name) => types.get(name).is_none_or(|field| field.ty == Ty::Int),
        _ => false,
    };
    match &expr.kind {
        ExprKind::Binary { op: BinaryOp::Div, left, right, .. } => may_be_int(left) && may_be_int(right),
        _ => false,
    }
}

fn function(span: Span, name: &str, args: &[Option<Type>], flaws: &mut Vec<(Span, Flaw)>) -> Option<Type> {
    let function = lambda::functions().find(|function| function.name == name)?;
    let accepts = |wanted: &[Ty]| {
        wanted.len() == args.len()
            && wanted.iter().zip(args).all(|(wanted, arg)| arg.is_none_or(|arg| arg.ty == *wanted))
    };
    let mut results =
        function.signatures.iter().filter(|signature| accepts(signature.args)).map(|found| found.result);

    let Some(ty) = results.next() else {
        let args: Vec<&str> = args.iter().map(|arg| arg.map_or("?", |arg| arg.ty.name())).collect();
        flaws.push((span, Flaw::NoValue { what: format!("{name}({})", args.join(", ")) }));
        return None;
    };

    let is_truncated = name == "float" && args.iter().flatten().any(|arg| arg.is_truncated);
    results.all(|other| other == ty).then_some(Type { ty, is_truncated })
}
