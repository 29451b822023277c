//! Turns the queued writes of a node into one request. InfluxDB 3 responds to a write only when it flushes its log, once
//! a second, so a request for each write would limit a node to one buffer of points per second.

use super::parts::compress;
use flate2::read::GzDecoder;
use limits::{Failure, permanent};
use line::scan::LineScan;
use pipeline::node::{Call, Influx, Request};
use pipeline::nodes::influxdb_out::RejectedPoints;
use std::collections::VecDeque;
use std::io::Read;
use std::sync::Arc;

/// Uncompressed bytes of merged writes. InfluxDB 3 accepts 10 MiB by default, and converted timestamps are longer.
const TEXT_BYTES_MAX: usize = 6 << 20;

/// The parts of a call that writes points.
struct Write<'c> {
    /// Cluster, database, retention policy, consistency and precision.
    destination: [&'c str; 5],
    lines: &'c [u8],
    points: u64,
}

impl Write<'_> {
    fn of(call: &Call) -> Option<Write<'_>> {
        match &call.request {
            Request::Influx {
                cluster,
                what: Influx::Write { db, rp, consistency, precision, lines, points },
            } => {
                let destination = [cluster, db, rp, consistency, precision].map(String::as_str);
                Some(Write { destination, lines, points: *points })
            }
            _ => None,
        }
    }

    /// The uncompressed length, from the gzip trailer.
    fn text_bytes(&self) -> usize {
        self.lines.last_chunk().map_or(0, |size| u32::from_le_bytes(*size) as usize)
    }
}

/// Removes the next call from a queue. If it is a write, later writes to the same destination follow it, in their order.
pub fn take_next(queue: &mut VecDeque<Arc<Call>>) -> Vec<Arc<Call>> {
    let Some(first) = queue.pop_front() else { return Vec::new() };
    let mut taken = vec![first.clone()];
    let Some(first) = Write::of(&first) else { return taken };

    let mut bytes = first.text_bytes();
    let mut at = 0;
    while let Some(next) = queue.get(at).and_then(|call| Write::of(call)) {
        if next.destination != first.destination {
            at += 1;
            continue;
        }
        bytes += next.text_bytes();
        if bytes > TEXT_BYTES_MAX {
            break;
        }
        taken.extend(queue.remove(at));
    }
    taken
}

/// A precision that all versions of InfluxDB know, and the factor that converts timestamps to it. InfluxDB 2 takes `u`,
/// `m` and `h` for nanoseconds, 3 rejects `m` and `h`, and 1 does not know `us`.
fn portable(precision: &str) -> (&str, i64) {
    match precision {
        "n" => ("ns", 1),
        "u" => ("ns", 1000),
        "m" => ("s", 60),
        "h" => ("s", 3600),
        other => (other, 1),
    }
}

/// The request for calls from [`take_next`], of which there must be at least one.
pub async fn request(calls: &[Arc<Call>]) -> Result<Influx, Failure> {
    let is_portable = |write: Write<'_>| portable(write.destination[4]).0 == write.destination[4];
    if let [call] = calls
        && let Request::Influx { what, .. } = &call.request
        && Write::of(call).is_none_or(is_portable)
    {
        return Ok(what.clone());
    }
    let calls = calls.to_vec();
    tokio::task::spawn_blocking(move || merge(&calls)).await.map_err(Failure::permanent)?
}

fn merge(calls: &[Arc<Call>]) -> Result<Influx, Failure> {
    let writes: Vec<Write<'_>> = calls.iter().filter_map(|call| Write::of(call)).collect();
    let [_, db, rp, consistency, precision] =
        writes.first().ok_or_else(|| permanent!("there is no write"))?.destination;

    let mut text = Vec::new();
    for write in &writes {
        let read = GzDecoder::new(write.lines).read_to_end(&mut text);
        read.map_err(|error| permanent!("the points cannot be read: {error}"))?;
    }

    let (precision, factor) = portable(precision);
    if factor != 1 {
        text = scale_times(&text, factor).ok_or_else(|| permanent!("a point has no timestamp"))?;
    }

    Ok(Influx::Write {
        db: db.to_owned(),
        rp: rp.to_owned(),
        consistency: consistency.to_owned(),
        precision: precision.to_owned(),
        lines: compress(&text),
        points: writes.iter().map(|write| write.points).sum(),
    })
}

