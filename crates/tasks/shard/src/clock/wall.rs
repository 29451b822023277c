//! The wall clock of a server. It follows the machine's clock, except while a cluster member has [fixed](WallClock::fix) it:
//! then it advances by elapsed time, and ignores the machine's steps.

use model::Time;
use parking_lot::Mutex;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// Smaller changes of the machine's clock are drift, which is always followed. In nanoseconds.
const STEP_MIN: u64 = 1_000_000_000;

static OF_PROCESS: OnceLock<WallClock> = OnceLock::new();

/// A clock's time minus the time that has elapsed in a [`WallClock`]. It changes only when that clock steps or drifts, so
/// readings from different moments can be compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setting(pub Time);

impl Setting {
    pub fn distance(self, other: Setting) -> Duration {
        Duration::from_nanos(self.0.abs_diff(other.0))
    }

    pub fn is_step_from(self, other: Setting) -> bool {
        self.0.abs_diff(other.0) >= STEP_MIN
    }
}

/// The clocks at one moment.
#[derive(Clone, Copy, Debug)]
pub struct WallReading {
    pub machine: Time,
    /// The time that the server uses.
    pub now: Time,
    /// Like `now`, but without a recent step forward, which may still be corrected. Use it for what cannot be undone.
    pub earliest: Time,
    pub is_fixed: bool,
    elapsed: i64,
}

impl WallReading {
    /// The setting of a clock that shows `time` at this moment.
    pub fn setting_of(&self, time: Time) -> Setting {
        Setting(time.saturating_sub(self.elapsed))
    }
}

/// Clones share one clock.
#[derive(Clone, Debug, Default)]
pub struct WallClock(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    /// Nanoseconds that are added to the machine's clock. Only tests set it.
    offset: i64,
    /// This and `setting` are `None` until the first reading.
    started: Option<Instant>,
    setting: Option<Setting>,
    is_fixed: bool,
    recent_step: Option<Step>,
    is_fast_forwarded: bool,
}

#[derive(Clone, Copy, Debug)]
struct Step {
    /// The last setting that has lasted.
    from: Setting,
    at: Instant,
}

impl State {
    fn read(&mut self, system: Time, at: Instant) -> WallReading {
        let elapsed = at.duration_since(*self.started.get_or_insert(at)).as_nanos() as i64;
        let time_by = |setting: Setting| setting.0.saturating_add(elapsed);
        let machine = system.saturating_add(self.offset);
        if self.is_fast_forwarded {
            return WallReading { machine, now: machine, earliest: machine, is_fixed: false, elapsed };
        }

        let of_machine = Setting(machine.saturating_sub(elapsed));

        let kept = self.setting.filter(|setting| self.is_fixed && of_machine.is_step_from(*setting));
        let setting = kept.unwrap_or(of_machine);
        self.set(setting, at);

        let now = time_by(setting);
        let earliest = self.recent_step.map_or(now, |step| now.min(time_by(step.from)));
        WallReading { machine, now, earliest, is_fixed: self.is_fixed, elapsed }
    }

    fn set(&mut self, setting: Setting, at: Instant) {
        self.recent_step.take_if(|step| at.duration_since(step.at) >= WallClock::SETTLING_TIME);

        if let Some(before) = self.setting.replace(setting)
            && setting.is_step_from(before)
        {
            let from = self.recent_step.map_or(before, |step| step.from);
            self.recent_step = setting.is_step_from(from).then_some(Step { from, at });
        }
    }
}

impl WallClock {
    /// A step that has lasted this long counts as right.
    pub const SETTLING_TIME: Duration = Duration::from_mins(5);

    /// The clock that [`wall`] reads from now on. It is for a process that runs one server.
    pub fn of_process() -> WallClock {
        OF_PROCESS.get_or_init(WallClock::default).clone()
    }

    pub fn set_offset(&self, offset: i64) {
        self.0.lock().offset = offset;
    }

    /// Makes every step count as time that has passed. Tests of stored timers cannot wait for hours.
    pub fn allow_fast_forward(&self) {
        self.0.lock().is_fast_forwarded = true;
    }

    pub fn is_fast_forwarded(&self) -> bool {
        self.0.lock().is_fast_forwarded
    }

    pub fn read(&self) -> WallReading {
        self.0.lock().read(system_time(), Instant::now())
    }

    pub fn now(&self) -> Time {
        self.read().now
    }

    /// Sets the clock, which then ignores the machine's steps.
    pub fn fix(&self, setting: Setting) {
        let mut state = self.0.lock();
        state.set(setting, Instant::now());
        if !state.is_fixed {
            // Nothing had confirmed the earlier setting.
            state.recent_step = None;
        }
        state.is_fixed = true;
    }

    /// Follows the machine's clock again.
    pub fn release(&self) {
        self.0.lock().is_fixed = false;
    }
}

/// Nanoseconds since the Unix epoch, by the [server's clock](WallClock::of_process). Tests, which run several servers in one
/// process, get the machine's clock.
pub fn wall() -> Time {
    OF_PROCESS.get().map_or_else(system_time, WallClock::now)
}

fn system_time() -> Time {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_nanos()).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::units::SECOND;

    /// Each row has the elapsed time, the machine's time, and the expected `now` and `earliest`, in seconds.
    fn check(mut state: State, rows: &[[i64; 4]]) {
        let started = Instant::now();
        for &[elapsed, machine, now, earliest] in rows {
            let reading = state.read(machine * SECOND, started + Duration::from_secs(elapsed.unsigned_abs()));
            assert_eq!([reading.now, reading.earliest], [now * SECOND, earliest * SECOND], "at {elapsed} s");
        }
    }

    #[test]
    fn a_step_forward_is_certain_once_it_has_lasted() {
        check(
            State::default(),
            &[[0, 0, 0, 0], [1, 7001, 7001, 1], [300, 7300, 7300, 300], [301, 7301, 7301, 7301]],
        );
    }

    #[test]
    fn the_correction_of_a_step_back_is_certain_immediately() {
        check(State::default(), &[[0, 7000, 7000, 7000], [1, 1, 1, 1], [2, 7002, 7002, 7002]]);
    }

    #[test]
    fn entries_do_not_keep_a_time_that_was_corrected() {
        let clock = crate::clock::Clock::default();
        clock.set_offset(7200 * SECOND);
        let ahead = clock.now();
        clock.wall.fix(clock.wall.read().setting_of(wall()));
        clock.rewind();
        assert!(clock.now() < ahead);
    }

    #[test]
    fn a_fixed_clock_advances_by_elapsed_time() {
        let fixed = State { is_fixed: true, ..State::default() };
        check(fixed, &[[0, 0, 0, 0], [1, 7001, 1, 1], [900, -7000, 900, 900], [901, 901, 901, 901]]);
    }
}
