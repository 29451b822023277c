//! Line protocol gives the same result however a body is split into chunks.
#![no_main]

use farad_fuzz::parse_write;

libfuzzer_sys::fuzz_target!(|body: &[u8]| {
    assert_eq!(parse_write(body, usize::MAX), parse_write(body, 1 + body.len() % 7));
});
