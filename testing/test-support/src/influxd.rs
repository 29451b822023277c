//! A real InfluxDB 1.x.

use crate::{LIMIT, blocking};
use serde_json::Value;
use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command};
use tempfile::TempDir;

/// An `influxd` with its own ports and directory, which ends with the test.
pub struct Influxd {
    process: Child,
    pub url: String,
    directory: TempDir,
    http: &'static str,
}

impl Influxd {
    /// `None` if there is no `influxd` and this machine may do without.
    pub fn start() -> Option<Influxd> {
        Influxd::start_with("")
    }

    /// Like [`Self::start`], with more settings in the `[http]` section.
    pub fn start_with(http: &'static str) -> Option<Influxd> {
        let directory = tempfile::tempdir().expect("a directory");
        let process = match launch(directory.path(), &format!("127.0.0.1:{}", crate::free_port()), http) {
            Ok(process) => process,
            Err(error) => {
                crate::skip(&format!(
                    "cannot start influxd: {error}; install it (apt-get install influxdb), or set FARAD_INFLUXD to its path"
                ));
                return None;
            }
        };
        let mut influxd = Influxd { process, url: String::new(), directory, http };
        influxd.url = format!("http://{}", influxd.address());
        Some(influxd)
    }

    /// Starts it again after [`Self::stop`], with the same data at the same address.
    pub fn start_again(&mut self) {
        let address = self.url.trim_start_matches("http://");
        self.process = launch(self.directory.path(), address, self.http).expect("it starts again");
        assert_eq!(self.address(), address);
    }

    /// Waits until it listens.
    fn address(&self) -> String {
        blocking::until("influxd to listen", || {
            let text = fs::read_to_string(self.directory.path().join("log")).expect("a log");
            let line = text.lines().find(|line| line.contains("Listening on HTTP"));
            line.and_then(|line| line.split("addr=").nth(1)?.split(' ').next()).map(str::to_owned).ok_or(text)
        })
    }

    /// Kills it with SIGKILL.
    pub fn stop(&mut self) {
        // It may have ended by itself.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }

    /// Sends a request, which must succeed, and returns the body of the response.
    pub fn post(&self, path: &str, body: &str) -> String {
        self.try_post(path, body).unwrap_or_else(|error| panic!("POST {path}: {error}"))
    }

    pub fn try_post(&self, path: &str, body: &str) -> Result<String, String> {
        let exchange = || -> std::io::Result<String> {
            let mut stream = TcpStream::connect(self.url.trim_start_matches("http://"))?;
            stream.set_read_timeout(Some(LIMIT))?;
            let length = body.len();
            write!(stream, "POST {path} HTTP/1.0\r\nContent-Length: {length}\r\n\r\n{body}")?;
            let mut response = String::new();
            stream.read_to_string(&mut response)?;
            Ok(response)
        };
        let response = exchange().map_err(|error| error.to_string())?;

        match response.split_once("\r\n\r\n") {
            Some((head, body)) if head.starts_with("HTTP/1.0 20") => Ok(body.to_owned()),
            _ => Err(response),
        }
    }

    /// Writes lines with times in nanoseconds.
    pub fn write(&self, database: &str, lines: &str) {
        self.post(&format!("/write?db={database}"), lines);
    }

    /// The rows of all series of a query, each with the tags of its series. Times are in nanoseconds.
    pub fn rows(&self, query: &str) -> Vec<(Value, Vec<Value>)> {
        let escaped: String = query.bytes().map(|byte| format!("%{byte:02X}")).collect();
        let response = self.post(&format!("/query?epoch=ns&q={escaped}"), "");
        let mut response: Value = serde_json::from_str(&response).expect("JSON");
        assert_eq!(response["results"][0]["error"], Value::Null, "{query}");

        let Value::Array(series) = response["results"][0]["series"].take() else { return Vec::new() };
        let of_series = |series: &Value| -> Vec<(Value, Vec<Value>)> {
            let rows = series["values"].as_array().expect("rows");
            rows.iter().map(|row| (series["tags"].clone(), row.as_array().expect("a row").clone())).collect()
        };
        series.iter().flat_map(of_series).collect()
    }
}

fn launch(directory: &Path, address: &str, http: &str) -> std::io::Result<Child> {
    let dir = directory.display();
    let config = directory.join("influxdb.conf");
    let text = format!(
        "reporting-disabled = true\nbind-address = \"127.0.0.1:0\"\n\
         [meta]\ndir = \"{dir}/meta\"\n[data]\ndir = \"{dir}/data\"\nwal-dir = \"{dir}/wal\"\n\
         [monitor]\nstore-enabled = false\n[http]\nbind-address = \"{address}\"\nlog-enabled = false\n{http}\n"
    );
    fs::write(&config, text)?;

    let output = File::create(directory.join("log"))?;
    let program = std::env::var_os("FARAD_INFLUXD").unwrap_or_else(|| "influxd".into());
    Command::new(program).arg("-config").arg(&config).stdout(output.try_clone()?).stderr(output).spawn()
}

impl Drop for Influxd {
    fn drop(&mut self) {
        self.stop();
    }
}
