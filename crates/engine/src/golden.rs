//! Golden bytes of the calls between engines, and of what an engine stores beside the catalog and the shards.

use crate::recordings::order;
use crate::replays::outcome::Outcome;
use crate::wire::{
    self, Answer, Applied, Founder, Join, Joined, Order, Proposed, Question, ReadIndex, Settled,
};
use golden::{Hint, Samples};
use serde::Serialize;
use serde::de::DeserializeOwned;

#[test]
fn formats_are_unchanged() {
    golden::check("engine", |samples| {
        samples.hint("Var.value", Hint::Text("1.5"));
        calls(samples);
        stored(samples);
        crate::member::golden::declare(samples);
        samples.require_types("engine", &[]);
    });
}

/// Declares a type that is encoded by [`wire`].
pub fn message<T: Serialize + DeserializeOwned>(samples: &mut Samples, format: &str) {
    samples.generated(format, wire::encode::<T>, wire::decode::<T>);
}

/// Named after [`cluster::carrier::kind`]. The request of `PROPOSE` is a command of the catalog.
fn calls(samples: &mut Samples) {
    message::<Proposed>(samples, "PROPOSE response");
    message::<Result<Applied, String>>(samples, "result of a command");
    message::<ReadIndex>(samples, "READ_INDEX response");
    message::<(u64, Settled)>(samples, "SETTLE request");
    message::<bool>(samples, "SETTLE and JOIN Founds response");
    message::<Join>(samples, "JOIN request");
    message::<Joined>(samples, "JOIN response");
    message::<Result<(), String>>(samples, "JOIN WaitFor response");
    message::<Question>(samples, "GATHER request");
    message::<Answer>(samples, "GATHER response");
    message::<Order>(samples, "ORDER request");
    message::<order::Order>(samples, "RECORDING request");
    message::<Result<order::Reply, String>>(samples, "RECORDING response");
}

fn stored(samples: &mut Samples) {
    samples.bytes("key of the number of shards", crate::open::SHARDS);
    samples.constants("control group key", "engine/src/member/machine.rs");
    samples.constants("bootstrap key", "engine/src/member/found.rs");
    message::<Founder>(samples, "bootstrap promise");
    samples.constants("isolation key", "engine/src/alone/fork.rs");
    message::<crate::alone::fork::Begin>(samples, "start of isolation");
    samples
        .generated("replay outcome", Outcome::encode, |bytes| Outcome::decode(bytes).ok_or("it is invalid"));
}
