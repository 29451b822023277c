//! Runs `cases/*.md`: recorded responses of Docker and files of the kernel, and what the exporter makes of them.
//! `UPDATE=1` writes what it makes into the files.

use crate::fake::{Fake, Request};
use crate::format;
use crate::program::{LIMIT, TestDir};
use cluster_tests::wait;
use std::collections::HashMap;
use std::path::Path;
use std::sync::Arc;

/// The beginning of a block, and its lines.
type Block = (String, String);

#[test]
fn recorded_responses_and_files() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("cases");
    let mut wrong = Vec::new();
    for entry in std::fs::read_dir(directory).expect("the cases") {
        let path = entry.expect("a case").path();
        let mut text = std::fs::read_to_string(&path).expect("a case");
        for case in text.clone().split("\n## ").skip(1) {
            let blocks = blocks(case);
            assert!(!blocks.is_empty(), "{} has a case without blocks", path.display());

            for (tag, expected, found) in run(&blocks) {
                if expected != found {
                    text = text.replacen(
                        &format!("```{tag}\n{expected}```"),
                        &format!("```{tag}\n{found}```"),
                        1,
                    );

                    let name = case.lines().next().unwrap_or_default();
                    wrong.push(format!(
                        "{}: {name}: {tag}\n{}",
                        path.display(),
                        differences(&expected, &found)
                    ));
                }
            }
        }

        if std::env::var_os("UPDATE").is_some() {
            std::fs::write(&path, text).expect("written");
        }
    }

    assert!(wrong.is_empty(), "\n{}\nUPDATE=1 writes what is there now", wrong.join("\n"));
}

fn blocks(case: &str) -> Vec<Block> {
    let mut lines = case.lines();
    let mut blocks = Vec::new();
    while let Some(line) = lines.next() {
        if let Some(tag) = line.strip_prefix("```") {
            let body = lines.by_ref().take_while(|line| *line != "```").map(|line| format!("{line}\n"));
            blocks.push((tag.to_owned(), body.collect()));
        }
    }
    blocks
}

/// The blocks with expectations, and what there is instead.
fn run(blocks: &[Block]) -> Vec<(String, String, String)> {
    let directory = TestDir::new();
    let mut responses = HashMap::new();
    let mut variables = Vec::new();
    for (tag, body) in blocks {
        match tag.split_once(' ') {
            Some(("file", name)) => directory.write(name, body),
            Some(("docker", path)) => drop(responses.insert(path.to_owned(), body.clone())),
            _ if tag == "env" => variables.extend(body.lines().filter_map(|line| line.split_once('='))),
            _ => {}
        }
    }

    let farad = Fake::new(|_| Some((204, String::new())));
    let url = format!("http://{}", farad.behind_port());
    if blocks.iter().any(|(tag, _)| tag == "lines") {
        variables.push(("PUSH_URL", &url));
    }

    let exporter = directory.start(&docker(responses), &variables);
    let expectations = blocks.iter().filter(|(tag, _)| tag == "metrics" || tag == "lines");
    let found = expectations.map(|(tag, expected)| {
        let found = if tag == "metrics" { metrics(&exporter.metrics()) } else { pushed(&farad) };
        (tag.clone(), expected.clone(), found)
    });
    found.collect()
}

/// Lists the containers that have recorded responses.
fn docker(responses: HashMap<String, String>) -> Arc<Fake> {
    Fake::new(move |request| {
        let ids =
            responses.keys().filter_map(|path| path.strip_prefix("/containers/")?.strip_suffix("/json"));
        let ids: Vec<String> = ids.map(|id| format!("{{\"Id\": \"{id}\"}}")).collect();
        match request.path.split('?').next().unwrap_or_default() {
            "/containers/json" => Some((200, format!("[{}]", ids.join(",")))),
            path => Some(match responses.get(path) {
                Some(response) => (200, response.clone()),
                None => (404, "{\"message\": \"no such container\"}".to_owned()),
            }),
        }
    })
}

/// The samples, without those that differ each time.
fn metrics(text: &str) -> String {
    format::check(text);
    let varying = ["#", "container_last_seen", "docker_stats_exporter_"];
    let samples = text.lines().filter(|line| !varying.iter().any(|start| line.starts_with(start)));
    samples.map(|line| format!("{line}\n")).collect()
}

/// The lines of the first push, without the host and the time.
fn pushed(farad: &Fake) -> String {
    let first = || farad.requests().first().cloned().ok_or_else(|| "nothing came".to_owned());
    let Request { body, .. } = wait::until("a push", LIMIT, first).expect("lines");
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").expect("a host name");
    let line = |line: &str| {
        let (point, time) = line.rsplit_once(' ').expect("a time");
        assert_eq!(time.len(), 19, "nanoseconds: {line}");
        point.replace(&format!("engine_host={}", host.trim()), "engine_host=HOST") + "\n"
    };
    body.lines().map(line).collect()
}

fn differences(expected: &str, found: &str) -> String {
    let only = |sign, ours: &str, others: &str| -> String {
        let lines = ours.lines().filter(|line| !others.lines().any(|other| other == *line));
        lines.map(|line| format!("{sign} {line}\n")).collect()
    };
    only('-', expected, found) + &only('+', found, expected)
}
