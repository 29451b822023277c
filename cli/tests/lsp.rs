//! An editor's session with the language server. The client is that of pygls, which others use to test their servers.

use std::fs::{self, File};
use std::process::Command;

const EXPECTED: &str = "\
server kapacitor
warning V005 7:9-7:11
1 diagnostics
0 diagnostics
hover from()
definition 1:4
completion crit in place of 7:28-7:30
signature groupBy('host', 'cpu') argument 0
formatting 1 10 lines
refused -32601
error T001 0:11-0:11
1 diagnostics
0 diagnostics
exit 0
";

#[test]
fn a_session_of_an_editor() {
    let mut python = Command::new("python3");
    python.env("PYTHONPATH", std::env::home_dir().unwrap_or_default().join(".cache/farad/python"));
    python.args([
        "-B",
        concat!(env!("CARGO_MANIFEST_DIR"), "/tests/lsp_session.py"),
        env!("CARGO_BIN_EXE_kapacitor"),
    ]);

    let ended = python.output().expect("python3");
    let out = String::from_utf8_lossy(&ended.stdout);
    let errors = String::from_utf8_lossy(&ended.stderr);
    if errors.contains("ModuleNotFoundError") {
        let text = "pygls is missing; sh tools/ci/prerequisites.sh test installs it";
        return test_support::skip(text);
    }

    assert_eq!(out, EXPECTED, "{errors}");
}

/// A message with its headers.
fn message(text: &str) -> String {
    format!("Content-Length: {}\r\n\r\n{text}", text.len())
}

/// Sends a text to the server. Returns its exit code and what it writes.
fn exchange(input: &str) -> (Option<i32>, String) {
    let dir = tempfile::tempdir().expect("a directory");
    fs::write(dir.path().join("input"), input).expect("written");
    let mut server = Command::new(env!("CARGO_BIN_EXE_kapacitor"));
    server.arg("lsp").stdin(File::open(dir.path().join("input")).expect("it is there"));
    let ended = server.output().expect("it runs");
    let written = [ended.stdout, ended.stderr].concat();
    (ended.status.code(), String::from_utf8_lossy_owned(written))
}

#[test]
fn invalid_messages_get_a_response_or_a_clear_error() {
    let initialize = message(r#"{"id":1,"method":"initialize","params":{}}"#);
    let shutdown = message(r#"{"id":"last","method":"shutdown"}"#);
    let exit = message(r#"{"method":"exit"}"#);
    let hover = message(r#"{"id":2,"method":"textDocument/hover","params":7}"#);

    let session = |between: &str| format!("{initialize}{between}{shutdown}{exit}");
    for (input, code, parts) in [
        (session(""), 0, &["\"name\":\"kapacitor\"", "\"id\":\"last\""][..]),
        (session(&message("{\"id\":")), 3, &["malformed LSP payload"]),
        (session(&message(&"[".repeat(100_000))), 3, &["malformed LSP payload"]),
        (session(&hover), 0, &["-32602", "last"]),
        (session(&message("{\"method\":\"$/setTrace\"}")), 0, &["last"]),
        (hover.clone() + &session(""), 0, &["-32002", "last"]),
        (format!("{initialize}{shutdown}{hover}{exit}"), 0, &["-32600"]),
        (format!("{initialize}{exit}"), 1, &["kapacitor"]),
        (initialize.clone(), 0, &["kapacitor"]),
        ("\r\n".to_owned(), 3, &["no Content-Length"]),
        ("GET / HTTP/1.1\r\n".to_owned(), 3, &["malformed header"]),
    ] {
        let (ended, written) = exchange(&input);
        let shown = input.chars().take(200).collect::<String>();
        assert_eq!(ended, Some(code), "{shown}\n{written}");
        assert!(parts.iter().all(|part| written.contains(part)), "{shown}\n{written}");
    }
}
