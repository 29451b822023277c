//! The errors of an evaluation. A bad stream causes one for every point, so their parts are shared
//! and the text is only formatted when somebody reads it.

use crate::node::Call;
use crate::ops;
use crate::text::verb_float;
use crate::types::Ty;
use model::Name;
use std::fmt;
use std::sync::Arc;
use thiserror::Error;
use tick::ast::BinaryOp;
use tick::quote;

/// The reason why an expression has no value for a point. The messages are those that Kapacitor's
/// users know.
#[derive(Clone, Debug, PartialEq, Error)]
#[non_exhaustive]
pub enum EvalError {
    #[error("cannot have field and tags with same name {}", quote(.0))]
    Ambiguous(Name),
    /// A field is present but empty.
    #[error("referenced value {} is nil.", quote(.0))]
    Null(Name),
    #[error("{} reference value \"{name}\" is missing value", if *.left { "left" } else { "right" })]
    MissingOperand { left: bool, name: Name },
    /// The whole expression is one missing reference.
    #[error("missing value: \"{0}\"")]
    Missing(Name),
    /// A reference is missing where a value of one type is needed.
    #[error("reference \"{0}\" is missing value")]
    MissingReference(Name),
    #[error("TypeGuard: expression returned unexpected type {}, expected {expected}", ty_name(.actual))]
    TypeGuard {
        /// `None` if the expression has no type.
        actual: Option<Ty>,
        expected: Ty,
    },
    /// The whole expression has a type that cannot be used.
    #[error("expression returned unexpected type {0}")]
    Unexpected(&'static str),
    /// The operator accepts no operand of that type.
    #[error("invalid {} operator {} for type {ty}", ops::kind(*.op), .op.symbol())]
    Operator { op: BinaryOp, ty: Ty },
    /// The operator accepts both types, but not together.
    #[error("mismatched type to binary operator. got {left} {} {right}. see bool(), int(), float(), string(), duration()", .op.symbol())]
    Mismatch { op: BinaryOp, left: Ty, right: Ty },
    #[error("{0}")]
    Arguments(ArgumentsError),
    #[error("Failed to handle {0} argument: {1}")]
    Argument(usize, Box<EvalError>),
    #[error("error calling \"{0}\": {1}")]
    Call(&'static str, CallError),
    #[error("cannot divide by zero: the divisor of an integer or duration is 0")]
    DivisionByZero,
    #[error("the text grows beyond 16 MiB; shorten it")]
    TooLong,
}

fn ty_name(ty: &Option<Ty>) -> &'static str {
    ty.map_or("invalid type", Ty::name)
}

impl EvalError {
    pub(crate) fn mismatch(op: BinaryOp, left: Ty, right: Ty) -> EvalError {
        if ops::takes(op, left) {
            EvalError::Mismatch { op, left, right }
        } else {
            EvalError::Operator { op, ty: left }
        }
    }

    /// Wraps this error as that of argument `number`, counted from one.
    pub(crate) fn in_argument(self, number: usize) -> EvalError {
        EvalError::Argument(number, Box::new(self))
    }
}

#[derive(Clone)]
pub struct ArgumentsError {
    pub(crate) call: Arc<Call>,
    pub(crate) types: Arc<[Ty]>,
    /// Every name that the lambda reads, sorted.
    pub(crate) names: Arc<[Name]>,
}

impl fmt::Debug for ArgumentsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

impl PartialEq for ArgumentsError {
    fn eq(&self, other: &ArgumentsError) -> bool {
        self.call.function.name == other.call.function.name
            && self.types == other.types
            && self.to_string() == other.to_string()
    }
}

impl fmt::Display for ArgumentsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let args = || self.call.args.iter().zip(self.types.iter());
        let missing: Vec<String> =
            args().filter(|(_, ty)| **ty == Ty::Missing).map(|(arg, _)| arg.to_string()).collect();

        let name = self.call.function.name;
        if !missing.is_empty() {
            let (noun, verb) = if missing.len() > 1 { ("arguments", "are") } else { ("argument", "is") };
            let names: Vec<String> =
                self.names.iter().map(|n| format!("\"{n}\"")).filter(|n| !missing.contains(n)).collect();
            return write!(
                f,
                "Cannot call function \"{name}\" {noun} {} {verb} missing, values in scope are [{}]",
                missing.join(", "),
                names.join(", ")
            );
        }

        let got: Vec<String> = args().map(|(arg, ty)| format!("{arg}: {ty}")).collect();
        let available: Vec<String> = self.call.function.signatures.iter().map(|s| s.to_string()).collect();
        write!(
            f,
            "Cannot call function \"{name}\" with args ({}), available signatures are [{}].",
            got.join(","),
            available.join(", ")
        )
    }
}

/// The reason why a function refuses arguments of the right types.
#[derive(Clone, Debug, PartialEq, Error)]
#[non_exhaustive]
pub enum CallError {
    #[error("cannot convert {0} to boolean")]
    NotBoolean(i64),
    #[error("cannot convert {} to boolean", verb_float(*.0))]
    FloatNotBoolean(f64),
    #[error("strconv.{0}: parsing {text}: invalid syntax", text = quote(.1))]
    Syntax(&'static str, Box<str>),
    #[error("strconv.{0}: parsing {text}: value out of range", text = quote(.1))]
    Range(&'static str, Box<str>),
    #[error("invalid duration string {}", quote(.0))]
    Duration(Box<str>),
    #[error("found negative index for strSubstring: {0}")]
    NegativeIndex(i64),
    #[error("stop index too large for string in strSubstring: {0}")]
    StopIndex(i64),
    #[error("start index {0} is beyond stop index {1} in strSubstring")]
    StartIndex(i64, i64),
    #[error("the text grows beyond 16 MiB; shorten it")]
    TooLong,
    /// A match function was called for a point instead of an event.
    #[error("only an event of an alert has an answer")]
    NoEvent,
}
