//! The services of `docker-compose.yml`, under a name and ports of the test's own.

use crate::image::Image;
use cluster_tests::docker::command::run;
use cluster_tests::failure::IoContext;
use cluster_tests::{Outcome, http};
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::time::Duration;

const PROJECT: &str = "farad-test";

/// A stop may take the members 40 s.
const LIMIT: Duration = Duration::from_secs(90);

/// Longest wait for a member's response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Running services. Dropping it removes everything that belongs to them.
pub struct Project<'a> {
    image: &'a Image<'a>,
    /// The published API port of each member.
    ports: BTreeMap<&'static str, u16>,
}

impl<'a> Project<'a> {
    /// Starts the services, after removing those of a test that was killed.
    pub fn up(image: &'a Image<'a>) -> Outcome<Project<'a>> {
        let project = Project { image, ports: free_ports()? };
        project.down()?;
        project.compose(&["up", "-d", "--no-build"])?;
        Ok(project)
    }

    pub fn compose(&self, args: &[&str]) -> Outcome<String> {
        let mut command = self.image.engine.compose(LIMIT)?;
        command.args(["-p", PROJECT, "-f", "docker-compose.yml"]).args(args);
        for (number, port) in self.ports.values().enumerate() {
            command.env(format!("FARAD_PORT_{}", number + 1), port.to_string());
        }
        command.env("FARAD_BIND", "127.0.0.1").env("FARAD_IMAGE", &self.image.name);
        // As with the README's first command, the members make a secret themselves.
        run(command.env_remove("FARAD_SECRET"))
    }

    pub fn container(&self, service: &str) -> Outcome<String> {
        self.compose(&["ps", "-q", service])
    }

    /// Fails unless the member is healthy.
    pub fn is_well(&self, member: &str) -> Result<(), String> {
        let body = self.get(member, "/health")?;
        if body["status"] == "pass" { Ok(()) } else { Err(format!("{member} says {body}")) }
    }

    /// Fails unless the member sees exactly these members alive.
    pub fn sees(&self, member: &str, expected: &[&str]) -> Result<(), String> {
        let body = self.get(member, "/kapacitor/v1/cluster/members")?;
        let all = body["members"].as_array().ok_or_else(|| format!("{member} lists no members: {body}"))?;
        let alive = all.iter().filter(|other| other["status"] == "alive");
        let mut names: Vec<_> = alive.filter_map(|other| other["name"].as_str()).collect();
        names.sort_unstable();
        if names == expected { Ok(()) } else { Err(format!("{member} sees {names:?} alive of {body}")) }
    }

    /// The state of the services and the ends of their logs, for error messages.
    pub fn logs(&self) -> String {
        let output = |args: &[&str]| self.compose(args).unwrap_or_else(|failure| failure.to_string());
        format!("{}\n{}", output(&["ps"]), output(&["logs", "--no-color", "--tail", "60"]))
    }

    fn get(&self, member: &str, path: &str) -> Result<Value, String> {
        let port = *self.ports.get(member).ok_or_else(|| format!("there is no {member}"))?;
        let response =
            http::request(SocketAddr::from((Ipv4Addr::LOCALHOST, port)), "GET", path, "", RESPONSE_TIMEOUT)?;
        serde_json::from_str(&response.body)
            .map_err(|error| format!("{member}: GET {path}: {} {}: {error}", response.status, response.body))
    }

    fn down(&self) -> Outcome {
        self.compose(&["down", "-v", "--remove-orphans", "-t", "10"]).map(|_| ())
    }
}

impl Drop for Project<'_> {
    fn drop(&mut self) {
        // The next test removes what stays.
        let _ = self.down();
    }
}

/// Ports that nobody listened on a moment ago.
fn free_ports() -> Outcome<BTreeMap<&'static str, u16>> {
    let mut listeners = Vec::new();
    for member in crate::MEMBERS {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).trying("find a free port")?;
        listeners.push((member, listener));
    }

    let port = |listener: &TcpListener| listener.local_addr().map(|address| address.port());
    listeners
        .iter()
        .map(|(member, listener)| Ok((*member, port(listener).trying("find a free port")?)))
        .collect()
}
