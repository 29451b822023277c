//! Whatever is sent, nothing panics, and the server accepts the line protocol that comes out.

use crate::encode;
use inputs::collectd::{Reader, Types};
use inputs::graphite::Templates;
use inputs::prometheus::{Format, Options, scrape};
use inputs::{EncodedBody, Error, Lines, Series, Value, opentsdb, otlp, remote_write};
use line::{Builder, LANE_NONE, Limits, MORE_NONE, Parser, Precision, Router, SeriesIndex, Slot};
use model::ended::Measurements;
use model::{Origin, TagSet};
use proptest::prelude::*;
use std::collections::BTreeSet;
use std::io::Read;
use std::sync::Arc;

/// Remembers the series that a write has.
#[derive(Default)]
struct SeriesRecorder(Vec<(String, TagSet)>);

impl Router for SeriesRecorder {
    fn resolve(&mut self, measurement: &str, tags: &TagSet) -> Slot {
        self.0.push((measurement.to_owned(), tags.clone()));
        Slot { origin: 0, plan: 0, lane: LANE_NONE, series: 0, more: MORE_NONE }
    }

    fn more(&self, _: u32) -> &[(u32, u32)] {
        &[]
    }

    fn origin(&self, _: u32) -> &Arc<Origin> {
        unreachable!("no lane is used")
    }
}

/// Runs a parser, and writes what it makes as the server does.
fn accepted(parse: impl FnOnce(&mut Lines<'_>) -> Result<(), Error>) -> SeriesRecorder {
    let mut index = SeriesIndex::default();
    let mut recorder = SeriesRecorder::default();
    let mut builder = Builder::default();
    let mut server = Parser::new(Precision::Nano, 0, Limits::default());
    let mut text = Vec::new();
    let mut sink = |chunk: &[u8]| {
        text.extend_from_slice(chunk);
        server.feed(chunk, &mut index, &mut recorder, &mut builder);
    };
    let mut lines = Lines::new(1 << 20, &mut sink);

    // Refusing is fine.
    let _ = parse(&mut lines);
    let points = lines.finish().points;
    let summary = server.finish(&mut index, &mut recorder, &mut builder);
    let summary = summary.unwrap_or_else(|error| panic!("{error}: {}", String::from_utf8_lossy(&text)));
    assert_eq!(summary.points, points, "{}", String::from_utf8_lossy(&text));
    recorder
}

/// A request that has nearly everything.
const OTLP: &str = r#"{"resourceMetrics": [{"resource": {"attributes": [{"key": "a", "value": {"stringValue": "b"}}]},
    "scopeMetrics": [{"scope": {"name": "s"}, "metrics": [
        {"name": "g", "gauge": {"dataPoints": [{"asInt": "1", "timeUnixNano": "5", "attributes": [
            {"key": "l", "value": {"arrayValue": {"values": [{"kvlistValue": {"values": [{"key": "k", "value": {"intValue": "1"}}]}}]}}}]}]}},
        {"name": "h", "histogram": {"dataPoints": [{"count": "6", "sum": 1, "bucketCounts": ["1", "2"], "explicitBounds": [0.5]}]}},
        {"name": "s", "summary": {"dataPoints": [{"count": "6", "quantileValues": [{"quantile": 0.5, "value": 1}]}]}}]}]}]}"#;

const REMOTE: &str = r#"{"timeseries": [{"labels": [{"name": "__name__", "value": "up"}, {"name": "a", "value": "b"}],
    "samples": [{"value": 1, "timestamp": 1395066363123}]}]}"#;

const REMOTE_2: &str = r#"{"symbols": ["", "__name__", "up"], "timeseries": [{"labelsRefs": [1, 2], "samples": [{"value": 1, "timestamp": 5}]}]}"#;

const SCRAPED: &str = "m{a=\"b\\n\",c=\"d\"} 1.5 7 # {e=\"f\"} 1\n# EOF\n";

const PACKET: &[u8] =
    b"\0\0\0\x06h\0\0\x02\0\x06p\0\0\x04\0\x06t\0\0\x06\0\x0f\0\x01\x01\0\0\0\0\0\0\xf0\x3f";

/// A reader that keeps all attributes.
fn otlp_reader() -> otlp::Reader<'static> {
    static WATCHED: Measurements = Measurements { all: false, names: BTreeSet::new() };
    otlp::Reader { scope_attributes: true, watched: &WATCHED }
}

