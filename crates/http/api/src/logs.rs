//! Streams the log to clients: that of this server, and in a cluster that of all members. Each stream has a bounded buffer.

mod filter;
mod line;

use bytes::Bytes;
use engine::Engine;
use engine::cluster_log::{LogQuery, MemberLog};
use futures::Stream;
use limits::fair_queue::network;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};
use tracing::Level;

pub use filter::{Filter, tags};
pub use line::LogLine;

/// A further stream evicts an existing one, because a dead client cannot be detected while it has no lines to read.
pub const STREAMS_MAX: usize = 64;

/// Clients of other members that follow this one.
const REMOTE_MAX: usize = 4 * STREAMS_MAX;

/// The capacity of one client's queue.
pub const BUFFER_BYTES_MAX: usize = 256 << 10;

/// How often the other members are polled for their lines.
const POLL_INTERVAL: Duration = Duration::from_millis(300);

/// A client of another member is dropped if it does not poll for this long.
const REMOTE_TIMEOUT: Duration = Duration::from_secs(15);

/// The form of a line: logfmt or JSON.
pub type Format = fn(&LogLine) -> String;

#[derive(Default)]
pub struct LogStreams {
    open: Mutex<Registry>,
    /// Read for each line, without the lock.
    followed: AtomicBool,
    /// This member's name, which is added to each line in a cluster.
    member: OnceLock<String>,
}

#[derive(Default)]
struct Registry {
    buffers: Vec<Arc<Buffer>>,
    stopped: bool,
}

struct Buffer {
    filter: Filter,
    format: Format,
    follower: Follower,
    queue: Mutex<Queue>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Follower {
    /// By its address.
    Client(IpAddr),
    /// The client of another member.
    Remote(u64),
}

#[derive(Default)]
struct Queue {
    lines: VecDeque<String>,
    bytes: usize,
    /// The number of lines that were dropped after the queued ones.
    lost: u64,
    ended: bool,
    reader: Option<Waker>,
    /// When the client of another member last polled.
    last_poll: Option<Instant>,
}

impl LogStreams {
    /// Returns false when no client needs lines, so that none have to be made.
    pub fn is_followed(&self) -> bool {
        self.followed.load(Relaxed)
    }

    /// Lets clients of other members follow this one, whose name its lines have from now on.
    pub fn share(self: &Arc<Self>, engine: &Engine, member: &str) {
        self.member.get_or_init(|| member.to_owned());
        engine.share_log(self);
    }

    pub fn publish(&self, mut line: LogLine) {
        if let Some(member) = self.member.get() {
            line.add("member", member);
        }

        let mut open = self.open.lock();
        open.buffers.retain(|buffer| {
            let mut queue = buffer.queue.lock();
            if buffer.filter.matches(&line) {
                queue.push(line.text.len(), || (buffer.format)(&line));
            }
            queue.last_poll.is_none_or(|last_poll| last_poll.elapsed() < REMOTE_TIMEOUT)
        });
        self.followed.store(!open.buffers.is_empty(), Relaxed);
    }

    /// Opens a stream of the lines that are published from now on. At the limit, it evicts another stream.
    pub fn open(
        self: &Arc<Self>,
        client: IpAddr,
        filter: Filter,
        format: Format,
    ) -> Result<Lines, &'static str> {
        let mut open = self.open.lock();
        if open.stopped {
            return Err("the server is stopping");
        }
        open.evict_if_full();
        let buffer = open.add(filter, format, Follower::Client(network(client)));
        self.followed.store(true, Relaxed);
        Ok(Lines { streams: self.clone(), buffer })
    }

    /// Ends each stream after its queued lines, and refuses new streams.
    pub fn stop(&self) {
        let mut open = self.open.lock();
        open.stopped = true;
        for buffer in open.buffers.drain(..) {
            let mut queue = buffer.queue.lock();
            queue.ended = true;
            queue.wake();
        }
        self.followed.store(false, Relaxed);
    }
}

impl MemberLog for LogStreams {
    fn lines(&self, query: &LogQuery) -> Vec<String> {
        let mut open = self.open.lock();
        let known =
            open.buffers.iter().find(|buffer| buffer.follower == Follower::Remote(query.reader)).cloned();
        let buffer = match known {
            Some(buffer) => buffer,
            None if open.stopped || open.remotes() >= REMOTE_MAX => return Vec::new(),
            None => {
                let format: Format = if query.json { LogLine::json } else { ToString::to_string };
                open.add(Filter::new(query.tags.clone()), format, Follower::Remote(query.reader))
            }
        };

        self.followed.store(true, Relaxed);
        drop(open);

        let mut queue = buffer.queue.lock();
        queue.last_poll = Some(Instant::now());
        std::iter::from_fn(|| queue.pop(buffer.format)).collect()
    }
}

impl Registry {
    fn remotes(&self) -> usize {
        self.buffers.iter().filter(|buffer| matches!(buffer.follower, Follower::Remote(_))).count()
    }

    /// At the limit, ends the oldest stream of the address that has the most.
    fn evict_if_full(&mut self) {
        let is_local = |buffer: &&Arc<Buffer>| matches!(buffer.follower, Follower::Client(_));
        let followers: Vec<Follower> =
            self.buffers.iter().filter(is_local).map(|buffer| buffer.follower).collect();
        if followers.len() < STREAMS_MAX {
            return;
        }

        let streams = |follower: &&Follower| followers.iter().filter(|other| other == follower).count();
        // Of several, `max_by_key` returns the last one.
        let most = followers.iter().rev().max_by_key(streams);
        if let Some(oldest) = self.buffers.iter().position(|buffer| Some(&buffer.follower) == most) {
            self.buffers.remove(oldest).replace();
        }
    }

