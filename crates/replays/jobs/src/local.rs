//! A member's local state for its recordings and replays.

use crate::points::Points;
use crate::registry::Registry;
use limits::{Failure, permanent};
use model::Name;
use parking_lot::Mutex;
use recording::RecordingDirectory;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::sync::{OnceCell, Semaphore, mpsc};

/// Limits both the concurrent merges and the concurrent reads of log pieces on a member.
const CONCURRENCY_MAX: usize = 2;

/// Maximum concurrent trials on a member. Others wait.
const TRIALS_MAX: usize = 2;

/// The subdirectory of the recordings directory for the temporary files of replays.
pub const TEMPORARY_DIR: &str = ".live";

pub struct Local {
    pub path: PathBuf,
    /// Limit on the total size of all files.
    pub bytes_max: u64,
    /// Set once the directory is open and its contents are registered in the catalog.
    pub directory: OnceCell<RecordingDirectory>,
    pub recordings: Arc<Registry>,
    pub replays: Arc<Registry>,
    /// By user or client address.
    pub trials: Arc<Registry>,
    /// Held by running trials.
    pub trial_permits: Semaphore,
    /// Held while a log piece is read. Large points make each read use much memory.
    pub pieces: Semaphore,
    /// Held while pieces are merged into a file.
    pub merges: Semaphore,
    /// The file writers of running stream recordings.
    pub writers: Mutex<BTreeMap<Name, mpsc::Sender<WriterMessage>>>,
}

impl Local {
    pub fn new(path: PathBuf, bytes_max: u64) -> Arc<Local> {
        Arc::new(Local {
            path,
            bytes_max,
            directory: OnceCell::new(),
            recordings: Arc::default(),
            replays: Arc::default(),
            trials: Arc::default(),
            trial_permits: Semaphore::new(TRIALS_MAX),
            pieces: Semaphore::new(CONCURRENCY_MAX),
            merges: Semaphore::new(CONCURRENCY_MAX),
            writers: Mutex::default(),
        })
    }

    pub async fn take_points(&self, recording: &str, points: Points) -> Result<(), Failure> {
        let writer = self.writers.lock().get(recording).cloned();
        let ended = || permanent!("the recording has ended");
        writer.ok_or_else(ended)?.send(WriterMessage::Points(points)).await.map_err(|_| ended())
    }

    /// The directory for the query results that replays fetch from InfluxDB.
    pub fn temporary_directory(&self) -> Result<RecordingDirectory, Failure> {
        RecordingDirectory::open(self.path.join(TEMPORARY_DIR)).map_err(Failure::transient)
    }

    pub fn stop(&self) {
        self.recordings.stop_all();
        self.replays.stop_all();
        self.trials.stop_all();
    }
}

/// A message to the thread that writes a file.
pub enum WriterMessage {
    Points(Points),
    /// The recording is complete. Without this message the file is discarded.
    End,
}
