//! Opens, checks and handles received datagrams.

use super::super::address::Target;
use super::{
    Body, Card, Envelope, Identity, Instant, MemberId, Reject, SocketAddr, TableUpdate, Task, unix_ms,
};

/// The sender of a datagram.
struct Origin {
    id: MemberId,
    /// As advertised.
    address: String,
    /// As reported by the socket.
    at: SocketAddr,
}

impl Task {
    pub(super) fn receive(&mut self, datagram: &mut [u8], at: SocketAddr, now: Instant) {
        let opened = self.seal.open(datagram);
        let envelope = match opened.map(Envelope::decode) {
            Ok(Some(envelope)) => envelope,
            Ok(None) => return self.reject(Reject::Malformed, at, "", now),
            Err(why) => return self.reject(why, at, "", now),
        };

        if envelope.address == self.about.gossip || envelope.id == self.about.id {
            return self.handle_own_identity(&envelope, at, now);
        }

        if !self.side.accepts(envelope.cluster) {
            let cluster = envelope.cluster.to_owned();
            return self.reject(Reject::WrongCluster, at, &cluster, now);
        }

        if !self.is_fresh(&envelope) {
            return self.reject_stale(&envelope, at, now);
        }

        let origin = Origin { id: envelope.id, address: envelope.address.to_owned(), at };
        self.names.record_source(&origin.address, at);
        if envelope.belongs {
            self.side.record_datagram(envelope.cluster, now);
            if self.table.belongs(envelope.id, envelope.cluster) == TableUpdate::Changed {
                self.dirty = true;
            }
        }

        self.handle_body(&origin, envelope.body, now);
    }

    /// Handles a greeting that came back to its sender, or a datagram of another member that uses our address
    /// or id.
    fn handle_own_identity(&mut self, envelope: &Envelope<'_>, at: SocketAddr, now: Instant) {
        if envelope.address == self.about.gossip && envelope.id == self.about.id {
            self.greeter.responded(at, now);
        } else {
            let other = format!("{} at {}", envelope.id, envelope.address);
            self.reject(Reject::Twin, at, &other, now);
        }
    }

    fn is_fresh(&mut self, envelope: &Envelope<'_>) -> bool {
        let id = envelope.id;
        let sent = envelope.sent;
        let wall = unix_ms();
        match envelope.body {
            Body::Answer { challenge, .. } if self.freshness.accept_response(id, sent, wall, challenge) => {
                true
            }
            _ => self.freshness.is_fresh(id, sent, wall),
        }
    }

    /// Refuses a datagram, and sends a challenge, whose response is accepted regardless of the sender's clock.
    fn reject_stale(&mut self, envelope: &Envelope<'_>, at: SocketAddr, now: Instant) {
        let id = envelope.id;
        let sender = envelope.address.to_owned();
        self.reject(Reject::TooOld, at, &sender, now);
        if self.freshness.may_challenge(id, now) {
            let hello = self.hello(now);
            self.send_at(at, hello);
        }
    }

    fn handle_body(&mut self, origin: &Origin, body: Body<'_>, now: Instant) {
        match body {
            Body::Swim(data) => {
                if self.swim.data(data, now).is_err() {
                    self.reject(Reject::Malformed, origin.at, "", now);
                }
            }
            Body::Hello { card, challenge } => {
                if self.accept_card(origin, card, now) {
                    let newest = self.swim.newest(&origin.address);
                    self.send_at(origin.at, Body::Answer { card: self.card(), challenge, newest });
                }
            }
            Body::Answer { card, newest, .. } => {
                self.greeter.responded(origin.at, now);
                self.swim.outgrow(newest, now);
                self.accept_card(origin, card, now);
            }
            Body::Ask { id } => {
                if let Some(card) = self.table.card(id).cloned() {
                    self.send_at(origin.at, Body::Tell { card });
                }
            }
            Body::Tell { card } => {
                if card.about.id != self.about.id {
                    let direct = card.about.id == origin.id;
                    self.learn(card, direct, now);
                }
            }
            Body::Bye { generation } => {
                let identity = Identity { address: origin.address.clone(), id: origin.id, generation };
                let current = self.swim.is_active(&identity);
                self.swim.down(identity, now);
                if current {
                    self.table.left(origin.id);
                }
            }
        }
    }

    /// Stores a member's card, and introduces this member to it through foca. Returns false if the card is not
    /// the sender's own.
    fn accept_card(&mut self, origin: &Origin, card: Card, now: Instant) -> bool {
        let own = card.about.id == origin.id && card.about.gossip == origin.address;
        if !own || Target::parse("peers", &origin.address, 0).is_err() {
            self.counters().reject(Reject::Malformed);
            return false;
        }

        let identity =
            Identity { address: origin.address.clone(), id: origin.id, generation: card.generation };
        self.learn(card, true, now);
        if !self.swim.is_active(&identity) {
            self.swim.announce(identity, now);
        }
        true
    }
}
