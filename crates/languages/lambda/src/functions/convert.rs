//! Conversions from one type to another.

use super::{Body, Function, Signature, float, int, text};
use crate::error::CallError;
use crate::scope::Env;
use crate::text::{NotNumber, parse_float, parse_int, plain_float};
use crate::types::{Ty, Val};
use std::borrow::Cow;
use tick::duration::{format_influx, parse_influx};
use tick::float_to_int;

/// One signature for each type of a single argument.
macro_rules! signatures {
    ($result:ident: $($arg:ident)*) => {
        &[$(Signature { args: &[Ty::$arg], result: Ty::$result }),*]
    };
}

pub(super) const FUNCTIONS: &[Function] = &[
    Function {
        name: "bool",
        doc: "Converts to a boolean; accepts the numbers 0 and 1, and strings such as 'true', 'F' or '1'.",
        signatures: signatures!(Bool: Bool Str Int Float),
        body: Body::Any(boolean),
    },
    Function {
        name: "int",
        doc: "Converts to an integer; a float is truncated, a string is parsed as a decimal number.",
        signatures: signatures!(Int: Bool Str Int Float),
        body: Body::Any(integer),
    },
    Function {
        name: "float",
        doc: "Converts to a float.",
        signatures: signatures!(Float: Bool Str Int Float),
        body: Body::Any(real),
    },
    Function {
        name: "string",
        doc: "Converts to a string; a float has no exponent, a duration uses its largest whole unit.",
        signatures: signatures!(Str: Bool Str Int Float Duration),
        body: Body::Any(string),
    },
    Function {
        name: "duration",
        doc: "Converts a number of units, or a string such as '1h30m' (the unit is ignored), to a duration.",
        signatures: &[
            Signature { args: &[Ty::Duration], result: Ty::Duration },
            Signature { args: &[Ty::Int, Ty::Duration], result: Ty::Duration },
            Signature { args: &[Ty::Float, Ty::Duration], result: Ty::Duration },
            Signature { args: &[Ty::Str, Ty::Duration], result: Ty::Duration },
        ],
        body: Body::Any(duration),
    },
];

fn not_number(name: &'static str, why: NotNumber, text: &str) -> CallError {
    match why {
        NotNumber::Syntax => CallError::Syntax(name, text.into()),
        NotNumber::Range => CallError::Range(name, text.into()),
    }
}

fn boolean<'a>(args: &mut [Val<'a>], _: &Env) -> Result<Val<'a>, CallError> {
    Ok(Val::Bool(match &args[0] {
        Val::Bool(v) => *v,
        Val::Int(v @ (0 | 1)) => *v == 1,
        Val::Int(v) => return Err(CallError::NotBoolean(*v)),
        Val::Float(v) if *v == 0.0 || *v == 1.0 => *v == 1.0,
        Val::Float(v) => return Err(CallError::FloatNotBoolean(*v)),
        _ => {
            let text = text(args, 0);
            match text.as_ref() {
                "1" | "t" | "T" | "TRUE" | "true" | "True" => true,
                "0" | "f" | "F" | "FALSE" | "false" | "False" => false,
                other => return Err(CallError::Syntax("ParseBool", other.into())),
            }
        }
    }))
}

fn integer<'a>(args: &mut [Val<'a>], _: &Env) -> Result<Val<'a>, CallError> {
    Ok(Val::Int(match &args[0] {
        Val::Bool(v) => i64::from(*v),
        Val::Float(v) => float_to_int(*v),
        Val::Int(v) => *v,
        _ => {
            let text = text(args, 0);
            parse_int(&text).map_err(|why| not_number("ParseInt", why, &text))?
        }
    }))
}

fn real<'a>(args: &mut [Val<'a>], _: &Env) -> Result<Val<'a>, CallError> {
    Ok(Val::Float(match &args[0] {
        Val::Bool(v) => f64::from(u8::from(*v)),
        Val::Float(v) => *v,
        Val::Int(v) => *v as f64,
        _ => {
            let text = text(args, 0);
            parse_float(&text).map_err(|why| not_number("ParseFloat", why, &text))?
        }
    }))
}

fn string<'a>(args: &mut [Val<'a>], _: &Env) -> Result<Val<'a>, CallError> {
    Ok(Val::Str(match &args[0] {
        Val::Bool(v) => Cow::Borrowed(if *v { "true" } else { "false" }),
        Val::Int(v) => v.to_string().into(),
        Val::Float(v) => plain_float(*v).into(),
        Val::Duration(v) => format_influx(*v).into(),
        _ => text(args, 0),
    }))
}

fn duration<'a>(args: &mut [Val<'a>], _: &Env) -> Result<Val<'a>, CallError> {
    Ok(Val::Duration(match &args[0] {
        Val::Duration(v) => *v,
        Val::Int(v) => v.wrapping_mul(int(args, 1)),
        Val::Float(_) => float_to_int(float(args, 0) * int(args, 1) as f64),
        _ => {
            let text = text(args, 0);
            parse_influx(&text).map_err(|_| CallError::Duration(text.as_ref().into()))?
        }
    }))
}
