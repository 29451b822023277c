//! The memory that the names of series take. It is limited, because clients can make up any number of them.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use tokio::sync::Notify;

/// Bytes of a series or a measurement beside its text: in its shard, its directory and their tables.
const ENTRY_BYTES: usize = 128;

/// The memory of one process for names.
#[derive(Debug)]
pub struct SeriesMemory {
    /// For the series of the router and of recordings. New series are refused while it is full.
    pub series: Arc<Room>,
    /// For the series of the shards that this member leads. They share their names with the router's.
    pub logged: Arc<Room>,
    /// For measurements, which the router keeps: a room of their own, for after a start it learns them anew.
    pub measurements: Arc<Room>,
    /// For raw keys, which the router can forget.
    pub keys: Arc<Room>,
}

/// So many bytes for all who keep something in it.
#[derive(Debug)]
pub struct Room {
    bytes_max: usize,
    bytes: AtomicUsize,
    /// Most of the content is freed once the room is full. Until then it may take twice the limit.
    is_reclaimable: AtomicBool,
    /// Notified when the content has changed, and when a write that added series has ended.
    pub changed: Notify,
}

/// The bytes of one owner in a [`Room`]. Dropping it makes room.
#[derive(Debug, Default)]
pub struct Kept {
    room: Option<Arc<Room>>,
    bytes: usize,
}

impl SeriesMemory {
    /// With so many bytes for series, and a quarter of that each for measurements and keys.
    pub fn new(bytes_max: u64) -> SeriesMemory {
        let bytes_max = usize::try_from(bytes_max).unwrap_or(usize::MAX);
        let [series, logged, measurements, keys] = [1, 1, 4, 4].map(|parts| Room::new(bytes_max / parts));
        SeriesMemory { series, logged, measurements, keys }
    }
}

impl Room {
    pub fn new(bytes_max: usize) -> Arc<Room> {
        Arc::new(Room {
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

impl Kept {
    /// Nothing yet.
    pub fn new(room: &Arc<Room>) -> Kept {
        Kept { room: Some(room.clone()), bytes: 0 }
    }

    /// Moves to a room.
    pub fn enter(&mut self, room: &Arc<Room>) {
        let bytes = std::mem::take(self).bytes;
        *self = Kept::new(room);
        self.set(bytes);
    }

    /// Adds a name.
    pub fn add(&mut self, name: &[u8]) {
        self.set(self.bytes + name.len() + ENTRY_BYTES);
    }

    /// Sets how many bytes they are.
    pub fn set(&mut self, bytes: usize) {
        let before = std::mem::replace(&mut self.bytes, bytes);
        if let Some(room) = &self.room {
            room.bytes.fetch_add(bytes.wrapping_sub(before), Relaxed);
        }
        if bytes != before {
            self.notify();
        }
    }

    /// Notifies [`Room::changed`].
    pub fn notify(&self) {
        if let Some(room) = &self.room {
            room.changed.notify_one();
        }
    }

    /// The room has no place for more.
    pub fn is_full(&self) -> bool {
        self.room.as_ref().is_some_and(|room| room.is_full())
    }
}

impl Drop for Kept {
    fn drop(&mut self) {
        self.set(0);
    }
}
