//! Reads the rows of a SELECT from JSON into columns. Large queries spend most of their time here.

use crate::error::shorten;
use jiff::Timestamp;
use memchr::memchr2;
use model::Column;
use std::borrow::Cow;

const SHAPE: &str = "the values are not rows with a value for each column";

type Rows = (Vec<i64>, Vec<(String, Column)>);

/// The times of the rows, and every other column with its name. Numbers become floats, as in Kapacitor, because JSON does
/// not distinguish integers from floats. With `integers`, whole numbers become integers. A column may hold values of
/// several types.
///
/// `text` must be valid JSON, which makes reading it simple.
pub(crate) fn read(text: &str, names: Vec<String>, integers: bool) -> Result<Rows, String> {
    let time = names.iter().position(|name| name == "time").ok_or("there is no column \"time\"")?;
    let mut columns: Vec<_> = names.into_iter().map(|name| (name, Column::default())).collect();
    let mut times = Vec::new();
    let mut text = Text { text, at: 0 };
    text.expect(b'[')?;

    while text.begins_row()? {
        for (at, (name, column)) in columns.iter_mut().enumerate() {
            match text.next() {
                b'0'..=b'9' | b'-' if at == time => times.push(text.number()?),
                b'"' if at == time => times.push(rfc3339_nanos(&text.string()?)?),
                _ if at == time => return Err("a time is not a number or a string".to_owned()),
                b'0'..=b'9' | b'-' if integers => {
                    let start = text.at;
                    match text.number() {
                        Ok(integer) => column.push_int(integer),
                        Err(_) => {
                            text.at = start;
                            column.push_float(text.number()?);
                        }
                    }
                }
                b'0'..=b'9' | b'-' => column.push_float(text.number()?),
                b'"' => column.push_str(&text.string()?),
                b't' => {
                    column.push_bool(true);
                    text.at += "rue".len();
                }
                b'f' => {
                    column.push_bool(false);
                    text.at += "alse".len();
                }
                b'n' => {
                    column.push_missing();
                    text.at += "ull".len();
                }
                b']' => return Err(format!("a row has no value for {name:?}")),
                _ => return Err(format!("a value of {name:?} is a list or an object")),
            }
        }
        text.expect(b']')?;
    }

    columns.remove(time);
    Ok((times, columns))
}

/// Some servers that implement InfluxDB's API ignore `epoch=ns`.
fn rfc3339_nanos(text: &str) -> Result<i64, String> {
    let invalid = |why: &str| format!("the time {:?} is {why}", shorten(text));
    let time: Timestamp = text.parse().map_err(|_| invalid("not a number or in RFC 3339 format"))?;
    i64::try_from(time.as_nanosecond()).map_err(|_| invalid("out of range"))
}

struct Text<'a> {
    text: &'a str,
    /// The position after the last byte read.
    at: usize,
}

impl<'a> Text<'a> {
    /// The next byte that is not a separator, or `]` at the end of the text.
    #[inline]
    fn next(&mut self) -> u8 {
        loop {
            let byte = self.text.as_bytes().get(self.at).copied().unwrap_or(b']');
            self.at += 1;
            if !matches!(byte, b',' | b' ' | b'\t' | b'\r' | b'\n') {
                return byte;
            }
        }
    }

    fn expect(&mut self, bracket: u8) -> Result<(), String> {
        if self.next() == bracket { Ok(()) } else { Err(SHAPE.to_owned()) }
    }

    /// False after the last row.
    fn begins_row(&mut self) -> Result<bool, String> {
        match self.next() {
            b'[' => Ok(true),
            b']' => Ok(false),
            _ => Err(SHAPE.to_owned()),
        }
    }

    /// The number whose first byte was read.
    #[inline]
    fn number<T: std::str::FromStr>(&mut self) -> Result<T, String> {
        let start = self.at - 1;
        let rest = &self.text.as_bytes()[self.at..];
        let len =
            rest.iter().position(|byte| !matches!(byte, b'0'..=b'9' | b'.' | b'e' | b'E' | b'+' | b'-'));
        self.at += len.unwrap_or(rest.len());
        let number = &self.text[start..self.at];
        number.parse().map_err(|_| format!("the number {number} cannot be used"))
    }

    /// The string whose opening quote was read.
    #[inline]
    fn string(&mut self) -> Result<Cow<'a, str>, String> {
        let start = self.at;
        let mut escaped = false;
        while let Some(len) = memchr2(b'"', b'\\', &self.text.as_bytes()[self.at..]) {
            self.at += len + 1;
            if self.text.as_bytes()[self.at - 1] == b'"' {
                return if escaped {
                    serde_json::from_str(&self.text[start - 1..self.at]).map_err(|error| error.to_string())
                } else {
                    Ok(Cow::Borrowed(&self.text[start..self.at - 1]))
                };
            }

            escaped = true;
            self.at += 1;
        }

        Err("unterminated string".to_owned())
    }
}
