//! Runs the client against a fake server. The cases are in `tests/cases/*.md`.
//!
//! A case has `run` (arguments, one command line), `file NAME` (written beforehand; `$DIR` is their
//! directory), `stdin`, `answer STATUS` in order, and what is expected: `request` in order, `stdout`, `stderr`,
//! `exit`. `$URL` stands for the server. Trailing spaces are shown as `·`.
//! `UPDATE=1` rewrites what is expected.

use crate::support;
use crate::support::Fake;
use crate::support::runner::{Program, surroundings};
use cli::Surroundings;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::sync::mpsc::channel;
use std::thread;
use std::time::Duration;

const PROGRAM: Program = Program { main: cli::kapacitor, cases: "tests/cases" };

fn run(args: &[&str], surroundings: &Surroundings) -> (i32, String, String) {
    PROGRAM.run(args, surroundings)
}

#[test]
fn define() {
    PROGRAM.check("define.md");
}

#[test]
fn tasks() {
    PROGRAM.check("tasks.md");
}

#[test]
fn templates() {
    PROGRAM.check("templates.md");
}

#[test]
fn topics_and_statistics() {
    PROGRAM.check("topics.md");
}

#[test]
fn apply_and_export() {
    PROGRAM.check("apply.md");
}

#[test]
fn json_for_programs() {
    PROGRAM.check("json.md");
}

#[test]
fn alerts() {
    PROGRAM.check("alerts.md");
}

#[test]
fn flux_tasks() {
    PROGRAM.check("flux.md");
}

#[test]
fn recordings() {
    PROGRAM.check("recordings.md");
}

#[test]
fn routes_tables_and_library() {
    PROGRAM.check("routes.md");
}

#[test]
fn watch() {
    PROGRAM.check("watch.md");
}

#[test]
fn the_server_itself() {
    PROGRAM.check("server.md");
}

/// Those without cases have tests of their own.
#[test]
fn every_command_has_a_case() {
    let directory = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join(PROGRAM.cases);
    let paths = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let pages = paths.filter(|path| path.is_file()).map(|path| std::fs::read_to_string(path).unwrap());
    let cases: Vec<support::Case> = pages.flat_map(|text| support::read_cases(&text)).collect();
    for command in cli::commands::COMMANDS {
        let is_run =
            |case: &support::Case| case.single("run").split_whitespace().next() == Some(command.name);
        assert!(["lsp", "version"].contains(&command.name) || cases.iter().any(is_run), "{}", command.name);
    }
}

#[test]
fn tests_of_rules() {
    PROGRAM.check("test.md");
}

#[test]
fn points_through_a_script() {
    PROGRAM.check("run.md");
}

#[test]
fn two_versions_of_a_script() {
    PROGRAM.check("what-if.md");
}

/// `kapacitor test -watch` runs the tests again when the script changes.
#[test]
fn tests_run_again() {
    let directory = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| std::fs::write(directory.path().join(name), text).unwrap();
    let script = "stream|from().measurement('cpu')|alert().crit(lambda: \"usage\" > LIMIT)";
    write("cpu.tick", &script.replace("LIMIT", "90"));
    write(
        "cpu_test.yaml",
        "script: cpu.tick\ntests:\n  - {name: busy, input: cpu usage=80 1s, expect: {events: [{level: CRITICAL}]}}\n",
    );

    let mut program = Command::new(env!("CARGO_BIN_EXE_kapacitor"))
        .args(["test", "-watch"])
        .current_dir(directory.path())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let printed = BufReader::new(program.stdout.take().unwrap());

    let (sender, lines) = channel();
    let reader = thread::spawn(move || {
        printed.lines().map_while(Result::ok).try_for_each(|line| sender.send(line)).unwrap_or_default();
    });
    let wait_for = |expected: &str| {
        while lines.recv_timeout(Duration::from_mins(1)).expect(expected) != expected {}
    };
    wait_for("0 passed, 1 failed");
    write("cpu.tick", &script.replace("LIMIT", "70"));
    wait_for("1 passed");
    program.kill().unwrap();
    program.wait().unwrap();
    reader.join().unwrap();
}

