//! Limits the memory that a task takes in a shard. The limit is checked after each node, and before
//! a node amplifies its input. A task that exceeds it is unwound immediately. [`crate::Shard`]
//! then marks the task as failed, and the other tasks continue.

use model::Name;
use std::cell::Cell;
use std::panic::resume_unwind;

/// Bytes that the calling thread has allocated, less those that it has freed. This can be negative,
/// because threads free what others have allocated.
pub type Meter = fn() -> i64;

/// The memory that each task may take in a shard, for its state and its work together.
#[derive(Clone, Copy, Debug)]
pub struct Limit {
    pub bytes: u64,
    pub meter: Meter,
}

/// Maximum number of points that one entry may become along the edges of one task. No useful script needs so
/// many, and one whose nodes multiply points would keep its shard busy forever.
const POINTS_MAX: u64 = 10_000_000_000;

/// Points that an entry has become along the edges of a task so far.
#[derive(Debug, Default)]
pub(crate) struct Points(Cell<u64>);

impl Points {
    pub fn count(&self) -> u64 {
        self.0.get()
    }

    /// Adds points that a node has made or processed. Unwinds the task if they are too many.
    pub fn add(&self, points: u64, node: &Name) {
        self.0.set(self.0.get().saturating_add(points));
        if self.0.get() > POINTS_MAX {
            end_task(format!(
                "one write became more than {POINTS_MAX} points up to node {node}: have fewer windows and unions \
                 multiply points; a forecast counts as thousands of each of its points"
            ));
        }
    }
}

/// The rest of a [`Limit`] while a task runs.
#[derive(Clone, Copy, Debug, Default)]
pub struct Allowance {
    limit: Option<Limit>,
    /// The meter must not read more than this.
    end: i64,
}

/// The payload when a task is unwound for a reason that its user can do something about.
#[derive(Debug)]
pub(crate) struct TaskEnded(pub String);

impl Allowance {
    /// Unwinds the task if it exceeds its limit, or would do so with this many bytes more.
    #[inline]
    pub fn expect(&self, bytes: usize, node: &Name) {
        if let Some(limit) = self.limit
            && (limit.meter)().saturating_add_unsigned(bytes as u64) > self.end
        {
            end_task(format!(
                "node {node} needs more memory than the {} bytes that a task may use in a shard: keep \
                 fewer points in its windows, or raise farad.task-memory-max",
                limit.bytes
            ));
        }
    }
}

/// Unwinds the running task, which fails with this reason.
#[cold]
pub(crate) fn end_task(why: String) -> ! {
    // Not a panic, because there is no bug, and nobody needs a backtrace.
    resume_unwind(Box::new(TaskEnded(why)))
}

/// The memory that a task holds in a shard.
#[derive(Debug, Default)]
pub(crate) struct Account {
    /// Bytes, too many rather than too few. Events that are gone, and groups that others use too,
    /// count until the states are measured.
    held: i64,
    /// The value of `held` when the states were last measured.
    measured: i64,
}

impl Account {
    /// Begins a run of the task. `measure` returns the bytes of its states. It is called only if
    /// the task has used up half of what was left after the last measurement.
    pub fn open(&mut self, limit: Option<Limit>, measure: impl FnOnce(Meter) -> usize) -> Allowance {
        let Some(Limit { bytes, meter }) = limit else { return Allowance::default() };
        let max = i64::try_from(bytes).unwrap_or(i64::MAX);
        if self.held - self.measured > (max - self.measured) / 2 {
            self.measure(measure(meter));
        }
        Allowance { limit, end: meter().saturating_add(max - self.held) }
    }

    /// Corrects the account after the states were measured.
    pub fn measure(&mut self, bytes: usize) {
        // Memory that states share is measured with each of them, but was taken once.
        self.held = self.held.min(bytes as i64);
        self.measured = self.held;
    }

    /// The account after some of the states were dropped. They are measured again before they can be too much.
    pub fn unmeasured(self) -> Account {
        Account { measured: 0, ..self }
    }

    pub fn held(&self) -> i64 {
        self.held
    }

    /// Ends a run of the task.
    pub fn close(&mut self, allowance: Allowance) {
        if let Some(Limit { bytes, meter }) = allowance.limit {
            let left = allowance.end.saturating_sub(meter());
            self.held = i64::try_from(bytes).unwrap_or(i64::MAX).saturating_sub(left).max(0);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    thread_local!(static TAKEN: Cell<i64> = const { Cell::new(0) });

    fn take(bytes: i64) {
        TAKEN.set(TAKEN.get() + bytes);
    }

    fn exceeded(allowance: Allowance, more: usize) -> bool {
        std::panic::catch_unwind(|| allowance.expect(more, &"window2".into())).is_err()
    }

    #[test]
    fn retained_memory_reduces_the_next_allowance() {
        let limit = Some(Limit { bytes: 800, meter: || TAKEN.get() });
        let mut account = Account::default();
        let first = account.open(limit, |_| unreachable!("nothing is held"));
        take(300);
        assert_eq!([0, 500, 501].map(|more| exceeded(first, more)), [false, false, true]);

        account.close(first);
        // Memory that others take in between does not count.
        take(10_000);

        let second = account.open(limit, |_| unreachable!("less than half is held"));
        take(200);
        assert_eq!([300, 301].map(|more| exceeded(second, more)), [false, true]);

        account.close(second);
        let third = account.open(limit, |_| 100);
        assert_eq!([700, 701].map(|more| exceeded(third, more)), [false, true], "the states were measured");

        take(400);
        account.close(third);
        let fourth = account.open(limit, |_| 700);
        assert_eq!([300, 301].map(|more| exceeded(fourth, more)), [false, true], "it took no more than 500");

        account.close(fourth);
        let fifth = account.unmeasured().open(limit, |_| 0);
        assert_eq!([800, 801].map(|more| exceeded(fifth, more)), [false, true], "the states were dropped");
    }

    #[test]
    fn without_a_limit_everything_is_allowed() {
        let mut account = Account::default();
        let allowance = account.open(None, |_| unreachable!("there is no limit"));
        assert!(!exceeded(allowance, usize::MAX));
        account.close(allowance);
    }
}
