//! Reads postcard by a layout, into the MessagePack value that the current encoding would have.

use super::{Layout, Layouts};
use crate::Error;
use rmpv::Value;
use serde::Deserialize;

impl Layouts {
    pub(super) fn read(&self, layout: &Layout, input: &mut &[u8]) -> Result<Value, Error> {
        Ok(match layout {
            Layout::Unit => Value::Nil,
            Layout::Bool => take::<bool>(input)?.into(),
            Layout::Byte => take::<u8>(input)?.into(),
            Layout::Unsigned => take::<u64>(input)?.into(),
            Layout::Signed => take::<i64>(input)?.into(),
            Layout::F32 => take::<f32>(input)?.into(),
            Layout::F64 => take::<f64>(input)?.into(),
            Layout::String => take::<&str>(input)?.into(),
            Layout::Bytes => take::<&[u8]>(input)?.into(),
            Layout::Option(content) => {
                let is_present: bool = take(input)?;
                if is_present { self.read(content, input)? } else { Value::Nil }
            }
            Layout::List(item) => {
                let count: usize = take(input)?;
                Value::Array((0..count).map(|_| self.read(item, input)).collect::<Result<_, _>>()?)
            }
            Layout::Map(key, value) => {
                let count: usize = take(input)?;
                let entries = (0..count).map(|_| Ok((self.read(key, input)?, self.read(value, input)?)));
                Value::Map(entries.collect::<Result<_, Error>>()?)
            }
            Layout::Tuple(items) => {
                Value::Array(items.iter().map(|item| self.read(item, input)).collect::<Result<_, _>>()?)
            }
            Layout::Struct(fields) => {
                let fields = fields.iter().map(|(name, field)| self.read_named(name, field, input));
                Value::Map(fields.collect::<Result<_, _>>()?)
            }
            Layout::Enum(variants) => {
                let position: usize = take(input)?;
                match variants.get(position) {
                    Some((name, None)) => name.as_str().into(),
                    Some((name, Some(content))) => Value::Map(vec![self.read_named(name, content, input)?]),
                    None => return Err(Error::Version5(format!("an enum has no variant {position}"))),
                }
            }
            Layout::Named(name) => self.read(self.get(name)?, input)?,
        })
    }

    fn read_named(&self, name: &str, layout: &Layout, input: &mut &[u8]) -> Result<(Value, Value), Error> {
        Ok((name.into(), self.read(layout, input)?))
    }
}

fn take<'a, T: Deserialize<'a>>(input: &mut &'a [u8]) -> Result<T, Error> {
    let (value, rest) = postcard::take_from_bytes(input)
        .map_err(|_| Error::Version5("a value is cut off or invalid".into()))?;
    *input = rest;
    Ok(value)
}
