//! Golden bytes of the handshake, and the numbers and names that identify calls.

use super::hello::{Code, HEAD, Hello, Reason, Refusal, Side, Welcome, message, prove};
use super::{Security, metadata};
use test_support::golden;

#[test]
fn formats_are_unchanged() {
    golden::check("rpc", |samples| {
        samples.constants("handshake constants", "server/cluster/src/rpc/hello.rs");
        samples.bytes("handshake message", &message(Code::Challenge, b"payload"));
        samples.postcard::<Hello>("hello");
        samples.postcard::<Welcome>("welcome");
        samples.require_types("cluster::rpc", &[]);
        let decode = |bytes: &[u8]| bytes.get(HEAD..).map(Refusal::decode).ok_or("it is too short");
        samples.example("refusal", &Refusal::new(Reason::Version, "why"), Refusal::encode, decode);
        let security = Security::new(Some("secret"), None).unwrap();
        for (name, side) in [("proof of the dialer", Side::Dialer), ("proof of the dialed", Side::Dialed(7))]
        {
            samples.bytes(name, &prove(security.secret().unwrap(), side, b"hello", b"challenge"));
        }

        samples.constants("TLS constants", "server/cluster/src/rpc/tls.rs");
        samples.constants("secret TLS constants", "server/cluster/src/rpc/secret_tls.rs");
        let key = super::secret_tls::derive_key("secret").unwrap();
        samples.bytes("public key of the secret", &key.public_key().unwrap());
        // The bodies of these calls have their samples in `raft` and in the engine.
        samples.constants("kind of call", "server/cluster/src/carrier.rs");
        samples.bytes(
            "relay envelope",
            &crate::relay::Envelope { from: 1, to: 2, kind: 3, relays: 0, millis: 4 }.wrap(b"body"),
        );
        samples.bytes(
            "metadata keys",
            [metadata::KIND, metadata::GROUP, metadata::CLUSTER].join(" ").as_bytes(),
        );
    });
}
