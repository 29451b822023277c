//! Tests that cannot run on this machine, and tests that run longer in `make test-all`.

use std::io::Write;
use std::process::Command;

/// Reports that the current test is skipped because the machine lacks something. The caller then returns.
///
/// Panics if `FARAD_REQUIRE_FAULTS=1`, as in CI, where everything must be installed.
pub fn skip(reason: &str) {
    assert!(!is_enabled("FARAD_REQUIRE_FAULTS"), "FARAD_REQUIRE_FAULTS=1, but: {reason}");
    report(reason);
}

/// Like [`skip`], for a prerequisite that another environment variable makes mandatory unless it is empty.
pub fn skip_unless_required(variable: &str, reason: &str) {
    assert!(
        std::env::var_os(variable).is_none_or(|value| value.is_empty()),
        "{variable} is set, but: {reason}"
    );
    report(reason);
}

fn report(reason: &str) {
    // The test harness names each thread after its test. The line is written in one call, so that concurrent tests
    // cannot split it, and without `eprintln!`, whose output the harness captures.
    let thread = std::thread::current();
    let line = format!("SKIPPED {}: {}\n", thread.name().unwrap_or("unnamed"), reason.replace('\n', " "));
    std::io::stderr().write_all(line.as_bytes()).expect("stderr is writable");
}

/// Returns whether the command succeeds. Otherwise it calls [`skip`], naming the `package` to install.
pub fn has_program(package: &str, program: &str, args: &[&str]) -> bool {
    // Some servers are installed where only root's PATH looks.
    let path = format!("{}:/usr/sbin:/sbin", std::env::var("PATH").unwrap_or_default());
    let output = Command::new(program).args(args).env("PATH", path).output();
    let found = output.is_ok_and(|output| output.status.success());
    if !found {
        skip(&format!("the test needs {package} (make prerequisites-test)"));
    }
    found
}

/// [`has_program`] for `python3`.
pub fn has_python() -> bool {
    has_program("python3", "python3", &["--version"])
}

/// Returns whether `FARAD_TEST_ALL=1` asks for the long variants of tests.
pub fn is_full_run() -> bool {
    is_enabled("FARAD_TEST_ALL")
}

fn is_enabled(variable: &str) -> bool {
    std::env::var_os(variable).is_some_and(|value| value == "1")
}
