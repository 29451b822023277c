//! Keeps open pages up to date: a page's own address sends its content as server-sent events whenever it has changed.
//!
//! A slow client gets fewer events, because the next one is rendered only when it can be sent. The server closes
//! connections that are not read at all (`server/pulse.rs`).

use crate::reply::{Content, Reply};
use crate::slots::{Slot, Slots};
use bytes::Bytes;
use futures::{Stream, stream};
use http::StatusCode;
use rustix::time::{ClockId, clock_gettime};
use std::future::poll_fn;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::IpAddr;
use std::pin::pin;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

const PAGES_MAX: usize = 100;

/// The browser must reconnect after this time, so that its session is checked again.
const TIME_MAX: Duration = Duration::from_mins(5);

const PAUSE_MAX: Duration = Duration::from_mins(1);

/// Rendering one page may use 1/`SHARE` of a core.
const SHARE: u32 = 200;

/// The longest interval between events. Proxies close idle connections.
const SILENCE_MAX: Duration = Duration::from_secs(20);

pub struct LivePages {
    /// Shortest interval between two renderings of a page.
    pause_min: Duration,
    slots: Slots<PAGES_MAX>,
    stopped: watch::Sender<bool>,
}

struct Page<F> {
    render: F,
    begun: Instant,
    /// When the last event was sent.
    sent: Instant,
    /// The hash of the last content.
    hash: u64,
    pause: Duration,
    pause_min: Duration,
    stopped: watch::Receiver<bool>,
    _slot: Slot,
}

impl LivePages {
    pub fn new(pause_min: Duration) -> LivePages {
        LivePages { pause_min, slots: Slots::default(), stopped: watch::Sender::default() }
    }

    /// Sends a client what `render` returns. `None` from it ends the page.
    pub fn open<F, M>(&self, client: IpAddr, render: F) -> Reply
    where
        F: Fn() -> M + Send + 'static,
        M: Future<Output = Option<String>> + Send,
    {
        match self.follow(client, render) {
            Some(events) => Reply::stream(Content::Events, events),
            None => {
                let text = "too many console pages are open: close some, and reload this one";
                Reply::error(StatusCode::SERVICE_UNAVAILABLE, text).retry_after(15)
            }
        }
    }

    fn follow<F, M>(
        &self,
        client: IpAddr,
        render: F,
    ) -> Option<impl Stream<Item = Bytes> + Send + 'static + use<F, M>>
    where
        F: Fn() -> M + Send + 'static,
        M: Future<Output = Option<String>> + Send,
    {
        let slot = self.slots.take(client)?;
        let now = Instant::now();
        let stopped = self.stopped.subscribe();
        let pause_min = self.pause_min;

        let page = Page {
            render,
            begun: now,
            sent: now,
            hash: 0,
            pause: pause_min,
            pause_min,
            stopped,
            _slot: slot,
        };
        Some(stream::unfold(page, |mut page| async move { Some((page.next().await?, page)) }))
    }

    /// Ends all pages.
    pub fn stop(&self) {
        self.stopped.send_replace(true);
    }
}

impl<F, M> Page<F>
where
    F: Fn() -> M,
    M: Future<Output = Option<String>>,
{
    async fn next(&mut self) -> Option<Bytes> {
        loop {
            tokio::select! {
                _ = self.stopped.wait_for(|stopped| *stopped) => return None,
                () = sleep(self.pause) => {}
            }

            if self.begun.elapsed() > TIME_MAX {
                return None;
            }

            let (content, cost) = with_cpu_time((self.render)()).await;
            let content = content?;
            self.pause = (cost * SHARE).min(PAUSE_MAX).max(self.pause_min);

            let mut hasher = DefaultHasher::new();
            content.hash(&mut hasher);
            let hash = hasher.finish();
            let is_new = hash != self.hash;
            self.hash = hash;

            if is_new || self.sent.elapsed() > SILENCE_MAX {
                self.sent = Instant::now();
                // A JSON string has no line breaks, which would end the event.
                let event = if is_new {
                    format!("data: {}\n\n", serde_json::Value::String(content))
                } else {
                    ":\n\n".to_owned()
                };
                return Some(event.into());
            }
        }
    }
}

/// Waiting for a slow member costs nothing, and must not delay the update that brings its response.
async fn with_cpu_time<T>(future: impl Future<Output = T>) -> (T, Duration) {
    let thread_time = || Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap_or_default();
    let mut future = pin!(future);
    let mut total = Duration::ZERO;
    let measured = poll_fn(|context| {
        let begun = thread_time();
        let polled = future.as_mut().poll(context);
        total += thread_time().saturating_sub(begun);
        polled
    });
    let output = measured.await;
    (output, total)
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::StreamExt;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

    fn client(number: u8) -> IpAddr {
        [10, 0, 0, number].into()
    }

    #[tokio::test]
    async fn only_changes_are_sent() {
        let pages = LivePages::new(Duration::ZERO);
        let made = Arc::new(AtomicUsize::new(0));
        let count = made.clone();
        let render = move || {
            let number = count.fetch_add(1, Relaxed);
            async move { (number < 25).then(|| format!("<p>\n{}</p>", number / 10)) }
        };
        let events: Vec<Bytes> = pages.follow(client(1), render).expect("a free slot").collect().await;
        assert_eq!(
            events,
            ["data: \"<p>\\n0</p>\"\n\n", "data: \"<p>\\n1</p>\"\n\n", "data: \"<p>\\n2</p>\"\n\n"]
        );
        assert_eq!(made.load(Relaxed), 26);
    }

    #[tokio::test]
    async fn waiting_is_not_a_cost() {
        let wait = Duration::from_millis(300);
        let ((), cost) = with_cpu_time(sleep(wait)).await;
        assert!(cost < wait);
    }

    #[tokio::test]
    async fn pages_are_bounded_and_end_with_the_server() {
        let pages = LivePages::new(Duration::ZERO);
        let open = |number| pages.follow(client(number), || async { Some(String::new()) });
        let mut all: Vec<_> = (0..PAGES_MAX / 2).map(|_| Box::pin(open(1).expect("a free slot"))).collect();
        assert!(open(1).is_none() && open(2).is_some(), "one address leaves slots for others");
        assert_eq!(pages.open(client(1), || async { None }).status, StatusCode::SERVICE_UNAVAILABLE);

        all.pop();
        assert!(open(1).is_some(), "closing a page frees its slot");

        all.extend((2..250).flat_map(|number| std::iter::from_fn(move || open(number)).map(Box::pin)));
        assert_eq!(all.len(), PAGES_MAX);

        pages.stop();
        for mut page in all {
            while page.next().await.is_some() {}
        }
    }
}
