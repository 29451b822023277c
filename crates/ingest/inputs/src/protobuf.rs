//! Reads protobuf messages field by field, without building them: a message of a few bytes can stand for structures that
//! take a hundred times as much memory.

use crate::Error;
use crate::lines::KEY_BYTES_MAX;
use std::borrow::Cow;

/// The value of a field as it is on the wire.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Wire<'a> {
    Varint(u64),
    Fixed64(u64),
    Fixed32,
    /// A string, a message or packed numbers.
    Bytes(&'a [u8]),
}

/// The fields of a message, with their numbers.
#[derive(Clone, Debug)]
pub struct Message<'a>(pub &'a [u8]);

impl<'a> Message<'a> {
    fn varint(&mut self) -> Result<u64, Error> {
        let mut value = 0;
        for shift in (0..64).step_by(7) {
            let (byte, rest) = self.0.split_first().ok_or_else(truncated)?;
            self.0 = rest;
            value |= u64::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                return Ok(value);
            }
        }

        Err(Error::new("invalid protobuf: a number has more than 64 bits"))
    }

    fn take(&mut self, bytes: u64) -> Result<&'a [u8], Error> {
        let taken = usize::try_from(bytes).ok().and_then(|bytes| self.0.split_at_checked(bytes));
        let (taken, rest) = taken.ok_or_else(truncated)?;
        self.0 = rest;
        Ok(taken)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], Error> {
        self.take(N as u64)?.try_into().map_err(|_| truncated())
    }

    fn field(&mut self) -> Result<(u64, Wire<'a>), Error> {
        let key = self.varint()?;
        let value = match key & 7 {
            0 => Wire::Varint(self.varint()?),
            1 => Wire::Fixed64(u64::from_le_bytes(self.array()?)),
            2 => {
                let length = self.varint()?;
                Wire::Bytes(self.take(length)?)
            }
            5 => {
                self.take(4)?;
                Wire::Fixed32
            }
            other => return Err(Error::new(format!("invalid protobuf: there is no wire type {other}"))),
        };
        Ok((key >> 3, value))
    }
}

/// The numbers of a packed field.
pub fn varints(packed: &[u8]) -> impl Iterator<Item = Result<u64, Error>> {
    let mut rest = Message(packed);
    std::iter::from_fn(move || {
        let number = (!rest.0.is_empty()).then(|| rest.varint())?;
        if number.is_err() {
            rest.0 = &[];
        }
        Some(number)
    })
}

fn truncated() -> Error {
    Error::new("invalid protobuf: it ends in the middle of a field")
}

impl<'a> Iterator for Message<'a> {
    type Item = Result<(u64, Wire<'a>), Error>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.0.is_empty() {
            return None;
        }
        let field = self.field();
        if field.is_err() {
            self.0 = &[];
        }
        Some(field)
    }
}

/// Decodes a string. Invalid UTF-8 becomes U+FFFD, which is three times as long, so a string that is too long for a
/// series key is truncated first. It will be rejected anyway.
pub fn text(bytes: &[u8]) -> Cow<'_, str> {
    String::from_utf8_lossy(&bytes[..bytes.len().min(KEY_BYTES_MAX + 1)])
}

/// The numbers of a packed field of eight bytes each.
pub fn fixed64(bytes: &[u8]) -> impl Iterator<Item = u64> {
    bytes.as_chunks().0.iter().map(|chunk| u64::from_le_bytes(*chunk))
}