/// Gives the bytes to all parsers.
fn try_all(bytes: &[u8]) {
    accepted(|lines| otlp_reader().protobuf(bytes, lines).map(drop));
    accepted(|lines| otlp_reader().json(bytes, lines).map(drop));
    accepted(|lines| opentsdb::points(bytes, lines).map(drop));
    accepted(|lines| remote_write::v1(bytes, &Default::default(), lines).map(drop));
    accepted(|lines| remote_write::v2(bytes, &Default::default(), lines).map(drop));

    let mut types = Types::default();
    types.add("t value:GAUGE:0:U");
    let reader = Reader { types, ..Reader::default() };
    accepted(|lines| reader.packet(bytes, lines).map(drop));

    let text = String::from_utf8_lossy(bytes);
    let options = Options { target: &[("a".into(), "x".into())], now: 1, ..Options::default() };
    accepted(|lines| scrape(&text, Format::Text, options, lines).map(drop));
    accepted(|lines| scrape(&text, Format::OpenMetrics, Options::default(), lines).map(drop));

    let templates =
        Templates::new(&["a.* host.measurement.field*".into()], "_", &[]).expect("a valid template");
    for line in text.lines() {
        accepted(|lines| templates.line(line, lines));
        accepted(|lines| opentsdb::put(line, lines));
    }

    for packed in [
        EncodedBody::Plain(bytes),
        EncodedBody::Gzip(bytes),
        EncodedBody::Deflate(bytes),
        EncodedBody::Snappy(bytes),
    ] {
        assert!(packed.unpack(1000, &mut |_| true).map_or(true, |unpacked| unpacked.len() <= 1000));
    }
}

fn name() -> impl Strategy<Value = String> {
    proptest::string::string_regex("[ab, =\"\\\\#\t\u{0}\néi:/{}]{0,6}").expect("a valid expression")
}

proptest! {
    #[test]
    fn names_come_back(measurement in name(), tags in proptest::collection::vec((name(), name()), 0..4), field in name()) {
        let mut series = Series::new(&*measurement);
        for (key, value) in &tags {
            series.tag(&**key, &**value).expect("few tags");
        }
        let fields = [(&*field, Value::Int(1)), ("v", Value::Float(0.1))];
        let recorder = accepted(|lines| lines.point(&mut series, &fields, Some(5)));
        let is_plain = |text: &str| !text.contains(['\\', '\n', '\t', '\0', '#']);
        if !measurement.is_empty() && is_plain(&measurement) && tags.iter().all(|(key, value)| is_plain(key) && is_plain(value)) {
            let mut expected: Vec<(&str, &str)> = Vec::new();
            for (key, value) in tags.iter().filter(|(key, _)| !key.is_empty()) {
                expected.retain(|(known, _)| known != key);
                expected.push((key, value));
            }
            expected.retain(|(_, value)| !value.is_empty());
            expected.sort_unstable();
            let (name, tags) = &recorder.0[0];
            let tags: Vec<(&str, &str)> = tags.iter().collect();
            prop_assert_eq!((&**name, tags), (&*measurement, expected));
        }
    }

    #[test]
    fn random_bytes(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
        try_all(&bytes);
    }

    #[test]
    fn damaged_requests(which in 0_usize..6, at in any::<prop::sample::Index>(), byte in any::<u8>(), cut in any::<prop::sample::Index>()) {
        let mut bytes = match which {
            0 => encode::message("ExportMetricsServiceRequest", OTLP),
            1 => encode::message("WriteRequest", REMOTE),
            2 => encode::message("Request", REMOTE_2),
            3 => OTLP.into(),
            4 => SCRAPED.into(),
            _ => PACKET.to_vec(),
        };
        let at = at.index(bytes.len());
        bytes[at] = byte;
        try_all(&bytes);
        bytes.truncate(cut.index(bytes.len()));
        try_all(&bytes);
    }
}

#[test]
fn undamaged_requests_have_points() {
    let points = |recorder: SeriesRecorder| recorder.0.len();
    let otlp = encode::message("ExportMetricsServiceRequest", OTLP);
    assert_eq!(points(accepted(|lines| otlp_reader().protobuf(&otlp, lines).map(drop))), 3);
    let remote = encode::message("WriteRequest", REMOTE);
    assert_eq!(points(accepted(|lines| remote_write::v1(&remote, &Default::default(), lines).map(drop))), 1);
    let mut types = Types::default();
    types.add("t value:GAUGE:0:U");
    let reader = Reader { types, ..Reader::default() };
    assert_eq!(points(accepted(|lines| reader.packet(PACKET, lines).map(drop))), 1);
}

