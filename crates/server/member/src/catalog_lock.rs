//! The lock of the catalog. Short reads may nest, and long ones let waiting writers go first.

use catalog::Catalog;
use parking_lot::{Mutex, RecursiveRwLock, RecursiveRwLockReadGuard, RecursiveRwLockWriteGuard};

pub type CatalogGuard<'a> = RecursiveRwLockReadGuard<'a, Catalog>;

pub struct CatalogLock {
    catalog: RecursiveRwLock<Catalog>,
    /// A writer holds this while it waits for the readers.
    turn: Mutex<()>,
}

impl CatalogLock {
    pub fn new(catalog: Catalog) -> CatalogLock {
        CatalogLock { catalog: RecursiveRwLock::new(catalog), turn: Mutex::new(()) }
    }

    /// Overtakes waiting writers, so a thread that already reads may call this.
    pub fn read(&self) -> CatalogGuard<'_> {
        self.catalog.read()
    }

    /// Waits for the writers that came first. The calling thread must not already hold the lock.
    pub fn read_in_turn(&self) -> CatalogGuard<'_> {
        let _turn = self.turn.lock();
        self.catalog.read()
    }

    pub fn try_read(&self) -> Option<CatalogGuard<'_>> {
        self.catalog.try_read()
    }

    pub fn write(&self) -> RecursiveRwLockWriteGuard<'_, Catalog> {
        let _turn = self.turn.lock();
        self.catalog.write()
    }

    pub fn try_write(&self) -> Option<RecursiveRwLockWriteGuard<'_, Catalog>> {
        self.catalog.try_write()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
    use std::thread;
    use test_support::blocking::until;

    #[test]
    fn only_a_nested_read_overtakes_a_waiting_writer() {
        let lock = CatalogLock::new(Catalog::new());
        let has_written = AtomicBool::new(false);
        let is_searching = AtomicBool::new(false);

        thread::scope(|scope| {
            let outer = lock.read();
            scope.spawn(|| {
                let _catalog = lock.write();
                has_written.store(true, SeqCst);
            });
            until("the writer to wait", || lock.turn.is_locked());

            let search = scope.spawn(|| {
                is_searching.store(true, SeqCst);
                let _catalog = lock.read_in_turn();
                has_written.load(SeqCst)
            });
            until("the search", || is_searching.load(SeqCst));

            drop(lock.read());
            assert!(!has_written.load(SeqCst));

            drop(outer);
            assert!(search.join().unwrap());
        });
    }
}
