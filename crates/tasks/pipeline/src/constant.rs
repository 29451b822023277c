//! Lambda functions in constant expressions: `'quiet since ' + string(10m)`.

use lambda::{Env, FunctionSet, Lambda, State, TagScope};
use model::TagSet;
use tick::Value;
use tick::ast::{Call, Expr, ExprKind, Ident, Span};

/// The value of a function of constants; `None` if there is no such function.
pub fn call(name: &str, args: &[Value]) -> Option<Result<Value, String>> {
    lambda::functions().find(|function| function.name == name)?;
    Some(evaluate(name, args))
}

fn evaluate(name: &str, args: &[Value]) -> Result<Value, String> {
    let span = Span::default();
    let args = args.iter().map(|arg| arg.to_literal(span));
    let args = args.collect::<Option<_>>().ok_or("a node is no argument of a function")?;
    let name = Ident { name: name.into(), span };
    let call = Call { name: name.clone(), args, multiline: false, trailing: None };
    let call = Expr { span, comment: None, kind: ExprKind::Call(call) };
    let lambda = Lambda::compile(&call, FunctionSet::Task).map_err(|error| error.message)?;

    // Every member compiles the script, and does so again after a restart: all must get the same.
    if lambda.is_stateful() || name.name == "now" {
        return Err(format!(
            "{}() has no constant value: use it in a lambda expression, which is evaluated with each point",
            name.name
        ));
    }

    let scope = TagScope { tags: &TagSet::empty(), time: 0 };
    let value =
        lambda.eval(&scope, &mut State::default(), &Env::utc(0)).map_err(|error| error.to_string())?;
    constant(value).ok_or_else(|| format!("{}() gives nothing that a constant can be", name.name))
}

fn constant(value: model::Value) -> Option<Value> {
    Some(match value {
        model::Value::Float(value) => Value::Float(value),
        model::Value::Int(value) => Value::Int(value),
        model::Value::Bool(value) => Value::Bool(value),
        model::Value::Str(value) => Value::String((*value).into()),
        model::Value::Duration(value) => Value::Duration(value),
        model::Value::Null | model::Value::Time(_) => return None,
    })
}
