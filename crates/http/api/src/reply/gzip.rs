//! Compression of responses.

use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use http::HeaderMap;
use http::header::ACCEPT_ENCODING;
use std::io::Write;
use std::mem::take;

/// Compresses a body. `None` if that fails, which it never does in memory.
pub fn compress(body: &[u8]) -> Option<Bytes> {
    let mut encoder = GzEncoder::new(Vec::with_capacity(body.len() / 4 + 64), Compression::fast());
    encoder.write_all(body).and_then(|()| encoder.finish()).ok().map(Bytes::from)
}

/// Compresses a body that comes in pieces.
pub fn compress_pieces(mut pieces: impl Iterator<Item = Bytes>) -> impl Iterator<Item = Bytes> {
    let mut encoder = Some(GzEncoder::new(Vec::new(), Compression::fast()));
    std::iter::from_fn(move || match pieces.next() {
        Some(piece) => {
            let encoder = encoder.as_mut()?;
            encoder.write_all(&piece).ok()?;
            Some(take(encoder.get_mut()).into())
        }
        None => encoder.take()?.finish().ok().map(Bytes::from),
    })
}

pub fn is_accepted(headers: &HeaderMap) -> bool {
    let mut accepted = headers.get_all(ACCEPT_ENCODING).iter().filter_map(|value| value.to_str().ok());
    accepted.any(|value| value.split(',').any(is_gzip))
}

/// `gzip`, and not `gzip;q=0`.
fn is_gzip(coding: &str) -> bool {
    let mut parts = coding.split(';').map(str::trim);
    let refused = |quality: &str| quality.strip_prefix("q=").is_some_and(|q| q.parse() == Ok(0.0));
    parts.next().is_some_and(|name| name.eq_ignore_ascii_case("gzip")) && !parts.any(refused)
}

#[cfg(test)]
mod tests {
    use super::*;
    use flate2::read::GzDecoder;
    use http::HeaderValue;
    use std::io::Read;

    #[test]
    fn accepted_codings() {
        for (value, expected) in [
            ("gzip", true),
            ("deflate, GZIP;q=0.5", true),
            ("gzip;q=0", false),
            ("gzip; q=0.0", false),
            ("br", false),
            ("", false),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(ACCEPT_ENCODING, HeaderValue::from_static(value));
            assert_eq!(is_accepted(&headers), expected, "{value}");
        }
    }

    #[test]
    fn pieces_form_one_gzip_stream() {
        let compressed: Vec<Bytes> = compress_pieces(["ab", "", "c"].map(Bytes::from).into_iter()).collect();
        let mut text = String::new();
        GzDecoder::new(&*compressed.concat()).read_to_string(&mut text).expect("gzip");
        assert_eq!(text, "abc");
    }
}
