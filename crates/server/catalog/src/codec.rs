//! Records as bytes: a byte that names the format, then postcard.

use crate::Error;
use lz4_flex::block;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::borrow::Cow;

/// Plain postcard.
const FORMAT: u8 = 1;

/// The length of a plain record in four bytes, then that record as an LZ4 block.
const COMPRESSED: u8 = 2;

/// Part of the format. The default details of an event are most of its bytes; they consist of these strings,
/// and of values that the record has anyway.
pub(crate) static DICTIONARY: &str = "{&#34;Name&#34;:&#34;&#34;,&#34;TaskName&#34;:&#34;&#34;,&#34;Group&#34;:&#34;host=&#34;,\
    &#34;Tags&#34;:{&#34;host&#34;:&#34;&#34;},&#34;ServerInfo&#34;:{&#34;Hostname&#34;:&#34;&#34;,\
    &#34;ClusterID&#34;:&#34;&#34;,&#34;ServerID&#34;:&#34;&#34;},&#34;ID&#34;:&#34;&#34;,&#34;Fields&#34;:{&#34;},\
    &#34;Level&#34;:&#34;CRITICAL&#34;,&#34;Time&#34;:&#34;20Z&#34;,&#34;Duration&#34;:0,&#34;Message&#34;:&#34;&#34;}\n";

/// Shorter records gain too little.
const COMPRESSED_BYTES_MIN: usize = 512;

pub fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(128);
    bytes.push(FORMAT);
    // Writing into a growing buffer fails only for types that the format cannot hold, and no record
    // has one: an error is a bug, and must not become an empty record.
    postcard::serialize_with_flavor(value, bytes).expect("every record can be encoded")
}

/// Makes the result of [`encode`] shorter, if possible.
pub fn compress(plain: Vec<u8>) -> Vec<u8> {
    if plain.len() < COMPRESSED_BYTES_MIN {
        return plain;
    }
    let block = block::compress_prepend_size_with_dict(&plain, DICTIONARY.as_bytes());
    if block.len() < plain.len() { [&[COMPRESSED], &block[..]].concat() } else { plain }
}

/// Undoes [`compress`].
pub fn decompress<'a>(what: &'static str, bytes: &'a [u8]) -> Result<Cow<'a, [u8]>, Error> {
    let Some((&COMPRESSED, rest)) = bytes.split_first() else { return Ok(Cow::Borrowed(bytes)) };
    let plain = block::decompress_size_prepended_with_dict(rest, DICTIONARY.as_bytes());
    plain.map(Cow::Owned).map_err(|error| Error::damaged(what, error))
}

pub fn decode<T: DeserializeOwned>(what: &'static str, bytes: &[u8]) -> Result<T, Error> {
    decode_plain(what, &decompress(what, bytes)?)
}

fn decode_plain<T: DeserializeOwned>(what: &'static str, bytes: &[u8]) -> Result<T, Error> {
    let (&format, rest) = bytes.split_first().ok_or_else(|| Error::damaged(what, "it is empty"))?;
    if format != FORMAT {
        return Err(Error::Version { what, found: format, known: COMPRESSED });
    }
    let (value, rest) = postcard::take_from_bytes(rest).map_err(|error| Error::damaged(what, error))?;
    if rest.is_empty() { Ok(value) } else { Err(Error::damaged(what, "bytes are left over")) }
}
