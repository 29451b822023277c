//! One member: a `kapacitord` process with an address, a data directory and a log.

use crate::clock::Clock;
use crate::disk;
use crate::failure::{Failure, IoContext, Outcome};
use crate::http::{self, Response};
use crate::parent_death;
use crate::wait;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

/// Longest wait for a member to respond, and to end.
pub const LIMIT: Duration = Duration::from_secs(40);

/// Longest wait for a response of the API.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// The settings that all members share.
#[derive(Clone, Debug)]
pub struct Plan {
    pub kapacitord: PathBuf,
    /// Directory of logs and data directories.
    pub directory: PathBuf,
    /// The number of members; 1 for a single server.
    pub expect: usize,
    pub shards: u32,
    /// Last byte of the first member's address, 127.0.0.x. No member may be 127.0.0.1, from which the harness
    /// calls.
    pub first: u8,
    /// Further configuration. [`NO_INFLUXDB`] for most.
    pub config: String,
    /// If false, members wait for quorum, so that points keep their order whichever member accepts them.
    pub continues_without_quorum: bool,
}

impl Plan {
    /// Each member has its own loopback address.
    pub fn ip(&self, index: usize) -> Ipv4Addr {
        Ipv4Addr::new(127, 0, 0, self.first.saturating_add(u8::try_from(index).unwrap_or(u8::MAX)))
    }
}

/// Dropping it kills the process.
#[derive(Debug)]
pub struct Member {
    /// From 0.
    pub index: usize,
    plan: Plan,
    clock: Option<Clock>,
    role: Option<&'static str>,
    child: Option<Child>,
}

/// API port of every member.
const API: u16 = 9092;
/// Gossip port of every member, UDP.
const GOSSIP: u16 = 9090;
/// Port for traffic between members.
const RPC: u16 = 9091;

impl Member {
    pub fn new(index: usize, plan: &Plan) -> Member {
        Member { index, plan: plan.clone(), clock: None, role: None, child: None }
    }

    /// Its name, which is its address.
    pub fn name(&self) -> String {
        self.ip().to_string()
    }

    pub fn ip(&self) -> Ipv4Addr {
        self.plan.ip(self.index)
    }

    pub fn api(&self) -> SocketAddr {
        (self.ip(), API).into()
    }

    pub fn rpc(&self) -> SocketAddr {
        (self.ip(), RPC).into()
    }

    pub fn data(&self) -> PathBuf {
        self.plan.directory.join(format!("data-{}", self.name()))
    }

    pub fn log(&self) -> PathBuf {
        self.plan.directory.join(format!("member-{}.log", self.name()))
    }

    /// `None` while it does not run.
    pub fn pid(&self) -> Option<u32> {
        self.child.as_ref().map(Child::id)
    }

    /// Takes effect at the next start.
    pub fn set_clock(&mut self, clock: Clock) {
        self.clock = Some(clock);
    }

    /// Takes effect at the next start.
    pub fn set_role(&mut self, role: &'static str) {
        self.role = Some(role);
    }

    /// Starts the process, and does not wait for a response.
    pub fn start(&mut self) -> Outcome {
        if self.child.is_some() {
            return Err(Failure::broken(format!("{} runs already", self.name())));
        }

        let config = self.plan.directory.join("kapacitor.conf");
        std::fs::write(&config, format!("{CONFIG}{}", self.plan.config)).trying("write a configuration")?;
        let mut log = std::fs::OpenOptions::new();
        let log = log.create(true).append(true).open(self.log()).trying("open a member's log")?;
        let mut command = Command::new(&self.plan.kapacitord);
        command.arg("-config").arg(&config).env_clear().envs(self.environment());

        if let Some(clock) = &self.clock {
            command.envs(clock.environment());
        }

        command.current_dir(&self.plan.directory).stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
        parent_death::kill_with_parent(&mut command);
        self.child = Some(command.spawn().trying("start kapacitord")?);
        Ok(())
    }

    fn environment(&self) -> Vec<(&'static str, String)> {
        let name = self.name();
        let mut variables = vec![
            ("KAPACITOR_HOSTNAME", name.clone()),
            ("KAPACITOR_DATA_DIR", self.data().display().to_string()),
            ("KAPACITOR_HTTP_BIND_ADDRESS", format!("{name}:{API}")),
            ("KAPACITOR_LOGGING_LEVEL", "INFO".to_owned()),
            ("KAPACITOR_CLUSTER_SHARDS", self.plan.shards.to_string()),
            // Short, so that each fault meets a checkpoint.
            ("KAPACITOR_FARAD_CHECKPOINT_INTERVAL", "2s".to_owned()),
            ("RUST_BACKTRACE", "1".to_owned()),
        ];

        if self.plan.expect > 1 {
            let peers: Vec<String> =
                (0..self.plan.expect).map(|index| format!("{}:{GOSSIP}", self.plan.ip(index))).collect();
            variables.extend([
                ("KAPACITOR_CLUSTER_ENABLED", "true".to_owned()),
                ("KAPACITOR_CLUSTER_BIND_ADDRESS", format!("{name}:{GOSSIP}")),
                ("KAPACITOR_CLUSTER_PEERS", peers.join(",")),
                ("KAPACITOR_CLUSTER_BOOTSTRAP_EXPECT", self.plan.expect.to_string()),
                ("KAPACITOR_CLUSTER_SHARED_SECRET", "the secret of these tests, 1f6a0c4e9b7d2358".to_owned()),
                ("KAPACITOR_RPC_BIND_ADDRESS", format!("{name}:{RPC}")),
                (
                    "KAPACITOR_CLUSTER_WITHOUT_MAJORITY",
                    if self.plan.continues_without_quorum { "alone" } else { "stop" }.to_owned(),
                ),
            ]);
        }

        variables.extend(self.role.map(|role| ("KAPACITOR_CLUSTER_ROLES", role.to_owned())));
        variables
    }

