//! Parses, formats and evaluates TICKscripts. The evaluator runs a script's variables and chains
//! against a [`Host`], which knows the nodes; this crate does not.
//!
//! To run a script, call [`parse`] and then [`evaluate`] with the pipeline as host. The command
//! line only needs [`parse`] and [`format()`].

pub mod ast;
pub mod codes;
mod comment;
mod constant;
mod diagnostic;
pub mod duration;
mod evaluate;
mod format;
mod go;
mod host;
mod lex;
mod limits;
mod literal;
mod parse;
mod program;
pub mod re2;
mod resolve;
mod scope;
mod source;
mod suggest;
mod token;
mod value;

pub use diagnostic::{Diagnostic, Kind, RemoteDiagnostic};
pub use evaluate::{Mode, ScriptInfo, VarInfo, evaluate};
pub use format::{format, format_expr};
pub use go::float_to_int;
pub use gofmt::{quote, quote_char};
pub use host::{Arg, Host};
pub use lex::tokens;
pub use limits::{MAX_HEIGHT, MAX_NESTING, MAX_PATTERN_COST, MAX_SCRIPT_BYTES, MAX_TOKENS};
pub use parse::{parse, parse_lambda, parse_lambda_within};
pub use program::{TaskType, VarDeclaration, dbrps, declared_vars, task_type};
pub use source::{Position, position};
pub use suggest::did_you_mean;
pub use token::{Token, TokenKind};
pub use value::{ObjectId, Value, ValueType};
