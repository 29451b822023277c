//! Writes this machine's CPU and memory to the members of a cluster in turn, once a second. Samples
//! that no member accepts are queued and written later.

use crate::arguments::Arguments;
use crate::members::Members;
use crate::{burst, sample, say, stop};
use std::collections::VecDeque;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

/// Queue capacity. Beyond it, the oldest samples are dropped.
const QUEUE_MAX: usize = 600;

/// Samples that no member has accepted yet.
struct Queue {
    /// Distinguishes the writes of this process from those of another.
    name: String,
    number: u64,
    samples: VecDeque<(String, String)>,
}

/// Runs until a signal comes.
pub fn feed(flags: &Arguments) -> Result<(), String> {
    flags.only(&["url", "host"])?;
    stop::on_signals();
    let mut members = Members::of(flags.values("url"))?;
    let host = flags.value("host").map_or_else(sample::host, |host| Ok(sample::tag(host)))?;
    let mut queue = Queue { name: format!("{host}-{}", now()), number: 0, samples: VecDeque::new() };
    let mut cpu = sample::Cpu::default();
    let mut burst = burst::Burst::new();

    say(&format!("Writing CPU and memory of {host} once a second, to each member in turn."));
    while !stop::is_requested() {
        let begun = Instant::now();
        burst.step();
        if let Some(sample) = sample::take(&mut cpu) {
            queue.push(sample.lines(&host, Some(now())));
        }
        queue.write(&mut members);
        stop::pause_until(begun + sample::EVERY);
    }

    burst.stop();
    Ok(())
}

impl Queue {
    fn push(&mut self, lines: String) {
        if self.samples.len() == QUEUE_MAX {
            self.samples.pop_front();
        }
        self.number += 1;
        self.samples.push_back((format!("{}-{}", self.name, self.number), lines));
    }

    /// Writes the oldest first. The key lets the next member deduplicate a write whose response was lost.
    fn write(&mut self, members: &mut Members) {
        while let Some((key, lines)) = self.samples.front() {
            match members.request("POST", sample::WRITE, &[("Idempotency-Key", key)], lines) {
                Ok(_) => {}
                Err(failure) if failure.is_transient() => return,
                Err(failure) => say(&format!("a sample was rejected and is dropped: {failure}")),
            }
            self.samples.pop_front();
        }
    }
}

/// Nanoseconds since 1970.
fn now() -> u128 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_nanos())
}
