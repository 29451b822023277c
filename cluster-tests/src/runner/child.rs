//! The process of one scenario.

use super::{Scenario, find};
use crate::failure::{Failure, Outcome};
use crate::run::Stage;
use crate::timeline::{Timeline, print_line};
use crate::{binary, isolation};
use std::io::Write;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::process::ExitCode;

/// Makes this program run a scenario: the name and the directory follow.
pub const FLAG: &str = "--play-scenario";

/// Exit code of a scenario that this machine cannot play.
pub const SKIPPED: i32 = 77;

/// Plays a scenario. Its members end when it returns, also by a panic.
pub fn play(scenarios: &[Scenario], name: &str, directory: &Path) -> ExitCode {
    let timeline = Timeline::begin();
    let played = catch_unwind(AssertUnwindSafe(|| perform(scenarios, name, directory, &timeline)));
    match played {
        Ok(Ok(())) => ExitCode::SUCCESS,
        Ok(Err(Failure::Skipped(why))) => {
            let _ = writeln!(std::io::stderr(), "SKIPPED {name}: {why}");
            ExitCode::from(SKIPPED as u8)
        }
        Ok(Err(failure)) => {
            timeline.step(&format!("FAILED: {failure}"));
            ExitCode::FAILURE
        }
        Err(_) => {
            print_line("the scenario panicked");
            ExitCode::FAILURE
        }
    }
}

fn perform(scenarios: &[Scenario], name: &str, directory: &Path, timeline: &Timeline) -> Outcome {
    let scenario = find(scenarios, name)?;
    isolation::prepare()?;
    let kapacitord = binary::kapacitord()?;
    let stage = Stage { directory: directory.to_owned(), kapacitord, timeline: timeline.clone() };
    (scenario.play)(&stage)
}
