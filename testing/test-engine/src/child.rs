//! A member in a child process that can be killed. The child is the same test program, and runs only [`serve`]:
//! it reads operations from standard input, and responds to each with a line.

use crate::op::{Op, Snapshot};
use crate::{LIMIT, Member};
use serde::{Deserialize, Serialize};
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};

/// The environment variable that passes the data directory to the child.
const DIR: &str = "FARAD_TEST_MEMBER";

/// Distinguishes responses from the output of the test harness.
const RESPONSE: &str = "response ";

#[derive(Serialize, Deserialize)]
enum Request {
    Do(Op),
    See,
    Delivered,
}

/// A member in a child process.
pub struct ChildMember {
    child: Child,
    requests: ChildStdin,
    responses: BufReader<ChildStdout>,
}

impl ChildMember {
    /// Starts a process. `test` is the name of the test that calls [`serve`].
    pub fn start(test: &str, dir: &Path) -> ChildMember {
        ChildMember::try_start(test, dir, &[]).expect("the process is ready")
    }

    /// Like [`Self::start`], with environment variables. `None` if the process crashed before it was ready.
    pub fn try_start(test: &str, dir: &Path, variables: &[(&str, String)]) -> Option<ChildMember> {
        let program = std::env::current_exe().expect("the path of this program");
        let mut child = Command::new(program)
            .args(["--exact", test, "--nocapture", "--test-threads=1"])
            .env(DIR, dir)
            .envs(variables.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("start a process");
        let requests = child.stdin.take().expect("it is piped");

        let responses = BufReader::new(child.stdout.take().expect("it is piped"));
        let mut member = ChildMember { child, requests, responses };
        (member.try_response()? == "ready").then_some(member)
    }

    /// Waits until the member has processed all accepted writes. Returns false if it crashed.
    pub fn survives(&mut self) -> bool {
        let text = serde_json::to_string(&Request::See).expect("plain values");
        writeln!(self.requests, "{text}").is_ok() && self.try_response().is_some()
    }

    /// Does something that the process does not survive, and waits for its end.
    pub fn die_of(mut self, op: &Op) {
        self.send(&Request::Do(op.clone()));
        // It may have acknowledged the operation before.
        while self.try_response().is_some() {}
    }

    /// Sends an operation, and waits until it is acknowledged but not until it is processed.
    pub fn apply(&mut self, op: &Op) {
        assert_eq!(self.ask(&Request::Do(op.clone())), "done");
    }

    /// Sends all operations without waiting, then waits for the first `acknowledged` responses. The process
    /// continues with the rest.
    pub fn flood(&mut self, ops: &[Op], acknowledged: usize) {
        for op in ops {
            self.send(&Request::Do(op.clone()));
        }
        for _ in 0..acknowledged {
            assert_eq!(self.response(), "done");
        }
    }

    /// The member's externally visible state.
    pub fn seen(&mut self) -> Snapshot {
        serde_json::from_str(&self.ask(&Request::See)).expect("what the process saw")
    }

    /// Waits until no delivery is pending.
    pub fn delivered(&mut self) {
        assert_eq!(self.ask(&Request::Delivered), "done");
    }

    /// Kills it: SIGKILL, whatever it is doing.
    pub fn kill(mut self) {
        self.end();
    }

    fn end(&mut self) {
        // The process may already have exited.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }

    fn ask(&mut self, request: &Request) -> String {
        self.send(request);
        self.response()
    }

    fn send(&mut self, request: &Request) {
        let text = serde_json::to_string(request).expect("plain values");
        writeln!(self.requests, "{text}").expect("the process reads");
    }

    fn response(&mut self) -> String {
        self.try_response().expect("the process responds before it ends")
    }

    /// `None`: the process ended.
    fn try_response(&mut self) -> Option<String> {
        let mut line = String::new();
        loop {
            line.clear();
            if self.responses.read_line(&mut line).expect("the process writes text") == 0 {
                return None;
            }
            if let Some((_, response)) = line.split_once(RESPONSE) {
                return Some(response.trim_end().to_owned());
            }
        }
    }
}

impl Drop for ChildMember {
    fn drop(&mut self) {
        self.end();
    }
}

/// The child's main loop: serves operations until it is killed or its standard input ends. Returns immediately
/// in any other process.
pub async fn serve() {
    let Some(dir) = std::env::var_os(DIR) else { return };
    let member = Member::open(Path::new(&dir)).await;
    respond("ready");
    for line in std::io::stdin().lines() {
        let request: Request = serde_json::from_str(&line.expect("a line")).expect("a request");
        match request {
            Request::Do(op) => {
                member.apply(&op).await;
                respond("done");
            }
            Request::See => {
                let seen = tokio::time::timeout(LIMIT, member.seen()).await.expect("a response in time");
                respond(&serde_json::to_string(&seen).expect("plain values"));
            }
            Request::Delivered => {
                member.delivered().await;
                respond("done");
            }
        }
    }
}

fn respond(text: &str) {
    let mut out = std::io::stdout();
    // The parent may have exited.
    let _ = writeln!(out, "\n{RESPONSE}{text}").and_then(|()| out.flush());
}