#[test]
fn little_input_never_becomes_much() {
    let mut bomb = Vec::new();
    let mut zeros =
        flate2::read::GzEncoder::new(std::io::repeat(0).take(100 << 20), flate2::Compression::best());
    zeros.read_to_end(&mut bomb).expect("memory is readable");

    // The header of snappy announces 4 GiB.
    let snappy = EncodedBody::Snappy(&[0xff, 0xff, 0xff, 0xff, 0x0f, 0]);
    for packed in [EncodedBody::Gzip(&bomb), snappy] {
        assert_eq!(packed.unpack(1 << 20, &mut |_| true), Err(Error::TooLarge(1 << 20)));
    }

    let mut bytes_left = 1 << 20;
    let mut reserve = |bytes| {
        let left = usize::checked_sub(bytes_left, bytes);
        bytes_left = left.unwrap_or(bytes_left);
        left.is_some()
    };
    let unpacked = EncodedBody::Gzip(&bomb).unpack(64 << 20, &mut reserve);
    assert_eq!(unpacked, Err(Error::NoMemory(64 << 10)), "memory is reserved before it is allocated");

    let mut series = Series::new("m");
    series.tag("t", "x".repeat(60_000)).expect("one tag");
    let written = std::cell::Cell::new(0);
    let mut sink = |chunk: &[u8]| written.set(written.get() + chunk.len());
    let mut lines = Lines::new(1 << 20, &mut sink);
    let refused = (0..1000).find_map(|_| lines.point(&mut series, &[("v", Value::Int(1))], None).err());
    assert_eq!(refused, Some(Error::TooLarge(1 << 20)));

    drop(lines);
    assert!(written.get() <= 1 << 20);
}

#[test]
fn points_are_measured_without_writing_them() {
    let otlp = encode::message("ExportMetricsServiceRequest", OTLP);
    let mut nothing = |_: &[u8]| ();
    let mut measured = Lines::measure(1 << 20);
    let mut written = Lines::new(1 << 20, &mut nothing);
    for lines in [&mut measured, &mut written] {
        assert_eq!(otlp_reader().protobuf(&otlp, lines).map(drop), Ok(()));
    }

    let measured = measured.finish();
    let written = written.finish();
    assert_eq!((measured.points, measured.bytes), (0, written.bytes));
    assert!(written.bytes > 3 * 64, "{written:?}");

    // Both valid and rejected points count against the limit.
    for body in [
        format!("[{}1]", r#"{"metric":"a","timestamp":1,"value":1},"#.repeat(20_000)),
        format!("[{}1]", "{},".repeat(2000)),
    ] {
        let refused = opentsdb::points(body.as_bytes(), &mut Lines::measure(1 << 20));
        assert_eq!(refused, Err(Error::TooLarge(1 << 20)));
    }
}

#[test]
fn a_series_with_too_many_labels_costs_its_own_samples() {
    let label = |number: usize| serde_json::json!({"name": format!("l{number}"), "value": "v"});
    let series = |name: &str, labels: usize| {
        let mut labels: Vec<_> = (0..labels).map(label).collect();
        labels.push(serde_json::json!({"name": "__name__", "value": name}));
        serde_json::json!({"labels": labels, "samples": [{"value": 1, "timestamp": 1}, {"value": 2, "timestamp": 2}]})
    };
    let request = serde_json::json!({"timeseries": [series("a", 0), series("b", 17_000), series("c", 1)]});
    let body = encode::message("WriteRequest", &request.to_string());

    let mut text = Vec::new();
    let mut sink = |chunk: &[u8]| text.extend_from_slice(chunk);
    let mut lines = Lines::new(1 << 20, &mut sink);
    assert_eq!(
        remote_write::v1(&body, &Default::default(), &mut lines).map(|received| received.samples),
        Ok(6)
    );

    let written = lines.finish();
    assert_eq!((written.points, written.rejected), (4, 2));
    assert!(written.rejection.contains("more than 65535 bytes"), "{written:?}");
}

#[test]
fn a_nested_attribute_costs_its_own_data_point() {
    let deep = "{\"arrayValue\":{\"values\":[".repeat(60) + "{}" + &"]}}".repeat(60);
    let request = OTLP.replace("\"asInt\": \"1\", ", &format!("\"asInt\": \"1\"}}, {{\"asInt\": \"2\", \"attributes\": [{{\"key\": \"a\", \"value\": {deep}}}]}}, {{\"asInt\": \"3\", "));
    let mut sink = |_: &[u8]| {};
    let mut lines = Lines::new(1 << 20, &mut sink);
    assert_eq!(otlp_reader().json(request.as_bytes(), &mut lines).map(drop), Ok(()));
    let written = lines.finish();
    assert_eq!((written.points, written.rejected), (4, 1), "{}", written.rejection);
}
