//! An HTTP receiver of alerts whose response status can be changed.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU16, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use test_support::http::{Response, Server};

/// The status that stands for no response at all.
pub const SILENT: u16 = 0;

pub struct Sink {
    pub address: SocketAddr,
    state: Arc<State>,
    _server: Server,
}

#[derive(Default)]
struct State {
    status: AtomicU16,
    accepted: Mutex<Vec<(String, String)>>,
    request_count: AtomicU16,
}

impl Sink {
    /// Starts a receiver that responds with `status`.
    pub fn start(status: u16) -> Sink {
        let state = Arc::new(State { status: status.into(), ..State::default() });
        let served = state.clone();
        let server = Server::start(move |request| {
            // Read first, so that a test that has seen the request cannot change its response.
            let status = served.status.load(SeqCst);
            served.request_count.fetch_add(1, SeqCst);
            if status == 200 {
                let key = request.header("idempotency-key").unwrap_or_default().to_owned();
                served.accepted.lock().expect("no panics").push((key, request.text().to_owned()));
            }
            if status == SILENT { Response::never() } else { Response::status(status) }
        });
        Sink { address: server.address(), state, _server: server }
    }

    /// Responds with another status from now on.
    pub fn set_status(&self, status: u16) {
        self.state.status.store(status, SeqCst);
    }

    /// The number of requests so far.
    pub fn request_count(&self) -> u16 {
        self.state.request_count.load(SeqCst)
    }

    /// Idempotency key and body of each request that got the status 200.
    pub fn accepted(&self) -> Vec<(String, String)> {
        self.state.accepted.lock().expect("no panics").clone()
    }
}
