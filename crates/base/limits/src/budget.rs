//! Accounts for short-lived buffers, such as request bodies until they are written, against a share of the memory plan.

use crate::plan::{MemoryPlan, Share};
use crate::process::is_memory_short;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

/// Memory per point until its write completes, excluding its fields.
const POINT_BYTES: usize = 48;

const FIELD_BYTES: usize = 16;

/// Interval at which a sender that is waiting for memory retries.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub struct MemoryBudget {
    used: AtomicU64,
    /// Use beyond this is refused while memory is short.
    reserved: u64,
    max: u64,
    is_memory_short: fn() -> bool,
}

/// Estimates the memory that line protocol uses until its write completes. Its points are held as columns.
pub fn write_bytes(text: &[u8]) -> usize {
    let count = |byte| memchr::memchr_iter(byte, text).count();
    text.len().max(count(b'\n') * POINT_BYTES + count(b'=') * FIELD_BYTES)
}

impl MemoryBudget {
    /// A budget that borrows nothing.
    pub fn new(max: u64) -> Arc<MemoryBudget> {
        Arc::new(MemoryBudget { used: AtomicU64::new(0), reserved: max, max, is_memory_short })
    }

    /// The budget of a share, minus `less` bytes that another consumer accounts for itself.
    pub fn of(plan: &MemoryPlan, share: Share, less: u64) -> Arc<MemoryBudget> {
        let reserved = plan.reserved(share).saturating_sub(less);
        let max = plan.max(share).saturating_sub(less);
        Arc::new(MemoryBudget { used: AtomicU64::new(0), reserved, max, is_memory_short })
    }

    pub fn bytes_max(&self) -> u64 {
        self.max
    }

    /// An empty reservation for one body.
    pub fn reserve(self: &Arc<MemoryBudget>) -> Reservation {
        self.reserve_up_to(self.max)
    }

    /// An empty reservation for senders that get no response, such as UDP clients. They can use only half of the budget.
    pub fn reserve_half(self: &Arc<MemoryBudget>) -> Reservation {
        self.reserve_up_to(self.max / 2)
    }

    fn reserve_up_to(self: &Arc<MemoryBudget>, max: u64) -> Reservation {
        Reservation { budget: self.clone(), bytes: 0, max }
    }
}

/// The memory reserved for one body, released on drop.
#[derive(Debug)]
pub struct Reservation {
    budget: Arc<MemoryBudget>,
    bytes: u64,
    /// The reservation cannot grow once the budget's total use would exceed this many bytes.
    max: u64,
}

impl Reservation {
    /// Reserves more. Returns false and reserves nothing when the budget is used up.
    pub fn grow(&mut self, bytes: usize) -> bool {
        let bytes = bytes as u64;
        let used = self.budget.used.fetch_add(bytes, Relaxed) + bytes;

        // Only other reservations count. Otherwise a large body would be refused for as long as memory is short.
        let used_by_others = used - self.bytes - bytes;
        let is_borrowing = used_by_others > self.budget.reserved;
        if used > self.max || (is_borrowing && (self.budget.is_memory_short)()) {
            self.budget.used.fetch_sub(bytes, Relaxed);
            return false;
        }

        self.bytes += bytes;
        true
    }

    /// Resizes the reservation to `bytes`. Returns false without growing if it would then exceed the memory that remains
    /// free, so that large bodies leave capacity for others.
    pub fn take_share(&mut self, bytes: usize) -> bool {
        self.shrink(bytes);
        let more = bytes as u64 - self.bytes;
        let free = self.max.saturating_sub(self.budget.used.load(Relaxed));
        more == 0 || (bytes as u64 + more <= free && self.grow(more as usize))
    }

    /// Waits until `bytes` more can be reserved. A request beyond the maximum is capped at the maximum.
    pub async fn wait(&mut self, bytes: usize) {
        let bytes = bytes.min(self.bytes_max() - self.bytes as usize);
        while !self.grow(bytes) {
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The most that can be reserved when nothing else is.
    pub fn bytes_max(&self) -> usize {
        usize::try_from(self.max).unwrap_or(usize::MAX)
    }

    /// The error for a body that could not reserve `more` bytes.
    pub fn exhausted_error(&self, more: usize) -> BudgetError {
        let max = self.max;
        if self.bytes + more as u64 > max { BudgetError::TooLarge { max } } else { BudgetError::Exhausted }
    }

    /// Releases all but `bytes`.
    pub fn shrink(&mut self, bytes: usize) {
        let kept = self.bytes.min(bytes as u64);
        self.budget.used.fetch_sub(self.bytes - kept, Relaxed);
        self.bytes = kept;
    }

    pub fn release(&mut self) {
        self.shrink(0);
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.release();
    }
}

/// Why there is no memory for a body.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BudgetError {
    #[error(
        "too many concurrent requests, or too large ones: there is no memory for this body now; try again, or send smaller batches"
    )]
    Exhausted,
    /// The body exceeds the whole budget.
    #[error(
        "the body takes more memory than the {max} bytes that this server has for all bodies: send smaller batches, or give the server more memory (up to a quarter of it is for bodies)"
    )]
    TooLarge { max: u64 },
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_is_released() {
        let budget = MemoryBudget::new(10);
        let mut first = budget.reserve();
        let mut other = budget.reserve();
        assert!(first.grow(6) && !other.grow(5) && other.grow(4) && !first.grow(1));
        assert_eq!((first.bytes(), other.bytes()), (6, 4));
        assert_eq!(
            (first.exhausted_error(4), first.exhausted_error(5)),
            (BudgetError::Exhausted, BudgetError::TooLarge { max: 10 })
        );

        drop(first);
        assert!(!budget.reserve_half().grow(2) && budget.reserve_half().grow(1));

        other.shrink(1);
        assert!(other.grow(9));
    }

    #[test]
    fn nothing_is_borrowed_for_a_second_user_while_memory_is_short() {
        for (is_memory_short, is_lent) in [((|| false) as fn() -> bool, true), (|| true, false)] {
            let budget = Arc::new(MemoryBudget { used: 0.into(), reserved: 4, max: 10, is_memory_short });
            let mut first = budget.reserve();
            let mut other = budget.reserve();
            assert!(first.grow(6));
            assert_eq!(other.grow(1), is_lent);
            first.shrink(2);
            assert!(other.grow(1));
        }
    }

    #[test]
    fn large_reservations_leave_capacity_for_others() {
        let budget = MemoryBudget::new(100);
        let mut shares = [(); 4].map(|()| budget.reserve());
        let taken =
            shares.each_mut().map(|share| (1..=100).take_while(|bytes| share.take_share(*bytes)).count());
        assert_eq!(taken, [50, 25, 12, 6]);
        assert!(shares[0].take_share(50) && shares[0].take_share(1) && !shares[0].take_share(50));
        assert!(shares[1].take_share(27));
    }

    #[tokio::test]
    async fn an_oversized_request_is_capped() {
        let budget = MemoryBudget::new(10);
        let mut body = budget.reserve();
        assert!(body.grow(6));
        let mut lines = budget.reserve_half();
        tokio::join!(lines.wait(100), async {
            tokio::task::yield_now().await;
            drop(body);
        });
        assert_eq!(lines.bytes(), 5);
    }

    #[test]
    fn columns_may_use_more_memory_than_their_text() {
        for (text, bytes) in
            [("a b=1\n", 64), ("a b=1,c=2\n", 80), (&*format!("a b=\"{}\"\n", "x".repeat(100)), 107)]
        {
            assert_eq!(write_bytes(text.as_bytes()), bytes, "{text}");
        }
    }
}
