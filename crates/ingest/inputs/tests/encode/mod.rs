//! Encodes the protobuf messages that the cases give as JSON.

use serde_json::Value;

#[derive(Clone, Copy)]
enum Type {
    Varint,
    Fixed64,
    Double,
    Text,
    /// Base64.
    Bytes,
    Message(&'static str),
    PackedVarint,
    PackedFixed64,
    PackedDouble,
}

use Type::{Bytes, Double, Fixed64, Message, PackedDouble, PackedFixed64, PackedVarint, Text, Varint};

/// The fields of a message: name in JSON, number and type.
fn fields(message: &str) -> &'static [(&'static str, u64, Type)] {
    match message {
        "WriteRequest" => &[("timeseries", 1, Message("TimeSeries")), ("metadata", 3, Message("Label"))],
        "TimeSeries" => &[
            ("labels", 1, Message("Label")),
            ("samples", 2, Message("Sample")),
            ("histograms", 4, Message("Sample")),
        ],
        "Label" => &[("name", 1, Text), ("value", 2, Text)],
        "Sample" => &[("value", 1, Double), ("timestamp", 2, Varint)],
        "Request" => &[("symbols", 4, Text), ("timeseries", 5, Message("TimeSeries2"))],
        "TimeSeries2" => &[
            ("labelsRefs", 1, PackedVarint),
            ("samples", 2, Message("Sample")),
            ("histograms", 3, Message("Sample")),
        ],
        "ExportMetricsServiceRequest" => &[("resourceMetrics", 1, Message("ResourceMetrics"))],
        "ResourceMetrics" => {
            &[("resource", 1, Message("Resource")), ("scopeMetrics", 2, Message("ScopeMetrics"))]
        }
        "Resource" => &[("attributes", 1, Message("KeyValue"))],
        "KeyValue" => &[("key", 1, Text), ("value", 2, Message("AnyValue"))],
        "AnyValue" => &[
            ("stringValue", 1, Text),
            ("boolValue", 2, Varint),
            ("intValue", 3, Varint),
            ("doubleValue", 4, Double),
            ("arrayValue", 5, Message("ArrayValue")),
            ("kvlistValue", 6, Message("KeyValueList")),
            ("bytesValue", 7, Bytes),
        ],
        "ArrayValue" => &[("values", 1, Message("AnyValue"))],
        "KeyValueList" => &[("values", 1, Message("KeyValue"))],
        "ScopeMetrics" => &[("scope", 1, Message("Scope")), ("metrics", 2, Message("Metric"))],
        "Scope" => &[("name", 1, Text), ("version", 2, Text), ("attributes", 3, Message("KeyValue"))],
        "Metric" => &[
            ("name", 1, Text),
            ("description", 2, Text),
            ("unit", 3, Text),
            ("gauge", 5, Message("Gauge")),
            ("sum", 7, Message("Sum")),
            ("histogram", 9, Message("Histogram")),
            ("exponentialHistogram", 10, Message("ExponentialHistogram")),
            ("summary", 11, Message("Summary")),
        ],
        "Gauge" => &[("dataPoints", 1, Message("Number"))],
        "Sum" => &[
            ("dataPoints", 1, Message("Number")),
            ("aggregationTemporality", 2, Varint),
            ("isMonotonic", 3, Varint),
        ],
        "Histogram" => &[("dataPoints", 1, Message("HistogramPoint")), ("aggregationTemporality", 2, Varint)],
        "ExponentialHistogram" => &[("dataPoints", 1, Message("ExponentialPoint"))],
        "Summary" => &[("dataPoints", 1, Message("SummaryPoint"))],
        "Number" => &[
            ("flags", 8, Varint),
            ("startTimeUnixNano", 2, Fixed64),
            ("timeUnixNano", 3, Fixed64),
            ("asDouble", 4, Double),
            ("asInt", 6, Fixed64),
            ("attributes", 7, Message("KeyValue")),
        ],
        "HistogramPoint" => &[
            ("flags", 10, Varint),
            ("startTimeUnixNano", 2, Fixed64),
            ("timeUnixNano", 3, Fixed64),
            ("count", 4, Fixed64),
            ("sum", 5, Double),
            ("bucketCounts", 6, PackedFixed64),
            ("explicitBounds", 7, PackedDouble),
            ("attributes", 9, Message("KeyValue")),
            ("min", 11, Double),
            ("max", 12, Double),
        ],
        "ExponentialPoint" => &[
            ("flags", 10, Varint),
            ("attributes", 1, Message("KeyValue")),
            ("startTimeUnixNano", 2, Fixed64),
            ("timeUnixNano", 3, Fixed64),
            ("count", 4, Fixed64),
            ("sum", 5, Double),
            ("scale", 6, Varint),
            ("zeroCount", 7, Fixed64),
            ("min", 12, Double),
            ("max", 13, Double),
        ],
        "SummaryPoint" => &[
            ("flags", 8, Varint),
            ("startTimeUnixNano", 2, Fixed64),
            ("timeUnixNano", 3, Fixed64),
            ("count", 4, Fixed64),
            ("sum", 5, Double),
            ("quantileValues", 6, Message("Quantile")),
            ("attributes", 7, Message("KeyValue")),
        ],
        "Quantile" => &[("quantile", 1, Double), ("value", 2, Double)],
        other => panic!("there is no message {other}"),
    }
}