    fn add(&mut self, filter: Filter, format: Format, follower: Follower) -> Arc<Buffer> {
        let buffer = Arc::new(Buffer { filter, format, follower, queue: Mutex::default() });
        self.buffers.push(buffer.clone());
        buffer
    }
}

impl Buffer {
    /// Ends the stream for another one. Lines that its client has not read are lost.
    fn replace(&self) {
        let message = format!(
            "this stream was closed to admit a new one: {STREAMS_MAX} are open, and your address has the most of them"
        );
        let mut queue = self.queue.lock();
        *queue = Queue { reader: queue.reader.take(), ..Queue::default() };
        queue.push(0, || (self.format)(&LogLine::new(Level::WARN, &message, "")));
        queue.ended = true;
    }
}

impl Queue {
    /// After one line is dropped, all are until the reader has received their count, so that the gap is in one place.
    fn push(&mut self, bytes: usize, line: impl FnOnce() -> String) {
        if self.ended {
            return;
        }

        if self.lost > 0 || self.bytes + bytes > BUFFER_BYTES_MAX {
            self.lost += 1;
        } else {
            let line = line();
            self.bytes += line.len();
            self.lines.push_back(line);
        }
        self.wake();
    }

    fn pop(&mut self, format: Format) -> Option<String> {
        if let Some(line) = self.lines.pop_front() {
            self.bytes -= line.len();
            return Some(line);
        }
        let lost = std::mem::take(&mut self.lost);
        let message =
            format!("{lost} lines are missing here: they are too long, or this client reads too slowly");
        (lost > 0).then(|| format(&LogLine::new(Level::WARN, &message, "")))
    }

    fn wake(&mut self) {
        if let Some(reader) = self.reader.take() {
            reader.wake();
        }
    }
}

/// The lines of one stream.
pub struct Lines {
    streams: Arc<LogStreams>,
    buffer: Arc<Buffer>,
}

impl Lines {
    /// Adds the lines of the other members until the stream ends.
    pub fn add_others(&self, engine: &Arc<Engine>, query: LogQuery) {
        let engine = Arc::downgrade(engine);
        let buffer = Arc::downgrade(&self.buffer);
        tokio::spawn(async move {
            while let Some(engine) = engine.upgrade() {
                let lines = engine.other_log_lines(&query).await;
                drop(engine);
                let Some(buffer) = buffer.upgrade() else { return };
                for line in lines {
                    buffer.queue.lock().push(line.len(), || line);
                }
                drop(buffer);
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        });
    }
}

impl Stream for Lines {
    type Item = Bytes;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Bytes>> {
        let mut queue = self.buffer.queue.lock();
        match queue.pop(self.buffer.format) {
            Some(line) => Poll::Ready(Some(format!("{line}\n").into())),
            None if queue.ended => Poll::Ready(None),
            None => {
                queue.reader = Some(cx.waker().clone());
                Poll::Pending
            }
        }
    }
}

impl Drop for Lines {
    fn drop(&mut self) {
        let mut open = self.streams.open.lock();
        open.buffers.retain(|buffer| !Arc::ptr_eq(buffer, &self.buffer));
        self.streams.followed.store(!open.buffers.is_empty(), Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::{FutureExt, StreamExt};
    use std::collections::BTreeMap;

    fn publish(streams: &LogStreams, text: &str) {
        streams.publish(LogLine::new(Level::INFO, text, ""));
    }

    #[test]
    fn a_slow_reader_receives_the_number_of_dropped_lines() {
        let streams = Arc::new(LogStreams::default());
        let mut lines =
            streams.open([0; 4].into(), Filter::new(BTreeMap::new()), ToString::to_string).unwrap();
        let long = "x".repeat(BUFFER_BYTES_MAX / 4);
        for _ in 0..10 {
            publish(&streams, &long);
        }

        let mut next =
            || lines.next().now_or_never().flatten().map(|line| String::from_utf8(line.into()).unwrap());
        for _ in 0..3 {
            assert!(next().unwrap().contains(&long));
        }

        assert!(next().unwrap().contains("lvl=warn msg=\"7 lines are missing here"));
        assert_eq!(next(), None);

        publish(&streams, "after");
        assert!(next().unwrap().contains("msg=after"));

        drop(lines);
        assert!(!streams.is_followed());
    }

    #[test]
    fn clients_of_other_members_get_each_line_once() {
        let streams = LogStreams::default();
        let tags = BTreeMap::from([("lvl".to_owned(), "info+".to_owned())]);
        let query = |reader| LogQuery { reader, tags: tags.clone(), json: false };
        publish(&streams, "before");
        assert!(streams.lines(&query(1)).is_empty());

        publish(&streams, "one");
        assert!(streams.lines(&query(2)).is_empty());

        publish(&streams, "two");
        assert_eq!(streams.lines(&query(1)).len(), 2);

        let last = streams.lines(&query(2));
        assert!(last.len() == 1 && last[0].ends_with("lvl=info msg=two"), "{last:?}");
        assert!(streams.lines(&query(1)).is_empty());

        for reader in 3..REMOTE_MAX as u64 + 10 {
            streams.lines(&query(reader));
        }

        assert_eq!(streams.open.lock().buffers.len(), REMOTE_MAX);
        // Disconnected clients stop polling.
        for buffer in &streams.open.lock().buffers {
            buffer.queue.lock().last_poll = Instant::now().checked_sub(REMOTE_TIMEOUT);
        }

        publish(&streams, "three");
        assert!(!streams.is_followed());
    }
}
