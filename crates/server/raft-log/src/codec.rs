//! The encoding on disk and on the wire: little-endian, lengths before contents, a version byte
//! first.

use std::collections::BTreeSet;

use bytes::{Buf, Bytes};

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    #[error("it ends too early")]
    Short,
    #[error("{0} bytes follow its end")]
    Long(usize),
    #[error("version {found} is not the version {wanted} that this member reads")]
    Version { found: u8, wanted: u8 },
    #[error("{0}")]
    Wrong(&'static str),
}

pub trait Encode {
    fn put(&self, out: &mut Vec<u8>);
}

pub trait Decode: Sized {
    fn decode_from(reader: &mut Reader) -> Result<Self, DecodeError>;
}

/// Reads from a buffer. Contents are returned as slices of it, never copied.
pub struct Reader {
    bytes: Bytes,
}

impl Reader {
    pub fn new(bytes: Bytes) -> Reader {
        Reader { bytes }
    }

    /// Reads the version byte, and fails if it is not `wanted`.
    pub fn version(&mut self, wanted: u8) -> Result<(), DecodeError> {
        let found = u8::decode_from(self)?;
        if found == wanted { Ok(()) } else { Err(DecodeError::Version { found, wanted }) }
    }

    pub fn slice(&mut self, len: usize) -> Result<Bytes, DecodeError> {
        if self.bytes.len() < len {
            return Err(DecodeError::Short);
        }
        Ok(self.bytes.split_to(len))
    }

    pub fn rest(self) -> Bytes {
        self.bytes
    }

    /// Fails if bytes are left.
    pub fn end(&self) -> Result<(), DecodeError> {
        if self.bytes.is_empty() { Ok(()) } else { Err(DecodeError::Long(self.bytes.len())) }
    }

    /// Reads a number of items. Fails if the remaining bytes cannot hold that many.
    pub fn count(&mut self, bytes_each: usize) -> Result<usize, DecodeError> {
        let count = u32::decode_from(self)? as usize;
        match count.checked_mul(bytes_each) {
            Some(bytes) if bytes <= self.bytes.len() => Ok(count),
            _ => Err(DecodeError::Short),
        }
    }
}

/// Writes a number of items or bytes. Everything written here is far below 4 GiB.
pub fn put_len(len: usize, out: &mut Vec<u8>) {
    debug_assert!(u32::try_from(len).is_ok());
    out.extend_from_slice(&(len as u32).to_le_bytes());
}

impl Encode for u8 {
    fn put(&self, out: &mut Vec<u8>) {
        out.push(*self);
    }
}

impl Decode for u8 {
    fn decode_from(reader: &mut Reader) -> Result<u8, DecodeError> {
        reader.bytes.try_get_u8().map_err(|_| DecodeError::Short)
    }
}

impl Encode for bool {
    fn put(&self, out: &mut Vec<u8>) {
        out.push(u8::from(*self));
    }
}

impl Decode for bool {
    fn decode_from(reader: &mut Reader) -> Result<bool, DecodeError> {
        match u8::decode_from(reader)? {
            0 => Ok(false),
            1 => Ok(true),
            _ => Err(DecodeError::Wrong("a flag is neither 0 nor 1")),
        }
    }
}

impl Decode for u32 {
    fn decode_from(reader: &mut Reader) -> Result<u32, DecodeError> {
        reader.bytes.try_get_u32_le().map_err(|_| DecodeError::Short)
    }
}

impl Encode for u64 {
    fn put(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.to_le_bytes());
    }
}

impl Decode for u64 {
    fn decode_from(reader: &mut Reader) -> Result<u64, DecodeError> {
        reader.bytes.try_get_u64_le().map_err(|_| DecodeError::Short)
    }
}

impl Encode for Bytes {
    fn put(&self, out: &mut Vec<u8>) {
        put_len(self.len(), out);
        out.extend_from_slice(self);
    }
}

impl Decode for Bytes {
    fn decode_from(reader: &mut Reader) -> Result<Bytes, DecodeError> {
        let len = u32::decode_from(reader)? as usize;
        reader.slice(len)
    }
}

impl<T: Encode> Encode for Option<T> {
    fn put(&self, out: &mut Vec<u8>) {
        self.is_some().put(out);
        if let Some(value) = self {
            value.put(out);
        }
    }
}

impl<T: Decode> Decode for Option<T> {
    fn decode_from(reader: &mut Reader) -> Result<Option<T>, DecodeError> {
        Ok(if bool::decode_from(reader)? { Some(T::decode_from(reader)?) } else { None })
    }
}

impl Encode for BTreeSet<u64> {
    fn put(&self, out: &mut Vec<u8>) {
        put_len(self.len(), out);
        for number in self.iter() {
            number.put(out);
        }
    }
}

impl Decode for BTreeSet<u64> {
    fn decode_from(reader: &mut Reader) -> Result<BTreeSet<u64>, DecodeError> {
        let count = reader.count(8)?;
        (0..count).map(|_| u64::decode_from(reader)).collect()
    }
}

impl Encode for Vec<BTreeSet<u64>> {
    fn put(&self, out: &mut Vec<u8>) {
        put_len(self.len(), out);
        for set in self.iter() {
            set.put(out);
        }
    }
}

impl Decode for Vec<BTreeSet<u64>> {
    fn decode_from(reader: &mut Reader) -> Result<Vec<BTreeSet<u64>>, DecodeError> {
        let count = reader.count(4)?;
        (0..count).map(|_| BTreeSet::decode_from(reader)).collect()
    }
}
