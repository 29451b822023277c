//! The stale markers of OpenTelemetry.

use crate::encode;
use inputs::{Lines, otlp};
use model::ended::Measurements;

const REQUEST: &str = r#"{"resourceMetrics": [{"scopeMetrics": [{"metrics": [
    {"name": "m", "gauge": {"dataPoints": [
        {"flags": 1, "timeUnixNano": "10", "attributes": [{"key": "host", "value": {"stringValue": "a"}}]}, {"flags": 1}]}},
    {"name": "unwatched", "gauge": {"dataPoints": [{"flags": 1, "timeUnixNano": "10"}]}},
    {"name": "up", "gauge": {"dataPoints": [{"asDouble": 0, "timeUnixNano": "20"}, {"asDouble": 1, "timeUnixNano": "30"}]}}
]}]}]}"#;

#[test]
fn a_data_point_without_a_recorded_value_is_a_stale_marker() {
    let watched = Measurements { all: false, names: ["m".into()].into() };
    let reader = otlp::Reader { scope_attributes: false, watched: &watched };
    let protobuf = encode::message("ExportMetricsServiceRequest", REQUEST);

    for is_json in [true, false] {
        let mut text = Vec::new();
        let mut sink = |chunk: &[u8]| text.extend_from_slice(chunk);
        let mut lines = Lines::new(1 << 20, &mut sink);
        let read = if is_json {
            reader.json(REQUEST.as_bytes(), &mut lines)
        } else {
            reader.protobuf(&protobuf, &mut lines)
        };
        let staleness = read.expect("a valid request");

        assert_eq!(lines.finish().points, 2);
        assert_eq!(
            String::from_utf8_lossy(&text),
            "m,host=a __ended__=1i 10\nup gauge=0 20\nup gauge=1 30\n"
        );
        assert_eq!(staleness.confirmations, [(10, b"m,host=a __ended__=2i 10\n".to_vec())].into());
        assert_eq!(staleness.failed_scrapes, [20].into());
    }
}
