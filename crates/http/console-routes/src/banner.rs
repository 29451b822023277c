//! The problems that every console page shows at its top. Finding them can wait for a dead member, so pages show the last
//! result.

use console_pages::frame::Notice;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const AGE_MAX: Duration = Duration::from_secs(3);

#[derive(Default)]
pub struct Banner {
    notices: Mutex<Vec<Notice>>,
    /// Held during a refresh.
    refreshed: tokio::sync::Mutex<Option<Instant>>,
}

impl Banner {
    /// Starts `find` if the last result is old, and waits for it for at most `patience`.
    pub async fn get(
        self: &Arc<Self>,
        patience: Duration,
        find: impl Future<Output = Vec<Notice>> + Send + 'static,
    ) -> Vec<Notice> {
        let banner = self.clone();
        let refresh = tokio::spawn(async move {
            let mut refreshed = banner.refreshed.lock().await;
            if refreshed.is_none_or(|time| time.elapsed() > AGE_MAX) {
                let notices = find.await;
                *banner.notices.lock() = notices;
                *refreshed = Some(Instant::now());
            }
        });
        let _ = tokio::time::timeout(patience, refresh).await;
        self.last()
    }

    pub fn last(&self) -> Vec<Notice> {
        self.notices.lock().clone()
    }
}
