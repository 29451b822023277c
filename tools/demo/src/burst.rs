//! Keeps all processors busy for some seconds now and then, so that there is something to see.

use crate::say;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;

/// Seconds before the first burst, from one to the next, and how long each lasts.
const DELAY_SECONDS: u64 = 8;
const PERIOD_SECONDS: u64 = 60;
const DURATION_SECONDS: u64 = 12;

/// [`Burst::step`] must be called once a second.
pub struct Burst {
    second: u64,
    on: Arc<AtomicBool>,
    threads: Vec<JoinHandle<()>>,
}

impl Burst {
    pub fn new() -> Burst {
        Burst { second: 0, on: Arc::default(), threads: Vec::new() }
    }

    pub fn step(&mut self) {
        self.second += 1;
        if self.second < DELAY_SECONDS {
            return;
        }
        match (self.second - DELAY_SECONDS) % PERIOD_SECONDS {
            0 => self.start(),
            DURATION_SECONDS => self.stop(),
            _ => {}
        }
    }

    fn start(&mut self) {
        say(&format!(
            "(keeping the processors busy for {DURATION_SECONDS} seconds, so that there is something to see)"
        ));
        self.on.store(true, Ordering::Relaxed);
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        self.threads = (0..cores)
            .map(|_| {
                let on = self.on.clone();
                std::thread::spawn(move || {
                    while on.load(Ordering::Relaxed) {
                        std::hint::spin_loop();
                    }
                })
            })
            .collect();
    }

    /// Ends a burst, if there is one.
    pub fn stop(&mut self) {
        self.on.store(false, Ordering::Relaxed);
        for thread in self.threads.drain(..) {
            let _ = thread.join();
        }
    }
}
