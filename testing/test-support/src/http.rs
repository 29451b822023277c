//! A fake HTTP/1.1 server that records requests and sends the responses that a test defines, even malformed
//! ones. It runs on its own threads, so it serves synchronous and asynchronous tests alike.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

/// A request as it arrived.
#[derive(Clone, Debug)]
pub struct Request {
    /// The request line and the header lines, without line ends.
    pub head: Vec<String>,
    pub body: Vec<u8>,
}

impl Request {
    /// Reads one request, with a `Content-Length` or a chunked body. Returns `None` at the end of the connection.
    pub fn read(reader: &mut impl BufRead) -> Option<Request> {
        let mut request = Request { head: vec![read_line(reader)?], body: Vec::new() };
        loop {
            match read_line(reader)? {
                line if line.is_empty() => break,
                line => request.head.push(line),
            }
        }

        if request.header("transfer-encoding") == Some("chunked") {
            loop {
                let length = usize::from_str_radix(&read_line(reader)?, 16).ok()?;
                request.read_body(reader, length)?;
                read_line(reader)?;
                if length == 0 {
                    break;
                }
            }
        } else if let Some(length) = request.header("content-length") {
            let length = length.parse().ok()?;
            request.read_body(reader, length)?;
        }
        Some(request)
    }

    fn read_body(&mut self, reader: &mut impl BufRead, length: usize) -> Option<()> {
        let start = self.body.len();
        self.body.resize(start + length, 0);
        reader.read_exact(&mut self.body[start..]).ok()
    }

    pub fn method(&self) -> &str {
        self.head[0].split(' ').next().unwrap_or_default()
    }

    /// The path with its query string.
    pub fn target(&self) -> &str {
        self.head[0].split(' ').nth(1).unwrap_or_default()
    }

    /// Names and values, in the order in which they were sent.
    pub fn headers(&self) -> impl Iterator<Item = (&str, &str)> {
        self.head[1..]
            .iter()
            .filter_map(|line| line.split_once(':'))
            .map(|(name, value)| (name, value.trim()))
    }

    /// The first header with that name, in any case.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers().find(|(sent, _)| sent.eq_ignore_ascii_case(name)).map(|(_, value)| value)
    }

    /// The whole request as text, to search in.
    pub fn dump(&self) -> String {
        format!("{}\r\n\r\n{}", self.head.join("\r\n"), String::from_utf8_lossy(&self.body))
    }

    /// The body, which must be UTF-8.
    pub fn text(&self) -> &str {
        std::str::from_utf8(&self.body).expect("a UTF-8 body")
    }

    /// The body, which must be JSON.
    pub fn json(&self) -> serde_json::Value {
        serde_json::from_slice(&self.body).expect("a JSON body")
    }

    /// The part with that name of a `multipart/form-data` body, with the part's headers. `None` for any other body.
    pub fn part(&self, name: &str) -> Option<Request> {
        let boundary = self.header("content-type")?.strip_prefix("multipart/form-data; boundary=")?;
        let delimiter = format!("\r\n--{boundary}");
        let mut rest = self.body.strip_prefix(&delimiter.as_bytes()[2..]).expect("an opening boundary");
        let mut parts = Vec::new();
        while rest != b"--\r\n" {
            let end = rest.windows(delimiter.len()).position(|bytes| bytes == delimiter.as_bytes());
            let (mut part, after) = rest.split_at(end.expect("a closing boundary"));
            // The end of the boundary's line takes the place of the request line.
            let head = Request::read(&mut part).expect("the headers of a part").head;
            parts.push(Request { head, body: part.to_vec() });
            rest = &after[delimiter.len()..];
        }

        let wanted = format!("name=\"{name}\"");
        parts.into_iter().find(|part| {
            part.header("content-disposition")
                .is_some_and(|text| text.split("; ").any(|parameter| parameter == wanted))
        })
    }
}

fn read_line(reader: &mut impl BufRead) -> Option<String> {
    let mut line = String::new();
    reader.read_line(&mut line).ok().filter(|bytes| *bytes > 0)?;
    line.truncate(line.trim_end_matches(['\r', '\n']).len());
    Some(line)
}

/// The bytes to send, and what happens to the connection afterwards.
#[derive(Clone)]
pub struct Response {
    bytes: Vec<u8>,
    then: NextAction,
}

