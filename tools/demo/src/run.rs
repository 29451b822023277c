//! `make run`: starts `kapacitord` with its data in `.data/`, defines a task, feeds it this machine's
//! own CPU and memory once a second, and shows the alerts as they arrive.

use crate::arguments::Arguments;
use crate::http::LOCAL;
use crate::{alerts, burst, define, http, sample, say, server, stop};
use std::path::Path;
use std::time::Instant;

/// The directory for all data, below the current one.
const DATA_DIR: &str = ".data";

const SCRIPT: &str = include_str!("demo.tick");

/// Runs until a signal comes.
pub fn run(flags: &Arguments) -> Result<(), String> {
    flags.only(&[])?;
    stop::on_signals();
    std::fs::create_dir_all(DATA_DIR).map_err(|error| format!("cannot make {DATA_DIR}: {error}"))?;

    let directory =
        Path::new(DATA_DIR).canonicalize().map_err(|error| format!("cannot find {DATA_DIR}: {error}"))?;
    let mut server = server::Server::start(&directory)?;
    let log = directory.join("alerts.log");
    let mut alerts = alerts::Alerts::follow(&log);
    define_here(&log.display().to_string())?;
    say("kapacitord runs on http://127.0.0.1:9092, the task `demo` watches this machine.");
    say("Open that address for the console. Ctrl-C stops the demo.");

    let host = sample::host()?;
    let mut cpu = sample::Cpu::default();
    let mut burst = burst::Burst::new();
    while !stop::is_requested() {
        let begun = Instant::now();
        server.check()?;
        burst.step();
        if let Some(sample) = sample::take(&mut cpu) {
            http::request(LOCAL, "POST", sample::WRITE, &[], &sample.lines(&host, None))
                .map_err(|error| error.to_string())?;
        }
        alerts.show();
        stop::pause_until(begun + sample::EVERY);
    }

    burst.stop();
    say("Stopping. The next `make run` continues where this one stopped.");
    server.stop();
    alerts.show();
    Ok(())
}

/// Defines the task, unless it is there from the last run.
fn define_here(log: &str) -> Result<(), String> {
    if http::request(LOCAL, "GET", define::TASK, &[], "").is_ok() {
        say("The task `demo` is there from the last run, with all that it remembers.");
        return Ok(());
    }
    let task = define::task(&SCRIPT.replace("ALERTS_LOG", log));
    http::request(LOCAL, "POST", define::TASKS, &[], &task).map(|_| ()).map_err(|error| error.to_string())
}
