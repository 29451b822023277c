//! A real `kapacitord` that runs a task of the manual.

use crate::manual::example;
use crate::program::{LIMIT, TestDir};
use cluster_tests::{binary, http, wait};
use std::fs::File;
use std::net::SocketAddr;
use std::process::{Child, Command};

/// Dropping it kills the server.
pub struct Farad {
    child: Child,
    directory: TestDir,
    pub address: SocketAddr,
}

impl Farad {
    /// Starts a server that runs the script with a measurement. `more` is the end of its configuration.
    pub fn start(measurement: &str, more: &str) -> Farad {
        let directory = TestDir::new();
        let address = SocketAddr::from(([127, 0, 0, 1], test_support::free_port()));
        directory.write("kapacitor.conf", format!("[[influxdb]]\n  enabled = false\n{more}"));

        let log = File::create(directory.path("farad.log")).expect("a log");
        let mut command = Command::new(binary::kapacitord().expect("a kapacitord"));
        command.arg("-config").arg(directory.path("kapacitor.conf")).env_clear().stderr(log);
        command.env("KAPACITOR_DATA_DIR", directory.path("data"));
        command.env("KAPACITOR_HTTP_BIND_ADDRESS", address.to_string());

        let farad = Farad { child: command.spawn().expect("it starts"), directory, address };
        let ping = || http::request(address, "GET", "/kapacitor/v1/ping", "", LIMIT);
        wait::until("kapacitord", LIMIT, ping)
            .unwrap_or_else(|failure| panic!("{failure}\n{}", farad.read("farad.log")));
        farad.define(&example(&format!("'{measurement}'")));
        farad
    }

    fn define(&self, script: &str) {
        let log = self.directory.path("memory.log").display().to_string();
        let task = serde_json::json!({
            "id": "memory", "type": "stream", "status": "enabled", "script": script.replace("/tmp/memory.log", &log),
        });
        let response = http::request(self.address, "POST", "/kapacitor/v1/tasks", &task.to_string(), LIMIT);
        let response = response.expect("a response");
        let task: serde_json::Value = serde_json::from_str(&response.body).unwrap_or_default();
        assert!(response.status == 200 && task["executing"] == true, "{response:?}");
    }

    /// Waits for an alert with this message.
    pub fn alerts(&self, message: &str) {
        let look = || {
            Some(())
                .filter(|()| self.read("memory.log").contains(message))
                .ok_or_else(|| self.read("memory.log"))
        };
        wait::until(message, LIMIT, look)
            .unwrap_or_else(|failure| panic!("{failure}\n{}", self.read("farad.log")));
    }

    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.directory.path(name)).unwrap_or_default()
    }
}

impl Drop for Farad {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
