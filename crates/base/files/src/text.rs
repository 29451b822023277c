//! Decodes text as editors, shells and spreadsheets save it: UTF-8 or UTF-16, with or without a byte order mark, and with
//! any kind of line ending.

use encoding_rs::{UTF_16BE, UTF_16LE};
use std::borrow::Cow;
use std::io::{self, Read};

/// Bytes that identify an encoding.
const HEAD_BYTES: usize = 4;

/// Bytes that a [`Utf8Reader`] reads at a time.
const CHUNK_BYTES: usize = 64 << 10;

/// Why bytes cannot be read as text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EncodingError {
    #[error(
        "it is not UTF-8: line {line} has the byte 0x{byte:02X}, as in Windows-1252 or Latin-1. Save it as UTF-8"
    )]
    Legacy { line: usize, byte: u8 },
    #[error("it is encoded in UTF-32. Save it as UTF-8")]
    Utf32,
    #[error("it is {0}, not text")]
    Binary(&'static str),
}

impl From<EncodingError> for io::Error {
    fn from(error: EncodingError) -> io::Error {
        io::Error::new(io::ErrorKind::InvalidData, error)
    }
}

/// Decodes a whole file or request body. Lines of the result end with `\n`.
pub fn decode(bytes: &[u8]) -> Result<String, EncodingError> {
    let text = String::from_utf8(to_utf8(bytes)?.into_owned()).map_err(|error| {
        let (valid, rest) = error.as_bytes().split_at(error.utf8_error().valid_up_to());
        EncodingError::Legacy { line: 1 + valid.iter().filter(|byte| **byte == b'\n').count(), byte: rest[0] }
    })?;
    Ok(match (text.contains('\r'), text.contains('\n')) {
        (false, _) => text,
        (true, true) => text.replace("\r\n", "\n"),
        (true, false) => text.replace('\r', "\n"),
    })
}

/// The reverse of [`decode`]: gives text the encoding, byte order mark and first line ending of `original`.
pub fn encode_like(original: &[u8], text: &str) -> Result<Vec<u8>, EncodingError> {
    let (encoding, mark_bytes) = identify(original)?;
    let utf8 = to_utf8(original)?;
    let ending = match utf8.iter().position(|byte| *byte == b'\n') {
        Some(at) if utf8[..at].ends_with(b"\r") => "\r\n",
        None if utf8.contains(&b'\r') => "\r",
        _ => "\n",
    };
    let text = text.replace('\n', ending);

    let mut bytes = original[..mark_bytes].to_vec();
    match encoding {
        Encoding::Utf8 => bytes.extend(text.bytes()),
        Encoding::Utf16(decoder) if decoder.encoding() == UTF_16BE => {
            bytes.extend(text.encode_utf16().flat_map(u16::to_be_bytes));
        }
        Encoding::Utf16(_) => bytes.extend(text.encode_utf16().flat_map(u16::to_le_bytes)),
    }
    Ok(bytes)
}

/// Removes a byte order mark and converts UTF-16. Line endings and invalid UTF-8 are left to the caller.
pub fn to_utf8(bytes: &[u8]) -> Result<Cow<'_, [u8]>, EncodingError> {
    Decoder::default().convert(bytes, true)
}

/// Does what [`to_utf8`] does, for input that arrives in chunks. UTF-8 is not copied.
#[derive(Default)]
pub struct Decoder {
    /// The first bytes, while they are too few to identify the encoding.
    head: Vec<u8>,
    encoding: Option<Encoding>,
}

enum Encoding {
    Utf8,
    Utf16(encoding_rs::Decoder),
}

impl Decoder {
    /// Converts a chunk, which may end within a character.
    pub fn feed<'c>(&mut self, chunk: &'c [u8]) -> Result<Cow<'c, [u8]>, EncodingError> {
        self.convert(chunk, false)
    }

    /// Returns the bytes that are still buffered. Nothing may be fed afterwards.
    pub fn finish(&mut self) -> Result<Cow<'static, [u8]>, EncodingError> {
        self.convert(&[], true)
    }

    fn convert<'c>(&mut self, chunk: &'c [u8], is_last: bool) -> Result<Cow<'c, [u8]>, EncodingError> {
        match &mut self.encoding {
            Some(Encoding::Utf8) => Ok(Cow::Borrowed(chunk)),
            Some(Encoding::Utf16(decoder)) => {
                let capacity = decoder.max_utf8_buffer_length(chunk.len()).unwrap_or_default();
                let mut text = String::with_capacity(capacity);
                // With the largest possible capacity, all input is consumed.
                let _ = decoder.decode_to_string(chunk, &mut text, is_last);
                Ok(Cow::Owned(text.into_bytes()))
            }
            None if self.head.len() + chunk.len() < HEAD_BYTES && !is_last => {
                self.head.extend_from_slice(chunk);
                Ok(Cow::Borrowed(&[]))
            }
            None if self.head.is_empty() => {
                let (encoding, mark_bytes) = identify(chunk)?;
                self.encoding = Some(encoding);
                self.convert(&chunk[mark_bytes..], is_last)
            }
            None => {
                let joined = [&std::mem::take(&mut self.head), chunk].concat();
                Ok(Cow::Owned(self.convert(&joined, is_last)?.into_owned()))
            }
        }
    }
}