fn scale_times(mut text: &[u8], factor: i64) -> Option<Vec<u8>> {
    let mut scaled = Vec::with_capacity(text.len() + text.len() / 8);
    while !text.is_empty() {
        let end = LineScan::default().end(text)?;
        let start = text[..end].iter().rposition(|byte| *byte == b' ')? + 1;
        let time: i64 = str::from_utf8(&text[start..end]).ok()?.parse().ok()?;
        scaled.extend_from_slice(&text[..start]);
        scaled.extend_from_slice(time.saturating_mul(factor).to_string().as_bytes());
        scaled.push(b'\n');
        text = &text[end + 1..];
    }
    Some(scaled)
}

/// The outcome of each call. InfluxDB does not say which points it rejected, so they count against the first calls. All
/// calls belong to one node, whose totals are therefore right.
pub fn outcomes(calls: &[Arc<Call>], outcome: Result<(), RejectedPoints>) -> Vec<Result<(), RejectedPoints>> {
    let mut remaining = outcome.err();
    let share = |call: &Arc<Call>| {
        let Some(RejectedPoints { points: rejected, why }) = remaining.take() else { return Ok(()) };
        let points = Write::of(call).map_or(rejected, |write| write.points.min(rejected));
        if points < rejected {
            remaining = Some(RejectedPoints { points: rejected - points, why: why.clone() });
        }
        Err(RejectedPoints { points, why })
    };
    calls.iter().map(share).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(what: Influx) -> Arc<Call> {
        Arc::new(Call {
            identity: model::Identity::default(),
            task: "t".into(),
            node: "n".into(),
            quiet: false,
            answered: true,
            request: Request::Influx { cluster: String::new(), what },
        })
    }

    fn write(db: &str, precision: &str, text: &str) -> Arc<Call> {
        call(Influx::Write {
            db: db.to_owned(),
            rp: String::new(),
            consistency: String::new(),
            precision: precision.to_owned(),
            lines: compress(text.as_bytes()),
            points: text.matches("m ").count() as u64,
        })
    }

    /// Database, precision, number of points and text of the request.
    async fn sent(calls: &[Arc<Call>]) -> String {
        match request(calls).await.expect("a request") {
            Influx::Write { db, precision, lines, points, .. } => {
                let mut text = format!("{db} {precision} {points}: ");
                GzDecoder::new(&lines[..]).read_to_string(&mut text).expect("gzip");
                text
            }
            _ => "other".to_owned(),
        }
    }

    #[tokio::test]
    async fn writes_to_one_destination_are_merged_in_order() {
        let create = call(Influx::CreateDatabase { db: "a".into(), rp: String::new() });
        let point = |db: &str, time: u8| write(db, "s", &format!("m v=1 {time}\n"));
        let mut queue = VecDeque::from([point("a", 1), point("b", 2), point("a", 3), create, point("a", 4)]);
        for expected in ["a s 2: m v=1 1\nm v=1 3\n", "b s 1: m v=1 2\n", "other", "a s 1: m v=1 4\n"] {
            assert_eq!(sent(&take_next(&mut queue)).await, expected);
        }
        assert!(take_next(&mut queue).is_empty());
    }

    #[test]
    fn a_request_has_a_size_limit() {
        let large = write("a", "", &"x".repeat(TEXT_BYTES_MAX / 2));
        let mut queue = VecDeque::from(vec![large; 3]);
        assert_eq!((take_next(&mut queue).len(), queue.len()), (2, 1));
    }

    #[tokio::test]
    async fn timestamps_are_sent_in_a_unit_that_all_versions_know() {
        for (precision, unit, time) in [
            ("", "", 2),
            ("n", "ns", 2),
            ("u", "ns", 2000),
            ("ms", "ms", 2),
            ("m", "s", 120),
            ("h", "s", 7200),
        ] {
            let calls = [write("d", precision, "m s=\"a 1\nb\" 2\nm v=1 -2\n")];
            assert_eq!(sent(&calls).await, format!("d {unit} 2: m s=\"a 1\nb\" {time}\nm v=1 -{time}\n"));
        }
    }

    #[test]
    fn rejected_points_are_counted_once() {
        let calls = vec![write("d", "", "m v=1 1\nm v=1 2\n"); 3];
        for (points, expected) in
            [(0, [Some(0), None, None]), (3, [Some(2), Some(1), None]), (u64::MAX, [Some(2); 3])]
        {
            let outcomes = outcomes(&calls, Err(RejectedPoints { points, why: String::new() })).into_iter();
            let rejected: Vec<_> =
                outcomes.map(|outcome| outcome.err().map(|refused| refused.points)).collect();
            assert_eq!(rejected, expected);
        }
    }
}
