//! Long runs.

use model::Time;
use model::units::SECOND;
use offline::{Listener, Observation, Run, Script, Setup, WatchList};
use std::sync::atomic::AtomicBool;
use std::time::Duration;

/// The times at which the run was busy.
struct BusyTimes<'a>(&'a mut Vec<Time>);

impl Listener for BusyTimes<'_> {
    fn happened(&mut self, _: Observation) -> bool {
        true
    }

    fn busy(&mut self, clock: Time) {
        self.0.push(clock);
    }
}

/// Plays a point, and the ten seconds after it, with a timer that is due each second.
fn play(setup: &Setup) -> (Vec<Time>, Result<(), offline::Error>) {
    let text = "dbrp \"d\".\"r\"\nstream|from().measurement('m')|deadman(0.0, 1s)".to_owned();
    let script = Script { path: "m.tick".into(), text, ..Script::default() };
    let prepared = script.prepare(&WatchList::default()).expect("a script");
    let mut busy = Vec::new();
    let mut run = Run::new(&prepared, &script.text, setup, Box::new(BusyTimes(&mut busy))).expect("a run");
    let played = run.lines(b"m v=1 1000000000\n", 0);
    let played = played.and_then(|()| Ok(run.player().move_clock(11 * SECOND)?));
    drop(run);
    (busy, played)
}

#[test]
fn a_run_reports_when_it_is_busy_with_the_same_input() {
    let (busy, played) = play(&Setup { busy_max: Duration::ZERO, ..Setup::default() });
    assert!(played.is_ok() && busy.iter().any(|clock| (2..11).contains(&(clock / SECOND))), "{busy:?}");
    assert!(play(&Setup::default()).0.is_empty());
}

#[test]
fn a_run_can_be_stopped() {
    static STOPPED: AtomicBool = AtomicBool::new(true);
    let (_, played) = play(&Setup { stopped: &STOPPED, ..Setup::default() });
    assert_eq!(played.expect_err("it is stopped").to_string(), "the replay was stopped");
}
