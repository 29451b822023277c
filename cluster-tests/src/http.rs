//! Just enough HTTP to talk to members: every wait has a limit, and a write reports how far it got.

use std::collections::BTreeMap;
use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};

/// Longest wait for a connection.
const CONNECT: Duration = Duration::from_millis(500);

const RESPONSE_BYTES_MAX: usize = 64 << 20;

#[derive(Clone, Debug)]
pub struct Response {
    pub status: u16,
    /// Chunks are joined.
    pub body: String,
}

#[derive(Debug)]
pub enum WriteOutcome {
    Acknowledged,
    /// The member never saw the body: it may be written elsewhere without a doubt.
    Unsent(String),
    /// The body went out, and no 204 came back: some of it may have been accepted.
    Doubtful(String),
}

/// Sends a request and waits for the response, no longer than `limit` for each part of it.
pub fn request(
    to: SocketAddr,
    method: &str,
    path: &str,
    body: &str,
    limit: Duration,
) -> Result<Response, String> {
    let fail = |error: std::io::Error| format!("{method} http://{to}{path}: {error}");
    let mut stream = open(to, limit).map_err(fail)?;
    let head = format!(
        "{method} {path} HTTP/1.1\r\nHost: {to}\r\nConnection: close\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(head.as_bytes()).map_err(fail)?;

    let bytes = read_all(&mut stream, limit).map_err(fail)?;
    parse(&String::from_utf8_lossy(&bytes))
        .ok_or_else(|| format!("{method} http://{to}{path}: the response is cut off or not HTTP"))
}

/// Writes points. The body is sent only after the member has asked for it (`100 Continue`). A member that is
/// stopped or cut off does not ask, and cannot have taken the body.
pub fn write(to: SocketAddr, path: &str, key: &str, body: &str, limits: WriteLimits) -> WriteOutcome {
    let mut stream = match announce(to, path, key, body.len(), limits) {
        Ok(stream) => stream,
        Err(why) => return WriteOutcome::Unsent(why),
    };
    let sent =
        stream.set_read_timeout(Some(limits.response)).and_then(|()| stream.write_all(body.as_bytes()));
    if let Err(error) = sent {
        return WriteOutcome::Doubtful(error.to_string());
    }

    match read_all(&mut stream, limits.response) {
        Ok(bytes) => match parse(&String::from_utf8_lossy(&bytes)) {
            Some(response) if response.status == 204 => WriteOutcome::Acknowledged,
            Some(response) => WriteOutcome::Doubtful(format!("{} {}", response.status, response.body.trim())),
            None => WriteOutcome::Doubtful("the connection ended before the response".to_owned()),
        },
        Err(error) if error.kind() == ErrorKind::WouldBlock => {
            WriteOutcome::Doubtful(format!("no response within {:?}", limits.response))
        }
        Err(error) => WriteOutcome::Doubtful(error.to_string()),
    }
}

/// Writes as Telegraf does: on persistent connections, without a key, and without waiting for `100 Continue`.
#[derive(Default)]
pub struct Agent {
    connections: BTreeMap<SocketAddr, TcpStream>,
}

impl Agent {
    pub fn write(&mut self, to: SocketAddr, path: &str, body: &str, limit: Duration) -> WriteOutcome {
        let mut stream = match self.connections.remove(&to).map_or_else(|| open(to, limit), Ok) {
            Ok(stream) => stream,
            Err(error) => return WriteOutcome::Unsent(error.to_string()),
        };
        let request =
            format!("POST {path} HTTP/1.1\r\nHost: {to}\r\nContent-Length: {}\r\n\r\n{body}", body.len());

        match stream.write_all(request.as_bytes()).and_then(|()| read_headers(&mut stream)) {
            Ok(headers) if headers.starts_with("HTTP/1.1 204") => {
                self.connections.insert(to, stream);
                WriteOutcome::Acknowledged
            }
            Ok(headers) => WriteOutcome::Doubtful(headers),
            Err(error) => WriteOutcome::Doubtful(error.to_string()),
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub struct WriteLimits {
    /// For `100 Continue`.
    pub wanted: Duration,
    /// For the acknowledgement.
    pub response: Duration,
}

fn announce(
    to: SocketAddr,
    path: &str,
    key: &str,
    length: usize,
    limits: WriteLimits,
) -> Result<TcpStream, String> {
    let mut stream = open(to, limits.wanted).map_err(|error| error.to_string())?;
    let head = format!(
        "POST {path} HTTP/1.1\r\nHost: {to}\r\nConnection: close\r\nIdempotency-Key: {key}\r\nExpect: 100-continue\r\nContent-Length: {length}\r\n\r\n"
    );
    stream.write_all(head.as_bytes()).map_err(|error| error.to_string())?;

    let line = read_headers(&mut stream).map_err(|error| error.to_string())?;
    if line.starts_with("HTTP/1.1 100") {
        Ok(stream)
    } else {
        Err(format!("refused: {}", line.lines().next().unwrap_or_default()))
    }
}

/// Reads a response up to its body.
fn read_headers(stream: &mut TcpStream) -> std::io::Result<String> {
    let mut headers = Vec::new();
    let mut byte = [0];
    while !headers.ends_with(b"\r\n\r\n") && headers.len() < 4096 {
        if stream.read(&mut byte)? == 0 {
            return Err(std::io::Error::other("the connection ended before the response"));
        }
        headers.push(byte[0]);
    }
    Ok(String::from_utf8_lossy_owned(headers))
}

fn open(to: SocketAddr, limit: Duration) -> std::io::Result<TcpStream> {
    let stream = TcpStream::connect_timeout(&to, CONNECT.min(limit))?;
    stream.set_nodelay(true)?;
    stream.set_read_timeout(Some(limit))?;
    stream.set_write_timeout(Some(limit))?;
    Ok(stream)
}

fn read_all(stream: &mut TcpStream, limit: Duration) -> std::io::Result<Vec<u8>> {
    let begun = Instant::now();
    let mut bytes = Vec::new();
    let mut buffer = [0; 16 * 1024];
    loop {
        let taken = stream.read(&mut buffer)?;
        bytes.extend_from_slice(buffer.get(..taken).unwrap_or_default());
        if taken == 0 || bytes.len() > RESPONSE_BYTES_MAX {
            return Ok(bytes);
        }
        if begun.elapsed() > limit {
            return Err(ErrorKind::TimedOut.into());
        }
    }
}

fn parse(text: &str) -> Option<Response> {
    let (head, body) = text.split_once("\r\n\r\n")?;
    let status = head.split(' ').nth(1)?.parse().ok()?;
    let head = head.to_ascii_lowercase();
    if head.contains("transfer-encoding: chunked") {
        return Some(Response { status, body: unchunk(body)? });
    }

    let length = head.lines().find_map(|line| line.strip_prefix("content-length:")?.trim().parse().ok());
    if length.is_some_and(|length: usize| body.len() < length) {
        return None;
    }
    Some(Response { status, body: body.to_owned() })
}

fn unchunk(mut rest: &str) -> Option<String> {
    let mut body = String::new();
    loop {
        let (size, after) = rest.split_once("\r\n")?;
        let size = usize::from_str_radix(size.trim(), 16).ok()?;
        if size == 0 {
            return Some(body);
        }
        body.push_str(after.get(..size)?);
        rest = after.get(size.checked_add(2)?..)?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_complete_responses_are_parsed() {
        for (text, expected) in [
            ("HTTP/1.1 204 No Content\r\n\r\n", Some((204, ""))),
            ("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nab", Some((200, "ab"))),
            ("HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nab", None),
            ("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n0\r\n\r\n", Some((200, "ab"))),
            ("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n9\r\nab", None),
            ("HTTP/1.1 200", None),
        ] {
            let parsed = parse(text);
            let found = parsed.as_ref().map(|response| (response.status, response.body.as_str()));
            assert_eq!(found, expected, "{text:?}");
        }
    }
}
