//! Golden bytes of the calls for log lines, retries and flush times, and of the on-call journal.

use crate::cluster_log::LogQuery;
use crate::isolation::on_call::Entry;
use crate::retries::{AnnounceWrites, ClaimWrite};
use crate::unflushed::GetFlushTime;
use member::calls::{decode_request, decode_response, encode_request, encode_response};
use test_support::golden;

#[test]
fn formats_are_unchanged() {
    golden::check("engine", |samples| {
        samples.generated("LogQuery request", encode_request::<LogQuery>, decode_request::<LogQuery>);
        samples.generated(
            "AnnounceWrites request",
            encode_request::<AnnounceWrites>,
            decode_request::<AnnounceWrites>,
        );
        samples.generated(
            "AnnounceWrites response",
            encode_response::<AnnounceWrites>,
            decode_response::<AnnounceWrites>,
        );
        samples.generated("ClaimWrite request", encode_request::<ClaimWrite>, decode_request::<ClaimWrite>);
        samples.generated(
            "ClaimWrite response",
            encode_response::<ClaimWrite>,
            decode_response::<ClaimWrite>,
        );
        samples.generated(
            "GetFlushTime request",
            encode_request::<GetFlushTime>,
            decode_request::<GetFlushTime>,
        );
        samples.generated(
            "GetFlushTime response",
            encode_response::<GetFlushTime>,
            decode_response::<GetFlushTime>,
        );

        samples.constants("on-call journal key", "server/engine/src/isolation/on_call.rs");
        samples.generated(
            "on-call journal entry",
            member::wire::encode::<Entry>,
            member::wire::decode::<Entry>,
        );
        samples.require_types("engine", &[]);
    });
}
