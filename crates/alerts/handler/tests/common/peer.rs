//! Programs that tests send alerts to.

use super::LIMIT;
use serde_json::Value;
use std::process::Stdio;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::time::timeout;

/// The Python of the system, which has Debian's modules.
pub const PYTHON: &str = "/usr/bin/python3";

/// Ends with its test.
pub struct Peer {
    lines: Lines<BufReader<ChildStdout>>,
    stdin: ChildStdin,
    process: Child,
}

impl Peer {
    pub fn start(program: &str, args: &[&str]) -> Peer {
        let mut process = Command::new(program)
            .args(args)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .process_group(0)
            .kill_on_drop(true)
            .spawn()
            .expect("it runs");
        let lines = BufReader::new(process.stdout.take().expect("a pipe")).lines();
        Peer { lines, stdin: process.stdin.take().expect("a pipe"), process }
    }

    /// Starts a script of `tests/`.
    pub fn script(name: &str, args: &[&str]) -> Peer {
        let path = format!("{}/tests/{name}", env!("CARGO_MANIFEST_DIR"));
        Peer::start(PYTHON, &[&["-B", path.as_str()][..], args].concat())
    }

    pub async fn line(&mut self) -> String {
        let line = timeout(LIMIT, self.lines.next_line()).await.expect("a line in time");
        line.expect("text").expect("the program runs")
    }

    pub async fn json(&mut self) -> Value {
        serde_json::from_str(&self.line().await).expect("JSON")
    }

    pub async fn say(&mut self, line: &str) {
        self.stdin.write_all(format!("{line}\n").as_bytes()).await.expect("the program runs");
    }
}

impl Drop for Peer {
    /// Kills its child processes too. Otherwise they would keep the output of the tests open.
    fn drop(&mut self) {
        if let Some(id) = self.process.id() {
            // SAFETY: kill takes no pointers, and the group is the one that `start` made.
            unsafe { libc::kill(-id.cast_signed(), libc::SIGKILL) };
        }
    }
}

/// False on machines without a Python module. `package` is what they need.
pub fn has_module(package: &str, module: &str) -> bool {
    test_support::has_program(package, PYTHON, &["-c", &format!("import {module}")])
}

/// A certificate for `localhost`, in files.
pub struct Certificate {
    _directory: tempfile::TempDir,
    pub cert: String,
    pub key: String,
}

impl Certificate {
    pub fn new() -> Certificate {
        let directory = tempfile::tempdir().expect("a directory");
        let names = ["localhost".to_owned(), "127.0.0.1".to_owned()];
        let signed = rcgen::generate_simple_self_signed(names).expect("a certificate");
        let file = |name: &str, text: String| {
            let path = directory.path().join(name);
            std::fs::write(&path, text).expect("it is written");
            path.to_str().expect("a path in UTF-8").to_owned()
        };
        let cert = file("cert", signed.cert.pem());
        let key = file("key", signed.signing_key.serialize_pem());
        Certificate { _directory: directory, cert, key }
    }
}
