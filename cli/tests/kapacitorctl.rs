//! Runs `kapacitorctl` against a fake server. The cases are in `tests/cases/ctl/*.md`, in the form
//! that `kapacitor.rs` describes.
//!
//! Responses that several cases share are in `tests/cases/ctl/*.json`: `answer 200 NAME.json`, and
//! lines `/POINTER = JSON` in the block change them.

use crate::support::Fake;
use crate::support::runner::{Program, surroundings};
use cli::Surroundings;
use serde_json::Value;
use test_support::kapacitor_db as writer;

const PROGRAM: Program = Program { main: cli::kapacitorctl, cases: "tests/cases/ctl" };

fn run(args: &[&str], surroundings: &Surroundings) -> (i32, String, String) {
    PROGRAM.run(args, surroundings)
}

#[test]
fn members() {
    PROGRAM.check("member.md");
}

#[test]
fn status_and_shards() {
    PROGRAM.check("status.md");
}

#[test]
fn leaders() {
    PROGRAM.check("leader.md");
}

#[test]
fn users() {
    PROGRAM.check("user.md");
}

#[test]
fn help_and_arguments() {
    PROGRAM.check("help.md");
}

#[test]
fn secrets_differ() {
    let [first, other] = [0, 1].map(|_| run(&["secret"], &surroundings()));
    assert_ne!(first.1, other.1);
    for (code, out, err) in [first, other] {
        assert_eq!((code, err.as_str()), (0, ""));
        assert!(out.trim_end().len() == 64 && out.trim_end().chars().all(|c| c.is_ascii_hexdigit()), "{out}");
    }
}

#[test]
fn no_server() {
    let address = format!("127.0.0.1:{}", test_support::free_port());
    let url = format!("http://{address}?u=bob&p=secret");
    let (code, out, err) = run(&["-url", &url, "status"], &surroundings());
    assert_eq!((code, out.as_str()), (1, ""));
    assert!(err.starts_with(&format!("Error: cannot connect to http://{address}: ")), "{err}");
    assert!(!err.contains("secret"), "{err}");
}

#[test]
fn credentials_and_environment() {
    let fake = Fake::start(vec![(200, "{}".to_owned())]);
    let url = format!("{}?u=user&p=pass", fake.url());
    let given = Surroundings { url: Some(url), unsafe_ssl: Some("1".to_owned()), ..surroundings() };
    let (code, out, err) = run(&["member", "list"], &given);
    assert_eq!((code, err.as_str()), (0, ""));
    assert!(out.starts_with("State: \n"), "{out}");
    assert_eq!(fake.requests(), ["GET /kapacitor/v1/cluster\nauthorization: Basic dXNlcjpwYXNz"]);

    let wrong = Surroundings { unsafe_ssl: Some("perhaps".to_owned()), ..surroundings() };
    let (code, _, err) = run(&["status"], &wrong);
    assert_eq!(
        (code, err.as_str()),
        (1, "Error: KAPACITOR_UNSAFE_SSL=perhaps is not a boolean; write true or false\n")
    );
}

#[test]
fn waiting_ends() {
    let member = r#"{"id": "m4", "name": "k-4", "status": "joining"}"#;
    let status = format!(r#"{{"members": [{member}]}}"#);
    let mut responses = vec![(201, member.to_owned())];
    responses.extend((0..20).map(|_| (200, status.clone())));

    let fake = Fake::start(responses);
    let url = fake.url();
    let (code, out, err) =
        run(&["-url", &url, "-timeout", "200ms", "member", "add", "k-4:9091"], &surroundings());
    assert_eq!((code, out.as_str()), (1, ""));
    assert!(err.contains("Error: k-4 is not alive after 200ms, and is still joining"), "{err}");
}

#[test]
fn version() {
    let (code, out, err) = run(&["version"], &surroundings());
    assert_eq!((code, err.as_str()), (0, ""));
    assert!(out.starts_with("Kapacitor OSS ") && out.contains(" (git: "), "{out}");
    assert_eq!(run(&["--version"], &surroundings()), run(&["version"], &surroundings()));
    let (_, out, _) = run(&["version", "-json"], &surroundings());
    let shown: Value = serde_json::from_str(&out).unwrap();
    assert!(shown["version"].is_string(), "{out}");
}

/// What a shell offers when the user presses Tab.
#[test]
fn completion() {
    for (line, expected) in [
        (
            "kapacitorctl ",
            "member\nstatus\nshards\nshard\nleader\nuser\nrecover\nimport\ncompare\ntrial\nunsubscribe\nsecret\nversion\nhelp\n",
        ),
        ("kapacitorctl -url http://h:9092 member ", "list\nadd\nremove\ncan-stop\n"),
        ("kapacitorctl help member a", "add\n"),
        ("kapacitorctl member add -", "-no-wait\n-json\n"),
        ("kapacitorctl -j", "-json\n"),
        ("kapacitorctl member remove ", ""),
        ("kapacitorctl nothing ", ""),
    ] {
        assert_eq!(
            run(&["complete", line], &surroundings()),
            (0, expected.to_owned(), String::new()),
            "{line}"
        );
    }
}

#[test]
fn a_kapacitor_database_is_imported() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), writer::example(true, 100, "alerts.log")).unwrap();
    let path = file.path().to_str().unwrap();
    let response = |status, body: &str| (status, body.to_owned());
    let fake = Fake::start(vec![
        response(200, r#"{"restored": 1}"#),
        response(204, ""),
        response(404, r#"{"error": "unknown handler"}"#),
        response(200, "{}"),
        response(404, r#"{"error": "no template exists"}"#),
        response(200, "{}"),
        response(404, r#"{"error": "no task exists"}"#),
        response(400, r#"{"error": "missing value for var"}"#),
        response(200, r#"{"id": "named", "script": "stream|from()"}"#),
        response(404, r#"{"error": "no task exists"}"#),
        response(200, "{}"),
        response(200, r#"{"tasks": []}"#),
        response(201, "{}"),
    ]);
    let (code, out, err) = run(&["-url", &fake.url(), "import", "-disabled", path], &surroundings());
    let expected = "\
Type       ID             Result    Reason
topic      cpu (1 event)  taken
setting    smtp           taken
handler    cpu/log        taken
template   generic        taken
task       from-template  refused   missing value for var
task       named          known     it differs and was left unchanged: -update replaces it
task       plain          taken
task       spoilt         left out  it cannot be read: it is damaged, or too long
flux task  hourly         taken
";
    assert_eq!(out, expected, "{err}");
    let refused = "Error: the server rejected 1 object: fix the errors above and import again\n";
    assert_eq!((code, err.as_str()), (1, refused));
    let requests = fake.requests();
    assert!(requests[0].starts_with("POST /kapacitor/v1/alerts/topics/cpu/events\n"), "{}", requests[0]);
    assert!(requests[1].starts_with("POST /kapacitor/v1/config/smtp/\n"), "{}", requests[1]);
    assert!(requests[10].contains(r#""status":"disabled""#), "{}", requests[10]);
    assert!(requests[12].contains(r#""status":"inactive""#), "{}", requests[12]);

    let missing = format!("{path}.missing");
    let (code, _, err) = run(&["import", &missing], &surroundings());
    assert_eq!(code, 1);
    assert!(
        err.starts_with(&format!("Error: cannot import {missing}: cannot read it: No such file")),
        "{err}"
    );
}
