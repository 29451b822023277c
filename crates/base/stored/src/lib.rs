//! The encoding of values that are stored or sent to other members: MessagePack, with the names of fields and variants. A type can
//! gain a field with `#[serde(default)]`, or a variant, and earlier values stay readable (`docs/internals/formats.md`).
//!
//! MessagePack has one `nil`, so a stored type must not have an `Option` of an `Option`.

pub mod version_5;

use rmp_serde::Serializer;
use rmp_serde::config::BytesMode;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Begins every value. For postcard this is an overlong zero, which it never writes, so no value of version 5 begins with it.
const HEADER: [u8; 2] = [0x80, 0x00];

/// How a value is encoded. The cluster version decides which encoding a member writes, and it reads both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    /// See [`version_5`].
    Version5,
    Current,
}

impl Encoding {
    pub fn of(bytes: &[u8]) -> Encoding {
        if bytes.starts_with(&HEADER) { Encoding::Current } else { Encoding::Version5 }
    }
}

/// Why bytes cannot be decoded.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the header is missing")]
    NoHeader,
    #[error(transparent)]
    MessagePack(#[from] rmp_serde::decode::Error),
    #[error("{0}")]
    Version5(String),
}

pub fn encode<T: Serialize + ?Sized>(value: &T) -> Vec<u8> {
    let mut serializer = serializer().with_struct_map();
    value.serialize(&mut serializer).expect("plain values always encode");
    serializer.into_inner()
}

/// Omits the names of fields, for values with many instances of one struct. Such a struct can gain fields only at its end.
pub fn encode_compact<T: Serialize + ?Sized>(value: &T) -> Vec<u8> {
    let mut serializer = serializer();
    value.serialize(&mut serializer).expect("plain values always encode");
    serializer.into_inner()
}

/// Decodes the result of [`encode`] or [`encode_compact`].
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Error> {
    Ok(rmp_serde::from_slice(bytes.strip_prefix(&HEADER).ok_or(Error::NoHeader)?)?)
}

fn serializer() -> Serializer<Vec<u8>> {
    Serializer::new(buffer()).with_bytes(BytesMode::ForceIterables)
}

/// A buffer that has the header, and the capacity for a typical value.
fn buffer() -> Vec<u8> {
    let mut bytes = Vec::with_capacity(256);
    bytes.extend(HEADER);
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde::Deserialize;

    #[derive(Serialize)]
    struct Before {
        name: String,
        bytes: Vec<u8>,
    }

    #[derive(Debug, PartialEq, Deserialize)]
    struct After {
        name: String,
        bytes: Vec<u8>,
        #[serde(default)]
        added: u32,
    }

    #[test]
    fn a_type_can_gain_a_field() {
        let before = Before { name: "a".into(), bytes: vec![255; 100] };
        for bytes in [encode(&before), encode_compact(&before)] {
            assert_eq!(Encoding::of(&bytes), Encoding::Current);
            assert!(bytes.len() < 130, "a byte takes one byte");
            let after = After { name: "a".into(), bytes: vec![255; 100], added: 0 };
            assert_eq!(decode::<After>(&bytes).unwrap(), after);
        }
    }

    #[test]
    fn no_number_of_postcard_looks_like_the_header() {
        for number in (0..64).map(|shift| 1u64 << shift).chain([0]) {
            assert_eq!(Encoding::of(&postcard::to_vec(&(number, 0u8)).unwrap()), Encoding::Version5);
        }
    }
}
