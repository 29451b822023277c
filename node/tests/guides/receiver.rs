//! Receives alerts over HTTP or TCP, and keeps them.

use serde_json::{Map, Value, json};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex, PoisonError};
use test_support::http::{Response, Server};

/// Headers that every client sends and that say nothing about the alert.
const IGNORED: [&str; 9] = [
    "host",
    "user-agent",
    "x-farad-outbound",
    "content-length",
    "accept",
    "accept-encoding",
    "connection",
    "idempotency-key",
    "date",
];

/// For HTTP, objects of `path`, `headers` and `body`; for TCP, the bodies.
#[derive(Clone, Default)]
pub struct Inbox(Arc<Mutex<Vec<Value>>>);

impl Inbox {
    pub fn all(&self) -> Vec<Value> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn push(&self, value: Value) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push(value);
    }
}

/// Listens on a free port until the test ends. Returns `127.0.0.1:PORT` and the received alerts.
fn listen(take: fn(TcpStream, Inbox)) -> (String, Inbox) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = listener.local_addr().expect("an address").to_string();
    let received = Inbox::default();
    let keeper = received.clone();
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            take(stream, keeper.clone());
        }
    });
    (address, received)
}

/// Takes one connection after the other, so that the alerts stay in order.
pub fn tcp() -> (String, Inbox) {
    listen(|mut stream, received| {
        let mut bytes = Vec::new();
        if stream.read_to_end(&mut bytes).is_ok() {
            received.push(body(&bytes));
        }
    })
}

/// Responds to each request with 200 and closes the connection.
pub fn http() -> (String, Inbox) {
    let received = Inbox::default();
    let keeper = received.clone();
    let server = Server::start(move |request| {
        let headers = request.headers().map(|(name, value)| (name.to_ascii_lowercase(), value.into()));
        let headers: Map<String, Value> =
            headers.filter(|(name, _)| !IGNORED.contains(&name.as_str())).collect();
        keeper.push(json!({"path": request.target(), "headers": headers, "body": body(&request.body)}));
        Response::closing(200, "")
    });
    (server.leak().address().to_string(), received)
}

/// A mail server that takes everything. Returns its host and port.
pub fn mail() -> (String, String) {
    let (address, _) = listen(|stream, _| {
        std::thread::spawn(move || take_mail(&stream));
    });
    let (host, port) = address.split_once(':').expect("a port");
    (host.to_owned(), port.to_owned())
}

fn take_mail(mut stream: &TcpStream) -> Option<()> {
    stream.write_all(b"220 ready\r\n").ok()?;
    let mut in_mail = false;
    for line in BufReader::new(stream).lines() {
        let response: &[u8] = match line.ok()?.as_str() {
            "DATA" => b"354 continue\r\n",
            "." => b"250 taken\r\n",
            _ if in_mail => continue,
            line if line.starts_with("EHLO") => b"250-here\r\n250 AUTH PLAIN\r\n",
            line if line.starts_with("AUTH") => b"235 welcome\r\n",
            _ => b"250 good\r\n",
        };
        in_mail = response.starts_with(b"354");
        stream.write_all(response).ok()?;
    }
    Some(())
}

/// JSON if it parses, otherwise the text.
fn body(bytes: &[u8]) -> Value {
    serde_json::from_slice(bytes).unwrap_or_else(|_| String::from_utf8_lossy(bytes).into())
}
