//! The output of an interrupted `kapacitor run`.

use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};

const SCRIPT: &str =
    "dbrp \"d\".\"r\"\nstream|from().measurement('m')|alert().crit(lambda: TRUE).message('{{ .Level }}')";

#[test]
fn an_interrupted_run_prints_its_summary() {
    let dir = tempfile::tempdir().expect("a directory");
    let script = dir.path().join("m.tick");
    std::fs::write(&script, SCRIPT).expect("written");
    for signal in [libc::SIGINT, libc::SIGTERM] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_kapacitor"));
        command.arg("run").arg(&script).arg("-");
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());

        let mut run = command.spawn().expect("it starts");
        let mut input = run.stdin.take().expect("a pipe");
        let output = run.stdout.take().expect("a pipe");
        input.write_all(b"m v=1 1700000000000000000\n").expect("it reads");

        let mut alert = String::new();
        BufReader::new(output).read_line(&mut alert).expect("text");
        assert_eq!(alert, "2023-11-14T22:13:20Z alert2 CRITICAL CRITICAL\n");

        // SAFETY: the process is a child that nobody has waited for.
        unsafe { libc::kill(run.id().cast_signed(), signal) };
        let ended = run.wait_with_output().expect("it ends");
        drop(input);

        let stderr = String::from_utf8(ended.stderr).expect("text");
        assert!(ended.status.success(), "{:?}: {stderr}", ended.status);
        assert!(stderr.starts_with("interrupted after 1 point"), "{stderr}");
        assert!(stderr.ends_with("; alert events: 1, results: 0\n"), "{stderr}");
    }
}
