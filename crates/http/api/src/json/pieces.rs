//! Streams long JSON lists in pieces, so that a response is never in memory as a whole.

use bytes::Bytes;
use std::iter::from_fn;
use std::mem::take;

/// Bytes after which a piece ends.
const PIECE_BYTES: usize = 64 << 10;

/// The delimiters around and between the items.
pub struct Frame {
    pub begin: Vec<u8>,
    pub separator: &'static str,
    pub end: &'static str,
}

pub fn pieces<T>(
    frame: Frame,
    items: impl IntoIterator<Item = T>,
    write: impl Fn(&mut Vec<u8>, T),
) -> impl Iterator<Item = Bytes> {
    let Frame { mut begin, separator, end } = frame;
    let mut items = items.into_iter();
    let mut first = true;
    let mut ended = false;

    from_fn(move || {
        if ended {
            return None;
        }

        let mut piece = take(&mut begin);
        while piece.len() < PIECE_BYTES && !ended {
            match items.next() {
                Some(item) => {
                    piece.extend_from_slice(if take(&mut first) { "" } else { separator }.as_bytes());
                    write(&mut piece, item);
                }
                None => {
                    piece.extend_from_slice(end.as_bytes());
                    ended = true;
                }
            }
        }
        Some(piece.into())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_items_are_there_once() {
        for (count, expected) in [(0, 1), (1, 1), (3, 1), (100_000, 9)] {
            let frame = Frame { begin: b"[".to_vec(), separator: ",", end: "]" };
            let write = |out: &mut Vec<u8>, number: i32| out.extend_from_slice(number.to_string().as_bytes());
            let made: Vec<Bytes> = pieces(frame, 0..count, write).collect();
            assert_eq!(made.len(), expected);
            let numbers: Vec<String> = (0..count).map(|number| number.to_string()).collect();
            assert_eq!(made.concat(), format!("[{}]", numbers.join(",")).as_bytes());
        }
    }
}
