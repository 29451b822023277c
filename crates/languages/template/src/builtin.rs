//! The builtin functions. Errors have Go's messages without the leading `error calling f:`.

use std::borrow::Cow;

use crate::budget::{BYTES_PER_STEP, Budget, Exceeded};
use crate::compare;
use crate::format;
use crate::function::Function;
use crate::json;
use crate::text;
use crate::value::{Content, Element, Value};

type Outcome<'a> = Result<Value<'a>, String>;

/// Charges for what a function will read of its arguments, before it is called.
pub(crate) fn charge_arguments(
    function: Function,
    args: &[Value<'_>],
    budget: &Budget,
) -> Result<(), Exceeded> {
    match (function, args) {
        (Function::Len | Function::Not | Function::Slice, _) => return Ok(()),
        (Function::Index, [_, keys @ ..]) => return charge_strings(keys, budget),
        (Function::Printf, [layout, operands @ ..]) => {
            charge_printf(layout.text().unwrap_or_default(), operands, budget)?;
        }
        (
            Function::Print
            | Function::Println
            | Function::Html
            | Function::Js
            | Function::UrlQuery
            | Function::Raw
            | Function::EvalArgs
            | Function::Escape(_),
            _,
        ) => {
            budget.charge_printing(args)?;
        }
        _ => {}
    }
    charge_strings(args, budget)
}

/// Charges for reading the borrowed strings among the arguments. An owned one was charged for when it was made or copied.
pub(crate) fn charge_strings(args: &[Value<'_>], budget: &Budget) -> Result<(), Exceeded> {
    let length = |arg: &Value<'_>| match arg {
        Value::Str(Cow::Borrowed(text)) | Value::Safe(_, Cow::Borrowed(text)) => text.len(),
        _ => 0,
    };
    budget.charge_bytes(args.iter().map(length).sum())
}

/// A string may be of any length, because a precision can cut it.
fn charge_printf(layout: &str, operands: &[Value<'_>], budget: &Budget) -> Result<(), Exceeded> {
    let mut bytes = 0;
    for operand in operands.iter().filter(|operand| operand.text().is_none()) {
        bytes += budget.charge_printing(std::slice::from_ref(operand))?;
    }

    // Each index, as in `%.0[1]v`, can format an operand again without any output.
    budget.charge_bytes(layout.matches('[').count().saturating_mul(bytes))
}

/// Calls a function whose number of arguments is already checked.
///
/// The evaluator handles `and`, `or`, `call` and `slice` itself. The first two may leave arguments
/// unevaluated, and the last two depend on the origin of an argument.
pub(crate) fn call<'a>(function: Function, args: &[Value<'a>], html: bool, budget: &Budget) -> Outcome<'a> {
    let (first, rest) = match args.split_first() {
        Some((first, rest)) => (first, rest),
        None => (&Value::Nil, args),
    };
    let second = rest.first().unwrap_or(&Value::Nil);

    Ok(match function {
        Function::And | Function::Or | Function::Call | Function::Slice | Function::Extended(_) => Value::Nil,
        Function::Index => return index(first, rest),
        Function::Len => Value::Native(len(first)?),
        Function::Not => Value::Bool(!first.truth()),
        Function::Print => Value::owned(format::print(args)),
        Function::Println => Value::owned(format::println(args)),
        Function::Printf => {
            Value::owned(format::printf(first.text().unwrap_or_default(), rest, budget.limits().output_bytes))
        }
        Function::Html => Value::owned(text::html(&text::join(args))),
        Function::Js => Value::owned(text::js(&text::join(args))),
        Function::UrlQuery => Value::owned(gofmt::url::query_escape(&text::join(args))),
        Function::Raw => Value::Safe(Content::Html, Cow::Owned(text::join(args))),
        Function::Eq => Value::Bool(compare::eq(first, rest)?),
        Function::Ne => Value::Bool(!compare::eq(first, rest)?),
        Function::Lt => Value::Bool(compare::lt(first, second)?),
        Function::Le => Value::Bool(compare::le(first, second)?),
        Function::Gt => Value::Bool(!compare::le(first, second)?),
        Function::Ge => Value::Bool(!compare::lt(first, second)?),
        Function::Json => json_text(first, "\n", html, budget),
        Function::JsonCompact => json_text(first, "", html, budget),
        Function::EvalArgs => Value::owned(format::print(args)),
        Function::Escape(escaper) => Value::owned(escaper.apply(args)),
    })
}

/// Kapacitor ignores errors of the encoder, which then outputs nothing.
fn json_text<'a>(value: &Value<'a>, end: &str, html: bool, budget: &Budget) -> Value<'a> {
    let mut out = String::new();
    match json::encode(&mut out, value) {
        Ok(()) => out.push_str(end),
        Err(_) => {
            budget.add(out.len() / BYTES_PER_STEP);
            out = String::new();
        }
    }
    if html { Value::Safe(Content::Js, Cow::Owned(out)) } else { Value::owned(out) }
}