#[derive(Clone)]
enum NextAction {
    KeepAlive,
    Close,
    Hang,
    Repeat(Vec<u8>, Duration),
}

impl Response {
    /// A well-formed response.
    pub fn new(status: u16, headers: &[(&str, &str)], body: impl AsRef<[u8]>) -> Response {
        let body = body.as_ref();
        let headers: String = headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")).collect();
        let head = format!("HTTP/1.1 {status} X\r\n{headers}Content-Length: {}\r\n\r\n", body.len());
        Response::raw([head.as_bytes(), body].concat())
    }

    /// A response without a body.
    pub fn status(status: u16) -> Response {
        Response::new(status, &[], "")
    }

    /// Exactly these bytes.
    pub fn raw(bytes: impl Into<Vec<u8>>) -> Response {
        Response { bytes: bytes.into(), then: NextAction::KeepAlive }
    }

    /// No response: the connection stays open until the client closes it.
    pub fn never() -> Response {
        Response { bytes: Vec::new(), then: NextAction::Hang }
    }

    /// A well-formed response that announces the end of its connection, and closes it.
    pub fn closing(status: u16, body: impl AsRef<[u8]>) -> Response {
        Response::new(status, &[("Connection", "close")], body).then_close()
    }

    /// Closes the connection after the response.
    pub fn then_close(self) -> Response {
        Response { then: NextAction::Close, ..self }
    }

    /// Sends `bytes` again and again after the response, until the client closes the connection.
    pub fn then_repeat(self, bytes: impl Into<Vec<u8>>, interval: Duration) -> Response {
        Response { then: NextAction::Repeat(bytes.into(), interval), ..self }
    }
}

/// Stops accepting connections when it is dropped.
pub struct Server {
    address: SocketAddr,
    shared: Arc<ServerState>,
}

struct ServerState {
    respond: Box<dyn Fn(&Request) -> Response + Send + Sync>,
    requests: Mutex<Vec<Request>>,
    stopped: AtomicBool,
}

impl Server {
    /// Listens on a free loopback port. Each connection has a thread, so `respond` may block.
    pub fn start(respond: impl Fn(&Request) -> Response + Send + Sync + 'static) -> Server {
        Server::on(TcpListener::bind("127.0.0.1:0").expect("a free port"), respond)
    }

    /// Like [`Self::start`], on a given listener.
    pub fn on(
        listener: TcpListener,
        respond: impl Fn(&Request) -> Response + Send + Sync + 'static,
    ) -> Server {
        let shared =
            ServerState { respond: Box::new(respond), requests: Mutex::default(), stopped: false.into() };
        let server = Server { address: listener.local_addr().expect("an address"), shared: Arc::new(shared) };
        let shared = server.shared.clone();
        thread::spawn(move || {
            for stream in listener.incoming().flatten().take_while(|_| !shared.stopped.load(SeqCst)) {
                let shared = shared.clone();
                // An error means that the client has closed the connection.
                thread::spawn(move || shared.serve(&stream).ok());
            }
        });
        server
    }

    /// Keeps the server running until the process ends.
    pub fn leak(self) -> &'static Server {
        Box::leak(Box::new(self))
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// `http://127.0.0.1:PORT`.
    pub fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// The requests so far, in the order of their arrival. Each is recorded before its response is sent.
    pub fn requests(&self) -> Vec<Request> {
        self.shared.requests.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.shared.stopped.store(true, SeqCst);
        // Wakes the thread that accepts connections.
        let _ = TcpStream::connect(self.address);
    }
}

impl ServerState {
    fn serve(&self, mut stream: &TcpStream) -> io::Result<()> {
        let mut reader = BufReader::new(stream);
        while let Some(request) = Request::read(&mut reader) {
            self.requests.lock().unwrap_or_else(PoisonError::into_inner).push(request.clone());
            let response = (self.respond)(&request);
            stream.write_all(&response.bytes)?;
            match response.then {
                NextAction::KeepAlive => {}
                NextAction::Close => break,
                NextAction::Hang => return reader.read(&mut [0]).map(drop),
                NextAction::Repeat(bytes, interval) => loop {
                    thread::sleep(interval);
                    stream.write_all(&bytes)?;
                },
            }
        }
        Ok(())
    }
}
