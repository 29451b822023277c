//! Signals: the first SIGINT or SIGTERM shuts the server down gracefully, the second at once.

use tokio::signal::unix::{Signal, SignalKind, signal};

/// The signals that stop the server. Created before the API answers, so that none is missed.
pub struct Stops {
    interrupt: Signal,
    terminate: Signal,
}

impl Stops {
    /// Takes the signals over from the system. Each SIGHUP calls `reload`. The first SIGINT or SIGTERM calls
    /// `stopping`, even while the server still starts and nothing waits for [`Self::next`].
    pub fn new(
        reload: impl Fn() + Send + 'static,
        stopping: impl FnOnce() + Send + 'static,
    ) -> std::io::Result<Stops> {
        let stops = Stops::take()?;
        let mut first = Stops::take()?;
        let mut hangup = signal(SignalKind::hangup())?;
        tokio::spawn(async move {
            while hangup.recv().await.is_some() {
                reload();
            }
        });

        tokio::spawn(async move {
            first.next().await;
            stopping();
        });
        Ok(stops)
    }

    fn take() -> std::io::Result<Stops> {
        let interrupt = signal(SignalKind::interrupt())?;
        let terminate = signal(SignalKind::terminate())?;
        Ok(Stops { interrupt, terminate })
    }

    pub async fn next(&mut self) -> &'static str {
        tokio::select! {
            _ = self.interrupt.recv() => "SIGINT",
            _ = self.terminate.recv() => "SIGTERM",
        }
    }
}
