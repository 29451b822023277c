//! Decodes Go's gob format, which describes its types before a value, into JSON.

use serde_json::{Map, Value};
use std::collections::HashMap;

/// The longest value that is decoded. In memory it may take many times as much.
const BYTES_MAX: usize = 16 << 20;

/// Kapacitor's values are four deep.
const DEPTH_MAX: usize = 32;

enum Type {
    Bool,
    Int,
    Uint,
    Float,
    Text,
    /// Bytes, and types such as times that encode themselves. They become null.
    Opaque,
    List(i64),
    Map(i64, i64),
    /// Names and types of the fields.
    Struct(Vec<(String, i64)>),
}

const INT: i64 = 2;
const TEXT: i64 = 6;
const DEFINITION: i64 = 16;
const NAMED: i64 = 18;
const FIELD: i64 = 21;
/// Numbers from 64 on belong to the types of a value.
const ENCODES_ITSELF: i64 = 24;

/// Decodes the first value. `None` means that it is damaged, or has a type that Kapacitor does not store.
pub fn decode(bytes: &[u8]) -> Option<Value> {
    if bytes.len() > BYTES_MAX {
        return None;
    }

    let mut types = known();
    let mut input = bytes;
    loop {
        let length = usize::try_from(uint(&mut input)?).ok()?;
        let mut message = input.split_off(..length)?;
        let id = int(&mut message)?;
        if id >= 0 {
            return value(&types, id, &mut message, 0);
        }
        let definition = value(&types, DEFINITION, &mut message, 0)?;
        types.insert(id.checked_neg()?, defined(&definition)?);
    }
}

/// The types that definitions are made of.
fn known() -> HashMap<i64, Type> {
    let fields = |fields: &[(&str, i64)]| {
        Type::Struct(fields.iter().map(|(name, id)| ((*name).to_owned(), *id)).collect())
    };
    HashMap::from([
        (1, Type::Bool),
        (INT, Type::Int),
        (3, Type::Uint),
        (4, Type::Float),
        (5, Type::Opaque),
        (TEXT, Type::Text),
        (
            DEFINITION,
            fields(&[
                ("array", 17),
                ("slice", 19),
                ("struct", 20),
                ("map", 23),
                ("opaque", ENCODES_ITSELF),
                ("opaque", ENCODES_ITSELF),
                ("opaque", ENCODES_ITSELF),
            ]),
        ),
        (17, fields(&[("named", NAMED), ("item", INT), ("length", INT)])),
        (NAMED, fields(&[("name", TEXT), ("id", INT)])),
        (19, fields(&[("named", NAMED), ("item", INT)])),
        (20, fields(&[("named", NAMED), ("fields", 22)])),
        (FIELD, fields(&[("name", TEXT), ("id", INT)])),
        (22, Type::List(FIELD)),
        (23, fields(&[("named", NAMED), ("key", INT), ("item", INT)])),
        (ENCODES_ITSELF, fields(&[("named", NAMED)])),
    ])
}

fn defined(definition: &Value) -> Option<Type> {
    let (kind, given) = definition.as_object()?.iter().next()?;
    let id = |name: &str| given[name].as_i64();
    Some(match kind.as_str() {
        "array" | "slice" => Type::List(id("item")?),
        "map" => Type::Map(id("key")?, id("item")?),
        "struct" => {
            let fields = given["fields"].as_array().into_iter().flatten();
            let field = |field: &Value| Some((field["name"].as_str()?.to_owned(), field["id"].as_i64()?));
            Type::Struct(fields.map(field).collect::<Option<_>>()?)
        }
        _ => Type::Opaque,
    })
}

fn value(types: &HashMap<i64, Type>, id: i64, input: &mut &[u8], depth: usize) -> Option<Value> {
    if depth > DEPTH_MAX {
        return None;
    }

    let part = |id: i64, input: &mut &[u8]| value(types, id, input, depth + 1);
    Some(match types.get(&id)? {
        Type::Bool => (uint(input)? != 0).into(),
        Type::Int => int(input)?.into(),
        Type::Uint => uint(input)?.into(),
        Type::Float => f64::from_bits(uint(input)?.swap_bytes()).into(),
        Type::Text => String::from_utf8_lossy(bytes(input)?).into(),
        Type::Opaque => {
            bytes(input)?;
            Value::Null
        }
        Type::List(item) => (0..uint(input)?).map(|_| part(*item, input)).collect::<Option<Vec<_>>>()?.into(),
        Type::Map(key, item) => {
            let count = uint(input)?;
            let pair = |_| Some((part(*key, input)?.as_str()?.to_owned(), part(*item, input)?));
            Value::Object((0..count).map(pair).collect::<Option<_>>()?)
        }
        Type::Struct(fields) => {
            let mut members = Map::new();
            let mut next = 0_usize;
            loop {
                // Fields without a value are left out. Each begins with its distance from the one before.
                let distance = usize::try_from(uint(input)?).ok()?;
                if distance == 0 {
                    return Some(Value::Object(members));
                }
                next = next.checked_add(distance)?;
                let (name, id) = fields.get(next - 1)?;
                members.insert(name.clone(), part(*id, input)?);
            }
        }
    })
}

fn bytes<'b>(input: &mut &'b [u8]) -> Option<&'b [u8]> {
    let length = usize::try_from(uint(input)?).ok()?;
    input.split_off(..length)
}

/// Small numbers take a byte; others begin with the negated number of bytes that follow.
fn uint(input: &mut &[u8]) -> Option<u64> {
    let first = *input.split_off_first()?;
    if first < 128 {
        return Some(first.into());
    }
    let length = usize::from(first.wrapping_neg());
    let digits = (length <= 8).then(|| input.split_off(..length))??;
    Some(digits.iter().fold(0, |number, digit| number << 8 | u64::from(*digit)))
}

/// If the lowest bit is set, the others are inverted.
fn int(input: &mut &[u8]) -> Option<i64> {
    let coded = uint(input)?;
    let number = (coded >> 1) as i64;
    Some(if coded & 1 == 0 { number } else { !number })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers() {
        for (bytes, expected) in [
            (&[0x07][..], Some(7)),
            (&[0xfe, 0x01, 0x00], Some(256)),
            (&[0xf8, 1, 2, 3, 4, 5, 6, 7, 8], Some(0x0102_0304_0506_0708)),
            (&[0xfe, 0x01], None),
            (&[0x80], None),
            (&[], None),
        ] {
            assert_eq!(uint(&mut &*bytes), expected, "{bytes:?}");
        }

        for (bytes, expected) in [([0x06], 3), ([0x05], -3), ([0x01], -1)] {
            assert_eq!(int(&mut &bytes[..]), Some(expected));
        }
    }

    proptest::proptest! {
        #[test]
        fn any_bytes_are_a_value_or_none(bytes: Vec<u8>) {
            let _ = decode(&bytes);
        }
    }
}
