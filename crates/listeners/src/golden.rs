//! Golden bytes of the calls about subscriptions.

use crate::subscriptions::{OpenPorts, Subscribe};
use member::calls::{decode_request, encode_request};

#[test]
fn formats_are_unchanged() {
    golden::check("listeners", |samples| {
        samples.generated("OpenPorts request", encode_request::<OpenPorts>, decode_request::<OpenPorts>);
        samples.generated("Subscribe request", encode_request::<Subscribe>, decode_request::<Subscribe>);
        samples.require_types("listeners", &[]);
    });
}
