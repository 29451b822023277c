//! Golden bytes of the calls about recordings, and of stored replay outcomes.

use crate::Outcome;
use crate::messages::Order;
use member::calls::{decode_request, decode_response, encode_request, encode_response};
use test_support::golden::{self, Hint};

#[test]
fn formats_are_unchanged() {
    golden::check("jobs", |samples| {
        samples.hint("Var.value", Hint::Text("1.5"));
        samples.versioned("RECORDING request", encode_request::<Order>, decode_request::<Order>);
        samples.versioned("RECORDING response", encode_response::<Order>, decode_response::<Order>);
        samples.generated("replay outcome", Outcome::encode, |bytes| {
            Outcome::decode(bytes).ok_or("it is invalid")
        });
        samples.require_types("jobs", &[]);
    });
}
