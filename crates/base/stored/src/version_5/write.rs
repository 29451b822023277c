//! Writes a MessagePack value as postcard, by a layout. `None` means that the value does not match the layout.

use super::{Layout, Layouts};
use rmpv::Value;
use serde::Serialize;

impl Layouts {
    pub(super) fn write(&self, layout: &Layout, value: &Value, out: &mut Vec<u8>) -> Option<()> {
        match (layout, value) {
            (Layout::Unit, _) => Some(()),
            (Layout::Bool, Value::Boolean(value)) => put(value, out),
            (Layout::Byte, Value::Integer(number)) => put(&u8::try_from(number.as_u64()?).ok()?, out),
            (Layout::Unsigned, Value::Integer(number)) => put(&number.as_u64()?, out),
            (Layout::Signed, Value::Integer(number)) => put(&number.as_i64()?, out),
            (Layout::F32, Value::F32(number)) => put(number, out),
            (Layout::F64, Value::F64(number)) => put(number, out),
            (Layout::String, Value::String(text)) => put(&text.as_str()?, out),
            (Layout::Bytes, Value::Binary(bytes)) => put(bytes, out),
            // An empty vector does not show that its items are bytes.
            (Layout::Bytes, Value::Array(_)) => self.write(&Layout::List(Layout::Byte.into()), value, out),
            (Layout::Option(_), Value::Nil) => put(&false, out),
            (Layout::Option(content), _) => {
                put(&true, out)?;
                self.write(content, value, out)
            }
            (Layout::List(layout), Value::Array(items)) => {
                put(&items.len(), out)?;
                items.iter().try_for_each(|item| self.write(layout, item, out))
            }
            (Layout::Map(key_layout, value_layout), Value::Map(entries)) => {
                put(&entries.len(), out)?;
                entries.iter().try_for_each(|(key, value)| {
                    self.write(key_layout, key, out)?;
                    self.write(value_layout, value, out)
                })
            }
            (Layout::Tuple(layouts), Value::Array(items)) if layouts.len() == items.len() => {
                layouts.iter().zip(items).try_for_each(|(layout, item)| self.write(layout, item, out))
            }
            (Layout::Struct(fields), Value::Map(entries)) => fields.iter().try_for_each(|(name, layout)| {
                let (_, value) = entries.iter().find(|(key, _)| key.as_str() == Some(name))?;
                self.write(layout, value, out)
            }),
            (Layout::Enum(variants), _) => self.write_variant(variants, value, out),
            (Layout::Named(name), _) => self.write(self.0.get(name)?, value, out),
            _ => None,
        }
    }

    fn write_variant(
        &self,
        variants: &[(String, Option<Layout>)],
        value: &Value,
        out: &mut Vec<u8>,
    ) -> Option<()> {
        // A variant is its name, or a map from its name to its content.
        let (name, content) = match value.as_map().map(Vec::as_slice) {
            Some([(name, content)]) => (name.as_str()?, content),
            _ => (value.as_str()?, &Value::Nil),
        };

        let position = variants.iter().position(|(variant, _)| variant == name)?;
        put(&position, out)?;
        self.write(variants[position].1.as_ref().unwrap_or(&Layout::Unit), content, out)
    }
}

fn put<T: Serialize>(value: &T, out: &mut Vec<u8>) -> Option<()> {
    postcard::to_extend(value, out).ok().map(drop)
}
