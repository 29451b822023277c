//! Runs scenarios one after the other, each as a process in its own namespaces and with a deadline.
//! Understands the options of `cargo test`.

mod child;
mod interrupt;
mod options;

use crate::failure::{Failure, IoContext, Outcome};
use crate::isolation::{Isolation, REQUIRE};
use crate::member::tail;
use crate::run::{STATISTICS_FILE, Stage};
use crate::statistics::{Row, Statistics, tables};
use crate::timeline::print_line;
use crate::{binary, parent_death};
use options::Options;
use std::path::{Path, PathBuf};
use std::process::{Child, ExitCode, ExitStatus};
use std::time::{Duration, Instant};

/// When set to 1, the directories of failed scenarios stay where they are.
pub const KEEP: &str = "FARAD_KEEP";

/// Lines of each log that a failure shows.
const TAIL: usize = 12;

pub struct Scenario {
    pub name: &'static str,
    pub deadline: fn() -> Duration,
    /// Runs only when asked for with `--ignored`, as the make target of the same name does.
    pub on_request: bool,
    pub play: fn(&Stage) -> Outcome,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Conclusion {
    Ok,
    Failed,
    Skipped,
    TimedOut,
    Interrupted,
}

/// Runs the scenarios that the arguments select.
pub fn main(scenarios: &[Scenario]) -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if let [flag, name, directory] = arguments.as_slice()
        && flag == child::FLAG
    {
        return child::play(scenarios, name, Path::new(directory));
    }

    let options = Options::read(&arguments);
    let matching: Vec<&Scenario> = scenarios.iter().filter(|scenario| options.matches(scenario)).collect();
    if options.list {
        for scenario in &matching {
            print_line(&format!("{}: test", scenario.name));
        }
        print_line(&format!("\n{} tests, 0 benchmarks", matching.len()));
        return ExitCode::SUCCESS;
    }

    let (selected, ignored): (Vec<&Scenario>, _) =
        matching.into_iter().partition(|scenario| options.wants(scenario));
    for scenario in ignored {
        print_line(&format!("test {0} ... ignored, runs on request: `make {0}`", scenario.name));
    }

    match run_all(&selected) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(failure) => {
            print_line(&format!("the scenarios cannot be run: {failure}"));
            ExitCode::FAILURE
        }
    }
}

/// Paths for the logs of failed scenarios and for the tables.
struct Reports {
    directory: PathBuf,
    table: PathBuf,
}

fn run_all(selected: &[&Scenario]) -> Outcome<bool> {
    if selected.is_empty() {
        print_line("no scenario is selected");
        return Ok(true);
    }

    interrupt::watch();
    let kapacitord = binary::kapacitord()?;
    let profile = binary::profile_directory()?;
    let target = profile.parent().unwrap_or(&profile);
    let reports = Reports { directory: target.join("cluster-tests"), table: target.join("cluster-tests.md") };
    print_line(&format!("\nrunning {} scenarios with {}", selected.len(), kapacitord.display()));

    let isolation = Isolation::find();
    if let Isolation::Unavailable(why) = &isolation {
        print_line(&format!(
            "no namespaces here, so scenarios with faults of network and disk are skipped: {why}"
        ));
    }

    let mut rows = Vec::new();
    let mut good = true;
    for scenario in selected {
        let (ended, row) = run_one(scenario, &isolation, &reports)?;
        rows.push(row);
        good &= matches!(ended, Conclusion::Ok | Conclusion::Skipped);
        if ended == Conclusion::Interrupted {
            break;
        }
    }

    let text = tables(&rows);
    print_line(&format!("\n{text}"));
    std::fs::write(&reports.table, text).trying("write the tables")?;
    print_line(&format!("the tables are in {}", reports.table.display()));
    Ok(good)
}

