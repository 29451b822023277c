//! The messages of the handshake, and the proofs in them.
//!
//! Each message is a header of ten bytes and a payload. The header holds `FARAD`, the version (two
//! bytes, big endian), the code (one byte) and the length of the payload (two bytes, big endian).
//! The header and [`Refusal`] must stay the same in all versions, so that members of different
//! versions can report the mismatch to each other.

use crate::MemberId;
use ring::hmac;
use serde::{Deserialize, Serialize};

/// Version of the protocol between members. Both must speak the same.
pub const VERSION: u16 = 1;

/// Bytes of a header.
pub const HEAD: usize = 10;

/// Largest payload, in bytes.
pub const PAYLOAD_MAX: usize = 1024;

/// Longest name of a member, in bytes, as DNS has it.
pub const NAME_MAX: usize = 255;

const MAGIC: &[u8; 5] = b"FARAD";

/// Bytes of a challenge and of a proof.
pub const PROOF: usize = 32;

pub const DIFFERENT_SECRET: &str = "it has a different shared secret: compare [cluster] shared-secret";

/// Kinds of message in the handshake, in the order in which they are sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Code {
    /// The dialer introduces itself.
    Hello = 0,
    /// The other side sends a challenge.
    Challenge = 1,
    /// The dialer proves that it knows the secret.
    Proof = 2,
    /// The other side proves the same.
    Welcome = 3,
    /// The other side refuses, at any point.
    Refusal = 4,
}

/// The dialer's introduction.
#[derive(Debug, Serialize, Deserialize)]
pub struct Hello {
    pub from: MemberId,
    /// The member it wants to reach; `None` if it only knows an address.
    pub to: Option<MemberId>,
    pub name: String,
    /// True if the dialer has a shared secret.
    pub secret: bool,
    /// The dialer's part of the challenge.
    pub nonce: [u8; PROOF],
}

/// The other side's response to a good proof.
#[derive(Debug, Serialize, Deserialize)]
pub struct Welcome {
    pub me: MemberId,
    /// All zeros without a secret.
    pub proof: [u8; PROOF],
}

/// Why a connection is refused. The numbers are part of the wire format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// The secret is missing or different.
    Secret = 1,
    /// The certificate is missing, or not for this member.
    Certificate = 2,
    Version = 3,
    /// Another member is at this address.
    Target = 4,
    /// Not understood, too slow, or too many concurrent connections.
    Other = 5,
}

#[derive(Clone, Debug)]
pub struct Refusal {
    pub reason: Reason,
    pub text: String,
}

impl Refusal {
    pub fn new(reason: Reason, text: impl Into<String>) -> Refusal {
        Refusal { reason, text: text.into() }
    }

    /// Encodes a whole message. The text is cut if it is too long.
    pub fn encode(&self) -> Vec<u8> {
        let mut end = self.text.len().min(PAYLOAD_MAX - 1);
        while !self.text.is_char_boundary(end) {
            end -= 1;
        }
        let mut payload = vec![self.reason as u8];
        payload.extend_from_slice(&self.text.as_bytes()[..end]);
        message(Code::Refusal, &payload)
    }

