//! Tests that take too long, and user-defined functions, which run as separate processes.

use offline::suite::{Coverage, Outcome, Suite};
use std::fs;
use std::path::Path;
use std::time::Duration;

fn run(dir: &Path, script: &str, file: &str) -> Outcome {
    fs::write(dir.join("a.tick"), script).expect("written");
    fs::write(dir.join("a_test.yaml"), format!("script: a.tick\n{file}")).expect("written");
    let mut suite = Suite::read(&dir.join("a_test.yaml")).unwrap_or_else(|error| panic!("{error}"));
    suite.timeout = Duration::from_mins(1);
    suite.run(&suite.cases[0], &mut Coverage::default()).unwrap_or_else(|error| panic!("{error}"))
}

#[test]
fn a_test_that_times_out_names_its_busiest_node() {
    let dir = tempfile::tempdir().expect("a directory");
    let script = "stream\n    |from().measurement('cpu')\n    |deadman(0.0, 1u)\n";
    let file = "tests:
  - name: for ever
    timeout: 300ms
    input: cpu v=1 1s
    until: 87600h
    expect: silence\n";
    let error = run(dir.path(), script, file).error.expect("it is ended");

    for part in ["ended after 300ms", "(line 3) had ", "timeout: 5m"] {
        assert!(error.contains(part), "{error}");
    }
}

/// The agents are those that the server's tests use.
fn configure(dir: &Path, program: &str) {
    let agent = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tasks/udf/tests/agent.py");
    let text = format!(
        "[udf.functions.number]\nprog = {program:?}\nargs = [\"-B\", {agent:?}, \"number\"]\ntimeout = \"20s\"\n"
    );
    fs::write(dir.join("kapacitor.conf"), text).expect("written");
}

const SCRIPT: &str = "stream
    |from().measurement('m')
    @number()
    |alert().crit(lambda: \"number\" > 1).message('{{ index .Fields \"number\" }}')\n";

const FILE: &str = "config: kapacitor.conf
tests:
  - name: the function counts
    input: m v=1x2
    expect:
      events:
        - {time: 10s, message: '2'}
        - {time: 20s, message: '3'}\n";

#[test]
fn functions_run_as_on_a_server() {
    if !test_support::has_python() {
        return;
    }
    let dir = tempfile::tempdir().expect("a directory");
    configure(dir.path(), "python3");
    let outcome = run(dir.path(), SCRIPT, FILE);
    assert!(outcome.passed(), "{}", outcome.explain());
}

#[test]
fn a_function_that_cannot_be_started_is_an_error() {
    let dir = tempfile::tempdir().expect("a directory");
    configure(dir.path(), "/no/such/program");
    fs::write(dir.path().join("a.tick"), SCRIPT).expect("written");
    fs::write(dir.path().join("a_test.yaml"), format!("script: a.tick\n{FILE}")).expect("written");
    let suite = Suite::read(&dir.path().join("a_test.yaml")).expect("a test file");
    let error = suite.run(&suite.cases[0], &mut Coverage::default()).expect_err("it cannot run").to_string();
    assert!(error.contains("/no/such/program"), "{error}");
}
