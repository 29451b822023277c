//! The type rules: checks an expression before it is evaluated, with Kapacitor's messages.

use super::apply::apply;
use crate::ast::{BinaryOp, Expr, ExprKind, UnaryOp};
use crate::value::{Value, ValueType};

/// The result of the type check for an expression.
#[derive(Clone, Copy)]
pub(crate) struct TypeInfo {
    /// The type, if it does not depend on values.
    value_type: Option<ValueType>,
    /// The type depends on values, because the expression has references or functions, or
    /// arithmetic on them.
    is_dynamic: bool,
}

/// Checks the types of the constant parts, in Kapacitor's order and with its messages.
pub(crate) fn check(expr: &Expr) -> Result<TypeInfo, String> {
    let constant = |value_type| TypeInfo { value_type, is_dynamic: false };
    match &expr.kind {
        ExprKind::Binary { op, left, right, .. } => {
            let left = check(left).map_err(|error| format!("Failed to handle left node: {error}"))?;
            let right = check(right).map_err(|error| format!("Failed to handle right node: {error}"))?;
            binary(*op, left, right)
        }
        ExprKind::Unary { op, operand } => {
            let operand = nested(operand)?;
            Ok(if *op == UnaryOp::Not { constant(Some(ValueType::Bool)) } else { operand })
        }
        ExprKind::Lambda(inner) => nested(inner),
        ExprKind::Call(call) => {
            for (index, arg) in call.args.iter().enumerate() {
                check(arg).map_err(|error| argument(index, &error))?;
            }
            Ok(TypeInfo { value_type: None, is_dynamic: true })
        }
        ExprKind::Reference(_) => Ok(TypeInfo { value_type: None, is_dynamic: true }),
        literal => match value(literal) {
            Some(value) => Ok(constant(Some(value.value_type()))),
            None => Err(unusable(literal)),
        },
    }
}

fn binary(op: BinaryOp, left: TypeInfo, right: TypeInfo) -> Result<TypeInfo, String> {
    let result = match (left.value_type, right.value_type) {
        (Some(left_type), Some(right_type)) => {
            let result = result_type(op, left_type, right_type);
            if result.is_none() && !left.is_dynamic && !right.is_dynamic {
                return Err(mismatch(op, left_type, right_type));
            }
            result
        }
        _ => None,
    };

    Ok(if kind(op) == "math" {
        TypeInfo { value_type: result, is_dynamic: left.is_dynamic || right.is_dynamic }
    } else {
        TypeInfo { value_type: Some(ValueType::Bool), is_dynamic: false }
    })
}

fn nested(inner: &Expr) -> Result<TypeInfo, String> {
    check(inner).map_err(|error| format!("Failed to handle node: {error}"))
}

/// Prefixes an error with the number of the argument, counted from 1.
pub(super) fn argument(index: usize, error: &str) -> String {
    format!("Failed to handle {} argument: {error}", index + 1)
}

/// Returns the value of a literal, or `None` if operators do not accept it.
pub(super) fn value(literal: &ExprKind) -> Option<Value> {
    Some(match literal {
        ExprKind::Bool(value) => Value::Bool(*value),
        ExprKind::Int { value, .. } => Value::Int(*value),
        ExprKind::Float(value) => Value::Float(*value),
        ExprKind::Duration { ns, .. } => Value::Duration(*ns),
        ExprKind::String { value, .. } => Value::String(value.clone()),
        ExprKind::Regex(pattern) => Value::Regex(pattern.clone()),
        _ => return None,
    })
}

/// The error for an expression that operators do not accept.
pub(super) fn unusable(kind: &ExprKind) -> String {
    let name = match kind {
        ExprKind::List(_) => "*ast.ListNode",
        ExprKind::Star => "*ast.StarNode",
        ExprKind::Chain { .. } => "*ast.ChainNode",
        _ => "*ast.IdentifierNode",
    };
    format!("Given node type is not valid evaluation node: {name}")
}

/// One value of each type that operators accept.
fn samples() -> [Value; 6] {
    [
        Value::Float(1.0),
        Value::Int(1),
        Value::String(String::new()),
        Value::Bool(true),
        Value::Regex(String::new()),
        Value::Duration(1),
    ]
}

/// Returns the result type, or `None` if the operator does not accept these types. It calls
/// `apply`, so that the rules exist only once.
fn result_type(op: BinaryOp, left: ValueType, right: ValueType) -> Option<ValueType> {
    let samples = samples();
    let sample = |wanted| samples.iter().find(|sample| sample.value_type() == wanted);
    match apply(op, sample(left)?, sample(right)?)? {
        Ok(value) => Some(value.value_type()),
        Err(_) => None,
    }
}

/// The error for an operator that does not accept two types.
pub(super) fn mismatch(op: BinaryOp, left: ValueType, right: ValueType) -> String {
    let others = samples().map(|sample| sample.value_type());
    let known = others
        .iter()
        .any(|&other| result_type(op, left, other).is_some() || result_type(op, other, left).is_some());

    if known {
        format!(
            "mismatched type to binary operator. got {left} {} {right}. see bool(), int(), float(), string(), duration()",
            op.symbol()
        )
    } else {
        format!("invalid {} operator {} for type {left}", kind(op), op.symbol())
    }
}

/// The kind of an operator, as messages name it.
fn kind(op: BinaryOp) -> &'static str {
    match op {
        BinaryOp::Add | BinaryOp::Sub | BinaryOp::Mul | BinaryOp::Div | BinaryOp::Mod => "math",
        BinaryOp::And | BinaryOp::Or => "logical",
        _ => "comparison",
    }
}
