//! An HTTP server with a canned response.

use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use influx::{Cluster, Settings};
use std::io::Write;
use std::time::Duration;
use test_support::http::{Response, Server};

/// Points as a write takes them.
pub fn gzip(lines: &str) -> Bytes {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder
        .write_all(lines.as_bytes())
        .and_then(|()| encoder.finish())
        .expect("a vector takes all bytes")
        .into()
}

/// Sends `raw` to every request and closes the connection. If it is endless, empty lines follow
/// until the client goes away. Returns the URL and the server.
pub fn serve(raw: &str, endless: bool) -> (String, &'static Server) {
    // Without the header, the client may reuse the connection just as it is being closed.
    let response = Response::raw(raw.replacen("\r\n", "\r\nConnection: close\r\n", 1));
    let response =
        if endless { response.then_repeat("\n", Duration::from_millis(5)) } else { response.then_close() };
    let server = Server::start(move |_| response.clone()).leak();
    (server.url(), server)
}

/// A response with its length. With more `missing`, the connection breaks before the end.
pub fn response(status: &str, headers: &str, body: &str, missing: usize) -> String {
    format!("HTTP/1.1 {status}\r\n{headers}Content-Length: {}\r\n\r\n{body}", body.len() + missing)
}

pub fn settings(urls: &[&str]) -> Settings {
    Settings { urls: urls.iter().map(|&url| url.to_owned()).collect(), ..Settings::default() }
}

pub fn cluster(urls: &[&str]) -> Cluster {
    Cluster::new(settings(urls)).expect("valid settings")
}
