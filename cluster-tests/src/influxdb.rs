//! A real InfluxDB 1.x on its usual port. Each scenario has its own network.

use crate::failure::{Failure, IoContext, Outcome};
use crate::{http, parent_death, wait};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// Longest wait for a response, and for the first one.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
const START: Duration = Duration::from_secs(40);

/// Dropping it kills the process.
pub struct InfluxDb(Child);

impl InfluxDb {
    pub fn start(directory: &Path) -> Outcome<InfluxDb> {
        let config = directory.join("influxdb.conf");
        let dir = directory.join("influxdb").display().to_string();
        let text = format!(
            "reporting-disabled = true\n[meta]\ndir = \"{dir}/meta\"\n[data]\ndir = \"{dir}/data\"\n\
             wal-dir = \"{dir}/wal\"\n[monitor]\nstore-enabled = false\n[http]\nlog-enabled = false\n"
        );
        std::fs::write(&config, text).trying("write the configuration of InfluxDB")?;

        let log = std::fs::File::create(directory.join("influxdb.log")).trying("open the log of InfluxDB")?;
        let mut command = Command::new("influxd");
        command.arg("-config").arg(&config).stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
        parent_death::kill_with_parent(&mut command);

        let started = command.spawn().map_err(|error| {
            Failure::Skipped(format!("cannot start influxd: {error}; install the package influxdb"))
        });
        let influxdb = InfluxDb(started?);
        wait::until("InfluxDB to respond", START, || influxdb.post("/query?q=SHOW%20DATABASES", ""))?;
        Ok(influxdb)
    }

    /// Writes lines to a database, which is created.
    pub fn write(&self, database: &str, lines: &str) -> Outcome {
        let create = format!("/query?q=CREATE%20DATABASE%20{database}");
        self.post(&create, "").map_err(Failure::broken)?;
        self.post(&format!("/write?db={database}"), lines).map_err(Failure::broken)
    }

    fn post(&self, path: &str, body: &str) -> Result<(), String> {
        let address: SocketAddr = (Ipv4Addr::LOCALHOST, 8086).into();
        let response = http::request(address, "POST", path, body, RESPONSE_TIMEOUT)?;
        if response.status < 300 { Ok(()) } else { Err(format!("{}: {}", response.status, response.body)) }
    }
}

impl Drop for InfluxDb {
    fn drop(&mut self) {
        // It may have ended by itself.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
