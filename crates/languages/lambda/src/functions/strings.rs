//! String functions. Positions and lengths are in bytes.

use super::strings_go as go;
use super::{Body, Function, Signature, int, text};
use crate::error::CallError;
use crate::ops::TEXT_BYTES_MAX;
use crate::scope::Env;
use crate::types::{Ty, Val};
use std::borrow::Cow;

macro_rules! function {
    ($name:literal, ($($arg:ident),*) -> $result:ident, $body:expr, $doc:literal) => {
        Function {
            name: $name,
            doc: $doc,
            signatures: &[Signature { args: &[$(Ty::$arg),*], result: Ty::$result }],
            body: $body,
        }
    };
}

pub(super) const FUNCTIONS: &[Function] = &[
    function!("strContains", (Str, Str) -> Bool, Body::StrBool(|s, part| s.contains(part)),
        "Whether the first string contains the second."),
    function!("strContainsAny", (Str, Str) -> Bool, Body::StrBool(|s, chars| go::index_any(s, chars) >= 0),
        "Whether the first string contains any character of the second."),
    function!("strCount", (Str, Str) -> Int, Body::StrInt(|s, part| s.matches(part).count() as i64),
        "The number of non-overlapping occurrences of the second string in the first."),
    function!("strHasPrefix", (Str, Str) -> Bool, Body::StrBool(|s, prefix| s.starts_with(prefix)),
        "Whether the first string starts with the second."),
    function!("strHasSuffix", (Str, Str) -> Bool, Body::StrBool(|s, suffix| s.ends_with(suffix)),
        "Whether the first string ends with the second."),
    function!("strIndex", (Str, Str) -> Int, Body::StrInt(|s, part| place(s.find(part))),
        "The index of the first occurrence of the second string in the first, or -1."),
    function!("strIndexAny", (Str, Str) -> Int, Body::StrInt(go::index_any),
        "The first index in the first string of any character of the second, or -1."),
    function!("strLastIndex", (Str, Str) -> Int, Body::StrInt(|s, part| place(s.rfind(part))),
        "The index of the last occurrence of the second string in the first, or -1."),
    function!("strLastIndexAny", (Str, Str) -> Int, Body::StrInt(go::last_index_any),
        "The last index in the first string of any character of the second, or -1."),
    function!("strLength", (Str) -> Int, Body::Any(length), "The length of a string in bytes."),
    function!("strReplace", (Str, Str, Str, Int) -> Str, Body::Any(replace),
        "Replaces the second string with the third in the first, at most the given number of times (-1: all)."),
    function!("strSubstring", (Str, Int, Int) -> Str, Body::Any(substring),
        "The substring from the start index up to the stop index, which must be less than the length."),
    function!("strToLower", (Str) -> Str, Body::Any(|args, _| Ok(Val::Str(go::lower(text(args, 0))))),
        "Converts to lower case."),
    function!("strToUpper", (Str) -> Str, Body::Any(|args, _| Ok(Val::Str(go::upper(text(args, 0))))),
        "Converts to upper case."),
    function!("strTrim", (Str, Str) -> Str, Body::Part(|s, cut| s.trim_matches(|c| cut.contains(c))),
        "Removes the characters of the second string from both ends of the first."),
    function!("strTrimLeft", (Str, Str) -> Str, Body::Part(|s, cut| s.trim_start_matches(|c| cut.contains(c))),
        "Removes the characters of the second string from the start of the first."),
    function!("strTrimPrefix", (Str, Str) -> Str, Body::Part(|s, prefix| s.trim_prefix(prefix)),
        "Removes the second string from the start of the first."),
    function!("strTrimRight", (Str, Str) -> Str, Body::Part(|s, cut| s.trim_end_matches(|c| cut.contains(c))),
        "Removes the characters of the second string from the end of the first."),
    function!("strTrimSpace", (Str) -> Str, Body::Any(trim_space), "Removes white space from both ends."),
    function!("strTrimSuffix", (Str, Str) -> Str, Body::Part(|s, suffix| s.trim_suffix(suffix)),
        "Removes the second string from the end of the first."),
];

fn place(found: Option<usize>) -> i64 {
    found.map_or(-1, |at| at as i64)
}

fn length<'a>(args: &mut [Val<'a>], _: &Env) -> Result<Val<'a>, CallError> {
    Ok(Val::Int(text(args, 0).len() as i64))
}

fn trim_space<'a>(args: &mut [Val<'a>], _: &Env) -> Result<Val<'a>, CallError> {
    Ok(Val::Str(match text(args, 0) {
        Cow::Borrowed(s) => Cow::Borrowed(s.trim()),
        Cow::Owned(s) => Cow::Owned(s.trim().to_owned()),
    }))
}

fn replace<'a>(args: &mut [Val<'a>], _: &Env) -> Result<Val<'a>, CallError> {
    let whole = text(args, 0);
    let old = text(args, 1);
    let new = text(args, 2);

    let times = usize::try_from(int(args, 3)).unwrap_or(usize::MAX);
    if times == 0 || old == new {
        return Ok(Val::Str(whole));
    }

    let growth = new.len().saturating_sub(old.len());
    if whole.len().saturating_add(1).saturating_mul(growth) > TEXT_BYTES_MAX {
        let found = whole.matches(old.as_ref()).take(times).count();
        if whole.len().saturating_add(found.saturating_mul(growth)) > TEXT_BYTES_MAX {
            return Err(CallError::TooLong);
        }
    }

    Ok(Val::Str(whole.replacen(old.as_ref(), &new, times).into()))
}

fn substring<'a>(args: &mut [Val<'a>], _: &Env) -> Result<Val<'a>, CallError> {
    let start = int(args, 1);
    let stop = int(args, 2);
    if let Some(negative) = [start, stop].into_iter().find(|at| *at < 0) {
        return Err(CallError::NegativeIndex(negative));
    }

    let whole = text(args, 0);
    let from = start as usize;
    let to = stop as usize;
    if to >= whole.len() {
        return Err(CallError::StopIndex(stop));
    }

    let Some(part) = whole.as_bytes().get(from..to) else {
        return Err(CallError::StartIndex(start, stop));
    };

    // An index may fall inside a character. The rest of the character becomes the replacement
    // character.
    Ok(Val::Str(match &whole {
        Cow::Borrowed(whole) if whole.get(from..to).is_some() => Cow::Borrowed(&whole[from..to]),
        _ => String::from_utf8_lossy(part).into_owned().into(),
    }))
}
