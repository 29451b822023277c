//! Just enough HTTP to talk to a server: one request per connection.

use std::io::{Error, ErrorKind, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

/// The address of the server of `make run`.
pub const LOCAL: &str = "127.0.0.1:9092";

/// A machine that is down does not even refuse the connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, PartialEq)]
pub enum Failure {
    /// The server was not reached or did not respond.
    Unreachable(String),
    /// It responded with a status of 400 or above.
    Refused(u16, String),
}

impl Failure {
    /// The same request may succeed later, or elsewhere.
    pub fn is_transient(&self) -> bool {
        match self {
            Failure::Unreachable(_) => true,
            Failure::Refused(status, _) => *status >= 500 || *status == 429,
        }
    }
}

impl std::fmt::Display for Failure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Failure::Unreachable(why) => f.write_str(why),
            Failure::Refused(status, why) => write!(f, "{status} {why}"),
        }
    }
}

/// Sends a request to `address` (host and port), and returns the body of the response.
pub fn request(
    address: &str,
    method: &str,
    path: &str,
    headers: &[(&str, &str)],
    body: &str,
) -> Result<String, Failure> {
    let response = exchange(address, method, path, headers, body)
        .map_err(|error| Failure::Unreachable(format!("{method} {address}{path}: {error}")))?;
    let status = response.split_whitespace().nth(1).and_then(|status| status.parse::<u16>().ok());
    let body = response.split_once("\r\n\r\n").map_or("", |(_, body)| body);
    match status {
        Some(200..400) => Ok(body.to_owned()),
        Some(status) => Err(Failure::Refused(status, body.trim().to_owned())),
        None => Err(Failure::Unreachable(format!("{method} {address}{path}: no response"))),
    }
}

fn exchange(
    address: &str,
    method: &str,
    path: &str,
    headers: &[(&str, &str)],
    body: &str,
) -> std::io::Result<String> {
    let mut stream = connect(address)?;
    stream.set_read_timeout(Some(RESPONSE_TIMEOUT))?;
    stream.set_write_timeout(Some(RESPONSE_TIMEOUT))?;

    let length = body.len();
    let mut text = format!("{method} {path} HTTP/1.1\r\nHost: {address}\r\n");
    for (name, value) in headers {
        text.push_str(&format!("{name}: {value}\r\n"));
    }

    text.push_str(&format!("Connection: close\r\nContent-Length: {length}\r\n\r\n{body}"));
    stream.write_all(text.as_bytes())?;
    let mut response = Vec::new();
    stream.read_to_end(&mut response)?;
    Ok(String::from_utf8_lossy_owned(response))
}

/// The name is looked up each time: a container that comes back may have another address.
fn connect(address: &str) -> std::io::Result<TcpStream> {
    let mut last = Error::new(ErrorKind::NotFound, "the name has no address");
    for address in address.to_socket_addrs()? {
        match TcpStream::connect_timeout(&address, CONNECT_TIMEOUT) {
            Ok(stream) => return Ok(stream),
            Err(error) => last = error,
        }
    }
    Err(last)
}
