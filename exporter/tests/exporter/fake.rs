//! A fake HTTP server, behind a Unix socket as Docker or a port as Farad.

use std::io::{BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::thread;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    pub path: String,
    pub idempotency_key: String,
    pub body: String,
}

/// Status and body. `None` leaves the client waiting.
pub type Reply = Option<(u16, String)>;

pub struct Fake {
    respond: Box<dyn Fn(&Request) -> Reply + Send + Sync>,
    requests: Mutex<Vec<Request>>,
    running: AtomicUsize,
    pub running_max: AtomicUsize,
}

impl Fake {
    pub fn new(respond: impl Fn(&Request) -> Reply + Send + Sync + 'static) -> Arc<Fake> {
        Arc::new(Fake {
            respond: Box::new(respond),
            requests: Mutex::default(),
            running: AtomicUsize::new(0),
            running_max: AtomicUsize::new(0),
        })
    }

    /// Serves until the test process ends, as all of them do.
    pub fn behind_socket(self: &Arc<Self>, path: &Path) {
        let listener = UnixListener::bind(path).expect("a socket");
        let fake = self.clone();
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                fake.spawn(stream);
            }
        });
    }

    pub fn behind_port(self: &Arc<Self>) -> SocketAddr {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = listener.local_addr().expect("an address");
        let fake = self.clone();
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                fake.spawn(stream);
            }
        });
        address
    }

    pub fn respond(&self, request: &Request) -> Reply {
        (self.respond)(request)
    }

    pub fn requests(&self) -> Vec<Request> {
        self.requests.lock().expect("no panic").clone()
    }

    fn spawn(self: &Arc<Self>, mut stream: impl Read + Write + Send + 'static) {
        let fake = self.clone();
        thread::spawn(move || {
            let Some(mut request) = read(&mut stream) else { return };
            // Docker names its API version in response to a ping, and will require it in paths.
            if request.path == "/_ping" || request.path.starts_with("/containers/") {
                let status = if request.path == "/_ping" { 200 } else { 400 };
                let headers = "Api-Version: 1.52\r\nContent-Length: 0\r\nConnection: close";
                let _ = stream.write_all(format!("HTTP/1.1 {status} X\r\n{headers}\r\n\r\n").as_bytes());
                return;
            }

            request.path = request.path.trim_start_matches("/v1.52").to_owned();
            fake.running_max.fetch_max(fake.running.fetch_add(1, SeqCst) + 1, SeqCst);
            fake.requests.lock().expect("no panic").push(request.clone());
            match (fake.respond)(&request) {
                Some((status, body)) => {
                    let length = body.len();
                    // Before responding, because the client may send its next request immediately.
                    fake.running.fetch_sub(1, SeqCst);
                    let head = format!(
                        "HTTP/1.1 {status} X\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n"
                    );
                    let _ =
                        stream.write_all(head.as_bytes()).and_then(|()| stream.write_all(body.as_bytes()));
                }
                // Until the client gives up.
                None => {
                    let _ = stream.read(&mut [0]);
                    fake.running.fetch_sub(1, SeqCst);
                }
            }
        });
    }
}

fn read(stream: &mut impl Read) -> Option<Request> {
    let request = test_support::http::Request::read(&mut BufReader::new(stream))?;
    Some(Request {
        path: request.target().to_owned(),
        idempotency_key: request.header("idempotency-key").unwrap_or_default().to_owned(),
        body: request.text().to_owned(),
    })
}
