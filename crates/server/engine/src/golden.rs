//! Golden bytes of what the engine and the crates between it and `member` send to peers, or store outside the catalog.

use crate::cluster_log::LogQuery;
use crate::retries::{AnnounceWrites, ClaimWrite};
use crate::unflushed::GetFlushTime;
use member::calls::{Call, decode_request, decode_response, encode_request, encode_response};
use member::wire;
use serde::Serialize;
use serde::de::DeserializeOwned;
use test_support::golden::{self, Samples};

#[test]
fn formats_are_unchanged() {
    golden::check("engine", |samples| {
        call::<LogQuery>(samples, "LogQuery");
        call::<AnnounceWrites>(samples, "AnnounceWrites");
        call::<ClaimWrite>(samples, "ClaimWrite");
        call::<GetFlushTime>(samples, "GetFlushTime");

        of_inspect(samples);
        of_notifier(samples);
        of_isolation(samples);
        for name in ["engine", "inspect", "notifier", "isolation"] {
            samples.require_types(name, &[]);
        }
    });
}

fn call<C: Call>(samples: &mut Samples, name: &str) {
    samples.versioned(&format!("{name} request"), encode_request::<C>, decode_request::<C>);
    samples.versioned(&format!("{name} response"), encode_response::<C>, decode_response::<C>);
}

fn value<T: Serialize + DeserializeOwned>(samples: &mut Samples, format: &str) {
    samples.generated(format, wire::encode::<T>, wire::decode::<T>);
}

fn of_inspect(samples: &mut Samples) {
    call::<inspect::calls::GetTrends>(samples, "GetTrends");
    call::<inspect::calls::GetRecent>(samples, "GetRecent");
    call::<inspect::calls::GetArrivals>(samples, "GetArrivals");
    call::<inspect::calls::GetCardinality>(samples, "GetCardinality");
    call::<inspect::charts::GetTrace>(samples, "GetTrace");
    call::<inspect::rule_groups::GetRuleGroups>(samples, "GetRuleGroups");
    call::<inspect::summaries::GetSummary>(samples, "GetSummary");
    call::<inspect::summaries::watchers::GetWatchers>(samples, "GetWatchers");
    call::<inspect::table_rows::GetRowUse>(samples, "GetRowUse");
    call::<inspect::targets::GetTargets>(samples, "GetTargets");
    call::<inspect::targets::GetFailedScrapes>(samples, "GetFailedScrapes");
    call::<inspect::trial::GetWithheld>(samples, "GetWithheld");
}

fn of_notifier(samples: &mut Samples) {
    call::<notifier::latest::GetLatest>(samples, "GetLatest");
    call::<notifier::orphans::live::GetLive>(samples, "GetLive");
    call::<notifier::renewal::Renew>(samples, "Renew");
}

fn of_isolation(samples: &mut Samples) {
    call::<isolation::backfill_notice::Backfilling>(samples, "Backfilling");
    call::<isolation::shares::HasPointsToBackfill>(samples, "HasPointsToBackfill");
    samples.constants("isolation key", "server/isolation/src/copy.rs");
    value::<isolation::copy::Begin>(samples, "start of isolation");
    value::<isolation::copy::RecentSeries>(samples, "series before the isolation");
    value::<Vec<u64>>(samples, "published indexes before the isolation");
    value::<isolation::coverage::Baseline>(samples, "cadences before the isolation");
    samples.constants("on-call journal key", "server/isolation/src/on_call.rs");
    value::<isolation::on_call::Entry>(samples, "on-call journal entry");
}
