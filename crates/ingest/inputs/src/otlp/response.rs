//! Responses to OTLP requests.

use crate::ConversionStats;
use prost::Message;
use serde_json::json;

/// `ExportMetricsServiceResponse`.
#[derive(Clone, PartialEq, Message)]
struct Response {
    #[prost(message, optional, tag = "1")]
    partial_success: Option<PartialSuccess>,
}

#[derive(Clone, PartialEq, Message)]
struct PartialSuccess {
    #[prost(int64, tag = "1")]
    rejected_data_points: i64,
    #[prost(string, tag = "2")]
    error_message: String,
}

/// `google.rpc.Status`, the body of an error over HTTP.
#[derive(Clone, PartialEq, Message)]
struct Status {
    #[prost(string, tag = "2")]
    message: String,
}

/// The response in protobuf, which is empty when all data points were accepted.
pub fn protobuf_response(written: &ConversionStats) -> Vec<u8> {
    let partial_success = (written.rejected > 0).then(|| PartialSuccess {
        rejected_data_points: written.rejected.cast_signed(),
        error_message: written.rejection.clone(),
    });
    Response { partial_success }.encode_to_vec()
}

/// The response in JSON.
pub fn json_response(written: &ConversionStats) -> String {
    let rejected = written.rejected.to_string();
    let why = &written.rejection;
    match written.rejected {
        0 => "{}".to_owned(),
        _ => json!({"partialSuccess": {"rejectedDataPoints": rejected, "errorMessage": why}}).to_string(),
    }
}

pub fn protobuf_error(message: &str) -> Vec<u8> {
    Status { message: message.to_owned() }.encode_to_vec()
}
