//! An agent that listens on a Unix socket.

use crate::{Error, Function};
use std::time::Duration;
use tokio::net::UnixStream;
use tokio::time::{Instant, sleep, timeout_at};

const FIRST_WAIT: Duration = Duration::from_millis(10);
const LONGEST_WAIT: Duration = Duration::from_secs(1);

/// Retries with backoff until the function's timeout, because the agent may be starting.
pub async fn connect(function: &Function) -> Result<UnixStream, Error> {
    let end = Instant::now() + function.timeout;
    let mut wait = FIRST_WAIT;
    loop {
        let attempt = timeout_at(end, UnixStream::connect(&function.socket)).await;
        let why = match attempt.map_err(std::io::Error::from).flatten() {
            Ok(stream) => return Ok(stream),
            Err(why) => why,
        };

        if Instant::now() + wait >= end {
            return Err(Error::Connect { path: function.socket.clone(), why });
        }

        sleep(wait).await;
        wait = (2 * wait).min(LONGEST_WAIT);
    }
}
