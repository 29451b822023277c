//! Tests that send hand-made datagrams to a running member: with a wrong clock, and with garbage
//! that is properly sealed.

use super::identity::{Identity, unix_ms};
use super::packet::{Body, Card, Envelope};
use super::seal::{DATAGRAM_BYTES_MAX, Seal};
use super::{About, Gossip, Options};
use proptest::prelude::*;
use std::net::UdpSocket;
use std::time::Duration;
use test_support::blocking::until;

const HOUR_MS: i64 = 3_600_000;

/// A fake member that the test controls.
struct FakePeer {
    socket: UdpSocket,
    seal: Seal,
    address: String,
    /// Milliseconds by which its clock is wrong.
    skew_ms: i64,
}

impl FakePeer {
    fn new(skew_ms: i64) -> Self {
        let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
        socket.set_read_timeout(Some(Duration::from_secs(10))).unwrap();
        let address = socket.local_addr().unwrap().to_string();
        Self { socket, seal: Seal::new("secret").unwrap(), address, skew_ms }
    }

    fn card(&self) -> Card {
        let about = About { id: 2, gossip: self.address.clone(), started: 5, ..About::default() };
        Card { generation: 5, cluster: String::new(), about }
    }

    fn send(&self, to: &Gossip, body: Body<'_>) {
        let sent = unix_ms() + self.skew_ms;
        let address = self.address.as_str();
        let envelope = Envelope { cluster: "", belongs: false, sent, address, id: 2, body };
        self.send_plain(to, &envelope.encode().unwrap());
    }

    fn send_plain(&self, to: &Gossip, plain: &[u8]) {
        let datagram = self.seal.seal(plain).unwrap();
        self.socket.send_to(&datagram, to.local_addr()).unwrap();
    }

    /// Waits for a message that `pick` accepts.
    fn receive<T>(&self, mut pick: impl FnMut(Body<'_>) -> Option<T>) -> T {
        let mut buffer = [0; DATAGRAM_BYTES_MAX];
        loop {
            let length = self.socket.recv(&mut buffer).expect("a response");
            let plain = self.seal.open(&mut buffer[..length]).unwrap();
            if let Some(found) = pick(Envelope::decode(plain).unwrap().body) {
                return found;
            }
        }
    }
}

fn member() -> Gossip {
    let options = Options {
        bind: "127.0.0.1:0".to_owned(),
        advertise: "n1:9090".to_owned(),
        secret: "secret".to_owned(),
        ..Options::default()
    };
    Gossip::start(options, About { id: 1, ..About::default() }).unwrap()
}

#[test]
fn a_sender_an_hour_behind_is_refused_until_it_passes_a_challenge() {
    let gossip = member();
    let peer = FakePeer::new(-HOUR_MS);
    peer.send(&gossip, Body::Hello { card: peer.card(), challenge: 1 });
    let challenge = peer.receive(|body| match body {
        Body::Hello { challenge, .. } => Some(challenge),
        _ => None,
    });
    assert_eq!(gossip.stats().rejected_too_old, 1);
    assert!(gossip.seen().is_empty());

    // A response without the right challenge is as old as any other datagram.
    let wrong = challenge.wrapping_add(1);
    peer.send(&gossip, Body::Answer { card: peer.card(), challenge: wrong, newest: 0 });
    until("the rejection", || gossip.stats().rejected_too_old == 2);
    peer.send(&gossip, Body::Answer { card: peer.card(), challenge, newest: 0 });
    until("the member to be seen", || gossip.seen().len() == 1);
    peer.send(&gossip, Body::Hello { card: peer.card(), challenge: 7 });
    peer.receive(|body| matches!(body, Body::Answer { challenge: 7, .. }).then_some(()));
    assert_eq!(gossip.stats().rejected_too_old, 2);
}

#[test]
fn a_sender_an_hour_ahead_is_accepted() {
    let gossip = member();
    let peer = FakePeer::new(HOUR_MS);
    peer.send(&gossip, Body::Hello { card: peer.card(), challenge: 7 });
    peer.receive(|body| matches!(body, Body::Answer { challenge: 7, .. }).then_some(()));
}

#[test]
fn a_hello_with_the_card_of_another_member_is_rejected() {
    let gossip = member();
    let peer = FakePeer::new(0);
    let mut card = peer.card();
    card.about.id = 3;
    peer.send(&gossip, Body::Hello { card, challenge: 1 });
    until("the rejection", || gossip.stats().rejected_malformed == 1);
    assert!(gossip.seen().is_empty());
}

/// A message of foca from member 2.
fn swim(to: &Identity, message: foca::Message<Identity>) -> Vec<u8> {
    let src = Identity { address: "m2:1".to_owned(), id: 2, generation: 5 };
    postcard::to_vec(&foca::Header { src, src_incarnation: 0, dst: to.clone(), message }).unwrap()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    /// The member must still respond after each round of garbage.
    #[test]
    fn sealed_rubbish_does_no_harm(
        noise in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..300), 1..8),
        at: usize,
        to: u8,
    ) {
        let gossip = member();
        let peer = FakePeer::new(0);
        peer.send(&gossip, Body::Hello { card: peer.card(), challenge: 7 });
        let own = peer.receive(|body| match body {
            Body::Answer { card, challenge: 7, .. } => Some(card),
            _ => None,
        });
        let own = Identity { address: own.about.gossip, id: 1, generation: own.generation };
        for bytes in &noise {
            peer.send_plain(&gossip, bytes);
            peer.send(&gossip, Body::Swim(bytes));
            let mut message = swim(&own, foca::Message::Gossip);
            message.extend_from_slice(bytes);
            peer.send(&gossip, Body::Swim(&message));
            let length = message.len();
            message[at % length] = to;
            peer.send(&gossip, Body::Swim(&message));
        }
        peer.send(&gossip, Body::Hello { card: peer.card(), challenge: 8 });
        peer.receive(|body| matches!(body, Body::Answer { challenge: 8, .. }).then_some(()));
        prop_assert!(gossip.is_running());
    }
}
