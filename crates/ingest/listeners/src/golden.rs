//! Golden bytes of the calls about subscriptions.

use crate::addresses::GetAddress;
use crate::subscriptions::{OpenPorts, Subscribe, Unsubscribe};
use member::calls::{Call, decode_request, decode_response, encode_request, encode_response};
use test_support::golden::{self, Samples};

#[test]
fn formats_are_unchanged() {
    golden::check("listeners", |samples| {
        call::<OpenPorts>(samples, "OpenPorts");
        call::<Subscribe>(samples, "Subscribe");
        call::<Unsubscribe>(samples, "Unsubscribe");
        call::<GetAddress>(samples, "GetAddress");
        samples.require_types("listeners", &[]);
    });
}

fn call<C: Call>(samples: &mut Samples, name: &str) {
    samples.versioned(&format!("{name} request"), encode_request::<C>, decode_request::<C>);
    samples.versioned(&format!("{name} response"), encode_response::<C>, decode_response::<C>);
}
