//! An HTTP receiver of alerts whose answers can be changed.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU16, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use test_support::http::{Response, Server};

/// The status that stands for no answer at all.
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
    asked: AtomicU16,
}

impl Sink {
    /// Starts to answer with a status.
    pub fn start(status: u16) -> Sink {
        let state = Arc::new(State { status: status.into(), ..State::default() });
        let served = state.clone();
        let server = Server::start(move |request| {
            // Read first, so that a test that has seen the request cannot change its response.
            let status = served.status.load(SeqCst);
            served.asked.fetch_add(1, SeqCst);
            if status == 200 {
                let key = request.header("idempotency-key").unwrap_or_default().to_owned();
                served.accepted.lock().expect("no panics").push((key, request.text().to_owned()));
            }
            if status == SILENT { Response::never() } else { Response::status(status) }
        });
        Sink { address: server.address(), state, _server: server }
    }

    /// Answers with another status from now on.
    pub fn answer(&self, status: u16) {
        self.state.status.store(status, SeqCst);
    }

    /// The number of requests so far.
    pub fn asked(&self) -> u16 {
        self.state.asked.load(SeqCst)
    }

    /// Idempotency key and body of each request that was answered with 200.
    pub fn accepted(&self) -> Vec<(String, String)> {
        self.state.accepted.lock().expect("no panics").clone()
    }
}
