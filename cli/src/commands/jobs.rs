//! Times of recordings and replays, and waiting for their end.

use limits::Backoff;
use std::io;
use std::thread;
use std::time::Duration;

use api_types::Recording;
use jiff::Timestamp;
use serde::Serialize;
use serde_json::Value;

use crate::client::{BASE, decode};
use crate::session::{Failure, Session};

/// First and longest interval between two polls of a job.
const POLL_BACKOFF: Backoff = Backoff::millis(50, 500);

/// Characters of the progress bar.
const BAR_WIDTH: usize = 40;

/// Moves to the start of the terminal's line, and clears it.
pub(super) const CLEAR: &str = "\r\x1b[K";

/// The fields that show the progress of a replay are those of a recording, without `size`.
type Job = Recording;

/// Begins a recording or a replay at `path` below the base, prints its ID, and returns it when it has ended. On a
/// terminal it shows the progress. Returns `None` immediately with `no_wait`.
pub(super) fn run(
    session: &mut Session<'_>,
    path: &str,
    request: &impl Serialize,
    no_wait: bool,
) -> Result<Option<Value>, Failure> {
    let mut response = session.client.post(&format!("{BASE}/{path}"), request)?;
    let job: Job = decode(response.clone())?;
    writeln!(session.out, "{}", job.id)?;
    session.out.flush()?;

    if no_wait {
        return Ok(None);
    }

    let ended = poll(session, job, &mut response);
    clear(session)?;
    let job = ended?;
    match (job.status.as_str(), job.error.as_str()) {
        ("failed", "") => Err(Failure::Failed("it failed: the server's log may say why".to_owned())),
        ("failed", error) => Err(Failure::Failed(error.to_owned())),
        (_, "") => Ok(Some(response)),
        (_, error) => {
            writeln!(session.err, "{error}")?;
            Ok(Some(response))
        }
    }
}

fn poll(session: &mut Session<'_>, mut job: Job, response: &mut Value) -> Result<Job, Failure> {
    let mut backoff = POLL_BACKOFF;
    let mut warned = false;
    while job.status == "running" {
        if !job.error.is_empty() && !warned {
            warned = true;
            clear(session)?;
            writeln!(session.err, "{}", job.error)?;
        }

        if session.surroundings.terminal {
            write!(session.err, "{}", bar(&job))?;
            session.err.flush()?;
        }

        thread::sleep(backoff.fail());
        *response = session.client.get(&job.link.href, &[])?;
        job = decode(response.clone())?;
    }
    Ok(job)
}

/// Removes the progress bar from a terminal.
fn clear(session: &mut Session<'_>) -> io::Result<()> {
    if session.surroundings.terminal {
        write!(session.err, "{CLEAR}")?;
    }
    Ok(())
}

/// The progress bar, which overwrites the previous one.
fn bar(job: &Job) -> String {
    let done = job.progress.clamp(0.0, 1.0);
    let full = (done * BAR_WIDTH as f64) as usize;
    let rest = " ".repeat(BAR_WIDTH - full);
    let full = "#".repeat(full);
    let size = if job.size > 0 { bytes(job.size) } else { String::new() };
    // Wrapping is disabled because a wrapped line cannot be overwritten. A narrow terminal truncates the line, and
    // shows the trailing space in its last column.
    format!("{CLEAR}\x1b[?7l{:>3.0}% [{full}{rest}] {size} \x1b[?7h", done * 100.0)
}

/// Reads a duration as InfluxQL writes it, such as `60s`, `1h30m` or `2w`.
pub(super) fn duration(text: &str) -> Result<Duration, Failure> {
    const UNITS: [(&str, u64); 9] = [
        ("ms", 1_000_000),
        ("µ", 1_000),
        ("u", 1_000),
        ("ns", 1),
        ("s", 1_000_000_000),
        ("m", 60_000_000_000),
        ("h", 3_600_000_000_000),
        ("d", 86_400_000_000_000),
        ("w", 604_800_000_000_000),
    ];

    let part = |text: &str| {
        let digits = text.find(|c: char| !c.is_ascii_digit())?;
        let number: u64 = text[..digits].parse().ok()?;
        let unit = UNITS.iter().find(|(unit, _)| text[digits..].starts_with(unit))?;
        Some((number.checked_mul(unit.1)?, digits + unit.0.len()))
    };

    let mut nanos = 0_u64;
    let mut rest = text;
    let wrong = || {
        let text = tick::quote(text);
        Failure::Arguments(format!("invalid duration {text}: write numbers with units, as 60s, 1h30m or 2d"))
    };

    while !rest.is_empty() || text.is_empty() {
        let (more, length) = part(rest).ok_or_else(wrong)?;
        nanos = nanos.checked_add(more).ok_or_else(wrong)?;
        rest = &rest[length..];
    }
    Ok(Duration::from_nanos(nanos))
}

/// Formats the result of timestamp arithmetic for the API. Fails if it overflowed.
pub(super) fn text(time: Result<Timestamp, jiff::Error>) -> Result<String, Failure> {
    time.map(|time| time.to_string()).map_err(|_| Failure::Arguments("the duration is too long".to_owned()))
}

/// A size as Kapacitor prints it, such as `1.4 kB`.
pub(super) fn bytes(size: u64) -> String {
    const UNITS: [&str; 7] = ["B", "kB", "MB", "GB", "TB", "PB", "EB"];

    let mut value = size as f64;
    let mut unit = 0;
    while value >= 1000.0 && unit < UNITS.len() - 1 {
        value /= 1000.0;
        unit += 1;
    }

    let value = (value * 10.0 + 0.5).floor() / 10.0;
    if unit == 0 || value >= 10.0 {
        format!("{value:.0} {}", UNITS[unit])
    } else {
        format!("{value:.1} {}", UNITS[unit])
    }
}

#[cfg(test)]
mod tests {
    use super::{bytes, duration};
    use std::time::Duration;

    #[test]
    fn durations() {
        for (text, seconds) in
            [("60s", 60), ("1h30m", 5400), ("2w", 1_209_600), ("1d1s", 86_401), ("1000ms", 1)]
        {
            assert_eq!(duration(text).unwrap(), Duration::from_secs(seconds), "{text}");
        }
        for wrong in ["", "60", "s", "1.5h", "-1s", "1x", "99999999999999w"] {
            assert!(duration(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn sizes() {
        for (size, text) in [
            (0, "0 B"),
            (999, "999 B"),
            (1000, "1.0 kB"),
            (1449, "1.4 kB"),
            (82_854_982, "83 MB"),
            (u64::MAX, "18 EB"),
        ] {
            assert_eq!(bytes(size), text);
        }
    }
}
