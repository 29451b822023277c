//! Rewrites a postcard value field by field. Postcard encodes a struct as its fields in order and nothing else, so a
//! conversion copies the fields that stay and inserts those that are new.

use postcard::{DeserializerError, SerializerError, UnexpectedEnd};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::convert::Infallible;

pub type Result<T = ()> = std::result::Result<T, Error>;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("a value cannot be decoded: {0}")]
    Decode(#[from] DeserializerError<UnexpectedEnd, Infallible>),
    #[error("a value cannot be encoded: {0}")]
    Encode(#[from] SerializerError<Infallible, Infallible>),
    #[error("an enum has an unknown variant")]
    UnknownVariant,
    #[error("bytes are left over")]
    TrailingBytes,
}

pub struct Transcoder<'a> {
    input: &'a [u8],
    output: Vec<u8>,
}

/// Runs a conversion, which must consume all of `input`.
pub fn transcode(input: &[u8], convert: impl FnOnce(&mut Transcoder<'_>) -> Result) -> Result<Vec<u8>> {
    let mut transcoder = Transcoder { input, output: Vec::with_capacity(input.len() + 16) };
    convert(&mut transcoder)?;
    if transcoder.is_done() { Ok(transcoder.output) } else { Err(Error::TrailingBytes) }
}

impl Transcoder<'_> {
    pub fn is_done(&self) -> bool {
        self.input.is_empty()
    }

    /// Reads a value without writing it.
    pub fn take<T: DeserializeOwned>(&mut self) -> Result<T> {
        let (value, rest) = postcard::take_from_bytes(self.input)?;
        self.input = rest;
        Ok(value)
    }

    pub fn put<T: Serialize>(&mut self, value: T) -> Result {
        postcard::to_extend(&value, &mut self.output)?;
        Ok(())
    }

    /// Copies a value unchanged, and returns it.
    pub fn copy_value<T: DeserializeOwned>(&mut self) -> Result<T> {
        let before = self.input;
        let value = self.take()?;
        self.output.extend_from_slice(&before[..before.len() - self.input.len()]);
        Ok(value)
    }

    pub fn copy<T: DeserializeOwned>(&mut self) -> Result {
        self.copy_value::<T>().map(drop)
    }

    pub fn copy_rest(&mut self) -> Result {
        self.output.extend_from_slice(std::mem::take(&mut self.input));
        Ok(())
    }

    /// Copies the tag of an enum, and returns the index of the variant.
    pub fn variant(&mut self) -> Result<u32> {
        self.copy_value()
    }

    /// Converts each element of a sequence, or each entry of a map.
    pub fn each(&mut self, mut convert: impl FnMut(&mut Self) -> Result) -> Result {
        (0..self.copy_value::<usize>()?).try_for_each(|_| convert(self))
    }

    /// Converts the content of an `Option`.
    pub fn optional(&mut self, convert: impl FnOnce(&mut Self) -> Result) -> Result {
        if self.copy_value()? { convert(self) } else { Ok(()) }
    }
}

/// The result for a variant that the enum does not have.
pub const UNKNOWN_VARIANT: Result = Err(Error::UnknownVariant);

#[cfg(test)]
mod tests {
    use super::*;

    fn add_flag(input: &[u8]) -> Result<Vec<u8>> {
        transcode(input, |t| t.each(|t| t.optional(|t| t.copy::<String>().and_then(|()| t.put(true)))))
    }

    #[test]
    fn a_field_is_inserted_into_each_element() {
        let old = postcard::to_vec(&vec![Some("a"), None]).unwrap();
        let new: Vec<Option<(String, bool)>> = postcard::from_bytes(&add_flag(&old).unwrap()).unwrap();
        assert_eq!(new, [Some(("a".to_owned(), true)), None]);
    }

    #[test]
    fn missing_and_surplus_bytes_are_errors() {
        let old = postcard::to_vec(&vec![Some("a")]).unwrap();
        assert!(add_flag(&old[..old.len() - 1]).is_err());
        assert!(add_flag(&[&*old, &[0]].concat()).is_err());
    }
}
