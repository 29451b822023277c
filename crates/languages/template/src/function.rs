//! All functions that a template can call, and the escapers that html templates add.

use crate::html::Escaper;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Function {
    And,
    Call,
    Html,
    Index,
    Js,
    Len,
    Not,
    Or,
    Print,
    Printf,
    Println,
    Raw,
    Slice,
    UrlQuery,
    Eq,
    Ge,
    Gt,
    Le,
    Lt,
    Ne,
    Json,
    JsonCompact,
    /// Like `print` without the `<nil>`. An html template turns `html a b` into this first.
    EvalArgs,
    Escape(Escaper),
    /// A function of an [`Extension`](crate::Extension).
    Extended(&'static str),
}

/// The functions that a template may call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Functions {
    Builtin,
    /// Also Kapacitor's `json` and `jsonCompact`.
    WithJson,
    /// Also those of an [`Extension`](crate::Extension).
    Extended(&'static [&'static str]),
}

/// Name, function, minimum and maximum number of arguments.
const FUNCTIONS: &[(&str, Function, usize, usize)] = &[
    ("and", Function::And, 1, usize::MAX),
    ("call", Function::Call, 1, usize::MAX),
    ("eq", Function::Eq, 1, usize::MAX),
    ("ge", Function::Ge, 2, 2),
    ("gt", Function::Gt, 2, 2),
    ("html", Function::Html, 0, usize::MAX),
    ("index", Function::Index, 1, usize::MAX),
    ("js", Function::Js, 0, usize::MAX),
    ("json", Function::Json, 1, 1),
    ("jsonCompact", Function::JsonCompact, 1, 1),
    ("le", Function::Le, 2, 2),
    ("len", Function::Len, 1, 1),
    ("lt", Function::Lt, 2, 2),
    ("ne", Function::Ne, 2, 2),
    ("not", Function::Not, 1, 1),
    ("or", Function::Or, 1, usize::MAX),
    ("print", Function::Print, 0, usize::MAX),
    ("printf", Function::Printf, 1, usize::MAX),
    ("println", Function::Println, 0, usize::MAX),
    ("raw", Function::Raw, 1, 1),
    ("slice", Function::Slice, 1, usize::MAX),
    ("urlquery", Function::UrlQuery, 0, usize::MAX),
];

impl Function {
    pub fn find(name: &str, functions: Functions) -> Option<Function> {
        if let Functions::Extended(names) = functions
            && let Some(name) = names.iter().find(|known| **known == name)
        {
            return Some(Function::Extended(name));
        }
        let function = FUNCTIONS.iter().find(|entry| entry.0 == name)?.1;
        let json = matches!(function, Function::Json | Function::JsonCompact);
        (!json || functions == Functions::WithJson).then_some(function)
    }

    pub fn name(self) -> &'static str {
        match self {
            Function::EvalArgs => "_eval_args_",
            Function::Escape(escaper) => escaper.name(),
            Function::Extended(name) => name,
            function => FUNCTIONS.iter().find(|entry| entry.1 == function).map_or("", |entry| entry.0),
        }
    }

    /// The minimum and maximum number of arguments.
    pub fn arity(self) -> (usize, usize) {
        FUNCTIONS.iter().find(|entry| entry.1 == self).map_or((0, usize::MAX), |entry| (entry.2, entry.3))
    }
}

impl std::fmt::Display for Function {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name())
    }
}
