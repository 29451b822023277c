//! Unpacks the bodies of requests, up to a limit.

use crate::Error;
use flate2::read::{MultiGzDecoder, ZlibDecoder};
use std::borrow::Cow;
use std::io::Read;

/// Bytes that are unpacked at a time.
const PIECE_BYTES: usize = 64 << 10;

/// A body as it was sent.
#[derive(Clone, Copy, Debug)]
pub enum EncodedBody<'a> {
    Plain(&'a [u8]),
    /// Any number of members.
    Gzip(&'a [u8]),
    /// The zlib format, which HTTP and gRPC call `deflate`.
    Deflate(&'a [u8]),
    /// The format without frames.
    Snappy(&'a [u8]),
}

impl<'a> EncodedBody<'a> {
    /// Unpacks the body. `reserve` is called before each allocation, and returns false when there is no memory.
    pub fn unpack(
        self,
        bytes_max: usize,
        reserve: &mut dyn FnMut(usize) -> bool,
    ) -> Result<Cow<'a, [u8]>, Error> {
        let mut try_reserve = |bytes| if reserve(bytes) { Ok(()) } else { Err(Error::NoMemory(bytes)) };
        match self {
            EncodedBody::Plain(body) if body.len() > bytes_max => Err(Error::TooLarge(bytes_max)),
            EncodedBody::Plain(body) => Ok(Cow::Borrowed(body)),
            EncodedBody::Gzip(body) => {
                inflate("gzip", MultiGzDecoder::new(body), bytes_max, try_reserve).map(Cow::Owned)
            }
            EncodedBody::Deflate(body) => {
                inflate("deflate", ZlibDecoder::new(body), bytes_max, try_reserve).map(Cow::Owned)
            }
            EncodedBody::Snappy(body) => {
                let invalid = |error| Error::new(format!("cannot unpack snappy: {error}"));
                let bytes = snap::raw::decompress_len(body).map_err(invalid)?;
                if bytes > bytes_max {
                    return Err(Error::TooLarge(bytes_max));
                }
                try_reserve(bytes)?;
                snap::raw::Decoder::new().decompress_vec(body).map(Cow::Owned).map_err(invalid)
            }
        }
    }
}

/// Reads a stream of unknown length piece by piece, and reserves the memory of each piece first.
fn inflate(
    format: &str,
    mut decoder: impl Read,
    bytes_max: usize,
    mut try_reserve: impl FnMut(usize) -> Result<(), Error>,
) -> Result<Vec<u8>, Error> {
    let mut unpacked = Vec::new();
    loop {
        try_reserve(PIECE_BYTES)?;
        let read = decoder.by_ref().take(PIECE_BYTES as u64).read_to_end(&mut unpacked);
        match read.map_err(|error| Error::new(format!("cannot unpack {format}: {error}")))? {
            _ if unpacked.len() > bytes_max => return Err(Error::TooLarge(bytes_max)),
            0 => return Ok(unpacked),
            _ => {}
        }
    }
}