    /// Never fails, whatever the payload holds.
    pub fn decode(payload: &[u8]) -> Refusal {
        let (number, text) = payload.split_first().unwrap_or((&0, b"no reason given"));
        let all = [Reason::Secret, Reason::Certificate, Reason::Version, Reason::Target];
        let reason = all.into_iter().find(|reason| *reason as u8 == *number).unwrap_or(Reason::Other);
        Refusal { reason, text: String::from_utf8_lossy(text).into_owned() }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Header {
    pub version: u16,
    /// A [`Code`], or a number that this version does not know.
    pub code: u8,
    /// Bytes that follow, at most [`PAYLOAD_MAX`].
    pub length: usize,
}

impl Header {
    /// Reads a header; none if it is not one of ours.
    pub fn decode(header: [u8; HEAD]) -> Option<Header> {
        let [m0, m1, m2, m3, m4, v0, v1, code, l0, l1] = header;
        let length = usize::from(u16::from_be_bytes([l0, l1]));
        if [m0, m1, m2, m3, m4] != *MAGIC || length > PAYLOAD_MAX {
            return None;
        }
        Some(Header { version: u16::from_be_bytes([v0, v1]), code, length })
    }
}

/// A message of the given kind. The payload is at most [`PAYLOAD_MAX`] bytes.
pub fn message(code: Code, payload: &[u8]) -> Vec<u8> {
    debug_assert!(payload.len() <= PAYLOAD_MAX);
    let mut message = Vec::with_capacity(HEAD + payload.len());
    message.extend_from_slice(MAGIC);
    message.extend_from_slice(&VERSION.to_be_bytes());
    message.push(code as u8);
    message.extend_from_slice(&(payload.len() as u16).to_be_bytes());
    message.extend_from_slice(payload);
    message
}

/// The side that makes a proof. One side's proof must not pass as the other's.
#[derive(Clone, Copy)]
pub enum Side {
    Dialer,
    /// With the id of the dialed member.
    Dialed(MemberId),
}

/// Proves that a side knows the secret, for one connection only. The proof covers both messages
/// before it, which hold both sides' random numbers and identities.
pub fn prove(key: &hmac::Key, side: Side, hello: &[u8], challenge: &[u8]) -> [u8; PROOF] {
    let mut proof = [0; PROOF];
    let tag = hmac::sign(key, &proved(side, hello, challenge));
    for (to, from) in proof.iter_mut().zip(tag.as_ref()) {
        *to = *from;
    }
    proof
}

/// Verifies a proof in constant time.
pub fn is_proof(key: &hmac::Key, side: Side, hello: &[u8], challenge: &[u8], proof: &[u8]) -> bool {
    hmac::verify(key, &proved(side, hello, challenge), proof).is_ok()
}

fn proved(side: Side, hello: &[u8], challenge: &[u8]) -> Vec<u8> {
    let mut data = Vec::with_capacity(64 + hello.len() + challenge.len());
    match side {
        Side::Dialer => data.extend_from_slice(b"farad peer, dialer\0"),
        Side::Dialed(me) => {
            data.extend_from_slice(b"farad peer, dialed\0");
            data.extend_from_slice(&me.to_be_bytes());
        }
    }

    for part in [hello, challenge] {
        data.extend_from_slice(&(part.len() as u64).to_be_bytes());
        data.extend_from_slice(part);
    }
    data
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn a_proof_is_for_one_side_one_challenge_and_one_secret() {
        let key = hmac::Key::new(hmac::HMAC_SHA256, b"a");
        let other = hmac::Key::new(hmac::HMAC_SHA256, b"b");
        let proof = prove(&key, Side::Dialer, b"hello", b"challenge");
        assert!(is_proof(&key, Side::Dialer, b"hello", b"challenge", &proof));
        assert!(!is_proof(&other, Side::Dialer, b"hello", b"challenge", &proof));
        assert!(!is_proof(&key, Side::Dialed(1), b"hello", b"challenge", &proof));
        assert!(!is_proof(&key, Side::Dialer, b"hell", b"ochallenge", &proof));
        assert!(!is_proof(&key, Side::Dialer, b"hello", b"another", &proof));
        assert!(!is_proof(&key, Side::Dialer, b"hello", b"challenge", &proof[1..]));

        let welcome = prove(&key, Side::Dialed(1), b"hello", b"challenge");
        assert!(!is_proof(&key, Side::Dialed(2), b"hello", b"challenge", &welcome));
    }

    proptest! {
        #[test]
        fn refusals_come_through(text in ".{0,2000}") {
            let sent = Refusal::new(Reason::Version, text.clone()).encode();
            let (header, payload) = sent.split_at(HEAD);
            let header = Header::decode(header.try_into().unwrap()).unwrap();
            prop_assert_eq!(header, Header { version: VERSION, code: Code::Refusal as u8, length: payload.len() });
            let refusal = Refusal::decode(payload);
            prop_assert_eq!(refusal.reason, Reason::Version);
            prop_assert!(text.starts_with(&refusal.text));
            prop_assert!(refusal.text.len() == text.len() || refusal.text.len() > PAYLOAD_MAX - 6);
        }

        #[test]
        fn anything_may_be_read_as_a_refusal(payload in prop::collection::vec(any::<u8>(), 0..100)) {
            Refusal::decode(&payload);
        }
    }
}
