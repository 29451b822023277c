//! The examples of `docs/reference/nodes.md` do what the page says, and every node has one. `FARAD_WRITE_MANUAL=1`
//! writes what they do into the page.

use jiff::Timestamp;
use pipeline_cases::steps::{Step, steps};
use pipeline_cases::{Observation, Server};
use serde_json::Value;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/nodes.md");

/// The start of the server's clock, in seconds.
const START: i64 = pipeline_cases::server::CLOCK / 1_000_000_000;

/// The input of the table of functions: the first four points are in the window.
const WINDOW: &str = "cpu idle=7 0\ncpu idle=1 10\ncpu idle=3 20\ncpu idle=3 30\ncpu idle=0 60";

#[test]
fn the_examples_of_the_nodes_are_true() {
    let page = std::fs::read_to_string(PAGE).expect("the page");
    let missing: Vec<&str> = pipeline::nodes::all()
        .map(|kind| kind.name)
        .filter(|name| !page.contains(&format!("|{name}(")) && !page.contains(&format!("\n| `{name}(")))
        .collect();
    assert!(missing.is_empty(), "{PAGE} has no example of {missing:?}");

    let true_page = with_results(&page);
    if std::env::var_os("FARAD_WRITE_MANUAL").is_some() {
        std::fs::write(PAGE, &true_page).expect("the page is written");
    } else if true_page != page {
        let diff = pipeline_cases::diff::diff(&page, &true_page);
        panic!("run this test with FARAD_WRITE_MANUAL=1, and read what has changed:\n{diff}");
    }
}

/// The page with what its examples do: lines with `=> ` below the points, and the last column of the table.
fn with_results(page: &str) -> String {
    let mut result = String::new();
    let mut script = String::new();
    let mut points = String::new();
    let mut block = None;
    for line in page.lines() {
        match (block, line.strip_prefix("```")) {
            (None, Some(kind)) => {
                block = Some(kind);
                if kind == "tick" { script.clear() } else { points.clear() }
            }
            (Some(kind), Some(_)) => {
                if kind == "points" {
                    result += &example(&script, &points);
                }
                block = None;
            }
            (Some("tick"), None) => script = script + line + "\n",
            (Some("points"), None) => {
                if !line.starts_with("=> ") {
                    points = points + line + "\n";
                }
                continue;
            }
            _ => (),
        }

        result += &row(line).unwrap_or_else(|| line.to_owned());
        result.push('\n');
    }
    result
}

/// A row of the table of functions, ``| `mean('idle')` | … | `mean=3.5` |``, with its result.
fn row(line: &str) -> Option<String> {
    let (call, rest) = line.strip_prefix("| `")?.split_once(")` | ")?;
    let (about, _) = rest.split_once(" | ")?;
    let script = format!("stream|from().measurement('cpu')|window().period(1m).every(1m)|{call})");
    let results = example(&script, WINDOW);
    let results: Vec<&str> = results
        .lines()
        .filter_map(|line| line.strip_prefix("=> ")?.trim_start().strip_prefix("cpu "))
        .collect();
    Some(format!("| `{call})` | {about} | `{}` |", results.join("`, `")))
}

/// The points, and below each what came out. If the script does nothing that can be seen, it is what its last node
/// emits.
fn example(script: &str, points: &str) -> String {
    let shown = run(script, points);
    if shown.contains("=> ") { shown } else { run(&format!("{script}|log()"), points) }
}

fn run(script: &str, points: &str) -> String {
    // The database of the page, and the only one that the server of the tests has.
    let theirs = r#""telegraf"."autogen""#;
    let ours = r#""db"."rp""#;
    let script = &script.replace(theirs, ours);
    let mut server = Server::start(script, 1).unwrap_or_else(|why| panic!("{why}\n{script}"));
    let mut shown = String::new();
    let mut seen = Observation::default();

    for line in points.lines() {
        shown = shown + line + "\n";
        take(&mut server, line).unwrap_or_else(|why| panic!("{why}: {line}\n{script}"));
        let now = respond_to_scaling(&mut server, seen.calls.len());
        for new in news(&seen, &now) {
            shown = shown + "=> " + &new + "\n";
        }
        seen = now;
    }

    shown.replace(ours, theirs)
}

fn take(server: &mut Server, line: &str) -> Result<(), pipeline_cases::server::Error> {
    match steps(line, true)?.remove(0) {
        Step::Lines(line) => {
            let (point, seconds) = line.rsplit_once(' ').expect("a point with a time");
            server.write(format!("{point} {seconds}000000000").as_bytes())
        }
        Step::Tick(after) => server.tick(after),
        Step::Source { node, json } => server.source(node, json),
        step => panic!("the page has no use for {step:?}"),
    }
}

/// Responds to autoscaling calls, and returns the results so far. Every resource has two replicas and accepts any change.
fn respond_to_scaling(server: &mut Server, from: usize) -> Observation {
    let mut at = from;
    while let Some(call) = server.observe().calls.get(at) {
        let words: Vec<&str> = call.split(' ').collect();
        match words[1] {
            "count" => server.respond(words[0], 200, b"2").expect("it waits"),
            "scale" => server.respond(words[0], 200, words[5].as_bytes()).expect("it waits"),
            _ => (),
        }
        at += 1;
    }
    server.observe()
}

/// What `now` has and `before` has not, as a reader sees it.
fn news(before: &Observation, now: &Observation) -> Vec<String> {
    let without_node = |line: &String| line.split_once(' ').expect("a node").1.to_owned();
    let calls =
        now.calls[before.calls.len()..].iter().map(without_node).filter(|call| !call.starts_with("count "));
    let writes = now.writes[before.writes.len()..].iter().map(without_node);
    let events = now.events[before.events.len()..].iter().map(|event| {
        let event: Value = serde_json::from_str(event).expect("JSON");
        format!("alert: {}", event["message"].as_str().expect("a message"))
    });

    let outputs =
        now.outputs.iter().filter(|output| !output.1.contains("null") && !before.outputs.contains(output));
    let outputs = outputs.map(|(name, body)| format!("{name}: {body}"));
    let logs = now.logs[before.logs.len()..].iter().filter_map(|line| logged(line));
    calls.chain(writes).chain(events).chain(outputs).chain(logs).collect()
}

/// A line of a `log` node as line protocol, with seconds after the start.
fn logged(line: &str) -> Option<String> {
    let values = |prefix: &str| {
        let found = line.split(' ').filter_map(|word| word.strip_prefix(prefix));
        found.map(str::to_owned).collect::<Vec<String>>()
    };
    let time: Timestamp = values("time=")[0].parse().expect("a time");
    let seconds = time.as_second() - if time.as_second() < START { 0 } else { START };

    if line.contains(" begin batch ") {
        return Some(format!("batch, {seconds}:"));
    }
    if line.contains(" end batch ") {
        return None;
    }

    let series: Vec<String> = values("name=").into_iter().chain(values("tag_")).collect();
    let indent = if line.contains(" batch point ") { "  " } else { "" };
    Some(format!("{indent}{} {} {seconds}", series.join(","), values("field_").join(",")))
}
