//! Golden bytes of the calls about subscriptions.

use crate::addresses::GetAddress;
use crate::subscriptions::{OpenPorts, Subscribe, Unsubscribe};
use member::calls::{decode_request, decode_response, encode_request, encode_response};
use test_support::golden;

#[test]
fn formats_are_unchanged() {
    golden::check("listeners", |samples| {
        samples.generated("OpenPorts request", encode_request::<OpenPorts>, decode_request::<OpenPorts>);
        samples.generated("Subscribe request", encode_request::<Subscribe>, decode_request::<Subscribe>);
        samples.generated(
            "Unsubscribe request",
            encode_request::<Unsubscribe>,
            decode_request::<Unsubscribe>,
        );

        samples.generated("GetAddress request", encode_request::<GetAddress>, decode_request::<GetAddress>);
        samples.generated(
            "GetAddress response",
            encode_response::<GetAddress>,
            decode_response::<GetAddress>,
        );
        samples.require_types("listeners", &[]);
    });
}
