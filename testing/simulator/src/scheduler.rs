//! Decides which thread runs. Exactly one does; it passes its turn on when it blocks or wakes another.

use crate::readiness::Readiness;
use crate::turn::Turn;
use std::cell::Cell;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::os::fd::RawFd;
use std::time::Duration;
use test_support::chance::Chance;

/// Virtual time that passes at each switch, so that a loop that only yields does not stop the clock.
const SWITCH_TIME: Duration = Duration::from_micros(1);

/// File descriptors are polled when no thread can run, and otherwise at one in so many switches.
const POLL_ODDS: u64 = 64;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Wait {
    Nothing,
    Deadline,
    Futex(usize),
    Readable(RawFd),
    Exit(libc::pthread_t),
}

struct Thread {
    number: u64,
    handle: libc::pthread_t,
    turn: &'static Turn,
    group: u64,
    wait: Wait,
    deadline: Option<Duration>,
    has_timed_out: bool,
}

pub struct Scheduler {
    pub now: Duration,
    /// The source of `getrandom`.
    pub entropy: Chance,
    pub last_port: u16,
    pub readiness: Readiness,
    order: Chance,
    /// In the order of their creation.
    threads: Vec<Thread>,
    created: u64,
    running: usize,
    /// Groups, and the times until which they do not run.
    pauses: Vec<(u64, Duration)>,
    /// The groups that cannot use TCP.
    offline: Vec<u64>,
    trace: DefaultHasher,
}

thread_local! {
    /// Null on threads outside the simulation.
    static SCHEDULER: Cell<*mut Scheduler> = const { Cell::new(std::ptr::null_mut()) };
}

pub fn is_simulated() -> bool {
    !SCHEDULER.get().is_null()
}

/// Returns `None` on a thread outside the simulation. `action` must not block or call this again.
pub fn with<T>(action: impl FnOnce(&mut Scheduler) -> T) -> Option<T> {
    // SAFETY: the scheduler is never freed, and only the thread whose turn it is gets here.
    unsafe { SCHEDULER.get().as_mut() }.map(action)
}

/// Makes the calling thread the first one of a simulation.
pub fn start(seed: u64) {
    let mut scheduler = Scheduler {
        now: Duration::ZERO,
        entropy: Chance::new(seed ^ 0x5eed),
        last_port: 10_000,
        readiness: Readiness::default(),
        order: Chance::new(!seed),
        threads: Vec::new(),
        created: 0,
        running: 0,
        pauses: Vec::new(),
        offline: Vec::new(),
        trace: DefaultHasher::new(),
    };
    scheduler.add(0, Turn::new());
    SCHEDULER.set(Box::into_raw(Box::new(scheduler)));
}

/// Returns what a new thread calls first: it joins the simulation, and waits for its turn.
pub fn admission(turn: &'static Turn) -> impl FnOnce() {
    let scheduler = SCHEDULER.get();
    move || {
        turn.enter();
        SCHEDULER.set(scheduler);
    }
}

/// Lets other threads run until `wait` is over. Returns false if the deadline came first.
pub fn block(wait: Wait, deadline: Option<Duration>) -> bool {
    switch(|scheduler| {
        let own = &mut scheduler.threads[scheduler.running];
        own.wait = wait;
        own.deadline = deadline;
        own.has_timed_out = false;
        scheduler.choose()
    });
    with(|scheduler| !scheduler.threads[scheduler.running].has_timed_out).unwrap_or_default()
}

/// Wakes up to `count` threads that wait on a futex, and returns their number.
///
/// The first one runs immediately. Whether `parking_lot` hands a lock to a waiter or just wakes it depends on the lock's
/// address, which differs between processes. This way both have the same result.
pub fn wake(futex: usize, count: usize) -> usize {
    let mut woken = 0;
    switch(|scheduler| {
        let mut first = None;
        for (index, thread) in scheduler.threads.iter_mut().enumerate() {
            if woken < count && thread.wait == Wait::Futex(futex) {
                thread.wait = Wait::Nothing;
                thread.deadline = None;
                woken += 1;
                first.get_or_insert(index);
            }
        }
        first.filter(|index| scheduler.can_run(&scheduler.threads[*index])).unwrap_or(scheduler.running)
    });
    woken
}

/// Takes the calling thread out of the simulation.
pub fn exit() {
    let turns = with(|scheduler| {
        let own = scheduler.threads.remove(scheduler.running);
        let ended = Wait::Exit(own.handle);
        for thread in scheduler.threads.iter_mut().filter(|thread| thread.wait == ended) {
            thread.wait = Wait::Nothing;
        }
        let next = scheduler.choose();
        (own.turn, scheduler.run(next))
    });

    SCHEDULER.set(std::ptr::null_mut());
    if let Some((own, next)) = turns {
        own.leave_to(next);
    }
}

