//! Scalar settings: strings, booleans, numbers, durations, sizes, choices.

use std::time::Duration;

use toml::de::{DeInteger, DeValue};
use toml::{Spanned, Value};

use crate::duration::{format_duration, parse_duration};
use crate::environment::EnvWalk;
use crate::file::FileWalk;
use crate::setting::{Field, Setting, Shape};
use crate::size::Size;

/// Why a value is rejected.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ValueError {
    WrongType,
    /// The type is right, but the value is unusable for this reason.
    Invalid(&'static str),
}

/// A value that can be read from TOML and from a string.
pub(crate) trait Plain: Clone + std::fmt::Debug {
    /// The name of the type in messages, with its article.
    const WANTED: &'static str;

    fn plain_zero() -> Self;

    /// Reads a TOML value. `Ok(None)` keeps the current value.
    fn from_toml(value: &DeValue<'_>) -> Result<Option<Self>, ValueError>;

    /// Parses the value of an environment variable.
    fn from_text(text: &str) -> Result<Self, ValueError>;

    fn to_value(&self) -> Value;
}

impl<P: Plain> Setting for P {
    fn zero() -> Self {
        P::plain_zero()
    }

    fn wanted(&self) -> &'static str {
        P::WANTED
    }

    fn read(&mut self, value: &Spanned<DeValue<'_>>, field: &Field, walk: &mut FileWalk<'_>) {
        let mut with_unit = None;
        if field.nanoseconds
            && let DeValue::Integer(number) = value.get_ref()
            && let Some(nanoseconds) = integer(number)
        {
            if (1..1_000_000).contains(&nanoseconds) {
                let help = format!("add a unit, as in {} = \"{nanoseconds}s\"", field.key);
                walk.warn(value.span(), &format!("is {nanoseconds} nanoseconds"), help);
            }
            with_unit = Some(DeValue::String(format!("{nanoseconds}ns").into()));
        }

        match P::from_toml(with_unit.as_ref().unwrap_or(value.get_ref())) {
            Ok(Some(read)) => *self = read,
            Ok(None) => {}
            Err(ValueError::WrongType) => walk.wrong_type(value.span(), P::WANTED, value.get_ref()),
            Err(ValueError::Invalid(why)) => {
                walk.wrong_value(value.span(), &shown(value.get_ref(), field), why)
            }
        }
    }

    fn override_from(&mut self, name: &str, field: &Field, walk: &mut EnvWalk<'_>) {
        if let Some(text) = walk.take(name) {
            match P::from_text(&text) {
                Ok(value) => *self = value,
                Err(why) => {
                    let text = if field.redacted { "(hidden)" } else { &text };
                    walk.wrong_value(name, P::WANTED, text, why);
                }
            }
        }
    }

    fn shape(&self) -> Shape<'_> {
        Shape::Plain(self.to_value())
    }
}

/// Shows a value in a message, unless it is a secret.
fn shown(value: &DeValue<'_>, field: &Field) -> String {
    match value {
        _ if field.redacted => "(hidden)".to_owned(),
        DeValue::String(text) => text.to_string(),
        DeValue::Integer(number) => number.as_str().to_owned(),
        DeValue::Float(number) => number.as_str().to_owned(),
        other => other.type_str().to_owned(),
    }
}

impl Plain for String {
    const WANTED: &'static str = "a string";

    fn plain_zero() -> Self {
        String::new()
    }

    fn from_toml(value: &DeValue<'_>) -> Result<Option<Self>, ValueError> {
        value.as_str().map(|text| Some(text.to_owned())).ok_or(ValueError::WrongType)
    }

    fn from_text(text: &str) -> Result<Self, ValueError> {
        Ok(text.to_owned())
    }

    fn to_value(&self) -> Value {
        Value::String(self.clone())
    }
}

impl Plain for bool {
    const WANTED: &'static str = "true or false";

    fn plain_zero() -> Self {
        false
    }

