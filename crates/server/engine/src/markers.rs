//! What a member keeps to write the markers of [ended series](model::ended).

use model::ended::Measurements;
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// The memory for markers that wait. The alerts of further ones end with the TTL of their groups.
const WAITING_BYTES_MAX: usize = 16 << 20;

pub(crate) struct Markers {
    /// With the catalog's index of the tasks that they were collected from.
    pub measurements: Mutex<Option<(u64, Arc<Measurements>)>>,
    pub waiting_bytes: Arc<Semaphore>,
}

impl Default for Markers {
    fn default() -> Markers {
        Markers { measurements: Mutex::default(), waiting_bytes: Arc::new(Semaphore::new(WAITING_BYTES_MAX)) }
    }
}
