//! What a member needs for its own recordings and replays.

use crate::points::Points;
use crate::registry::Registry;
use model::Name;
use parking_lot::Mutex;
use recording::Folder;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::sync::{OnceCell, Semaphore, mpsc};

/// Recordings that a member merges at the same time, and pieces that it reads. Others wait.
const AT_ONCE_MAX: usize = 2;

/// Trials that run at the same time on a member. Others wait.
const TRIALS_MAX: usize = 2;

/// Name of the folder in that of the recordings for what is only needed during a replay.
pub const LIVE: &str = ".live";

/// What this member needs for its own recordings and replays.
pub struct Local {
    pub path: PathBuf,
    /// Bytes of all files together.
    pub bytes_max: u64,
    /// The folder, once it is open and the catalog knows what is in it.
    pub folder: OnceCell<Folder>,
    pub recordings: Arc<Registry>,
    pub replays: Arc<Registry>,
    /// By who tries a script.
    pub trials: Arc<Registry>,
    /// Held by the trials that run.
    pub trial_turns: Semaphore,
    /// Held by who reads a piece of the past. Each takes memory for large points.
    pub pieces: Semaphore,
    /// Held by who merges pieces into a file.
    pub merges: Semaphore,
    /// Where the points of running stream recordings go.
    pub writers: Mutex<BTreeMap<Name, mpsc::Sender<ToFile>>>,
}

impl Local {
    pub fn new(path: PathBuf, bytes_max: u64) -> Arc<Local> {
        Arc::new(Local {
            path,
            bytes_max,
            folder: OnceCell::new(),
            recordings: Arc::default(),
            replays: Arc::default(),
            trials: Arc::default(),
            trial_turns: Semaphore::new(TRIALS_MAX),
            pieces: Semaphore::new(AT_ONCE_MAX),
            merges: Semaphore::new(AT_ONCE_MAX),
            writers: Mutex::default(),
        })
    }

    pub async fn take_points(&self, recording: &str, points: Points) -> Result<(), String> {
        let writer = self.writers.lock().get(recording).cloned();
        let ended = || "the recording has ended".to_owned();
        writer.ok_or_else(ended)?.send(ToFile::Points(points)).await.map_err(|_| ended())
    }

    /// The folder for what replays ask of InfluxDB.
    pub fn live_folder(&self) -> Result<Folder, String> {
        Folder::open(self.path.join(LIVE)).map_err(|error| error.to_string())
    }

    pub fn stop(&self) {
        self.recordings.stop_all();
        self.replays.stop_all();
        self.trials.stop_all();
    }
}

/// A message to the thread that writes a file.
pub enum ToFile {
    Points(Points),
    /// The recording is complete. Without this the file is dropped.
    End,
}
