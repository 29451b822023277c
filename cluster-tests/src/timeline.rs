//! Prints the steps of a scenario, each with the seconds since its start.

use std::io::Write;
use std::time::Instant;

/// Clones share the start.
#[derive(Clone, Debug)]
pub struct Timeline {
    begun: Instant,
}

impl Timeline {
    pub fn begin() -> Timeline {
        Timeline { begun: Instant::now() }
    }

    pub fn step(&self, what: &str) {
        print_line(&self.line(Instant::now(), what));
    }

    pub fn line(&self, at: Instant, what: &str) -> String {
        format!("  {:>7.2} s  {what}", at.duration_since(self.begun).as_secs_f64())
    }
}

/// Unlike `println!`, this does not panic when standard output is closed.
pub fn print_line(line: &str) {
    let mut out = std::io::stdout().lock();
    let _ = writeln!(out, "{line}").and_then(|()| out.flush());
}
