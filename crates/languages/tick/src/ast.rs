//! The syntax tree of a TICKscript. The parser builds it, and the formatter, the evaluator and the
//! crate `lambda` read it. It knows nothing about nodes.

use std::sync::Arc;

/// A range of bytes in the source text, `start..end`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Span {
    pub start: u32,
    pub end: u32,
}

impl Span {
    pub fn to(self, other: Span) -> Span {
        Span { start: self.start.min(other.start), end: self.end.max(other.end) }
    }
}

/// Adjacent `//` lines before a node. `lines` has one trimmed string per line, without the slashes.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Comment {
    pub lines: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Program {
    pub statements: Vec<Statement>,
    /// The comments after the last statement.
    pub trailing: Option<Comment>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Statement {
    /// The comment before the statement, which describes a variable.
    pub comment: Option<Comment>,
    pub span: Span,
    pub kind: StatementKind,
}

#[derive(Clone, Debug, PartialEq)]
pub enum StatementKind {
    /// `var name = expr`.
    Declaration { name: Ident, value: Expr },
    /// `var name type`: a parameter of a template, without a default.
    TypeDeclaration {
        name: Ident,
        /// One of `int float bool string regex duration lambda list star`.
        type_name: Ident,
    },
    /// `dbrp "db"."rp"`.
    Dbrp { db: String, rp: String },
    /// An expression that is evaluated for its effect, nearly always a chain.
    Expression(Expr),
}

#[derive(Clone, Debug, PartialEq)]
pub struct Ident {
    pub name: String,
    pub span: Span,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Expr {
    pub span: Span,
    /// The comment directly before the expression.
    pub comment: Option<Comment>,
    pub kind: ExprKind,
}

#[derive(Clone, Debug, PartialEq)]
pub enum ExprKind {
    Bool(bool),
    /// `12`, `0755`. The formatter needs the base.
    Int {
        value: i64,
        /// Written with a leading zero.
        octal: bool,
    },
    /// `1.5`, `.5`, `5.`.
    Float(f64),
    /// `10s`. The formatter needs the literal.
    Duration {
        ns: i64,
        literal: String,
    },
    /// `'text'` or `'''text'''`.
    String {
        /// The text without quotes and escapes.
        value: String,
        triple: bool,
    },
    /// `/re/`, without the slashes and with `\/` unescaped.
    Regex(String),
    Star,
    /// `"name"`: a field or tag of a point.
    Reference(String),
    /// A bare name: a variable, or the start of a chain (`stream`, `batch`).
    Ident(String),
    /// `[a, 'b', *]`.
    List(Vec<Expr>),
    /// `-x`, `!x`.
    Unary {
        op: UnaryOp,
        operand: Box<Expr>,
    },
    /// `a + b`.
    Binary {
        op: BinaryOp,
        op_span: Span,
        left: Box<Expr>,
        right: Box<Expr>,
        /// Written in parentheses.
        parens: bool,
        /// The operands are on different lines.
        multiline: bool,
    },
    /// `name(args)`, or `recv.name(args)` as part of a chain.
    Call(Call),
    /// `recv|name(...)`, `recv.name(...)`, `recv@name(...)`, `recv.name`.
    Chain {
        receiver: Box<Expr>,
        link: Link,
        link_span: Span,
        /// A [`ExprKind::Call`], or an [`ExprKind::Ident`] for a property read.
        member: Box<Expr>,
    },
    /// `lambda: expr`. It is shared because tasks keep it after the tree is dropped.
    Lambda(Arc<Expr>),
}

#[derive(Clone, Debug, PartialEq)]
pub struct Call {
    pub name: Ident,
    pub args: Vec<Expr>,
    /// The arguments span several lines.
    pub multiline: bool,
    /// A comment before the closing parenthesis.
    pub trailing: Option<Comment>,
}

/// The operator that continues a chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Link {
    /// `.`: a property.
    Property,
    /// `|`: a new node.
    Chain,
    /// `@`: a user-defined function.
    Dynamic,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum UnaryOp {
    Neg,
    Not,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum BinaryOp {
    Add,
    Sub,
    Mul,
    Div,
    Mod,
    Eq,
    Ne,
    Lt,
    Le,
    Gt,
    Ge,
    Match,
    NotMatch,
    And,
    Or,
}

impl BinaryOp {
    pub fn symbol(self) -> &'static str {
        match self {
            BinaryOp::Add => "+",
            BinaryOp::Sub => "-",
            BinaryOp::Mul => "*",
            BinaryOp::Div => "/",
            BinaryOp::Mod => "%",
            BinaryOp::Eq => "==",
            BinaryOp::Ne => "!=",
            BinaryOp::Lt => "<",
            BinaryOp::Le => "<=",
            BinaryOp::Gt => ">",
            BinaryOp::Ge => ">=",
            BinaryOp::Match => "=~",
            BinaryOp::NotMatch => "!~",
            BinaryOp::And => "AND",
            BinaryOp::Or => "OR",
        }
    }
}
