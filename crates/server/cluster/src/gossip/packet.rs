//! The content of a datagram: an envelope with the sender, the time and the cluster, and one of six bodies.
//!
//! A change of the layout needs a new version in the seal. Bodies may be added without one: a member that
//! does not know a body refuses that datagram and nothing else.

use super::about::About;
use super::seal::{DATAGRAM_BYTES_MAX, SEAL_BYTES};
use crate::carrier::MemberId;
use serde::{Deserialize, Serialize};

/// Longest id of a cluster, in bytes.
pub(super) const CLUSTER_BYTES_MAX: usize = 64;

/// Largest message of foca, in bytes. It is the same on all members, whatever their names, because foca
/// refuses messages that are longer than it would send itself.
pub(super) const SWIM_BYTES_MAX: usize = 1000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Envelope<'a> {
    /// The cluster that the sender listens to; empty if it has not chosen one.
    pub cluster: &'a str,
    /// True if the sender belongs to that cluster, false if it only listens to it.
    pub belongs: bool,
    /// Time of sending by the sender's clock, in Unix milliseconds.
    pub sent: i64,
    /// Advertised address of the sender.
    pub address: &'a str,
    pub id: MemberId,
    #[serde(borrow)]
    pub body: Body<'a>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Body<'a> {
    /// A message of foca.
    Swim(&'a [u8]),
    /// Asks the member at an address to identify itself. Needed where only the address is known.
    Hello {
        /// The sender's.
        card: Card,
        /// Any number. A member that sends it back has read this very datagram.
        challenge: u64,
    },
    /// The response to a hello.
    Answer {
        /// The sender's.
        card: Card,
        /// From the hello.
        challenge: u64,
        /// Newest generation of the greeting member that the sender knows. It is larger than the real one if
        /// a clock went back between two starts.
        newest: u64,
    },
    /// Asks for the card of a member that cannot be asked itself.
    Ask { id: MemberId },
    /// The card of a member, maybe the sender's own.
    Tell { card: Card },
    /// The sender leaves.
    Bye { generation: u64 },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Card {
    /// Generation of its identity (see `identity`).
    pub generation: u64,
    /// The sender's cluster, empty if it has none.
    pub cluster: String,
    pub about: About,
}

impl Envelope<'_> {
    pub fn encode(&self) -> Option<Vec<u8>> {
        postcard::to_vec(self).ok()
    }

    /// Returns `None` for bytes that cannot be read and for strings that are too long.
    pub fn decode(plain: &[u8]) -> Option<Envelope<'_>> {
        let (envelope, _newer): (Envelope<'_>, _) = postcard::take_from_bytes(plain).ok()?;
        let bounded =
            envelope.cluster.len() <= CLUSTER_BYTES_MAX && envelope.body.card().is_none_or(Card::is_bounded);
        bounded.then_some(envelope)
    }
}

impl Body<'_> {
    fn card(&self) -> Option<&Card> {
        match self {
            Body::Hello { card, .. } | Body::Answer { card, .. } | Body::Tell { card } => Some(card),
            Body::Swim(_) | Body::Ask { .. } | Body::Bye { .. } => None,
        }
    }
}

impl Card {
    fn is_bounded(&self) -> bool {
        self.cluster.len() <= CLUSTER_BYTES_MAX && self.about.is_bounded()
    }
}

/// True if the member's card fits into a datagram, whatever the cluster's id.
pub(super) fn card_fits(about: &About) -> bool {
    let card = Card { generation: u64::MAX, cluster: "c".repeat(CLUSTER_BYTES_MAX), about: about.clone() };
    let body = Body::Answer { card, challenge: u64::MAX, newest: u64::MAX };
    let longest = "c".repeat(CLUSTER_BYTES_MAX);
    let address = &about.gossip;
    let envelope = Envelope { cluster: &longest, belongs: true, sent: i64::MIN, address, id: u64::MAX, body };
    envelope.encode().is_some_and(|bytes| bytes.len() + SEAL_BYTES <= DATAGRAM_BYTES_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn card() -> Card {
        let about = About { id: 7, name: "kapacitor-1".to_owned(), started: -3, ..About::default() };
        Card { generation: 9, cluster: "c1".to_owned(), about }
    }

    fn bodies() -> Vec<Body<'static>> {
        vec![
            Body::Swim(b"swim"),
            Body::Hello { card: card(), challenge: 5 },
            Body::Answer { card: card(), challenge: 5, newest: 9 },
            Body::Ask { id: 3 },
            Body::Tell { card: card() },
            Body::Bye { generation: 1 },
        ]
    }

    fn envelope(body: Body<'_>) -> Envelope<'_> {
        Envelope { cluster: "c1", belongs: true, sent: 1_700_000_000_000, address: "a:1", id: 2, body }
    }

    #[test]
    fn envelopes_round_trip_and_trailing_bytes_are_ignored() {
        for body in bodies() {
            let wanted = envelope(body);
            let mut bytes = wanted.encode().unwrap();
            bytes.extend_from_slice(b"and more");
            assert_eq!(Envelope::decode(&bytes), Some(wanted));
        }
    }

    #[test]
    fn overlong_strings_are_rejected() {
        let mut long = card();
        long.cluster = "c".repeat(65);
        let bytes = envelope(Body::Tell { card: long }).encode().unwrap();
        assert_eq!(Envelope::decode(&bytes), None);
        let mut long = card();
        long.about.api = "a".repeat(300);
        let bytes = envelope(Body::Tell { card: long }).encode().unwrap();
        assert_eq!(Envelope::decode(&bytes), None);
    }

    #[test]
    fn the_largest_swim_message_fits_into_any_envelope() {
        let cluster = "c".repeat(CLUSTER_BYTES_MAX);
        let address = "a".repeat(263);
        let body = Body::Swim(&[0; SWIM_BYTES_MAX]);
        let longest = Envelope {
            cluster: &cluster,
            belongs: true,
            sent: i64::MIN,
            address: &address,
            id: u64::MAX,
            body,
        };
        assert!(longest.encode().unwrap().len() + SEAL_BYTES <= DATAGRAM_BYTES_MAX);
    }

    proptest! {
        #[test]
        fn any_bytes_are_read_without_a_panic(bytes in prop::collection::vec(any::<u8>(), 0..400)) {
            let _any = Envelope::decode(&bytes);
        }

        #[test]
        fn changed_bytes_are_read_without_a_panic(which in 0usize..6, at in 0usize..200, to: u8, cut in 0usize..200) {
            let body = bodies().swap_remove(which);
            let mut bytes = envelope(body).encode().unwrap();
            let length = bytes.len();
            bytes[at % length] = to;
            bytes.truncate(length - cut % length);
            let _any = Envelope::decode(&bytes);
        }
    }
}
