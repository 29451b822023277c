//! Golden bytes of the calls between members, and of data stored outside the catalog and the shards.

use crate::calls::{self, Call};
use crate::clustered::gather::{GetCrashes, GetStatus, SaveShards};
use crate::clustered::peers::GetReport;
use crate::clustered::recovery::GetReplica;
use crate::clustered::replica::ForceVoter;
use crate::host::queries::*;
use crate::wire::{
    self, AppliedCommand, BootstrapCandidate, Join, JoinResponse, Order, ProposeResponse, ReadIndex,
    SettleStage,
};
use serde::Serialize;
use serde::de::DeserializeOwned;
use test_support::golden::{self, Hint, Samples};

#[test]
fn formats_are_unchanged() {
    golden::check("member", |samples| {
        samples.hint("Var.value", Hint::Text("1.5"));
        samples.hint("HandlerSpec.options", Hint::Text(r#"{"path":"alerts.log"}"#));
        calls(samples);
        stored(samples);
        crate::clustered::golden::declare(samples);
        samples.require_types("member", &[]);
    });
}

/// Declares a type that is encoded by [`wire`].
pub fn message<T: Serialize + DeserializeOwned>(samples: &mut Samples, format: &str) {
    samples.generated(format, wire::encode::<T>, wire::decode::<T>);
}

fn call<C: Call>(samples: &mut Samples, name: &str) {
    samples.versioned(&format!("{name} request"), calls::encode_request::<C>, calls::decode_request::<C>);
    samples.versioned(&format!("{name} response"), calls::encode_response::<C>, calls::decode_response::<C>);
}

/// Named after [`cluster::carrier::kind`]. The request of `PROPOSE` is a command of the catalog.
fn calls(samples: &mut Samples) {
    samples.versioned("PROPOSE response", ProposeResponse::encode, ProposeResponse::decode);
    message::<Result<AppliedCommand, String>>(samples, "result of a command");
    message::<ReadIndex>(samples, "READ_INDEX response");
    message::<(u64, SettleStage)>(samples, "SETTLE request");
    message::<bool>(samples, "SETTLE and JOIN Founds response");
    message::<Join>(samples, "JOIN request");
    message::<JoinResponse>(samples, "JOIN response");
    message::<Result<(), String>>(samples, "JOIN WaitFor response");
    message::<Order>(samples, "ORDER request");
    call::<GetTaskStats>(samples, "GetTaskStats");
    call::<GetEndpoint>(samples, "GetEndpoint");
    call::<GetEndpointBytes>(samples, "GetEndpointBytes");
    call::<GetStatus>(samples, "GetStatus");
    call::<ReloadSources>(samples, "ReloadSources");
    call::<GetFunctions>(samples, "GetFunctions");
    call::<GetCrashes>(samples, "GetCrashes");
    call::<TryOverrides>(samples, "TryOverrides");
    call::<crate::clustered::deliveries::Deliver>(samples, "Deliver");
    call::<crate::clustered::deliveries::TakeAttempt>(samples, "TakeAttempt");
    call::<crate::clustered::deliveries::SharePauses>(samples, "SharePauses");
    call::<crate::clustered::store_relays::AskStore>(samples, "AskStore");
    call::<crate::clustered::gather::GetQuorumTime>(samples, "GetQuorumTime");
    call::<crate::forget::ForgetGroups>(samples, "ForgetGroups");
    call::<crate::clustered::conversion::GetConvertedIndex>(samples, "GetConvertedIndex");
    call::<SaveShards>(samples, "SaveShards");
    call::<GetReport>(samples, "GetReport");
    call::<crate::clustered::clocks::GetTime>(samples, "GetTime");
    call::<GetReplica>(samples, "GetReplica");
    call::<ForceVoter>(samples, "ForceVoter");
}

fn stored(samples: &mut Samples) {
    samples.bytes("key of the number of shards", crate::shard_count::KEY);
    samples.constants("control group key", "server/member/src/clustered/machine.rs");
    samples.constants("catalog key", "server/member/src/catalog_store.rs");
    samples.constants("bootstrap key", "server/member/src/clustered/bootstrap.rs");
    message::<BootstrapCandidate>(samples, "bootstrap promise");
}
