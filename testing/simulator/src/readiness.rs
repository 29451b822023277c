//! Tracks which descriptors can be read. It asks the kernel only after a socket was used, because most wake-ups
//! are for timers and channels. Only simulated threads use these descriptors, so the result does not depend on
//! real time.

use std::collections::{BTreeMap, BTreeSet};
use std::os::fd::RawFd;

#[derive(Default)]
pub struct Readiness {
    /// The descriptors that had nothing to read, with no use of a socket since.
    quiet: BTreeSet<RawFd>,
    /// The event counters with which runtimes interrupt `epoll_wait`, each with its epoll instance and its token there.
    wakers: BTreeMap<RawFd, Option<(RawFd, u64)>>,
    /// The epoll instances that are woken, each with the token.
    woken: BTreeMap<RawFd, u64>,
}

impl Readiness {
    /// Notes a call that may make any descriptor readable.
    pub fn invalidate(&mut self) {
        self.quiet.clear();
    }

    pub fn is_quiet(&self, descriptor: RawFd) -> bool {
        self.quiet.contains(&descriptor)
    }

    pub fn add_waker(&mut self, descriptor: RawFd) {
        self.wakers.insert(descriptor, None);
    }

    pub fn register(&mut self, epoll: RawFd, descriptor: RawFd, token: u64) {
        self.wakers.entry(descriptor).and_modify(|target| *target = Some((epoll, token)));
        self.invalidate();
    }

    /// Returns false if the descriptor is no waker.
    pub fn wake(&mut self, descriptor: RawFd) -> bool {
        let target = self.wakers.get(&descriptor).copied().flatten();
        self.woken.extend(target);
        target.is_some()
    }

    /// The token of the waker, if it has fired since the last call.
    pub fn take_wake_up(&mut self, epoll: RawFd) -> Option<u64> {
        self.woken.remove(&epoll)
    }

    pub fn close(&mut self, descriptor: RawFd) {
        self.wakers
            .retain(|own, target| *own != descriptor && target.is_none_or(|(epoll, _)| epoll != descriptor));
        self.woken.remove(&descriptor);
        self.invalidate();
    }

    /// Brings [`Self::is_readable`] up to date for these descriptors.
    pub fn poll(&mut self, descriptors: impl Iterator<Item = RawFd>) {
        let unknown = descriptors.filter(|descriptor| !self.is_quiet(*descriptor));
        let mut polled =
            Vec::from_iter(unknown.map(|fd| libc::pollfd { fd, events: libc::POLLIN, revents: 0 }));
        if !polled.is_empty() {
            // SAFETY: the pointer and the length are those of the vector.
            unsafe { libc::poll(polled.as_mut_ptr(), polled.len() as libc::nfds_t, 0) };
            self.quiet.extend(polled.iter().filter(|entry| entry.revents == 0).map(|entry| entry.fd));
        }
    }

    pub fn is_readable(&self, descriptor: RawFd) -> bool {
        !self.is_quiet(descriptor) || self.woken.contains_key(&descriptor)
    }
}
