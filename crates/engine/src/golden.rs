//! Golden bytes of the call for log lines.

use crate::cluster_log::LogQuery;
use member::calls::{decode_request, encode_request};

#[test]
fn formats_are_unchanged() {
    golden::check("engine", |samples| {
        samples.generated("LogQuery request", encode_request::<LogQuery>, decode_request::<LogQuery>);
        samples.require_types("engine", &[]);
    });
}
