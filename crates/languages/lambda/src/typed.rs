//! A lambda specialised for one combination of types, which the columnar evaluator runs.

use crate::error::EvalError;
use crate::functions::Function;
use crate::types::Ty;
use regex::Regex;
use std::sync::Arc;
use tick::ast::BinaryOp;

#[derive(Clone, Debug)]
pub(crate) struct TypedExpr {
    pub ty: Ty,
    /// Cheap, infallible and stateless, so it may also be evaluated for rows that are not selected.
    pub free: bool,
    /// Reads or writes the group's state.
    pub stateful: bool,
    pub kind: Kind,
}

#[derive(Clone, Debug)]
pub(crate) enum Kind {
    /// Fails for every row that reaches it.
    Fail(EvalError),
    Float(f64),
    Int(i64),
    Bool(bool),
    Str(Arc<str>),
    Duration(i64),
    Regex(Regex),
    Ref(usize),
    Time,
    Neg(Box<TypedExpr>),
    Not(Box<TypedExpr>),
    Binary(BinaryOp, Box<TypedExpr>, Box<TypedExpr>),
    Call(&'static Function, Vec<TypedExpr>, usize),
}

impl TypedExpr {
    /// An expression of type `ty` that fails for every row.
    pub(crate) fn fail(ty: Ty, error: EvalError) -> TypedExpr {
        TypedExpr { ty, free: false, stateful: false, kind: Kind::Fail(error) }
    }

    pub(crate) fn leaf(ty: Ty, kind: Kind) -> TypedExpr {
        TypedExpr { ty, free: true, stateful: false, kind }
    }
}

/// A lambda compiled for one combination of the types of its references.
#[derive(Clone, Debug)]
pub(crate) enum Program {
    /// Every row fails with this error, and no state changes.
    Fail(EvalError),
    Columns(TypedExpr),
    /// Evaluate row by row, because a part of the expression has no columnar form.
    Rows,
}
