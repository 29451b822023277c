//! The messages as bytes: the length as an unsigned varint, then the message.

use crate::Error;
use bytes::{Buf, BytesMut};
use prost::Message as _;
use proto::udf::Response;
use proto::udf::response::Message;

/// Maximum size of a message other than a snapshot. The largest are points.
const MESSAGE_BYTES_MAX: usize = 4 << 20;
const SNAPSHOT_BYTES_MAX: usize = 64 << 20;
/// A varint that is longer does not fit into 64 bits.
const LENGTH_BYTES_MAX: usize = 10;
/// The bytes with which messages begin: the first byte of the tag of each field of [`Response`].
const FIRST_BYTES: [u8; 9] = [0x0a, 0x12, 0x1a, SNAPSHOT, 0x2a, 0x32, 0x82, 0x8a, 0x92];
const SNAPSHOT: u8 = 0x22;
/// Bytes of invalid output that an error shows.
const SHOWN_BYTES_MAX: usize = 100;

/// Takes the first message off the buffer, or returns `None` if it has not arrived as a whole.
pub fn take(buffer: &mut BytesMut) -> Result<Option<Message>, Error> {
    let mut rest = &buffer[..];
    let length = match prost::decode_length_delimiter(&mut rest) {
        Ok(length) => length,
        Err(_) if buffer.len() < LENGTH_BYTES_MAX => return Ok(None),
        Err(_) => return Err(no_message(buffer)),
    };

    match rest.first() {
        _ if length == 0 => return Err(no_message(buffer)),
        None => return Ok(None),
        // Text is recognised here. Its first letter would be the length of a message that never comes.
        Some(first) if !FIRST_BYTES.contains(first) => return Err(no_message(buffer)),
        Some(&first) => check_length(length, first)?,
    }

    if rest.len() < length {
        return Ok(None);
    }

    buffer.advance(buffer.len() - rest.len());
    let body = buffer.split_to(length).freeze();
    let message = Response::decode(body.clone()).ok().and_then(|response| response.message);
    message.map(Some).ok_or_else(|| no_message(&body))
}

fn check_length(length: usize, first: u8) -> Result<(), Error> {
    let max = if first == SNAPSHOT { SNAPSHOT_BYTES_MAX } else { MESSAGE_BYTES_MAX };
    if length > max {
        return Err(Error::Protocol(format!("it sent a message of {length} bytes, {max} are allowed")));
    }
    Ok(())
}

fn no_message(bytes: &[u8]) -> Error {
    let shown = bytes[..bytes.len().min(SHOWN_BYTES_MAX)].escape_ascii();
    Error::Protocol(format!(
        "it sent \"{shown}\", which is not a message. If it prints that, let it print to standard error, \
         as standard output belongs to the protocol"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proto::udf::{KeepaliveResponse, Point, SnapshotResponse};

    fn message() -> impl Strategy<Value = Message> {
        prop_oneof![
            any::<i64>().prop_map(|time| Message::Keepalive(KeepaliveResponse { time })),
            proptest::collection::vec(any::<u8>(), 0..300)
                .prop_map(|bytes| Message::Snapshot(SnapshotResponse { snapshot: bytes.into() })),
            (any::<i64>(), ".{0,100}").prop_map(|(time, name)| Message::Point(Point {
                time,
                name,
                ..Point::default()
            })),
        ]
    }

    proptest! {
        #[test]
        fn messages_arrive_however_they_are_cut(
            messages in proptest::collection::vec(message(), 0..20),
            piece in 1usize..200,
        ) {
            let mut bytes = Vec::new();
            for message in &messages {
                let response = Response { message: Some(message.clone()) };
                response.encode_length_delimited(&mut bytes).expect("a vector grows");
            }
            let mut buffer = BytesMut::new();
            let mut taken = Vec::new();
            for piece in bytes.chunks(piece) {
                buffer.extend_from_slice(piece);
                while let Some(message) = take(&mut buffer)? {
                    taken.push(message);
                }
            }
            prop_assert_eq!(taken, messages);
            prop_assert!(buffer.is_empty());
        }

        #[test]
        fn any_bytes_are_messages_or_an_error(bytes in proptest::collection::vec(any::<u8>(), 0..100)) {
            let mut buffer = BytesMut::from(&bytes[..]);
            while let Ok(Some(_)) = take(&mut buffer) {}
        }
    }
}
