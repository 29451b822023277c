//! The Docker engine: one that runs already, or one that is started for the test.

use super::command::{root, run, within};
use crate::failure::{Failure, IoContext, Outcome};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

const SCRIPT: &str = "deploy/docker/engine.sh";

/// Making the base image loads and unpacks a small Debian.
const LIMIT: Duration = Duration::from_mins(4);

/// Most time for a command that a test types. Servers run in some of them.
const TYPED_LIMIT: Duration = Duration::from_mins(2);

/// The state that an engine changes outside of its containers: bridges, and rules for packets.
pub fn network() -> Outcome<String> {
    let links = std::fs::read_dir("/sys/class/net").trying("list the network devices")?;
    let mut seen: Vec<_> =
        links.filter_map(|link| Some(link.ok()?.file_name().to_string_lossy().into_owned())).collect();
    seen.sort_unstable();
    seen.push(std::fs::read_to_string("/proc/sys/net/ipv4/ip_forward").trying("read ip_forward")?);

    for table in ["filter", "nat"] {
        let path = std::env::var("PATH").unwrap_or_default();
        let mut command = within(Duration::from_secs(20), "iptables");
        // Without iptables, no engine of ours runs either.
        let rules = run(command.args(["-t", table, "-S"]).env("PATH", format!("{path}:/usr/sbin:/sbin")));
        seen.push(rules.unwrap_or_default());
    }
    Ok(seen.join("\n"))
}

/// A running engine. Dropping it stops the engine if the test started it.
pub struct Engine {
    /// Its address, as `DOCKER_HOST` has it.
    pub host: String,
    /// It was started for the test.
    pub ours: bool,
    /// Tests of several checkouts take turns: they share the engine and the names in it.
    _turn: File,
}

impl Engine {
    /// Finds an engine or starts one. Skips the test where neither is possible.
    pub fn get() -> Outcome<Engine> {
        let turn = turn()?;
        let running = run(&mut script("running")).is_ok();
        let host = run(&mut script("start"))?;
        Ok(Engine { host, ours: !running, _turn: turn })
    }

    /// `docker` with this engine, without a time limit.
    pub fn docker(&self) -> Command {
        let mut command = Command::new("docker");
        command.env("DOCKER_HOST", &self.host);
        command
    }

    /// `docker` with this engine, no longer than `limit`.
    pub fn docker_within(&self, limit: Duration) -> Command {
        let mut command = within(limit, "docker");
        command.env("DOCKER_HOST", &self.host);
        command
    }

    /// A bash command in a directory, as a user of this engine types it.
    pub fn bash(&self, script: &str, directory: &Path) -> Command {
        let mut command = within(TYPED_LIMIT, "bash");
        command.args(["-c", script]).current_dir(directory).env("DOCKER_HOST", &self.host);
        command
    }

    /// The compose program with this engine: `docker compose`, or `docker-compose`.
    pub fn compose(&self, limit: Duration) -> Outcome<Command> {
        let programs: [&[&str]; 2] = [&["docker", "compose"], &["docker-compose"]];
        let works = |program: &&[&str]| {
            let mut command = within(Duration::from_secs(20), program[0]);
            run(command.args(&program[1..]).arg("version")).is_ok()
        };
        let Some(program) = programs.into_iter().find(works) else {
            let why = "there is no docker compose: apt-get install docker-compose";
            return Err(Failure::Skipped(why.to_owned()));
        };
        let mut command = within(limit, program[0]);
        command.args(&program[1..]).env("DOCKER_HOST", &self.host);
        Ok(command)
    }

    /// Name of the base image, which is made when it is not there.
    pub fn base(&self) -> Outcome<String> {
        run(script("base").env("DOCKER_HOST", &self.host))
    }
}

impl Drop for Engine {
    fn drop(&mut self) {
        if self.ours {
            // The script ends the process whose id it wrote down. If that fails, the next test finds the
            // engine and uses it.
            let _ = run(&mut script("stop"));
        }
    }
}

fn script(order: &str) -> Command {
    let mut command = within(LIMIT, &root().join(SCRIPT).display().to_string());
    command.arg(order);
    command
}

fn turn() -> Outcome<File> {
    let home = std::env::var_os("HOME").map_or_else(std::env::temp_dir, PathBuf::from);
    let directory = home.join(".cache/farad/docker");
    std::fs::create_dir_all(&directory).trying("make ~/.cache/farad/docker")?;
    let file = File::create(directory.join("test.lock")).trying("make a lock in ~/.cache/farad/docker")?;
    file.lock().trying("take turns with other tests")?;
    Ok(file)
}
