//! Decodes the requests of Prometheus' remote write, version 1.

use super::data::{Labels, Millis};
use prost::Message;

const STALE_BITS: u64 = 0x7ff0_0000_0000_0002;

#[derive(Message)]
struct WriteRequest {
    #[prost(message, repeated, tag = "1")]
    timeseries: Vec<TimeSeries>,
}

#[derive(Message)]
struct TimeSeries {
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
    #[prost(int64, tag = "2")]
    timestamp: i64,
}

pub struct WrittenSample {
    pub labels: Labels,
    pub time: Millis,
    /// `None` is a stale marker.
    pub value: Option<f64>,
}

pub fn decode(body: &[u8]) -> Vec<WrittenSample> {
    let body = snap::raw::Decoder::new().decompress_vec(body).unwrap();
    let mut written = Vec::new();
    for TimeSeries { labels, samples } in WriteRequest::decode(&body[..]).unwrap().timeseries {
        assert!(labels.is_sorted_by_key(|label| &label.name));
        let labels: Labels = labels.into_iter().map(|label| (label.name, label.value)).collect();
        for Sample { value, timestamp } in samples {
            let value = (value.to_bits() != STALE_BITS).then_some(value);
            written.push(WrittenSample { labels: labels.clone(), time: timestamp, value });
        }
    }
    written
}
