//! The arguments of chain methods and properties, with Kapacitor's errors. Kapacitor calls Go
//! methods by reflection, and users search the web for Go's message about a wrong argument.

use std::sync::Arc;
use tick::Value;
use tick::ast::Expr;

pub struct Args<'a> {
    pub values: &'a [Value],
    /// Name of the property or the chain method.
    pub name: &'a str,
    /// The Go type it belongs to, such as `*pipeline.FromNode`.
    pub receiver: &'a str,
}

/// A type that an argument can have.
pub trait Arg: Sized {
    /// Name of the type in Go.
    const GO: &'static str;

    /// `None` if the value has another type.
    fn take(value: &Value) -> Option<Self>;
}

impl Arg for String {
    const GO: &'static str = "string";
    fn take(value: &Value) -> Option<String> {
        match value {
            Value::String(text) => Some(text.to_string()),
            _ => None,
        }
    }
}

impl Arg for i64 {
    const GO: &'static str = "int64";
    fn take(value: &Value) -> Option<i64> {
        match value {
            Value::Int(n) => Some(*n),
            _ => None,
        }
    }
}

impl Arg for f64 {
    const GO: &'static str = "float64";
    fn take(value: &Value) -> Option<f64> {
        match value {
            Value::Float(n) => Some(*n),
            _ => None,
        }
    }
}

impl Arg for bool {
    const GO: &'static str = "bool";
    fn take(value: &Value) -> Option<bool> {
        match value {
            Value::Bool(b) => Some(*b),
            _ => None,
        }
    }
}

/// A duration in nanoseconds.
#[derive(Clone, Copy, Debug)]
pub struct Duration(pub i64);

impl From<Duration> for serde_json::Value {
    fn from(duration: Duration) -> serde_json::Value {
        duration.0.into()
    }
}

impl Arg for Duration {
    const GO: &'static str = "time.Duration";
    fn take(value: &Value) -> Option<Duration> {
        match value {
            Value::Duration(ns) => Some(Duration(*ns)),
            _ => None,
        }
    }
}

impl Arg for Arc<Expr> {
    const GO: &'static str = "*ast.LambdaNode";
    fn take(value: &Value) -> Option<Arc<Expr>> {
        match value {
            Value::Lambda(expr) => Some(expr.clone()),
            _ => None,
        }
    }
}

/// A value of any type, in the form that the options of handlers have.
impl Arg for serde_json::Value {
    const GO: &'static str = "interface {}";
    fn take(value: &Value) -> Option<serde_json::Value> {
        match value {
            Value::Bool(b) => Some((*b).into()),
            Value::Int(n) | Value::Duration(n) => Some((*n).into()),
            Value::Float(n) => Some((*n).into()),
            Value::String(text) => Some(text.as_str().into()),
            Value::List(items) => items.iter().map(<Self as Arg>::take).collect(),
            _ => None,
        }
    }
}

/// Go's error about a call with too many arguments.
const TOO_MANY: &str = "reflect: Call with too many input arguments";

#[derive(Clone, Debug, PartialEq)]
pub enum ArgumentError {
    /// The error names the place of the call.
    Here(String),
    /// Like `Here`, for a call with too many arguments.
    TooMany(String),
    /// The error is about the whole script, as in Kapacitor.
    Script(String),
}

impl From<String> for ArgumentError {
    fn from(why: String) -> ArgumentError {
        ArgumentError::Here(why)
    }
}

