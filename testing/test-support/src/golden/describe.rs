//! Renders a value as one line of text, with the names of its fields and variants and the types of its numbers.
//! The names of types are left out, because they are not part of any format.

use serde::de::value::Error;
use serde::ser::{self, Serialize};

pub(crate) fn describe(value: &impl Serialize) -> String {
    let mut text = Text(String::new());
    match value.serialize(&mut text) {
        Ok(()) => text.0,
        Err(error) => format!("<{error}>"),
    }
}

struct Text(String);

/// The items of a compound value.
struct Items<'a> {
    text: &'a mut Text,
    separator: &'static str,
    close: &'static str,
}

impl Text {
    fn put(&mut self, text: &str) -> Result<(), Error> {
        self.0.push_str(text);
        Ok(())
    }

    fn open(&mut self, name: &str, open: &str, close: &'static str) -> Result<Items<'_>, Error> {
        self.0.extend([name, open]);
        Ok(Items { text: self, separator: "", close })
    }
}

impl Items<'_> {
    fn item<T: Serialize + ?Sized>(&mut self, field: Option<&str>, value: &T) -> Result<(), Error> {
        self.text.0.push_str(std::mem::replace(&mut self.separator, ", "));
        self.text.0.extend(field.into_iter().flat_map(|field| [field, ": "]));
        value.serialize(&mut *self.text)
    }
}

macro_rules! scalars {
    ($($method:ident($type:ty) $format:literal,)*) => {$(
        fn $method(self, value: $type) -> Result<(), Error> {
            self.put(&format!($format, value))
        }
    )*};
}

impl<'a> ser::Serializer for &'a mut Text {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Items<'a>;
    type SerializeTuple = Items<'a>;
    type SerializeTupleStruct = Items<'a>;
    type SerializeTupleVariant = Items<'a>;
    type SerializeMap = Items<'a>;
    type SerializeStruct = Items<'a>;
    type SerializeStructVariant = Items<'a>;

    scalars! {
        serialize_bool(bool) "{}",
        serialize_i8(i8) "{}i8",
        serialize_i16(i16) "{}i16",
        serialize_i32(i32) "{}i32",
        serialize_i64(i64) "{}i64",
        serialize_i128(i128) "{}i128",
        serialize_u8(u8) "{}u8",
        serialize_u16(u16) "{}u16",
        serialize_u32(u32) "{}u32",
        serialize_u64(u64) "{}u64",
        serialize_u128(u128) "{}u128",
        serialize_f32(f32) "{}f32",
        serialize_f64(f64) "{}f64",
        serialize_char(char) "{:?}",
        serialize_str(&str) "{:?}",
    }

    fn is_human_readable(&self) -> bool {
        false
    }

    fn serialize_bytes(self, bytes: &[u8]) -> Result<(), Error> {
        self.put(&format!("b\"{}\"", bytes.escape_ascii()))
    }

    fn serialize_none(self) -> Result<(), Error> {
        self.put("None")
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<(), Error> {
        self.serialize_newtype_variant("Option", 1, "Some", value)
    }

    fn serialize_unit(self) -> Result<(), Error> {
        self.put("()")
    }

    fn serialize_unit_struct(self, _: &str) -> Result<(), Error> {
        self.put("()")
    }

    fn serialize_unit_variant(self, _: &str, _: u32, variant: &str) -> Result<(), Error> {
        self.put(variant)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: &str, value: &T) -> Result<(), Error> {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &str,
        _: u32,
        variant: &str,
        value: &T,
    ) -> Result<(), Error> {
        self.open(variant, "(", ")")?.item(None, value)?;
        self.put(")")
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Items<'a>, Error> {
        self.open("", "[", "]")
    }

    fn serialize_tuple(self, _: usize) -> Result<Items<'a>, Error> {
        self.open("", "(", ")")
    }

    fn serialize_tuple_struct(self, _: &str, _: usize) -> Result<Items<'a>, Error> {
        self.open("", "(", ")")
    }

    fn serialize_tuple_variant(self, _: &str, _: u32, variant: &str, _: usize) -> Result<Items<'a>, Error> {
        self.open(variant, "(", ")")
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Items<'a>, Error> {
        self.open("", "{", "}")
    }

    fn serialize_struct(self, _: &str, _: usize) -> Result<Items<'a>, Error> {
        self.open("", "{", "}")
    }

    fn serialize_struct_variant(self, _: &str, _: u32, variant: &str, _: usize) -> Result<Items<'a>, Error> {
        self.open(variant, " {", "}")
    }
}

macro_rules! compounds {
    ($($trait:ident::$method:ident($($field:ident)?) as $label:expr,)*) => {$(
        impl ser::$trait for Items<'_> {
            type Ok = ();
            type Error = Error;

            fn $method<T: Serialize + ?Sized>(&mut self, $($field: &'static str,)? value: &T) -> Result<(), Error> {
                self.item($label, value)
            }

            fn end(self) -> Result<(), Error> {
                self.text.put(self.close)
            }
        }
    )*};
}

compounds! {
    SerializeSeq::serialize_element() as None,
    SerializeTuple::serialize_element() as None,
    SerializeTupleStruct::serialize_field() as None,
    SerializeTupleVariant::serialize_field() as None,
    SerializeStruct::serialize_field(field) as Some(field),
    SerializeStructVariant::serialize_field(field) as Some(field),
}

impl ser::SerializeMap for Items<'_> {
    type Ok = ();
    type Error = Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), Error> {
        self.item(None, key)
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        self.text.put(" => ")?;
        value.serialize(&mut *self.text)
    }

    fn end(self) -> Result<(), Error> {
        self.text.put(self.close)
    }
}
