//! Golden bytes of gossip datagrams, including the messages of foca in them.

use super::identity::Identity;
use super::packet::Envelope;
use super::seal::Seal;
use test_support::golden;

#[test]
fn formats_are_unchanged() {
    golden::check("gossip", |samples| {
        let encode = |envelope: &Envelope<'static>| envelope.encode().unwrap();
        samples.generated("envelope", encode, |bytes| Envelope::decode(bytes).ok_or("it is rejected"));
        samples.postcard::<foca::Header<Identity>>("SWIM header");
        samples.postcard::<foca::Member<Identity>>("SWIM update");
        samples.require_types("cluster::gossip", &[]);

        samples.constants("seal constants", "server/cluster/src/gossip/seal.rs");
        let seal = Seal::new("secret").unwrap();
        samples.readable("sealed datagram", &seal.seal(b"envelope").unwrap(), |datagram| {
            seal.open(&mut datagram.to_vec()) == Ok(&b"envelope"[..])
        });
    });
}
