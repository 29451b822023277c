//! Starts `docker-stats-exporter` in a temporary directory.

use crate::fake::Fake;
use cluster_tests::{http, wait};
use std::fs::File;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::Arc;
use std::time::Duration;

/// Longest wait for anything: far above what a busy machine needs.
pub const LIMIT: Duration = Duration::from_secs(30);

const PROGRAM: &str = env!("CARGO_BIN_EXE_docker-stats-exporter");

pub struct TestDir(tempfile::TempDir);

/// Dropping it kills the process.
pub struct Exporter {
    child: Child,
    log: PathBuf,
    pub address: SocketAddr,
}

impl TestDir {
    pub fn new() -> TestDir {
        TestDir(tempfile::tempdir().expect("a directory"))
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// Writes a file, and creates its missing directories.
    pub fn write(&self, name: &str, contents: impl AsRef<[u8]>) {
        let path = self.path(name);
        std::fs::create_dir_all(path.parent().unwrap_or(Path::new("/"))).expect("a directory");
        std::fs::write(path, contents).expect("written");
    }

    /// Starts the exporter for a Docker engine, with the control groups and processes of this directory.
    pub fn start(&self, docker: &Arc<Fake>, variables: &[(&str, &str)]) -> Exporter {
        docker.behind_socket(&self.path("docker.sock"));
        let socket = format!("unix://{}", self.path("docker.sock").display());
        let mut command = Command::new(PROGRAM);
        command.env_clear().env("DOCKER_CLIENT_URL", socket);
        command.env("CGROUP_DIRECTORY", self.path("cgroup")).env("PROC_DIRECTORY", self.path("proc"));
        command.envs(variables.iter().copied());

        let log = self.path("log");
        command.env("LISTEN_ADDRESS", "127.0.0.1:0").stderr(File::create(&log).expect("a log"));
        let mut child = command.spawn().expect("the exporter starts");
        let listening = wait::until("the exporter", LIMIT, || {
            let text = std::fs::read_to_string(&log).unwrap_or_default();
            let address =
                text.split_once("listening address=").and_then(|(_, rest)| rest.lines().next()?.parse().ok());
            address.ok_or(text)
        });

        let address = listening.unwrap_or_else(|failure| {
            let _ = child.kill();
            panic!("{failure}")
        });
        Exporter { child, log, address }
    }
}

impl Exporter {
    pub fn get(&self, path: &str) -> http::Response {
        http::request(self.address, "GET", path, "", LIMIT).expect("a response")
    }

    pub fn metrics(&self) -> String {
        let response = self.get("/metrics");
        assert_eq!(response.status, 200, "{}", response.body);
        response.body
    }

    /// Waits until `/metrics` fulfils a condition.
    pub fn until(&self, what: &str, condition: impl Fn(&str) -> bool) -> String {
        let look = || Some(self.metrics()).filter(|metrics| condition(metrics)).ok_or_else(|| self.metrics());
        wait::until(what, LIMIT, look).unwrap_or_else(|failure| panic!("{failure}"))
    }

    /// The most memory that it has taken so far, in bytes.
    pub fn memory_peak(&self) -> u64 {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.child.id())).expect("it runs");
        let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")?.split_whitespace().next());
        peak.and_then(|kilobytes| kilobytes.parse::<u64>().ok()).expect("a number") << 10
    }

    pub fn log(&self) -> String {
        std::fs::read_to_string(&self.log).expect("a log")
    }
}

impl Drop for Exporter {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Runs the exporter, which must end by itself, and returns whether it succeeded and what it printed.
pub fn ends(arguments: &[&str], variables: &[(&str, &str)]) -> (bool, String) {
    let output = Command::new(PROGRAM).args(arguments).env_clear().envs(variables.iter().copied()).output();
    let output = output.expect("the exporter starts");
    (output.status.success(), String::from_utf8_lossy_owned([output.stdout, output.stderr].concat()))
}