fn switch(choose: impl FnOnce(&mut Scheduler) -> usize) {
    let turns = with(|scheduler| {
        let own = scheduler.threads[scheduler.running].turn;
        let next = choose(scheduler);
        (own, scheduler.run(next))
    });
    if let Some((own, next)) = turns.filter(|(own, next)| !std::ptr::eq(*own, *next)) {
        own.pass_to(next);
    }
}

/// Puts the threads that `start` creates, and all that those create, into a group. Group 0 is the default.
pub fn in_group<T>(group: u64, start: impl FnOnce() -> T) -> T {
    let set = |group| with(|all| std::mem::replace(&mut all.threads[all.running].group, group));
    let before = set(group).expect("a simulated thread");
    let started = start();
    set(before);
    started
}

/// Keeps the threads of a group from running for some time, as if their process were stopped.
pub fn pause_group(group: u64, time: Duration) {
    with(|scheduler| scheduler.pauses.push((group, scheduler.now + time))).expect("a simulated thread");
}

/// Makes the TCP connections of a group's threads fail, both new and open ones.
pub fn set_offline(group: u64, is_offline: bool) {
    let set = |scheduler: &mut Scheduler| {
        scheduler.offline.retain(|other| *other != group);
        if is_offline {
            scheduler.offline.push(group);
        }
    };
    with(set).expect("a simulated thread");
}

pub fn is_offline() -> bool {
    with(|all| all.offline.contains(&all.threads[all.running].group)) == Some(true)
}

impl Scheduler {
    pub fn add(&mut self, handle: libc::pthread_t, turn: &'static Turn) {
        let group = self.threads.get(self.running).map_or(0, |parent| parent.group);
        let number = self.created;
        let wait = Wait::Nothing;
        self.threads.push(Thread { number, handle, turn, group, wait, deadline: None, has_timed_out: false });
        self.created += 1;
    }

    pub fn is_alive(&self, handle: libc::pthread_t) -> bool {
        self.threads.iter().any(|thread| thread.handle == handle)
    }

    /// A hash of which thread ran at which time.
    pub fn trace(&self) -> u64 {
        self.trace.finish()
    }

    fn run(&mut self, index: usize) -> &'static Turn {
        self.running = index;
        (self.now, self.threads[index].number).hash(&mut self.trace);
        self.threads[index].turn
    }

    fn can_run(&self, thread: &Thread) -> bool {
        thread.wait == Wait::Nothing && !self.pauses.iter().any(|(group, _)| *group == thread.group)
    }

    /// Returns the index of a random thread that can run, advancing the clock until there is one.
    fn choose(&mut self) -> usize {
        self.advance_to(self.now + SWITCH_TIME);
        if self.order.one_in(POLL_ODDS) {
            self.poll();
        }
        if let Some(index) = self.draw() {
            return index;
        }

        self.poll();
        loop {
            if let Some(index) = self.draw() {
                return index;
            }
            let deadlines = self.threads.iter().filter_map(|thread| thread.deadline);
            let next = deadlines.chain(self.pauses.iter().map(|(_, until)| *until)).min();
            self.advance_to(next.expect("deadlock: all threads wait without a deadline"));
        }
    }

    fn draw(&self) -> Option<usize> {
        let ready = || self.threads.iter().enumerate().filter(|(_, thread)| self.can_run(thread));
        let count = ready().count() as u64;
        if count == 0 {
            return None;
        }
        ready().nth(self.order.below(count) as usize).map(|(index, _)| index)
    }

    fn advance_to(&mut self, now: Duration) {
        self.now = now;
        self.pauses.retain(|(_, until)| *until > now);
        for thread in self.threads.iter_mut().filter(|thread| thread.deadline.is_some_and(|at| at <= now)) {
            thread.wait = Wait::Nothing;
            thread.deadline = None;
            thread.has_timed_out = true;
        }
    }

    fn poll(&mut self) {
        let watched = |thread: &Thread| match thread.wait {
            Wait::Readable(descriptor) => Some(descriptor),
            _ => None,
        };
        self.readiness.poll(self.threads.iter().filter_map(watched));

        for thread in &mut self.threads {
            if watched(thread).is_some_and(|descriptor| self.readiness.is_readable(descriptor)) {
                thread.wait = Wait::Nothing;
                thread.deadline = None;
            }
        }
    }
}