fn varint(out: &mut Vec<u8>, mut value: u64) {
    while value > 0x7f {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

/// An integer, which may be written as a string.
fn integer(value: &Value) -> u64 {
    match value {
        Value::Bool(flag) => u64::from(*flag),
        Value::String(text) => text.parse::<i64>().expect("an integer").cast_unsigned(),
        number => number.as_i64().expect("an integer").cast_unsigned(),
    }
}

fn double(value: &Value) -> f64 {
    value.as_str().map_or_else(|| value.as_f64().expect("a number"), |text| text.parse().expect("a number"))
}

fn encode_field(out: &mut Vec<u8>, number: u64, kind: Type, value: &Value) {
    let list = || value.as_array().expect("a list").iter();
    let bytes = match kind {
        Varint => {
            varint(out, number << 3);
            return varint(out, integer(value));
        }
        Fixed64 | Double => {
            varint(out, number << 3 | 1);
            let bits = if matches!(kind, Double) { double(value).to_bits() } else { integer(value) };
            return out.extend(bits.to_le_bytes());
        }
        Text => value.as_str().expect("a text").as_bytes().to_vec(),
        Bytes => base64::Engine::decode(
            &base64::engine::general_purpose::STANDARD,
            value.as_str().expect("a text"),
        )
        .expect("base64"),
        Message(name) => encode(name, value),
        PackedVarint => list().fold(Vec::new(), |mut packed, value| {
            varint(&mut packed, integer(value));
            packed
        }),
        PackedFixed64 => list().flat_map(|value| integer(value).to_le_bytes()).collect(),
        PackedDouble => list().flat_map(|value| double(value).to_le_bytes()).collect(),
    };

    varint(out, number << 3 | 2);
    varint(out, bytes.len() as u64);
    out.extend(bytes);
}

fn encode(message: &str, value: &Value) -> Vec<u8> {
    let mut out = Vec::new();
    for (name, value) in value.as_object().expect("an object") {
        let (_, number, kind) =
            fields(message).iter().find(|(known, ..)| known == name).expect("a known field");
        match value {
            Value::Array(values) if !matches!(kind, PackedVarint | PackedFixed64 | PackedDouble) => {
                for value in values.iter() {
                    encode_field(&mut out, *number, *kind, value);
                }
            }
            value => encode_field(&mut out, *number, *kind, value),
        }
    }
    out
}

/// The message that the JSON describes.
pub fn message(name: &str, json: &str) -> Vec<u8> {
    encode(name, &serde_json::from_str(json).expect("valid JSON"))
}
