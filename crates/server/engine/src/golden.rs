//! Golden bytes of the call for log lines, and of the on-call journal.

use crate::cluster_log::LogQuery;
use crate::isolation::on_call::Entry;
use member::calls::{decode_request, encode_request};
use test_support::golden;

#[test]
fn formats_are_unchanged() {
    golden::check("engine", |samples| {
        samples.generated("LogQuery request", encode_request::<LogQuery>, decode_request::<LogQuery>);
        samples.constants("on-call journal key", "server/engine/src/isolation/on_call.rs");
        samples.generated(
            "on-call journal entry",
            member::wire::encode::<Entry>,
            member::wire::decode::<Entry>,
        );
        samples.require_types("engine", &[]);
    });
}
