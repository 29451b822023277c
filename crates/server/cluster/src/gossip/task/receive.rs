//! Opens, checks and handles received datagrams.

use super::super::address::Target;
use super::{Body, Card, Envelope, Identity, Instant, Learned, MemberId, Reject, SocketAddr, Task, unix_ms};

/// The sender of a datagram.
struct Speaker {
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
            return self.own_voice(&envelope, at, now);
        }

        if !self.side.hears(envelope.cluster) {
            let cluster = envelope.cluster.to_owned();
            return self.reject(Reject::WrongCluster, at, &cluster, now);
        }

        if !self.is_fresh(&envelope) {
            return self.too_old(&envelope, at, now);
        }

        let speaker = Speaker { id: envelope.id, address: envelope.address.to_owned(), at };
        self.names.heard(&speaker.address, at);
        if envelope.belongs {
            self.side.spoken(envelope.cluster, now);
            if self.table.belongs(envelope.id, envelope.cluster) == Learned::News {
                self.dirty = true;
            }
        }

        self.hear(&speaker, envelope.body, now);
    }

    /// Handles a greeting that came back to its sender, or a datagram of another member that uses our address
    /// or id.
    fn own_voice(&mut self, envelope: &Envelope<'_>, at: SocketAddr, now: Instant) {
        if envelope.address == self.about.gossip && envelope.id == self.about.id {
            self.greeter.answered(at, now);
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
            Body::Answer { challenge, .. } if self.freshness.is_answer(id, sent, wall, challenge) => true,
            _ => self.freshness.is_fresh(id, sent, wall),
        }
    }

    /// Refuses a datagram, and challenges its sender to an answer that does not depend on its clock.
    fn too_old(&mut self, envelope: &Envelope<'_>, at: SocketAddr, now: Instant) {
        let id = envelope.id;
        let sender = envelope.address.to_owned();
        self.reject(Reject::TooOld, at, &sender, now);
        if self.freshness.may_ask(id, now) {
            let hello = self.hello(now);
            self.send_at(at, hello);
        }
    }

    fn hear(&mut self, speaker: &Speaker, body: Body<'_>, now: Instant) {
        match body {
            Body::Swim(data) => {
                if self.swim.data(data, now).is_err() {
                    self.reject(Reject::Malformed, speaker.at, "", now);
                }
            }
            Body::Hello { card, challenge } => {
                if self.meet(speaker, card, now) {
                    let newest = self.swim.newest(&speaker.address);
                    self.send_at(speaker.at, Body::Answer { card: self.card(), challenge, newest });
                }
            }
            Body::Answer { card, newest, .. } => {
                self.greeter.answered(speaker.at, now);
                self.swim.outgrow(newest, now);
                self.meet(speaker, card, now);
            }
            Body::Ask { id } => {
                if let Some(card) = self.table.card(id).cloned() {
                    self.send_at(speaker.at, Body::Tell { card });
                }
            }
            Body::Tell { card } => {
                if card.about.id != self.about.id {
                    let direct = card.about.id == speaker.id;
                    self.learn(card, direct, now);
                }
            }
            Body::Bye { generation } => {
                let identity = Identity { address: speaker.address.clone(), id: speaker.id, generation };
                let current = self.swim.is_active(&identity);
                self.swim.down(identity, now);
                if current {
                    self.table.left(speaker.id);
                }
            }
        }
    }

    /// Takes a member's card, and introduces this member to it through foca. Returns false if the card is not
    /// the speaker's own.
    fn meet(&mut self, speaker: &Speaker, card: Card, now: Instant) -> bool {
        let own = card.about.id == speaker.id && card.about.gossip == speaker.address;
        if !own || Target::parse("peers", &speaker.address, 0).is_err() {
            self.counters().reject(Reject::Malformed);
            return false;
        }

        let identity =
            Identity { address: speaker.address.clone(), id: speaker.id, generation: card.generation };
        self.learn(card, true, now);
        if !self.swim.is_active(&identity) {
            self.swim.announce(identity, now);
        }
        true
    }
}
