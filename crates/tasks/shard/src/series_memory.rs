//! Limits the memory for the names of series, because clients can create any number of them.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use tokio::sync::Notify;

/// The overhead of a series or a measurement, in its shard, its directory and their tables.
const ENTRY_BYTES: usize = 128;

/// The memory of one process for names.
#[derive(Debug)]
pub struct SeriesMemory {
    /// For the series of the router and of recordings. New series are refused while it is full.
    pub series: Arc<Quota>,
    /// For the series of the shards that this member leads. They share their names with the router's.
    pub logged: Arc<Quota>,
    /// For the router's measurements. They have a separate quota because they must be learned again after a restart.
    pub measurements: Arc<Quota>,
    /// For raw keys, which the router can forget.
    pub keys: Arc<Quota>,
}

/// A memory limit that several owners share.
#[derive(Debug)]
pub struct Quota {
    bytes_max: usize,
    bytes: AtomicUsize,
    /// Most of the content is freed once the quota is reached. Until then it may use twice the limit.
    is_reclaimable: AtomicBool,
    /// Notified when the content has changed, and when a write that added series has ended.
    pub changed: Notify,
}

/// The bytes that one owner has charged to a [`Quota`]. Dropping it releases them.
#[derive(Debug, Default)]
pub struct QuotaCharge {
    quota: Option<Arc<Quota>>,
    bytes: usize,
}

impl SeriesMemory {
    /// Allows `bytes_max` for series, and a quarter of that each for measurements and keys.
    pub fn new(bytes_max: u64) -> SeriesMemory {
        let bytes_max = usize::try_from(bytes_max).unwrap_or(usize::MAX);
        let [series, logged, measurements, keys] = [1, 1, 4, 4].map(|parts| Quota::new(bytes_max / parts));
        SeriesMemory { series, logged, measurements, keys }
    }
}

impl Quota {
    pub fn new(bytes_max: usize) -> Arc<Quota> {
        Arc::new(Quota {
            bytes_max,
            bytes: AtomicUsize::new(0),
            is_reclaimable: AtomicBool::new(false),
            changed: Notify::new(),
        })
    }

    pub fn bytes_max(&self) -> usize {
        self.bytes_max
    }

    pub fn is_at_limit(&self) -> bool {
        self.bytes.load(Relaxed) >= self.bytes_max
    }

    pub fn is_reclaimable(&self) -> bool {
        self.is_reclaimable.load(Relaxed)
    }

    pub fn set_reclaimable(&self, is_reclaimable: bool) {
        self.is_reclaimable.store(is_reclaimable, Relaxed);
    }

    fn is_full(&self) -> bool {
        self.bytes.load(Relaxed) >> u8::from(self.is_reclaimable()) >= self.bytes_max
    }
}

impl QuotaCharge {
    /// An empty charge.
    pub fn new(quota: &Arc<Quota>) -> QuotaCharge {
        QuotaCharge { quota: Some(quota.clone()), bytes: 0 }
    }

    /// Moves the charge to another quota.
    pub fn enter(&mut self, quota: &Arc<Quota>) {
        let bytes = std::mem::take(self).bytes;
        *self = QuotaCharge::new(quota);
        self.set(bytes);
    }

    /// Adds a name.
    pub fn add(&mut self, name: &[u8]) {
        self.set(self.bytes + name.len() + ENTRY_BYTES);
    }

    /// Sets the size of the charge.
    pub fn set(&mut self, bytes: usize) {
        let before = std::mem::replace(&mut self.bytes, bytes);
        if let Some(quota) = &self.quota {
            quota.bytes.fetch_add(bytes.wrapping_sub(before), Relaxed);
        }
        if bytes != before {
            self.notify();
        }
    }

    /// Notifies [`Quota::changed`].
    pub fn notify(&self) {
        if let Some(quota) = &self.quota {
            quota.changed.notify_one();
        }
    }

    /// Whether the quota is exhausted.
    pub fn is_full(&self) -> bool {
        self.quota.as_ref().is_some_and(|quota| quota.is_full())
    }
}

impl Drop for QuotaCharge {
    fn drop(&mut self) {
        self.set(0);
    }
}
