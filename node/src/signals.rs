//! Signals: the first SIGINT or SIGTERM shuts the server down gracefully, the second immediately.

use tokio::signal::unix::{Signal, SignalKind, signal};

/// The signals that stop the server. Created before the API responds, so that none is missed.
pub struct StopSignals {
    interrupt: Signal,
    terminate: Signal,
}

impl StopSignals {
    /// Installs the signal handlers. Each SIGHUP calls `reload`. The first SIGINT or SIGTERM calls
    /// `stopping`, even while the server still starts and nothing waits for [`Self::next`].
    pub fn new(
        reload: impl Fn() + Send + 'static,
        stopping: impl FnOnce() + Send + 'static,
    ) -> std::io::Result<StopSignals> {
        let stop_signals = StopSignals::register()?;
        let mut first = StopSignals::register()?;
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
        Ok(stop_signals)
    }

    fn register() -> std::io::Result<StopSignals> {
        let interrupt = signal(SignalKind::interrupt())?;
        let terminate = signal(SignalKind::terminate())?;
        Ok(StopSignals { interrupt, terminate })
    }

    pub async fn next(&mut self) -> &'static str {
        tokio::select! {
            _ = self.interrupt.recv() => "SIGINT",
            _ = self.terminate.recv() => "SIGTERM",
        }
    }
}