    fn from_toml(value: &DeValue<'_>) -> Result<Option<Self>, ValueError> {
        value.as_bool().map(Some).ok_or(ValueError::WrongType)
    }

    // The spellings of Go's ParseBool.
    fn from_text(text: &str) -> Result<Self, ValueError> {
        match text {
            "1" | "t" | "T" | "TRUE" | "true" | "True" => Ok(true),
            "0" | "f" | "F" | "FALSE" | "false" | "False" => Ok(false),
            _ => Err(ValueError::WrongType),
        }
    }

    fn to_value(&self) -> Value {
        Value::Boolean(*self)
    }
}

impl Plain for i64 {
    const WANTED: &'static str = "a whole number";

    fn plain_zero() -> Self {
        0
    }

    fn from_toml(value: &DeValue<'_>) -> Result<Option<Self>, ValueError> {
        match value {
            DeValue::Integer(number) => {
                integer(number).map(Some).ok_or(ValueError::Invalid("the number is too large"))
            }
            // Programs write 10.0 for 10; Go's decoder accepts it when nothing is lost.
            DeValue::Float(number) => match number.as_str().parse::<f64>() {
                Ok(float) if float.fract() == 0.0 && float.abs() < 9.0e15 => Ok(Some(float as i64)),
                _ => Err(ValueError::WrongType),
            },
            _ => Err(ValueError::WrongType),
        }
    }

    fn from_text(text: &str) -> Result<Self, ValueError> {
        parse_integer(text).ok_or(ValueError::WrongType)
    }

    fn to_value(&self) -> Value {
        Value::Integer(*self)
    }
}

impl Plain for f64 {
    const WANTED: &'static str = "a number";

    fn plain_zero() -> Self {
        0.0
    }

    fn from_toml(value: &DeValue<'_>) -> Result<Option<Self>, ValueError> {
        match value {
            DeValue::Float(number) => number.as_str().parse().map(Some).map_err(|_| ValueError::WrongType),
            DeValue::Integer(number) => {
                integer(number).map(|n| Some(n as f64)).ok_or(ValueError::Invalid("the number is too large"))
            }
            _ => Err(ValueError::WrongType),
        }
    }

    fn from_text(text: &str) -> Result<Self, ValueError> {
        text.parse().map_err(|_| ValueError::WrongType)
    }

    fn to_value(&self) -> Value {
        Value::Float(*self)
    }
}

impl Plain for Duration {
    const WANTED: &'static str = "a duration such as 10s or 1h30m";

    fn plain_zero() -> Self {
        Duration::ZERO
    }

    // Kapacitor's sample file has a bare 0. An empty string keeps the default.
    fn from_toml(value: &DeValue<'_>) -> Result<Option<Self>, ValueError> {
        match value {
            DeValue::String(text) if text.is_empty() => Ok(None),
            DeValue::String(text) => parse_duration(text).map(Some).map_err(ValueError::Invalid),
            DeValue::Integer(number) => {
                parse_duration(number.as_str()).map(Some).map_err(ValueError::Invalid)
            }
            DeValue::Float(number) if number.as_str() == "0.0" => Ok(Some(Duration::ZERO)),
            _ => Err(ValueError::WrongType),
        }
    }

    fn from_text(text: &str) -> Result<Self, ValueError> {
        parse_duration(text).map_err(ValueError::Invalid)
    }

    fn to_value(&self) -> Value {
        Value::String(format_duration(*self))
    }
}

impl Plain for Size {
    const WANTED: &'static str = "a size in bytes such as 67108864 or 64MiB";

    fn plain_zero() -> Self {
        Size(0)
    }

    fn from_toml(value: &DeValue<'_>) -> Result<Option<Self>, ValueError> {
        match value {
            DeValue::String(text) => Size::parse(text).map(Some).map_err(ValueError::Invalid),
            DeValue::Integer(number) => Size::parse(number.as_str()).map(Some).map_err(ValueError::Invalid),
            _ => Err(ValueError::WrongType),
        }
    }

