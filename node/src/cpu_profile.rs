//! `-cpuprofile FILE`: where the server spends its processor time, from its start on.

use api::CpuProfile;
use limits::process::Process;
use std::fs::File;
use std::io::Write;
use std::path::PathBuf;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

/// Seconds of processor time after which the profile is written before the server stops, because its samples take memory.
const CPU_SECONDS_MAX: f64 = 600.0;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub struct ProfileFile {
    running: Sender<()>,
    writer: JoinHandle<()>,
}

impl ProfileFile {
    pub fn start(path: PathBuf) -> Result<ProfileFile, String> {
        let file = File::create(&path);
        let mut file =
            file.map_err(|error| format!("cannot write the profile {}: {error}", path.display()))?;
        let profile = CpuProfile::start().map_err(|error| error.to_string())?;
        let cpu_seconds = || Process::read().cpu_seconds.unwrap_or(f64::INFINITY);
        let end = cpu_seconds() + CPU_SECONDS_MAX;
        let (running, stopped) = channel();

        let writer = std::thread::spawn(move || {
            while stopped.recv_timeout(POLL_INTERVAL) == Err(RecvTimeoutError::Timeout) && cpu_seconds() < end
            {
            }
            let profile = profile.finish().map_err(|error| error.to_string());
            match profile.and_then(|bytes| file.write_all(&bytes).map_err(|error| error.to_string())) {
                Ok(()) => tracing::info!(path = %path.display(), "wrote the CPU profile"),
                Err(error) => tracing::error!(path = %path.display(), error, "cannot write the profile"),
            }
        });
        Ok(ProfileFile { running, writer })
    }

    /// Stops profiling, and waits until the file is written.
    pub fn finish(self) {
        drop(self.running);
        // Fails only if the thread has panicked, which is already reported.
        let _ = self.writer.join();
    }
}