impl Args<'_> {
    fn call_message(&self, why: &str) -> String {
        format!("error calling func {:?} on obj {}: {why}", self.name, self.receiver)
    }

    fn wrong(&self, why: String) -> ArgumentError {
        ArgumentError::Here(self.call_message(&why))
    }

    pub fn len(&self) -> usize {
        self.values.len()
    }

    pub fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    pub fn exactly(&self, n: usize) -> Result<(), ArgumentError> {
        self.between(n, n)
    }

    pub fn between(&self, least: usize, most: usize) -> Result<(), ArgumentError> {
        if self.len() < least {
            return Err(self.wrong("reflect: Call with too few input arguments".into()));
        }
        if self.len() > most {
            return Err(ArgumentError::TooMany(self.call_message(TOO_MANY)));
        }
        Ok(())
    }

    /// Argument `at` of a method.
    pub fn get<T: Arg>(&self, at: usize) -> Result<T, ArgumentError> {
        let Some(value) = self.values.get(at) else {
            return Err(self.wrong("reflect: Call with too few input arguments".into()));
        };
        if T::GO == "string" && matches!(value, Value::Reference(_)) {
            return Err(wrong_quotes());
        }

        T::take(value).ok_or_else(|| {
            let got = value.go_type();
            let hint = unit_hint::<T>(value);
            self.wrong(format!("reflect: Call using {got} as type {}{hint}", T::GO))
        })
    }

    /// The only argument of a method.
    pub fn one<T: Arg>(&self) -> Result<T, ArgumentError> {
        self.exactly(1)?;
        self.get(0)
    }

    /// The value for a field that Kapacitor sets directly.
    pub fn set<T: Arg>(&self) -> Result<T, ArgumentError> {
        let [value] = self.values else {
            return Err(ArgumentError::Here(format!(
                "too many arguments to set property {} on {}",
                upper_first(self.name),
                self.receiver
            )));
        };

        if T::GO == "string" && matches!(value, Value::Reference(_)) {
            return Err(wrong_quotes());
        }

        T::take(value).ok_or_else(|| {
            let got = value.go_type();
            let want = T::GO;
            let hint = unit_hint::<T>(value);
            self.wrong(format!("reflect.Set: value of type {got} is not assignable to type {want}{hint}"))
        })
    }

    /// The arguments from `from` on, of a variadic method.
    pub fn rest<T: Arg>(&self, from: usize) -> Result<Vec<T>, ArgumentError> {
        let rest = self.values.get(from..).unwrap_or_default();
        rest.iter()
            .map(|value| {
                if T::GO == "string" && matches!(value, Value::Reference(_)) {
                    return Err(wrong_quotes());
                }
                T::take(value).ok_or_else(|| {
                    let got = value.go_type();
                    let want = T::GO;
                    let hint = unit_hint::<T>(value);
                    self.wrong(format!("reflect: cannot use {got} as type {want} in Call{hint}"))
                })
            })
            .collect()
    }

    /// A property without arguments, which enables an option.
    pub fn flag(&self) -> Result<bool, ArgumentError> {
        self.exactly(0)?;
        Ok(true)
    }

    /// An error of the call, with the text that Kapacitor puts before it.
    pub fn refuse(&self, why: impl Into<String>) -> ArgumentError {
        self.wrong(why.into())
    }
}

/// A hint for a duration without a unit or in quotes, and for an integer in place of a float. Otherwise nothing.
fn unit_hint<T: Arg>(value: &Value) -> String {
    match value {
        Value::Int(n) if T::GO == Duration::GO => format!("; a duration has a unit: {n}s"),
        Value::Int(n) if T::GO == f64::GO => format!("; a float has a decimal point: {n}.0"),
        Value::String(text) if T::GO == Duration::GO && is_duration(text) => {
            format!("; a duration has no quotes: {text}")
        }
        _ => String::new(),
    }
}

fn is_duration(text: &str) -> bool {
    tick::parse_lambda(text).is_ok_and(|expr| matches!(expr.kind, tick::ast::ExprKind::Duration { .. }))
}

fn wrong_quotes() -> ArgumentError {
    let why = "cannot assign *ast.ReferenceNode to type string, did you use double quotes instead of single quotes?";
    ArgumentError::Here(why.into())
}

/// Kapacitor looks a name up with its first letter in upper case: `.Period` is `.period`.
pub(crate) fn same_name(written: &str, name: &str) -> bool {
    let is_plain = written.is_ascii() && name.is_ascii();
    match (written.split_at_checked(1), name.split_at_checked(1)) {
        (Some(written), Some(name)) if is_plain => {
            written.1 == name.1 && written.0.eq_ignore_ascii_case(name.0)
        }
        _ => upper_first(written) == upper_first(name),
    }
}

/// Go's exported spelling of a name.
pub fn upper_first(name: &str) -> String {
    let mut chars = name.chars();
    chars.next().map_or_default(|first| first.to_uppercase().chain(chars).collect())
}