    /// Waits until its API responds.
    pub fn wait_for_api(&mut self) -> Outcome {
        let what = format!("{} to respond", self.name());
        wait::until(&what, LIMIT, || {
            if let Some(status) = self.child.as_mut().and_then(|child| child.try_wait().ok().flatten()) {
                return Err(format!("it ended: {status}"));
            }
            match http::request(self.api(), "GET", "/kapacitor/v1/ping", "", RESPONSE_TIMEOUT)?.status {
                204 => Ok(()),
                status => Err(format!("ping returns {status}")),
            }
        })
    }

    /// Fails when it ended by itself.
    pub fn check(&mut self) -> Outcome {
        let ended = match &mut self.child {
            Some(child) => child.try_wait().trying("look at a member")?,
            None => None,
        };
        match ended {
            Some(status) => Err(Failure::broken(format!("{} ended by itself: {status}", self.name()))),
            None => Ok(()),
        }
    }

    pub fn kill9(&mut self) -> Outcome {
        let Some(mut child) = self.child.take() else { return Ok(()) };
        child.kill().trying("kill a member")?;
        child.wait().trying("wait for a killed member")?;
        Ok(())
    }

    pub fn terminate(&mut self) -> Outcome {
        self.signal(libc::SIGTERM)
    }

    /// Waits for its end, which must be a success.
    pub fn ends(&mut self) -> Outcome {
        match self.ends_by_itself()? {
            Some(status) if !status.success() => {
                Err(Failure::broken(format!("{} ended with {status}", self.name())))
            }
            _ => Ok(()),
        }
    }

    /// Waits for its end with any exit status; `None` when it does not run.
    pub fn ends_by_itself(&mut self) -> Outcome<Option<ExitStatus>> {
        let what = format!("{} to end", self.name());
        let Some(child) = &mut self.child else { return Ok(None) };
        let status = wait::until(&what, LIMIT, || match child.try_wait() {
            Ok(Some(status)) => Ok(status),
            Ok(None) => Err("it is still running".to_owned()),
            Err(error) => Err(error.to_string()),
        })?;
        self.child = None;
        Ok(Some(status))
    }

    /// Freezes the process with SIGSTOP. It keeps its memory and its sockets.
    pub fn stop(&self) -> Outcome {
        self.signal(libc::SIGSTOP)
    }

    pub fn resume(&self) -> Outcome {
        self.signal(libc::SIGCONT)
    }

    /// Deletes its data. Fails while it runs.
    pub fn wipe(&self) -> Outcome {
        if self.child.is_some() {
            return Err(Failure::broken(format!("{} runs: its data cannot be deleted", self.name())));
        }
        std::fs::remove_dir_all(self.data()).trying("delete a data directory")
    }

    pub fn request(&self, method: &str, path: &str, body: &str) -> Result<Response, String> {
        http::request(self.api(), method, path, body, RESPONSE_TIMEOUT)
    }

    pub fn json(&self, path: &str) -> Result<serde_json::Value, String> {
        let response = self.request("GET", path, "")?;
        if response.status != 200 {
            return Err(format!("{}{path}: {} {}", self.name(), response.status, response.body.trim()));
        }
        serde_json::from_str(&response.body).map_err(|error| format!("{}{path}: {error}", self.name()))
    }

    /// The value of a metric. `sample` is its name with its labels, as `/metrics` shows it.
    pub fn metric(&self, sample: &str) -> Result<f64, String> {
        let text = self.request("GET", "/metrics", "")?.body;
        let value = text.lines().find_map(|line| line.strip_prefix(sample)?.trim().parse().ok());
        value.ok_or_else(|| format!("{} shows no {sample}", self.name()))
    }

    /// Megabytes of memory and of disk that it takes.
    pub fn megabytes(&self) -> (u64, u64) {
        let status = self.pid().map(|pid| std::fs::read_to_string(format!("/proc/{pid}/status")));
        let status = status.and_then(Result::ok).unwrap_or_default();
        let resident = status.lines().find_map(|line| line.strip_prefix("VmRSS:")?.split_whitespace().next());
        let memory = resident.and_then(|kilobytes| kilobytes.parse::<u64>().ok()).unwrap_or(0) >> 10;
        (memory, disk::bytes_below(&self.data()) >> 20)
    }

    fn signal(&self, signal: libc::c_int) -> Outcome {
        let Some(pid) = self.pid() else {
            return Err(Failure::broken(format!("{} does not run: no signal can be sent", self.name())));
        };
        // SAFETY: a plain system call; the process is ours and has not been waited for.
        match unsafe { libc::kill(pid.cast_signed(), signal) } {
            0 => Ok(()),
            _ => Err(std::io::Error::last_os_error()).trying("send a signal"),
        }
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.kill9();
    }
}

/// The rest is in the environment.
const CONFIG: &str = "[http]\n  log-enabled = false\n";

/// Members would look for an InfluxDB on their machine.
pub const NO_INFLUXDB: &str = "[[influxdb]]\n  enabled = false\n";

/// The end of a log, for people.
pub fn tail(log: &Path, lines: usize) -> String {
    let text = std::fs::read(log).map_or_default(String::from_utf8_lossy_owned);
    let all: Vec<&str> = text.lines().collect();
    all.get(all.len().saturating_sub(lines)..).unwrap_or_default().join("\n")
}
