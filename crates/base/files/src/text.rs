//! Decodes text: UTF-8, or UTF-16 with a byte order mark.

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};
use std::borrow::Cow;
use std::io::{self, Read};

/// The length of the longest byte order mark.
const MARK_BYTES_MAX: usize = 3;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it is not UTF-8: line {line} has a character in another encoding. Save it as UTF-8")]
pub struct EncodingError {
    pub line: usize,
}

impl From<EncodingError> for io::Error {
    fn from(error: EncodingError) -> io::Error {
        io::Error::new(io::ErrorKind::InvalidData, error)
    }
}

/// Decodes a whole file or request body. Lines of the result end with `\n`.
pub fn decode(bytes: &[u8]) -> Result<String, EncodingError> {
    let text = to_utf8(bytes)?;
    Ok(text.replace(line_ending(&text), "\n"))
}

/// Like [`decode`], but keeps the line endings. UTF-8 is not copied.
pub fn to_utf8(bytes: &[u8]) -> Result<Cow<'_, str>, EncodingError> {
    let (text, _, had_errors) = UTF_8.decode(bytes);
    if had_errors {
        let valid = text.split(char::REPLACEMENT_CHARACTER).next().unwrap_or_default();
        return Err(EncodingError { line: valid.split('\n').count() });
    }
    Ok(text)
}

/// Like [`to_utf8`], but replaces invalid bytes by U+FFFD.
pub fn decode_lossy(bytes: &[u8]) -> Cow<'_, str> {
    UTF_8.decode(bytes).0
}

/// The reverse of [`decode`]: gives text the encoding, byte order mark and line ending of `original`.
pub fn encode_like(original: &[u8], text: &str) -> Vec<u8> {
    let text = text.replace('\n', line_ending(&decode_lossy(original)));
    let (encoding, mark_bytes) = Encoding::for_bom(original).unwrap_or((UTF_8, 0));

    let mut bytes = original[..mark_bytes].to_vec();
    if encoding == UTF_16LE {
        bytes.extend(text.encode_utf16().flat_map(u16::to_le_bytes));
    } else if encoding == UTF_16BE {
        bytes.extend(text.encode_utf16().flat_map(u16::to_be_bytes));
    } else {
        bytes.extend(text.bytes());
    }
    bytes
}

fn line_ending(text: &str) -> &'static str {
    if text.contains("\r\n") {
        "\r\n"
    } else if text.contains('\r') && !text.contains('\n') {
        "\r"
    } else {
        "\n"
    }
}

/// Removes a byte order mark and converts UTF-16. Line endings and invalid UTF-8 are left to the caller.
pub fn utf8_reader(input: impl Read) -> impl Read {
    encoding_rs_io::DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(input)
}

/// Does what [`utf8_reader`] does, for input that arrives in chunks. UTF-8 is not copied.
pub enum Decoder {
    /// The first bytes, while they are too few for a byte order mark.
    Start(Vec<u8>),
    Utf8,
    Utf16(encoding_rs::Decoder),
}

impl Default for Decoder {
    fn default() -> Decoder {
        Decoder::Start(Vec::new())
    }
}

impl Decoder {
    /// Converts a chunk, which may end within a character.
    pub fn feed<'c>(&mut self, chunk: &'c [u8]) -> Cow<'c, [u8]> {
        self.convert(chunk, false)
    }

    /// Returns the bytes that are still buffered. Nothing may be fed afterwards.
    pub fn finish(&mut self) -> Cow<'static, [u8]> {
        self.convert(&[], true)
    }

    fn convert<'c>(&mut self, chunk: &'c [u8], is_last: bool) -> Cow<'c, [u8]> {
        match self {
            Decoder::Utf8 => Cow::Borrowed(chunk),
            Decoder::Utf16(decoder) => {
                let capacity = decoder.max_utf8_buffer_length(chunk.len()).unwrap_or_default();
                let mut text = String::with_capacity(capacity);
                // With the largest possible capacity, all input is consumed.
                let _ = decoder.decode_to_string(chunk, &mut text, is_last);
                Cow::Owned(text.into_bytes())
            }
            Decoder::Start(start) if !start.is_empty() => {
                let joined = [&std::mem::take(start), chunk].concat();
                Cow::Owned(self.convert(&joined, is_last).into_owned())
            }
            Decoder::Start(start) if chunk.len() < MARK_BYTES_MAX && !is_last => {
                start.extend_from_slice(chunk);
                Cow::Borrowed(&[])
            }
            Decoder::Start(_) => {
                let (encoding, mark_bytes) = Encoding::for_bom(chunk).unwrap_or((UTF_8, 0));
                *self = if encoding == UTF_8 {
                    Decoder::Utf8
                } else {
                    Decoder::Utf16(encoding.new_decoder_without_bom_handling())
                };
                self.convert(&chunk[mark_bytes..], is_last)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `text` in every supported encoding.
    fn encodings(text: &str) -> Vec<Vec<u8>> {
        let marked = format!("\u{feff}{text}");
        let utf16 = |bytes: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(bytes).collect();
        vec![text.into(), marked.clone().into(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)]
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
                assert_eq!(encode_like(original, text), expected, "{original:?}");
            }
        }
        assert_eq!(encode_like(b"", "a\n"), b"a\n");
    }

    #[test]
    fn chunks_may_end_anywhere() {
        for text in ["", "ab", "cpu,city=Köln🌧 v=1\r\n"] {
            for bytes in encodings(text) {
                for size in 1..6 {
                    let mut decoder = Decoder::default();
                    let mut decoded = Vec::new();
                    for chunk in bytes.chunks(size) {
                        decoded.extend_from_slice(&decoder.feed(chunk));
                    }
                    decoded.extend_from_slice(&decoder.finish());
                    assert_eq!(decoded, text.as_bytes(), "{bytes:?} in chunks of {size}");
                    let (first, second) = bytes.split_at(size.min(bytes.len()));
                    assert_eq!(io::read_to_string(utf8_reader(first.chain(second))).expect("text"), text);
                }
            }
        }
    }

    #[test]
    fn an_error_names_the_line() {
        assert_eq!(decode(b"a\nK\xf6ln\n\xf6"), Err(EncodingError { line: 2 }));
        assert_eq!(decode(b"\xff\xfea\0b"), Err(EncodingError { line: 1 }));
    }
}
