//! Commands and records as bytes: the encoding of the crate [`stored`], compressed if that is shorter.

use crate::{Encoding, Error};
use lz4_flex::block;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::borrow::Cow;

pub use stored::encode;

/// Precedes the length of a plain record in four bytes, and that record as an LZ4 block.
pub(crate) const COMPRESSED: u8 = 2;

/// Part of the format. The default details of an event are most of its bytes; they consist of these strings,
/// and of values that the record has anyway.
pub(crate) static DICTIONARY: &str = "{&#34;Name&#34;:&#34;&#34;,&#34;TaskName&#34;:&#34;&#34;,&#34;Group&#34;:&#34;host=&#34;,\
    &#34;Tags&#34;:{&#34;host&#34;:&#34;&#34;},&#34;ServerInfo&#34;:{&#34;Hostname&#34;:&#34;&#34;,\
    &#34;ClusterID&#34;:&#34;&#34;,&#34;ServerID&#34;:&#34;&#34;},&#34;ID&#34;:&#34;&#34;,&#34;Fields&#34;:{&#34;},\
    &#34;Level&#34;:&#34;CRITICAL&#34;,&#34;Time&#34;:&#34;20Z&#34;,&#34;Duration&#34;:0,&#34;Message&#34;:&#34;&#34;}\n";

/// Shorter records gain too little.
const COMPRESSED_BYTES_MIN: usize = 512;

/// Encodes a record of which each alert has its own. The names of its fields would double its size, so they are left out, unless the
/// record is to be translated for version 5.
pub(crate) fn encode_per_alert<T: Serialize + ?Sized>(value: &T, encoding: Encoding) -> Vec<u8> {
    match encoding {
        Encoding::Version5 => encode(value),
        Encoding::Current => stored::encode_compact(value),
    }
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
    stored::decode(&decompress(what, bytes)?).map_err(|error| Error::damaged(what, error))
}
