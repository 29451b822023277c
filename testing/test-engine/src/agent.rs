//! Agents of user-defined functions, which are processes of `python3`.

use std::path::Path;
use std::time::Duration;

/// An agent of `crates/tasks/udf/tests/agent.py`.
pub fn function(kind: &str, timeout: Duration) -> udf::Function {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../../crates/tasks/udf/tests/agent.py");
    udf::Function {
        prog: "python3".into(),
        args: ["-B", script, kind].map(str::to_owned).into(),
        timeout,
        ..udf::Function::default()
    }
}

pub fn kill(pid: i64) {
    // SAFETY: a plain system call; the process is an agent that this test has started.
    assert_eq!(unsafe { libc::kill(pid as libc::pid_t, libc::SIGKILL) }, 0);
}

pub fn runs(pid: i64) -> bool {
    Path::new(&format!("/proc/{pid}")).exists()
}
