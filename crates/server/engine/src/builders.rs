//! Builders of entries, kept for the next writes.

use line::Builder;
use parking_lot::Mutex;

/// Maximum builders in the pool.
const BUILDERS_KEPT_MAX: usize = 16;

/// Builders for the next writes: they remember the shape of what is written.
#[derive(Default)]
pub struct Builders(Mutex<Vec<Builder>>);

impl Builders {
    pub fn take(&self) -> Builder {
        self.0.lock().pop().unwrap_or_default()
    }

    pub fn recycle(&self, builder: Builder) {
        let mut kept = self.0.lock();
        if kept.len() < BUILDERS_KEPT_MAX {
            kept.push(builder);
        }
    }
}
