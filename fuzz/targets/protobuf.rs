//! The protobuf messages of Prometheus remote write and OpenTelemetry, and their compression.
#![no_main]

use farad_fuzz::check_input;
use inputs::{EncodedBody, otlp, remote_write};

const BYTES_MAX: usize = 1 << 20;

libfuzzer_sys::fuzz_target!(|body: &[u8]| {
    check_input(|lines| remote_write::v1(body, &Default::default(), lines));
    check_input(|lines| remote_write::v2(body, &Default::default(), lines));
    check_input(|lines| otlp::Reader { scope_attributes: true, watched: &Default::default() }.protobuf(body, lines));
    for packed in [EncodedBody::Snappy(body), EncodedBody::Gzip(body)] {
        if let Ok(unpacked) = packed.unpack(BYTES_MAX, &mut |_| true) {
            assert!(unpacked.len() <= BYTES_MAX);
        }
    }
});
