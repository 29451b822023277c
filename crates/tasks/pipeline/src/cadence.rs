//! When a node emits, relative to its timestamps, while the task's sources are live. Nodes that compare data with the clock
//! use this to distinguish the effects of the script from a silent source or a wrong timestamp.

/// The assumed interval of a source's points, in nanoseconds: Telegraf's default.
const SOURCE_INTERVAL: i64 = 10_000_000_000;

/// All values are nanoseconds. The default is the cadence of a source.
#[derive(Clone, Copy, Debug, Default)]
pub struct Cadence {
    /// The time between the messages of a group. 0 if only the source decides.
    interval: i64,
    /// The shortest and the longest time for which the nodes above buffer a message.
    delay_min: i64,
    delay_max: i64,
    /// How far the nodes above move timestamps into the future.
    shift: i64,
}

impl Cadence {
    /// The cadence of the slowest parent.
    pub(crate) fn of(parents: &[Cadence]) -> Cadence {
        let slowest = parents.iter().copied().reduce(|a, b| Cadence {
            interval: a.interval.max(b.interval),
            delay_min: a.delay_min.min(b.delay_min),
            delay_max: a.delay_max.max(b.delay_max),
            shift: a.shift.max(b.shift),
        });
        slowest.unwrap_or_default()
    }

    /// Below a node that emits with the first message after each interval.
    pub(crate) fn every(self, interval: i64) -> Cadence {
        if interval <= 0 {
            return self;
        }
        Cadence { interval: self.interval.max(interval), ..self.delayed_up_to(self.interval) }
    }

    /// Below a node that emits once for `count` messages.
    pub(crate) fn every_nth(self, count: i64) -> Cadence {
        if count <= 1 {
            return self;
        }
        Cadence { interval: self.assumed_interval().saturating_mul(count), ..self }
    }

    /// Below a node that buffers a message until the next one arrives.
    pub(crate) fn buffered(self) -> Cadence {
        let delay_min = self.delay_min.saturating_add(self.interval);
        Cadence { delay_min, ..self.delayed_up_to(self.assumed_interval()) }
    }

    /// Below a node that emits points of a batch with their own timestamps.
    pub(crate) fn unbatched(self) -> Cadence {
        self.delayed_up_to(self.interval)
    }

    pub(crate) fn delayed(self, delay: i64) -> Cadence {
        Cadence { delay_min: self.delay_min.saturating_add(delay), ..self.delayed_up_to(delay) }
    }

    pub(crate) fn delayed_up_to(self, delay: i64) -> Cadence {
        Cadence { delay_max: self.delay_max.saturating_add(delay), ..self }
    }

    pub(crate) fn shifted(self, by: i64) -> Cadence {
        Cadence { shift: self.shift.saturating_add(by), ..self }
    }

    /// How far correct timestamps can be ahead of the clock.
    pub(crate) fn lead(self) -> i64 {
        self.shift.max(0)
    }

    /// How long the script can delay the first message of a group.
    pub(crate) fn latency(self) -> i64 {
        self.interval.saturating_add(self.delay_max)
    }

    fn assumed_interval(self) -> i64 {
        if self.interval == 0 { SOURCE_INTERVAL } else { self.interval }
    }
}

/// How long a node waits for a silent parent: `idle_timeout`, plus the silence that the script itself can cause. Timestamps
/// that differ by up to `tolerance` belong together. 0 is forever.
pub(crate) fn parent_timeout(parents: &[Cadence], idle_timeout: i64, tolerance: i64) -> i64 {
    if idle_timeout == 0 {
        return 0;
    }
    let slowest = Cadence::of(parents);
    let least_shift = parents.iter().map(|parent| parent.shift).min().unwrap_or_default();
    let offset = slowest.shift.saturating_sub(least_shift).saturating_add(tolerance.max(0));
    // However far a parent's timestamps are behind, it emits in each interval.
    let behind = offset.min(slowest.interval);
    idle_timeout.saturating_add(slowest.delay_max - slowest.delay_min).saturating_add(behind)
}
