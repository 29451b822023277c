//! Files as people save and type them give the same result as clean ones, or a message that names the cause.

use crate::support::Fake;
use crate::support::runner::{Program, surroundings};
use cli::Surroundings;
use std::fs;
use tempfile::TempDir;

const SCRIPT: &str = "dbrp \"db\".\"rp\"\n\
    stream|from().measurement('cpu').groupBy('host')|alert().crit(lambda: \"usage\" > 80.0).topic('ops')\n";
const POINT: &str = "cpu,host=Köln usage=97 1700000000\n";
const EVENT: &str = "2023-11-14T22:13:20Z alert2 CRITICAL cpu:host=Köln is CRITICAL\n";

/// A directory with `cpu.tick`.
struct Directory(TempDir);

impl Directory {
    fn new() -> Directory {
        let directory = Directory(tempfile::tempdir().unwrap());
        directory.write("cpu.tick", SCRIPT);
        directory
    }

    fn write(&self, name: &str, contents: impl AsRef<[u8]>) {
        fs::write(self.0.path().join(name), contents).unwrap();
    }

    /// Exit code, standard output, standard error and the requests. `@` stands for the directory.
    fn run(&self, command: &str) -> (i32, String, String, Vec<String>) {
        let root = format!("{}/", self.0.path().display());
        let args: Vec<String> = command.split(' ').map(|arg| arg.replace('@', &root)).collect();
        let args: Vec<&str> = args.iter().map(String::as_str).collect();
        let missing = (404, r#"{"error": "not found"}"#.to_owned());
        let server = Fake::start(vec![missing, (200, "{}".to_owned())]);
        let surroundings = Surroundings { url: Some(server.url()), ..surroundings() };
        let (code, out, err) = Program { main: cli::kapacitor, cases: "" }.run(&args, &surroundings);
        (code, out.replace(&root, ""), err.replace(&root, ""), server.requests())
    }
}

/// As Notepad and PowerShell save it.
fn saved_on_windows(text: &str) -> [Vec<u8>; 3] {
    let crlf = text.replace('\n', "\r\n");
    let utf16 = format!("\u{feff}{crlf}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    [format!("\u{feff}{text}").into_bytes(), crlf.into_bytes(), utf16]
}

#[test]
fn encodings_and_line_endings_do_not_matter() {
    let handler = r#"{"topic": "ops", "id": "h", "kind": "log", "options": {"path": "/tmp/a.log"}}"#;
    let test =
        "script: cpu.tick\ntests:\n  - name: a\n    input: |\n      cpu usage=1 0s\n    expect: silence\n";
    for (name, text, command) in [
        ("p.lp", POINT, "run -precision s @cpu.tick @p.lp"),
        ("p.CSV", "time,host,usage\n1700000000,Köln,97\n", "run @cpu.tick @p.CSV"),
        ("cpu.tick", SCRIPT, "vet @"),
        ("cpu.tick", SCRIPT, "define cpu -tick @cpu.tick"),
        ("v.json", "{\"a\":\n{\"type\": \"int\", \"value\": 1}}\n", "define cpu -template t -vars @v.json"),
        ("t.YAML", "template-id: t\nvars: {}\n", "define cpu -file @t.YAML"),
        ("h.json", handler, "define-topic-handler @h.json"),
        ("CPU_TEST.YML", test, "test @"),
    ] {
        let directory = Directory::new();
        directory.write(name, text);
        let clean = directory.run(command);
        assert!(clean.0 == 0 && (!command.starts_with("run") || clean.1 == EVENT), "{command}: {clean:?}");
        for saved in saved_on_windows(text) {
            directory.write(name, &saved);
            assert_eq!(directory.run(command), clean, "{command}: {saved:?}");
        }
    }
}

#[test]
fn rewritten_files_keep_their_encoding_and_line_endings() {
    let test =
        "# Köln\nscript: cpu.tick\ntests:\n  - name: a\n    input: cpu usage=97 0s\n    expect: silence\n";
    let directory = Directory::new();
    let rewritten = |name: &str, contents: &[u8]| {
        let path = directory.0.path().join(name);
        directory.write(name, contents);
        let code = if name.ends_with(".tick") {
            let args = ["-w".to_owned(), path.display().to_string()];
            cli::tickfmt(&args, false, &mut || Ok(String::new()), &mut Vec::new(), &mut Vec::new())
        } else {
            directory.run("test -update @").0
        };
        assert_eq!(code, 0, "{name}");
        fs::read(path).unwrap()
    };

    for (name, text) in [("cpu_test.yaml", test), ("cpu.tick", SCRIPT)] {
        let clean = String::from_utf8(rewritten(name, text.as_bytes())).unwrap();
        assert_ne!(clean, text);
        for (saved, expected) in saved_on_windows(text).iter().zip(saved_on_windows(&clean)) {
            assert_eq!(rewritten(name, saved), expected, "{name}");
        }
    }
}

#[test]
fn other_encodings_are_named() {
    let directory = Directory::new();
    directory.write("p.lp", b"cpu,host=K\xf6ln usage=97 1700000000\n");
    let (code, out, err, _) = directory.run("run -precision s @cpu.tick @p.lp");
    assert!(code == 0 && out.contains("CRITICAL") && err.contains("p.lp is not UTF-8"), "{err}");
    directory.write("cpu.tick", b"stream\n// K\xf6ln\n");
    let (code, _, err, _) = directory.run("vet @cpu.tick");
    assert!(code == 3 && err.contains("it is not UTF-8: line 2 has a character in another"), "{err}");
}

#[test]
fn an_export_of_influxdb_is_read() {
    let directory = Directory::new();
    directory.write(
        "p.lp",
        format!("# DDL\nCREATE DATABASE db WITH NAME rp\n# DML\n# CONTEXT-DATABASE:db\n{POINT}"),
    );
    let (code, out, ..) = directory.run("run -precision s @cpu.tick @p.lp");
    assert_eq!((code, out.as_str()), (0, EVENT));
}

#[test]
fn a_comment_does_not_move_the_clock() {
    let directory = Directory::new();
    directory.write("cpu.tick", "stream|from().measurement('cpu')|eval(lambda: unixNano(now())).as('now')");
    // The current time is the epoch here, so this point is in the past.
    directory.write("p.lp", "# a comment\ncpu v=1 -5\n");
    let with_comment = directory.run("run -precision s @cpu.tick @p.lp");
    directory.write("p.lp", "cpu v=1 -5\n");
    assert_eq!(with_comment, directory.run("run -precision s @cpu.tick @p.lp"));
    assert!(with_comment.1.contains("now=-5000000000"), "{with_comment:?}");
}

#[test]
fn tables_in_rule_tests() {
    let critical = "{events: [{level: CRITICAL}]}";
    for (table, expect, expected_code, part) in [
        ("time;host;usage\n0s;a;97,5\n", critical, 0, "1 passed"),
        ("\"Time\",\"host\",\"usage\"\n2026-01-01 00:00:00,a,97\n", critical, 0, "1 passed"),
        (
            "time,host,usage\n0s,a,\"97,5\"\n10s,a,\"1,234.5\"\n",
            "silence",
            2,
            "with a decimal comma, but line 3",
        ),
        ("time,host,usage\n0s,a,high\n", "silence", 1, "could not use 1 point"),
        ("time,host,usage\n0s,a,high\n", "{events: [], errors: mismatched type}", 0, "1 passed"),
        ("time,host,usage\n0s,a,1\n", "{errors: [mismatched type]}", 1, "no node reported an error with"),
    ] {
        let directory = Directory::new();
        directory.write("p.csv", table);
        let input = "[{file: p.csv, measurement: cpu, tags: [host]}]";
        directory.write(
            "cpu_test.yaml",
            format!("script: cpu.tick\ntests:\n- {{name: a, input: {input}, expect: {expect}}}\n"),
        );
        let (code, out, err, _) = directory.run("test @");
        assert!(code == expected_code && format!("{out}{err}").contains(part), "{table}: {code}\n{out}{err}");
    }
}

#[test]
fn strings_keep_their_spelling_in_rule_tests() {
    let directory = Directory::new();
    let script = "var release = ''\nstream|from()|sideload().source('file:///none').order('a.yml')\n\
        .tag('team', '').tag('rack', '').field('version', '').field('muted', TRUE)|default().tag('release', release)";
    directory.write("cpu.tick", script);

    let values = "{team: NO, rack: 007, version: 1.10, muted: no}";
    directory.write("a.yml", values);
    for sideload in [".".to_owned(), format!("{{a.yml: {values}}}")] {
        let result = r#"m,rack=007,release=2.0,team=NO version="1.10",muted=false"#;
        let test = format!("- {{name: a, input: m v=1 0s, expect: {{results: {{default: '{result}'}}}}}}");
        let file =
            format!("script: cpu.tick\nvars: {{release: 2.0}}\nsideload: {sideload}\ntests:\n{test}\n");
        directory.write("cpu_test.yaml", file);
        let (code, out, err, _) = directory.run("test @");
        assert_eq!(code, 0, "{out}{err}");
    }
}

#[test]
fn vet_reports_what_would_be_misread_in_definitions() {
    let handler = "topic: ops\nid: h\nkind: slack\n";
    for (text, expected_code, expected) in [
        (format!("{handler}options:\n  channel: #db\n"), 0, "warning: line 5: # begins a comment"),
        (format!("{handler}options:\nchannel: '#db'\n"), 0, "indent it below options"),
        (format!("{handler}match: level() == 'CRITICAL'\n"), 0, "write CRITICAL without quotes"),
        (format!("{handler}---\n{handler}"), 1, "a file can hold only one YAML document"),
        ("topic: a\nid: h\nkind: escalate\noptions: {after: 900, topic: b}\n".to_owned(), 0, "such as 900s"),
        ("template-id: t\nstatus: disabled\n".to_owned(), 0, "the key \"status\" is ignored"),
    ] {
        let directory = Directory::new();
        directory.write("d.yaml", &text);
        let (code, out, ..) = directory.run("vet @d.yaml");
        assert!(code == expected_code && out.contains(expected), "{text}: {code}\n{out}");
    }

    let directory = Directory::new();
    directory.write("deployment.yaml", "kind: Deployment\nreplicas: 1\n");
    assert_eq!(directory.run("vet -strict @"), (0, String::new(), String::new(), Vec::new()));
}

#[test]
fn a_handler_is_defined_as_it_was_written() {
    let directory = Directory::new();
    directory.write(
        "h.yaml",
        "topic: ops\nid: tg\nkind: telegram\noptions:\n  chat-id: -1001234567890\nparse-mode: HTML\n",
    );
    let (code, _, err, requests) = directory.run("define-topic-handler @h.yaml");
    let warning = "h.yaml: warning: the key \"parse-mode\" is ignored here: indent it below options\n";
    assert_eq!((code, err.as_str()), (0, warning));
    assert!(requests.concat().contains(r#""chat-id":"-1001234567890""#), "{requests:?}");
}

#[test]
fn warnings_fail_vet_only_if_it_is_strict() {
    let unrendered = format!("{SCRIPT}.exec('page', '{{{{ .ID }}}}')");
    for (name, text) in [
        ("h.yaml", "topic: ops\nid: h\nkind: slack\ndescription: for the team\n"),
        ("t.yaml", "template-id: t\ndescription: for the team\n"),
        ("kafka.yaml", "topic: orders\nkind: compacted\n"),
        ("cpu.tick", &unrendered),
        ("cpu.tick", &format!("{SCRIPT}var unused = 1")),
    ] {
        let directory = Directory::new();
        directory.write(name, text);
        for (command, expected) in [("vet @", 0), ("vet -strict @", 1), ("vet -pedantic @", 1)] {
            let (code, out, ..) = directory.run(command);
            assert!(code == expected && out.contains("warning"), "{command}: {text}: {code}\n{out}");
        }
    }
}

#[test]
fn a_rule_test_warns_about_points_that_lack_a_field() {
    let directory = Directory::new();
    directory.write("cpu.tick", format!("{SCRIPT}.warn(lambda: \"usage\" > 70.0)"));
    let one_of_two = "'cpu usage=1 1s', 'cpu other=1 1s'";
    for (command, input, errors, expected_code, warns) in [
        ("test @", one_of_two, "", 0, true),
        ("test @", "'cpu usage=1 1s', 'cpu other=1 1h', 'cpu other=1 2h'", "", 0, true),
        ("test @", "'cpu other=1 1s', 'cpu other=1 2s'", "", 1, false),
        ("test @", one_of_two, "errors: []", 1, false),
        ("test @", one_of_two, "errors: [another]", 1, false),
        ("test -strict @", one_of_two, "", 1, false),
        ("test -strict @", one_of_two, "errors: [missing]", 0, false),
    ] {
        let test = format!(
            "script: cpu.tick\ntests:\n- name: t\n  input: [{input}]\n  expect:\n    events: []\n    {errors}\n"
        );
        directory.write("cpu_test.yaml", &test);

        let (code, out, err, _) = directory.run(command);
        assert_eq!(
            (code, out.contains("warning: alert2")),
            (expected_code, warns),
            "{command}\n{test}{out}{err}"
        );
    }
}
