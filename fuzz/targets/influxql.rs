//! A query is parsed or rejected, and printing it keeps its meaning.
#![no_main]

libfuzzer_sys::fuzz_target!(|source: &str| {
    influxql::count_creations(source);
    if let Ok(select) = influxql::parse(source) {
        select.prepare(true).text(0, 1_700_000_000_000_000_000);
        assert_eq!(influxql::parse(&select.to_string()), Ok(select));
    }
});
