//! Waiting for a condition.

use std::fmt::Debug;
use std::time::{Duration, Instant};

/// How long a test waits for anything before it fails. It only detects hangs: a busy machine needs far less.
pub const LIMIT: Duration = Duration::from_mins(1);

const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The result of checking a condition: a `bool`, an `Option`, or a `Result` whose error describes the current state.
pub trait Condition {
    /// What the wait returns once the condition holds.
    type Value;

    /// Returns the value, or a description of the current state.
    fn check(self) -> Result<Self::Value, String>;
}

impl Condition for bool {
    type Value = ();

    fn check(self) -> Result<(), String> {
        self.then_some(()).check()
    }
}

impl<T> Condition for Option<T> {
    type Value = T;

    fn check(self) -> Result<T, String> {
        self.ok_or_else(String::new)
    }
}

impl<T, E: Debug> Condition for Result<T, E> {
    type Value = T;

    fn check(self) -> Result<T, String> {
        self.map_err(|state| format!(": {state:?}"))
    }
}

/// Returns `None` if the caller should poll again. Panics after [`LIMIT`].
fn poll<C: Condition>(what: &str, start: Instant, condition: C) -> Option<C::Value> {
    match condition.check() {
        Ok(value) => Some(value),
        Err(state) => {
            assert!(start.elapsed() < LIMIT, "waited {LIMIT:?} for {what}{state}");
            None
        }
    }
}

/// Polls a condition until it holds, and returns its value. Fails the test after [`LIMIT`].
pub async fn until<C: Condition>(what: &str, mut condition: impl FnMut() -> C) -> C::Value {
    let start = Instant::now();
    loop {
        if let Some(value) = poll(what, start, condition()) {
            return value;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// [`until`] for a condition that is itself asynchronous.
pub async fn until_async<C: Condition>(what: &str, mut condition: impl AsyncFnMut() -> C) -> C::Value {
    let start = Instant::now();
    loop {
        if let Some(value) = poll(what, start, condition().await) {
            return value;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Waiting in tests without a runtime.
pub mod blocking {
    use super::{Condition, Instant, POLL_INTERVAL, poll};

    /// [`super::until`], blocking the thread.
    pub fn until<C: Condition>(what: &str, mut condition: impl FnMut() -> C) -> C::Value {
        let start = Instant::now();
        loop {
            if let Some(value) = poll(what, start, condition()) {
                return value;
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}