#[test]
fn vet() {
    PROGRAM.check("vet.md");
}

#[test]
fn help_and_arguments() {
    PROGRAM.check("help.md");
}

#[test]
fn no_server() {
    let address = format!("127.0.0.1:{}", test_support::free_port());
    let url = format!("http://user:secret@{address}");
    let (code, out, err) = run(&["-url", &url, "list", "tasks"], &surroundings());
    assert_eq!((code, out.as_str()), (3, ""));
    assert!(err.starts_with(&format!("Error: cannot connect to http://{address}: ")), "{err}");

    assert!(
        err.ends_with(
            "check that kapacitord is running there, or specify another server with -url or KAPACITOR_URL\n"
        ),
        "{err}"
    );
    assert!(!err.contains("secret"), "{err}");
}

#[test]
fn urls_that_cannot_be_used() {
    for (url, expected) in [
        ("ftp://h", "Unsupported protocol scheme: ftp, your address must start with http:// or https://\n"),
        (
            "localhost:9092",
            "Unsupported protocol scheme: localhost, your address must start with http:// or https://\n",
        ),
        (
            "127.0.0.1:9092",
            "cannot use \"127.0.0.1:9092\" as a URL: relative URL without a base; write it as http://host:port\n",
        ),
    ] {
        let (code, out, err) = run(&["-url", url, "version"], &surroundings());
        assert_eq!((code, out.as_str(), err.as_str()), (4, "", expected));
    }
}

#[test]
fn the_environment() {
    let wrong = Surroundings { unsafe_ssl: Some("perhaps".to_owned()), ..surroundings() };
    let (code, _, err) = run(&["version"], &wrong);
    assert_eq!(
        (code, err.as_str()),
        (1, "KAPACITOR_UNSAFE_SSL=perhaps is not a boolean; write true or false\n")
    );

    let fake = Fake::start(vec![(200, "{\"num_tasks\": 3}".to_owned())]);
    let url = fake.url().replace("http://", "http://user:pass@");
    let (code, out, _) =
        run(&["vars"], &Surroundings { url: Some(url), unsafe_ssl: Some("1".to_owned()), ..surroundings() });
    assert_eq!((code, out.as_str()), (0, "{\"num_tasks\": 3}"));
    assert_eq!(fake.requests(), ["GET /kapacitor/v1/debug/vars\nauthorization: Basic dXNlcjpwYXNz"]);
}

#[test]
fn version() {
    assert_eq!(run(&["--version"], &surroundings()), run(&["version"], &surroundings()));
    let (code, out, err) = run(&["version"], &surroundings());
    assert_eq!((code, err.as_str()), (0, ""));
    assert!(out.starts_with("Kapacitor OSS ") && out.ends_with(")\n") && out.contains(" (git: "), "{out}");
}

