//! The values of a script's variables and arguments during evaluation.

use std::fmt;
use std::sync::Arc;

use crate::ast::{Expr, ExprKind, Span};
use crate::duration;
use crate::format::format_expr;
use crate::limits::ACTION_BYTES;

/// An object of the host, such as a node or a handler.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ObjectId(pub u32);

#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    Bool(bool),
    /// `12`.
    Int(i64),
    /// `1.5`.
    Float(f64),
    /// `10s`, in nanoseconds.
    Duration(i64),
    /// `'text'`.
    String(String),
    /// `/re/`: a valid pattern in RE2 syntax.
    Regex(String),
    /// `*`.
    Star,
    /// `lambda: expr`, without the keyword and with its variables replaced by literals.
    Lambda(Arc<Expr>),
    /// `['a', *]`. Never nested.
    List(Vec<Value>),
    /// `"name"` outside a lambda, which is almost always meant as a string.
    Reference(String),
    /// `time(every, offset)` for a batch query's `groupBy`, both in nanoseconds.
    TimeDimension {
        /// The length of an interval.
        every: i64,
        /// The shift of its start. Zero by default.
        offset: i64,
    },
    Object(ObjectId),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ValueType {
    /// A type that variables cannot be declared with, such as a node.
    Invalid,
    Float,
    Int,
    String,
    Bool,
    Regex,
    Duration,
    Lambda,
    List,
    Star,
}

impl ValueType {
    /// The types that a script can declare, in the order of the manual.
    pub const DECLARABLE: [ValueType; 9] = [
        ValueType::Int,
        ValueType::Float,
        ValueType::Bool,
        ValueType::String,
        ValueType::Regex,
        ValueType::Duration,
        ValueType::Lambda,
        ValueType::List,
        ValueType::Star,
    ];

    /// The name in a declaration and in the API: `bool`, not `boolean`.
    pub fn declared_name(self) -> &'static str {
        match self {
            ValueType::Invalid => "invalid",
            ValueType::Float => "float",
            ValueType::Int => "int",
            ValueType::String => "string",
            ValueType::Bool => "bool",
            ValueType::Regex => "regex",
            ValueType::Duration => "duration",
            ValueType::Lambda => "lambda",
            ValueType::List => "list",
            ValueType::Star => "star",
        }
    }

    pub fn from_declared_name(name: &str) -> Option<ValueType> {
        Self::DECLARABLE.into_iter().find(|candidate| candidate.declared_name() == name)
    }

    /// Returns the placeholder for a value that a template does not have yet, or `None` for
    /// `Invalid`. The placeholder of a lambda is the reference `""`, which can have any type.
    pub fn zero(self) -> Option<Value> {
        Some(match self {
            ValueType::Invalid => return None,
            ValueType::Float => Value::Float(0.0),
            ValueType::Int => Value::Int(0),
            ValueType::String => Value::String(String::new()),
            ValueType::Bool => Value::Bool(false),
            ValueType::Regex => Value::Regex(String::new()),
            ValueType::Duration => Value::Duration(0),
            ValueType::Lambda => {
                let kind = ExprKind::Reference(String::new());
                Value::Lambda(Arc::new(Expr { span: Span::default(), comment: None, kind }))
            }
            ValueType::List => Value::List(Vec::new()),
            ValueType::Star => Value::Star,
        })
    }
}

/// The name in Kapacitor's messages: `boolean`, not `bool`.
impl fmt::Display for ValueType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ValueType::Invalid => "invalid type",
            ValueType::Bool => "boolean",
            other => other.declared_name(),
        })
    }
}

impl Value {
    pub fn value_type(&self) -> ValueType {
        match self {
            Value::Bool(_) => ValueType::Bool,
            Value::Int(_) => ValueType::Int,
            Value::Float(_) => ValueType::Float,
            Value::Duration(_) => ValueType::Duration,
            Value::String(_) => ValueType::String,
            Value::Regex(_) => ValueType::Regex,
            Value::Star => ValueType::Star,
            Value::Lambda(_) => ValueType::Lambda,
            Value::List(_) => ValueType::List,
            Value::Reference(_) | Value::TimeDimension { .. } | Value::Object(_) => ValueType::Invalid,
        }
    }

    /// The Go type that Kapacitor's messages name. The host describes objects instead.
    pub fn go_type(&self) -> &'static str {
        match self {
            Value::Bool(_) => "bool",
            Value::Int(_) => "int64",
            Value::Float(_) => "float64",
            Value::Duration(_) => "time.Duration",
            Value::String(_) => "string",
            Value::Regex(_) => "*regexp.Regexp",
            Value::Star => "*ast.StarNode",
            Value::Lambda(_) => "*ast.LambdaNode",
            Value::List(_) => "[]interface {}",
            Value::Reference(_) => "*ast.ReferenceNode",
            Value::TimeDimension { .. } => "kapacitor.TimeDimension",
            Value::Object(_) => "pipeline.Node",
        }
    }

    /// Returns the value as a literal at `span`, or `None` if scripts have no literal for it.
    pub fn to_literal(&self, span: Span) -> Option<Expr> {
        let kind = match self {
            Value::Bool(value) => ExprKind::Bool(*value),
            Value::Int(value) => ExprKind::Int { value: *value, octal: false },
            Value::Float(value) => ExprKind::Float(*value),
            Value::Duration(ns) => ExprKind::Duration { ns: *ns, literal: duration::format_influx(*ns) },
            Value::String(value) => ExprKind::String { value: value.clone(), triple: false },
            Value::Regex(pattern) => ExprKind::Regex(pattern.clone()),
            Value::Star => ExprKind::Star,
            Value::Lambda(body) => ExprKind::Lambda(Arc::clone(body)),
            Value::List(items) => {
                ExprKind::List(items.iter().map(|item| item.to_literal(span)).collect::<Option<_>>()?)
            }
            Value::Reference(_) | Value::TimeDimension { .. } | Value::Object(_) => return None,
        };
        Some(Expr { span, comment: None, kind })
    }

    /// The approximate size of a copy.
    pub(crate) fn copied_bytes(&self) -> usize {
        match self {
            Value::String(text) => 32 + text.len() + text.matches("{{").count() * ACTION_BYTES,
            Value::Regex(text) | Value::Reference(text) => 32 + text.len(),
            Value::List(items) => 32 + items.iter().map(Value::copied_bytes).sum::<usize>(),
            _ => 32,
        }
    }
}

/// Formats a value like Go's `%v`, but expressions and references as in a script.
impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Bool(value) => write!(f, "{value}"),
            Value::Int(value) => write!(f, "{value}"),
            Value::Float(value) if value.is_infinite() => {
                f.write_str(if *value > 0.0 { "+Inf" } else { "-Inf" })
            }
            Value::Float(value) => write!(f, "{value}"),
            Value::Duration(ns) => f.write_str(&duration::format_influx(*ns)),
            Value::String(text) | Value::Regex(text) => f.write_str(text),
            Value::Star => f.write_str("*"),
            Value::Lambda(body) => write!(f, "lambda: {}", format_expr(body)),
            Value::List(items) => {
                f.write_str("[")?;
                for (index, item) in items.iter().enumerate() {
                    write!(f, "{}{item}", if index > 0 { " " } else { "" })?;
                }
                f.write_str("]")
            }
            Value::Reference(name) => write!(f, "\"{name}\""),
            Value::TimeDimension { every, offset } => {
                let every = duration::format_influx(*every);
                let offset = duration::format_influx(*offset);
                write!(f, "time({every}, {offset})")
            }
            Value::Object(_) => f.write_str("node"),
        }
    }
}
