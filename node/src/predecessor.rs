//! Waits for the port and the data directory of a server that was just killed. It keeps both until the kernel has freed its
//! memory, which is after `kill` returns.

use api::Listener;
use std::fmt::Display;
use std::io::ErrorKind;
use std::path::Path;
use std::time::{Duration, Instant};
use store::DataDir;

const WAIT_MAX: Duration = Duration::from_secs(5);

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// See [`api::bind`].
pub async fn bind(address: &str, section: &str) -> Result<Listener, String> {
    once_released(async || api::bind(address, section).await, |error| error.kind() == ErrorKind::AddrInUse)
        .await
}

pub async fn open_data_dir(path: &Path) -> Result<DataDir, String> {
    once_released(async || DataDir::open(path), |error| matches!(error, store::Error::Locked { .. })).await
}

async fn once_released<T, E: Display>(
    acquire: impl AsyncFn() -> Result<T, E>,
    is_in_use: impl Fn(&E) -> bool,
) -> Result<T, String> {
    let deadline = Instant::now() + WAIT_MAX;
    let mut result = acquire().await;
    if result.as_ref().is_err_and(&is_in_use) {
        tracing::info!(limit = ?WAIT_MAX, "waiting for the previous server to exit");
    }

    while result.as_ref().is_err_and(&is_in_use) && Instant::now() < deadline {
        tokio::time::sleep(POLL_INTERVAL).await;
        result = acquire().await;
    }
    result.map_err(|error| error.to_string())
}
