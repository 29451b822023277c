//! The text formats of Prometheus, OpenTSDB and OpenTelemetry.
#![no_main]

use farad_fuzz::check_input;
use inputs::prometheus::{Format, Options, scrape};
use inputs::{opentsdb, otlp};

libfuzzer_sys::fuzz_target!(|text: &str| {
    let target = [("job".to_owned(), "node".to_owned())];
    for format in [Format::Text, Format::OpenMetrics] {
        check_input(|lines| scrape(text, format, Options { target: &target, ..Options::default() }, lines));
    }
    check_input(|lines| opentsdb::put(text, lines));
    check_input(|lines| opentsdb::points(text.as_bytes(), lines));
    check_input(|lines| otlp::Reader { scope_attributes: true, watched: &Default::default() }.json(text.as_bytes(), lines));
});