/// Converts an index into something of `len` elements. The end itself is allowed.
fn position(index: &Value<'_>, len: usize) -> Result<usize, String> {
    let number = match index {
        Value::Nil => return Err("cannot index slice/array with nil".into()),
        value => match value.integer() {
            Some(number) => number,
            None => {
                let kind = value.type_name();
                return Err(format!("cannot index slice/array with type {kind}"));
            }
        },
    };

    match usize::try_from(number) {
        Ok(position) if position <= len => Ok(position),
        _ => Err(format!("index out of range: {number}")),
    }
}

fn index<'a>(item: &Value<'a>, indexes: &[Value<'a>]) -> Outcome<'a> {
    if matches!(item, Value::Nil) {
        return Err("index of untyped nil".into());
    }

    let mut item = item.clone();
    for index in indexes {
        item = match &item {
            Value::Nil => return Err("index of nil pointer".into()),
            Value::Str(text) | Value::Safe(_, text) => {
                let at = position(index, text.len())?;
                let byte = text.as_bytes().get(at).ok_or("reflect: string index out of range")?;
                Value::Byte(*byte)
            }
            Value::List(span) => {
                let at = position(index, span.len())?;
                span.get(at).ok_or("reflect: slice index out of range")?
            }
            Value::Map(map) => {
                let key = match index {
                    Value::Str(key) => key,
                    Value::Nil => return Err("value is nil; should be of type string".into()),
                    other => {
                        let kind = other.type_name();
                        return Err(format!("value has type {kind}; should be string"));
                    }
                };

                map.get(key).unwrap_or_else(|| match map.element() {
                    Element::Text => Value::from(""),
                    Element::Any => Value::Nil,
                })
            }
            other => return Err(format!("can't index item of type {}", other.type_name())),
        };
    }
    Ok(item)
}

/// Slices the first argument by the others. `boxed` is the position in `args` of the first index
/// that came out of an `interface {}` map or list; Go does not accept those as indexes.
pub(crate) fn slice<'a>(args: &[Value<'a>], boxed: Option<usize>) -> Outcome<'a> {
    let (item, indexes) = match args.split_first() {
        None | Some((Value::Nil, _)) => return Err("slice of untyped nil".into()),
        Some(parts) => parts,
    };

    if indexes.len() > 3 {
        return Err(format!("too many slice indexes: {}", indexes.len()));
    }

    let (len, capacity) = match item {
        Value::Str(_) | Value::Safe(..) if indexes.len() == 3 => {
            return Err("cannot 3-index slice a string".into());
        }
        Value::Str(text) | Value::Safe(_, text) => (text.len(), text.len()),
        Value::List(span) => (span.len(), span.capacity()),
        other => return Err(format!("can't slice item of type {}", other.type_name())),
    };
    let mut bounds = [0, len, capacity];

    for (at, (bound, index)) in bounds.iter_mut().zip(indexes).enumerate() {
        if boxed == Some(at + 1) {
            return Err("cannot index slice/array with type interface {}".into());
        }
        *bound = position(index, capacity)?;
    }

    let [from, to, end] = bounds;
    if from > to {
        return Err(format!("invalid slice index: {from} > {to}"));
    }
    if indexes.len() == 3 && to > end {
        return Err(format!("invalid slice index: {to} > {end}"));
    }

    Ok(match item {
        Value::List(span) => Value::List(span.part(from, to)),
        Value::Str(text) => Value::Str(cut(text, from, to)),
        Value::Safe(content, text) => Value::Safe(*content, cut(text, from, to)),
        _ => Value::Nil,
    })
}

/// Returns the bytes `from..to`. A character cut in half becomes U+FFFD, because our text is always
/// UTF-8.
fn cut<'a>(text: &Cow<'a, str>, from: usize, to: usize) -> Cow<'a, str> {
    match text {
        Cow::Borrowed(text) => match text.get(from..to) {
            Some(part) => Cow::Borrowed(part),
            None => String::from_utf8_lossy(text.as_bytes().get(from..to).unwrap_or_default()),
        },
        Cow::Owned(text) => Cow::Owned(
            String::from_utf8_lossy(text.as_bytes().get(from..to).unwrap_or_default()).into_owned(),
        ),
    }
}

fn len(item: &Value<'_>) -> Result<i64, String> {
    let len = match item {
        Value::Nil => return Err("reflect: call of reflect.Value.Type on zero Value".into()),
        Value::Str(text) | Value::Safe(_, text) => text.len(),
        Value::List(span) => span.len(),
        Value::Map(map) => map.len(),
        other => return Err(format!("len of type {}", other.type_name())),
    };
    Ok(len as i64)
}