/// More tasks than one page holds are fetched page by page before any is changed.
#[test]
fn pages() {
    let page = |ids: std::ops::Range<usize>| {
        let tasks: Vec<String> =
            ids.map(|n| format!(r#"{{"link":{{"href":"/kapacitor/v1/tasks/t{n}"}},"id":"t{n}"}}"#)).collect();
        (200, format!(r#"{{"tasks":[{}]}}"#, tasks.join(",")))
    };
    let mut responses = vec![page(0..100), page(100..101)];
    responses.extend((0..101).map(|_| (204, String::new())));

    let fake = Fake::start(responses);
    let (code, _, err) = run(&["-url", &fake.url(), "delete", "tasks", "t*"], &surroundings());
    assert_eq!((code, err.as_str()), (0, ""));

    let requests = fake.requests();
    assert_eq!(requests.len(), 103);
    assert_eq!(requests[1], "GET /kapacitor/v1/tasks?pattern=t*&offset=100&limit=100&fields=link");
    assert_eq!(requests[102], "DELETE /kapacitor/v1/tasks/t100");
}

/// What a shell offers when the user presses Tab.
#[test]
fn completion() {
    let topics = r#"{"topics": [{"id": "main:cpu:alert2"}, {"id": "system"}]}"#;
    for (line, response, expected) in [
        ("kapacitor sh", "", "show\nshow-template\nshow-topic-handler\nshow-topic\n"),
        ("kapacitor -", "", "-url\n-skipVerify\n-caFile\n"),
        ("kapacitor -url ", "", ""),
        ("kapacitor -url $URL help en", "", "enable\n"),
        ("kapacitor define cpu -t", "", "-tick\n-type\n-template\n"),
        ("kapacitor define cpu -type ", "", "stream\nbatch\n"),
        ("kapacitor define cpu -tick ", "", ""),
        ("kapacitor list t", "", "tasks\ntemplates\ntopics\ntopic-handlers\n"),
        ("kapacitor stats g", "", "general\n"),
        ("kapacitor level ", "", "debug\ninfo\nerror\n"),
        ("kapacitor apply -", "", "-f\n-prune\n-dry-run\n-yes\n"),
        ("kapacitor apply -f ", "", ""),
        ("kapacitor export ", "", ""),
        ("kapacitor list -", "", "-warnings\n-json\n"),
        ("kapacitor version ", "", ""),
        ("kapacitor flux ", "", "task\n"),
        ("kapacitor flux task r", "", "retry-failed\nrun\n"),
        ("kapacitor flux task run ", "", "list\nretry\n"),
        ("kapacitor flux task update -status ", "", "active\ninactive\n"),
        (
            "kapacitor flux task delete -id ",
            r#"{"tasks": [{"id": "0796a2e4b3fd8000"}]}"#,
            "0796a2e4b3fd8000\n",
        ),
        ("kapacitor nothing ", "", ""),
        ("kapacitor -url $URL show ", r#"{"tasks": [{"id": "cpu"}, {"id": "mem"}]}"#, "cpu\nmem\n"),
        ("kapacitor enable cpu m", r#"{"tasks": [{"id": "cpu"}, {"id": "mem"}]}"#, "mem\n"),
        ("kapacitor define cpu -template ", r#"{"templates": [{"id": "t"}]}"#, "t\n"),
        ("kapacitor delete replays ", r#"{"replays": [{"id": "r"}]}"#, "r\n"),
        ("kapacitor replay -task cpu -recording ", r#"{"recordings": [{"id": "r"}]}"#, "r\n"),
        ("kapacitor list topic-handlers main:", topics, "main:cpu:alert2\n"),
        ("kapacitor show-topic-handler cpu c", r#"{"handlers": [{"id": "chat"}]}"#, "chat\n"),
        ("kapacitor delete topic-handlers cpu ", r#"{"handlers": [{"id": "chat"}]}"#, "chat\n"),
        ("kapacitor silence ", "", "list\nend\n"),
        ("kapacitor silence end ", r#"{"silences": [{"id": "night"}]}"#, "night\n"),
        ("kapacitor table show ", r#"{"tables": ["thresholds"]}"#, "thresholds\n"),
        ("kapacitor library install teleg", "", "telegraf\n"),
        ("kapacitor why ", r#"{"tasks": [{"id": "cpu"}]}"#, "cpu\n"),
        ("kapacitor why cpu h", r#"{"alerts": [{"tags": {"dc": "eu", "host": "db1"}}]}"#, "host=db1\n"),
        ("kapacitor service-tests s", r#"{"services": [{"name": "slack"}]}"#, "slack\n"),
    ] {
        let fake = Fake::start(
            Some((200, response.to_owned())).into_iter().filter(|_| !response.is_empty()).collect(),
        );
        let surroundings = Surroundings { url: Some(fake.url()), ..surroundings() };
        let found = run(&["complete", &line.replace("$URL", &fake.url())], &surroundings);
        assert_eq!(found, (0, expected.to_owned(), String::new()), "{line}");
    }
}