    fn from_text(text: &str) -> Result<Self, ValueError> {
        Size::parse(text).map_err(ValueError::Invalid)
    }

    fn to_value(&self) -> Value {
        Value::String(self.to_string())
    }
}

impl Setting for Option<i64> {
    fn zero() -> Self {
        None
    }

    fn wanted(&self) -> &'static str {
        i64::WANTED
    }

    fn read(&mut self, value: &Spanned<DeValue<'_>>, field: &Field, walk: &mut FileWalk<'_>) {
        // Kapacitor's documentation writes "" for a number that is not set.
        if value.get_ref().as_str() == Some("") {
            *self = None;
            return;
        }

        let mut number = self.unwrap_or_default();
        let known = walk.found.problems.len();
        number.read(value, field, walk);
        if walk.found.problems.len() == known {
            *self = Some(number);
        }
    }

    fn override_from(&mut self, name: &str, _field: &Field, walk: &mut EnvWalk<'_>) {
        if let Some(text) = walk.take(name) {
            match i64::from_text(&text) {
                Ok(number) => *self = Some(number),
                Err(why) => walk.wrong_value(name, i64::WANTED, &text, why),
            }
        }
    }

    fn shape(&self) -> Shape<'_> {
        self.map_or(Shape::Absent, |number| Shape::Plain(Value::Integer(number)))
    }
}

/// Returns `None` when the number does not fit 64 bits.
fn integer(number: &DeInteger<'_>) -> Option<i64> {
    i64::from_str_radix(number.as_str(), number.radix()).ok()
}

/// Go's ParseInt with base 0: `0x`, `0o`, `0b`, a leading 0 for octal, `_` between digits.
fn parse_integer(text: &str) -> Option<i64> {
    let (sign, digits) = match text.strip_prefix('-') {
        Some(rest) => ("-", rest),
        None => ("", text.trim_prefix('+')),
    };
    let lower = digits.to_ascii_lowercase();

    let (radix, digits) = match lower.as_bytes() {
        [b'0', b'x', ..] => (16, lower.get(2..)?),
        [b'0', b'o', ..] => (8, lower.get(2..)?),
        [b'0', b'b', ..] => (2, lower.get(2..)?),
        [b'0', _, ..] => (8, lower.get(1..)?),
        _ => (10, lower.as_str()),
    };

    if digits.starts_with(['-', '+']) {
        return None;
    }
    i64::from_str_radix(&format!("{sign}{}", digits.replace('_', "")), radix).ok()
}

/// Declares a setting that is one word out of a few.
macro_rules! choice {
    ($(#[doc = $about:literal])+ $name:ident, $wanted:literal { $($(#[doc = $doc:literal])+ $variant:ident $word:literal,)+ }) => {
        $(#[doc = $about])+
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum $name { $($(#[doc = $doc])+ $variant,)+ }

        impl $name {
            /// The word in the file.
            pub fn word(self) -> &'static str {
                match self { $(Self::$variant => $word,)+ }
            }
        }

        impl $crate::scalars::Plain for $name {
            const WANTED: &'static str = $wanted;

            fn plain_zero() -> Self {
                // The first variant is Go's zero value.
                [$(Self::$variant),+][0]
            }

            fn from_toml(value: &toml::de::DeValue<'_>) -> Result<Option<Self>, $crate::scalars::ValueError> {
                let text = value.as_str().ok_or($crate::scalars::ValueError::WrongType)?;
                Self::from_text(text).map(Some)
            }

            fn from_text(text: &str) -> Result<Self, $crate::scalars::ValueError> {
                match text {
                    $($word => Ok(Self::$variant),)+
                    _ => Err($crate::scalars::ValueError::Invalid(concat!("it must be ", $wanted))),
                }
            }

            fn to_value(&self) -> toml::Value {
                toml::Value::String(self.word().to_owned())
            }
        }
    };
}
pub(crate) use choice;