/// The encoding of text that begins with these bytes, and the length of its byte order mark.
fn identify(head: &[u8]) -> Result<(Encoding, usize), EncodingError> {
    let little = || Encoding::Utf16(UTF_16LE.new_decoder_without_bom_handling());
    let big = || Encoding::Utf16(UTF_16BE.new_decoder_without_bom_handling());
    match head {
        [0xEF, 0xBB, 0xBF, ..] => Ok((Encoding::Utf8, 3)),
        [0xFF, 0xFE, 0, 0, ..] | [0, 0, 0xFE, 0xFF, ..] => Err(EncodingError::Utf32),
        [0xFF, 0xFE, ..] => Ok((little(), 2)),
        [0xFE, 0xFF, ..] => Ok((big(), 2)),
        [1..=0x7F, 0, 1..=0x7F, 0, ..] => Ok((little(), 0)),
        [0, 1..=0x7F, 0, 1..=0x7F, ..] => Ok((big(), 0)),
        [0x1F, 0x8B, ..] => Err(EncodingError::Binary("compressed with gzip")),
        [b'P', b'K', 3, 4, ..] => Err(EncodingError::Binary("a ZIP archive, such as an Excel workbook")),
        [0xD0, 0xCF, 0x11, 0xE0, ..] => Err(EncodingError::Binary("a Microsoft Office document")),
        _ => Ok((Encoding::Utf8, 0)),
    }
}

/// Reads through a [`Decoder`].
pub struct Utf8Reader<R> {
    input: R,
    /// `None` after the end of the input.
    decoder: Option<Decoder>,
    decoded: io::Cursor<Vec<u8>>,
}

impl<R: Read> Utf8Reader<R> {
    pub fn new(input: R) -> Utf8Reader<R> {
        Utf8Reader { input, decoder: Some(Decoder::default()), decoded: io::Cursor::default() }
    }
}

impl<R: Read> Read for Utf8Reader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let count = self.decoded.read(buffer)?;
            if count > 0 || buffer.is_empty() {
                return Ok(count);
            }

            let Some(decoder) = self.decoder.as_mut() else { return Ok(0) };
            if let Some(Encoding::Utf8) = decoder.encoding {
                return self.input.read(buffer);
            }

            let mut chunk = vec![0; CHUNK_BYTES];
            let count = self.input.read(&mut chunk)?;
            self.decoded = io::Cursor::new(decoder.convert(&chunk[..count], count == 0)?.into_owned());
            if count == 0 {
                self.decoder = None;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `text` in every supported encoding.
    fn encodings(text: &str) -> Vec<Vec<u8>> {
        let of = |text: &str| {
            let utf16 = |bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect();
            [text.as_bytes().to_vec(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)]
        };
        [of(text), of(&format!("\u{feff}{text}"))].concat()
    }

    #[test]
    fn encodings_and_line_endings_give_the_same_text() {
        let clean = "city = \"Köln 🌧\"\nb\n";
        for ending in ["\n", "\r\n", "\r"] {
            for bytes in encodings(&clean.replace('\n', ending)) {
                assert_eq!(decode(&bytes).as_deref(), Ok(clean), "{bytes:?}");
            }
        }
        assert_eq!(decode(b"a\rb\n").as_deref(), Ok("a\rb\n"));
    }

    #[test]
    fn new_text_gets_the_form_of_the_original() {
        let text = "city = \"Köln 🌧\"\nb\n";
        for ending in ["\n", "\r\n", "\r"] {
            let originals = encodings(&format!("old{ending}"));
            for (original, expected) in originals.iter().zip(encodings(&text.replace('\n', ending))) {
                assert_eq!(encode_like(original, text), Ok(expected), "{original:?}");
            }
        }
        assert_eq!(encode_like(b"", "a\n"), Ok(b"a\n".to_vec()));
    }

    #[test]
    fn chunks_may_end_anywhere() {
        for text in ["", "ab", "cpu,city=Köln🌧 v=1\r\n"] {
            for bytes in encodings(text) {
                for size in 1..6 {
                    let mut decoder = Decoder::default();
                    let mut decoded = Vec::new();
                    for chunk in bytes.chunks(size) {
                        decoded.extend_from_slice(&decoder.feed(chunk).expect("text"));
                    }
                    decoded.extend_from_slice(&decoder.finish().expect("text"));
                    assert_eq!(decoded, text.as_bytes(), "{bytes:?} in chunks of {size}");
                    let (first, second) = bytes.split_at(size.min(bytes.len()));
                    assert_eq!(io::read_to_string(Utf8Reader::new(first.chain(second))).expect("text"), text);
                }
            }
        }
    }

    #[test]
    fn other_encodings_are_named() {
        for (bytes, expected) in [
            (&b"a\nK\xf6ln"[..], "it is not UTF-8: line 2 has the byte 0xF6, as in Windows-1252"),
            (b"\xff\xfe\0\0a\0\0\0", "it is encoded in UTF-32"),
            (b"\x1f\x8b\x08\0", "it is compressed with gzip"),
            (b"PK\x03\x04", "it is a ZIP archive, such as an Excel workbook"),
        ] {
            let error = decode(bytes).expect_err("it is refused").to_string();
            assert!(error.starts_with(expected), "{error}");
        }
    }
}
