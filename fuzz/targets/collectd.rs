//! The packets of collectd, and its files of types and users.
#![no_main]

use farad_fuzz::check_input;
use inputs::collectd::{Reader, Security, Types, Users};

libfuzzer_sys::fuzz_target!(|packet: &[u8]| {
    let text = String::from_utf8_lossy(packet);
    let _ = (Types::default().add(&text), Users::parse(&text));
    for join in [false, true] {
        let mut types = Types::default();
        // Short names, which the fuzzer finds quickly.
        types.add("a value:GAUGE:U:U\nb rx:DERIVE:0:U, tx:COUNTER:0:U\n");
        let reader = Reader { types, users: Users::parse("u: secret\n"), security: Security::None, join };
        check_input(|lines| reader.packet(packet, lines));
    }
});
