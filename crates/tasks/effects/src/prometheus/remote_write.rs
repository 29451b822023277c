//! The requests of Prometheus' remote write, version 1.

use model::{TagSet, Time};
use prost::Message;

/// The value that ends a series.
pub(super) const STALE: f64 = f64::from_bits(0x7ff0_0000_0000_0002);

pub(super) const HEADERS: [(&str, &str); 3] = [
    ("content-type", "application/x-protobuf"),
    ("content-encoding", "snappy"),
    ("x-prometheus-remote-write-version", "0.1.0"),
];

#[derive(Message)]
struct WriteRequest {
    #[prost(message, repeated, tag = "1")]
    timeseries: Vec<TimeSeries>,
}

#[derive(Message)]
struct TimeSeries {
    /// Sorted by name.
    #[prost(message, repeated, tag = "1")]
    labels: Vec<Label>,
    #[prost(message, repeated, tag = "2")]
    samples: Vec<Sample>,
}

#[derive(Message)]
struct Label {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(string, tag = "2")]
    value: String,
}

#[derive(Message)]
struct Sample {
    #[prost(double, tag = "1")]
    value: f64,
    /// In milliseconds.
    #[prost(int64, tag = "2")]
    timestamp: i64,
}

/// The compressed body of a request with one sample for each series.
pub(super) fn encode(time: Time, series: &[(TagSet, f64)]) -> Vec<u8> {
    let label = |(name, value): (&str, &str)| Label { name: name.to_owned(), value: value.to_owned() };
    let convert = |(labels, value): &(TagSet, f64)| TimeSeries {
        labels: labels.iter().map(label).collect(),
        samples: vec![Sample { value: *value, timestamp: time / 1_000_000 }],
    };

    let request = WriteRequest { timeseries: series.iter().map(convert).collect() };
    snap::raw::Encoder::new().compress_vec(&request.encode_to_vec()).expect("a request is far below 4 GB")
}
