//! Polls a future again immediately when it has woken itself.
//!
//! hyper does so twice for each request with a body. Left to tokio, each of these wake-ups wakes another thread as well,
//! which finds nothing to do. For a small write that costs as much as the write.

use futures::task::AtomicWaker;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering::SeqCst};
use std::task::{Context, Poll, Wake, Waker};

/// Consecutive polls after which the future yields to other tasks.
const POLLS_MAX: usize = 32;

const IDLE: u8 = 0;
const POLLING: u8 = 1;
const WOKEN: u8 = 2;

pub struct Repoll<F> {
    future: F,
    signal: Arc<Signal>,
    waker: Waker,
}

struct Signal {
    state: AtomicU8,
    task: AtomicWaker,
}

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if self.state.swap(WOKEN, SeqCst) == IDLE {
            self.task.wake();
        }
    }
}

impl<F: Future + Unpin> Repoll<F> {
    pub fn new(future: F) -> Repoll<F> {
        let signal = Arc::new(Signal { state: AtomicU8::new(IDLE), task: AtomicWaker::new() });
        Repoll { future, waker: signal.clone().into(), signal }
    }

    pub fn get_mut(&mut self) -> &mut F {
        &mut self.future
    }

    pub fn into_inner(self) -> F {
        self.future
    }
}

impl<F: Future + Unpin> Future for Repoll<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<F::Output> {
        let Repoll { future, signal, waker } = &mut *self;
        signal.task.register(cx.waker());
        for _ in 0..POLLS_MAX {
            signal.state.store(POLLING, SeqCst);
            let polled = Pin::new(&mut *future).poll(&mut Context::from_waker(waker));
            if polled.is_ready() || signal.state.compare_exchange(POLLING, IDLE, SeqCst, SeqCst).is_ok() {
                return polled;
            }
        }

        cx.waker().wake_by_ref();
        Poll::Pending
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::poll_fn;
    use std::task::Context;

    /// Pending so many times, and wakes itself each time.
    fn wakes_itself(mut times: usize) -> impl Future<Output = ()> + Unpin {
        poll_fn(move |cx| {
            if times == 0 {
                return Poll::Ready(());
            }
            times -= 1;
            cx.waker().wake_by_ref();
            Poll::Pending
        })
    }

    #[test]
    fn a_future_that_wakes_itself_is_polled_until_others_have_their_turn() {
        for (times, polls) in [(0, 1), (1, 1), (POLLS_MAX - 1, 1), (POLLS_MAX, 2), (POLLS_MAX * 3, 4)] {
            let mut future = Repoll::new(wakes_itself(times));
            let mut cx = Context::from_waker(Waker::noop());
            let mut polled = 1;
            while Pin::new(&mut future).poll(&mut cx).is_pending() {
                polled += 1;
            }
            assert_eq!(polled, polls, "{times}");
        }
    }

    #[tokio::test]
    async fn others_can_wake_it() {
        let (send, receive) = tokio::sync::oneshot::channel();
        let task = tokio::spawn(Repoll::new(receive));
        tokio::task::yield_now().await;
        send.send(7).expect("it waits");
        assert_eq!(task.await.expect("no panic"), Ok(7));
    }
}