fn run_one(scenario: &Scenario, isolation: &Isolation, reports: &Reports) -> Outcome<(Conclusion, Row)> {
    let name = scenario.name;
    print_line(&format!("\nscenario {name}"));
    let directory =
        tempfile::Builder::new().prefix("farad-scenario-").tempdir().trying("make a temporary directory")?;
    let own = std::env::current_exe().trying("find this test's own program")?;
    let begun = Instant::now();
    let mut command = isolation.command(own.as_os_str());
    command.args([child::FLAG, name]).arg(directory.path());
    parent_death::kill_with_parent(&mut command);

    let mut process = command.spawn().trying("start a scenario")?;
    let ended = wait(&mut process, (scenario.deadline)())?;
    let seconds = begun.elapsed().as_secs_f64();
    let result = word(ended);
    print_line(&format!("test {name} ... {} ({seconds:.1} s)", verdict(ended)));

    if matches!(ended, Conclusion::Failed | Conclusion::TimedOut) {
        show(directory.path(), &reports.directory.join(name))?;
    }

    let statistics = std::fs::read(directory.path().join(STATISTICS_FILE)).unwrap_or_default();
    let statistics = Statistics::from_json(&serde_json::from_slice(&statistics).unwrap_or_default());
    if ended != Conclusion::Ok && std::env::var_os(KEEP).is_some_and(|value| value == "1") {
        print_line(&format!("its directory is {}", directory.keep().display()));
    }
    Ok((ended, Row { name: name.to_owned(), result: result.to_owned(), seconds, statistics }))
}

/// The result in the words of Rust's test harness, which `tools/ci/run_tests.py` reads.
fn verdict(ended: Conclusion) -> &'static str {
    match ended {
        Conclusion::Skipped => "ignored",
        other => word(other),
    }
}

fn word(ended: Conclusion) -> &'static str {
    match ended {
        Conclusion::Ok => "ok",
        Conclusion::Failed => "FAILED",
        Conclusion::Skipped => "skipped",
        Conclusion::TimedOut => "FAILED: it took too long",
        Conclusion::Interrupted => "interrupted",
    }
}

/// Waits for a scenario's process, and ends it when it is late or somebody interrupts us.
fn wait(process: &mut Child, deadline: Duration) -> Outcome<Conclusion> {
    let begun = Instant::now();
    let ended = loop {
        if let Some(status) = process.try_wait().trying("look at a scenario")? {
            return Ok(judge(status));
        }
        if interrupt::received() {
            break Conclusion::Interrupted;
        }
        if begun.elapsed() > deadline {
            break Conclusion::TimedOut;
        }

        std::thread::sleep(Duration::from_millis(50));
    };

    // All processes in its namespaces end with it.
    process.kill().trying("end a scenario")?;
    process.wait().trying("wait for a scenario's end")?;
    Ok(ended)
}

fn judge(status: ExitStatus) -> Conclusion {
    let required = std::env::var_os(REQUIRE).is_some_and(|value| value == "1");
    match status.code() {
        Some(0) => Conclusion::Ok,
        Some(code) if code == child::SKIPPED && !required => Conclusion::Skipped,
        _ if interrupt::received() => Conclusion::Interrupted,
        _ => Conclusion::Failed,
    }
}

/// Shows the ends of a failed scenario's logs, and copies them to `kept`.
fn show(directory: &Path, kept: &Path) -> Outcome {
    // Removes the logs of an earlier run.
    let _ = std::fs::remove_dir_all(kept);
    std::fs::create_dir_all(kept).trying("make a directory for logs")?;

    let mut logs: Vec<PathBuf> = Vec::new();
    for place in [directory.to_owned(), directory.join("reference")] {
        let entries = std::fs::read_dir(place).into_iter().flatten().flatten();
        logs.extend(
            entries.map(|entry| entry.path()).filter(|path| path.extension().is_some_and(|e| e == "log")),
        );
    }

    logs.sort();
    for log in logs {
        let name = log.trim_prefix(directory).display().to_string().replace('/', "-");
        std::fs::copy(&log, kept.join(&name)).trying("keep a log")?;
        print_line(&format!("--- the end of {name}\n{}", tail(&log, TAIL)));
    }

    print_line(&format!("--- whole logs are in {}", kept.display()));
    Ok(())
}

impl Scenario {
    /// A scenario with the usual deadline.
    pub const fn new(name: &'static str, play: fn(&Stage) -> Outcome) -> Scenario {
        Scenario { name, deadline: usual, on_request: false, play }
    }
}

/// Only detects a hang of the scenario itself. Each step has its own limit, and a busy machine takes minutes for all of them.
fn usual() -> Duration {
    Duration::from_mins(10)
}

fn find<'s>(scenarios: &'s [Scenario], name: &str) -> Outcome<&'s Scenario> {
    let found = scenarios.iter().find(|scenario| scenario.name == name);
    found.ok_or_else(|| Failure::broken(format!("there is no scenario {name}")))
}
