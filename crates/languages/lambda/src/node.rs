//! The checked expression tree, which the compiler builds and both evaluators read.

use crate::functions::Function;
use crate::types::Ty;
use model::Name;
use regex::Regex;
use std::sync::Arc;
use tick::ast::BinaryOp;

#[derive(Clone, Debug)]
pub(crate) enum Node {
    Const(Const),
    /// A field or tag: its index in the lambda's list of references, and its name.
    Ref(usize, Name),
    /// `"time"`: the point's own time.
    Time,
    Neg(Box<Node>),
    Not(Box<Node>),
    Binary(Box<Binary>),
    Call(Arc<Call>),
    /// A lambda within a lambda. Its stateful functions have their own slots.
    Lambda(Box<Node>),
}

#[derive(Clone, Debug)]
pub(crate) enum Const {
    Float(f64),
    Int(i64),
    Bool(bool),
    Str(Arc<str>),
    Duration(i64),
    /// The compiled pattern, translated from Go's syntax, and the pattern as the script writes it.
    Regex(Regex, Arc<str>),
}

#[derive(Clone, Debug)]
pub(crate) struct Binary {
    pub op: BinaryOp,
    pub left: Node,
    pub right: Node,
    /// The result type, if it does not depend on the point.
    pub constant: Option<Ty>,
    /// The operand types depend on the point, so they are checked for each point.
    pub checked: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub function: &'static Function,
    pub args: Vec<Node>,
    /// The slot of a stateful function in the lambda's state; 0 for other functions.
    pub slot: usize,
}

impl Const {
    pub(crate) fn ty(&self) -> Ty {
        match self {
            Const::Float(_) => Ty::Float,
            Const::Int(_) => Ty::Int,
            Const::Bool(_) => Ty::Bool,
            Const::Str(_) => Ty::Str,
            Const::Duration(_) => Ty::Duration,
            Const::Regex(..) => Ty::Regex,
        }
    }
}

impl Node {
    /// The type, if it does not depend on the point. A comparison is a boolean whatever it
    /// compares.
    pub(crate) fn constant_type(&self) -> Option<Ty> {
        match self {
            Node::Const(constant) => Some(constant.ty()),
            Node::Not(_) => Some(Ty::Bool),
            Node::Neg(operand) | Node::Lambda(operand) => operand.constant_type(),
            Node::Binary(binary) => binary.constant,
            Node::Ref(..) | Node::Time | Node::Call(_) => None,
        }
    }

    pub(crate) fn is_dynamic(&self) -> bool {
        match self {
            Node::Const(_) | Node::Not(_) => false,
            Node::Ref(..) | Node::Time | Node::Call(_) => true,
            Node::Neg(operand) | Node::Lambda(operand) => operand.is_dynamic(),
            Node::Binary(binary) => binary.constant.is_none() && binary.checked,
        }
    }

    /// The reference whose absence makes this expression missing. Only signs and nested lambdas
    /// pass on a missing value.
    pub(crate) fn reference(&self) -> Option<&Name> {
        match self {
            Node::Ref(_, name) => Some(name),
            Node::Neg(operand) | Node::Lambda(operand) => operand.reference(),
            _ => None,
        }
    }
}
