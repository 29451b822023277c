//! The cases of `cases/*.md`. A case is the input, three dashes and the line protocol that it becomes. Lines of the input that
//! begin with `!` are settings. `LONG` stands for a string of 70,000 characters.

use crate::encode;
use inputs::collectd::{Reader, Security, Types, Users};
use inputs::graphite::Templates;
use inputs::prometheus::{Format, Options, scrape};
use inputs::{ConversionStats, Error, Lines, opentsdb, otlp, remote_write};
use std::fmt::Write;
use std::path::{Path, PathBuf};

const NOW: i64 = 1_700_000_000_123_456_789;

/// Runs a parser and returns its line protocol, the number of dropped values and the error.
fn lines(parse: impl FnOnce(&mut Lines<'_>) -> Result<(), Error>) -> String {
    let mut text = Vec::new();
    let mut sink = |chunk: &[u8]| text.extend_from_slice(chunk);
    let mut lines = Lines::new(1 << 20, &mut sink);
    let parsed = parse(&mut lines);
    let ConversionStats { points, dropped, rejected, rejection, .. } = lines.finish();
    let mut text = String::from_utf8(text).expect("line protocol is UTF-8");
    assert_eq!(text.lines().count() as u64, points);

    if dropped > 0 {
        writeln!(text, "dropped: {dropped}").expect("a string takes everything");
    }
    if rejected > 0 {
        writeln!(text, "rejected: {rejected}, {rejection}").expect("a string takes everything");
    }
    if let Err(error) = parsed {
        writeln!(text, "error: {error}").expect("a string takes everything");
    }
    text
}

/// The values of a setting.
fn setting<'a>(settings: &[(&str, &'a str)], name: &str) -> Vec<&'a str> {
    settings.iter().filter(|(key, _)| *key == name).map(|(_, value)| *value).collect()
}

fn owned(strings: Vec<&str>) -> Vec<String> {
    strings.into_iter().map(str::to_owned).collect()
}

fn graphite(settings: &[(&str, &str)], input: &str) -> String {
    let separator = setting(settings, "separator").pop().unwrap_or(".");
    match Templates::new(&owned(setting(settings, "template")), separator, &owned(setting(settings, "tag"))) {
        Ok(templates) => input.lines().map(|line| lines(|lines| templates.line(line, lines))).collect(),
        Err(error) => format!("refused: {error}\n"),
    }
}

fn bytes(hex: &str) -> Vec<u8> {
    let digits: Vec<u8> = hex.bytes().filter(|byte| !byte.is_ascii_whitespace()).collect();
    let byte =
        |pair: &[u8]| u8::from_str_radix(std::str::from_utf8(pair).expect("ASCII"), 16).expect("hexadecimal");
    digits.chunks(2).map(byte).collect()
}

fn collectd(settings: &[(&str, &str)], input: &str) -> String {
    let mut types = Types::default();
    for line in setting(settings, "type") {
        types.add(line);
    }

    let reader = Reader {
        types,
        users: Users::parse(&setting(settings, "user").join("\n")),
        security: Security::parse(setting(settings, "security").pop().unwrap_or("none")).expect("a level"),
        join: !setting(settings, "join").is_empty(),
    };

    let mut dropped = None;
    let text = lines(|lines| {
        dropped = reader.packet(&bytes(input), lines)?;
        Ok(())
    });
    text + &dropped.map_or_default(|reason| reason + "\n")
}

fn outcome(kind: &str, settings: &[(&str, &str)], input: &str) -> String {
    let target: Vec<(String, String)> = setting(settings, "target")
        .into_iter()
        .filter_map(|label| label.split_once('='))
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect();
    let options = Options {
        target: &target,
        honor_labels: !setting(settings, "honor-labels").is_empty(),
        ignore_timestamps: !setting(settings, "ignore-timestamps").is_empty(),
        relabel: None,
        now: NOW,
    };
    let scraped = |format| lines(|lines| scrape(input, format, options, lines).map(drop));

    let scope_attributes = !setting(settings, "scope-attributes").is_empty();
    let reader = otlp::Reader { scope_attributes, watched: &Default::default() };
    match kind {
        "graphite" => graphite(settings, input),
        "collectd" => collectd(settings, input),
        "put" => input.lines().map(|line| lines(|lines| opentsdb::put(line, lines))).collect(),
        "opentsdb" => {
            let mut failed = String::new();
            let text = lines(|lines| {
                for point in opentsdb::points(input.as_bytes(), lines)? {
                    writeln!(failed, "failed: {}: {}", point.point, point.error)
                        .expect("a string takes everything");
                }
                Ok(())
            });
            text + &failed
        }
        "prometheus" => scraped(Format::Text),
        "openmetrics" => scraped(Format::OpenMetrics),
        "remote write 1" => {
            let body = encode::message("WriteRequest", input);
            lines(|lines| remote_write::v1(&body, &Default::default(), lines).map(drop))
        }
        "remote write 2" => {
            let body = encode::message("Request", input);
            lines(|lines| remote_write::v2(&body, &Default::default(), lines).map(drop))
        }
        "otlp" => {
            let of_json = lines(|lines| reader.json(input.as_bytes(), lines).map(drop));
            let body = encode::message("ExportMetricsServiceRequest", input);
            assert_eq!(
                lines(|lines| reader.protobuf(&body, lines).map(drop)),
                of_json,
                "protobuf and JSON of {input}"
            );
            of_json
        }
        "otlp json" => lines(|lines| reader.json(input.as_bytes(), lines).map(drop)),
        other => panic!("there is no kind {other}"),
    }
}

/// Runs the cases of a file, and returns the file with the present outcomes.
fn run(path: &Path, failed: &mut Vec<String>) -> (String, usize) {
    let text = std::fs::read_to_string(path).expect("the cases are readable");
    let mut parts = text.split("```case ");
    let mut updated = parts.next().unwrap_or_default().to_owned();
    let mut count = 0;
    for part in parts {
        let (case, after) = part.split_once("```").expect("a case ends with a fence");
        let (head, expected) = case.split_once("\n---\n").expect("a case has three dashes");
        let (kind, body) = head.split_once('\n').expect("a case has an input");
        let (settings, input): (Vec<&str>, Vec<&str>) = body.lines().partition(|line| line.starts_with('!'));
        let settings: Vec<(&str, &str)> = settings
            .iter()
            .map(|line| line[1..].trim().split_once(' ').unwrap_or((line[1..].trim(), "")))
            .collect();

        let input = input.join("\n").replace("LONG", &"x".repeat(70_000));
        let actual = outcome(kind, &settings, &input);
        if actual != expected {
            failed.push(format!("{head}\n  expected\n{expected}  actual\n{actual}"));
        }

        updated += &format!("```case {head}\n---\n{actual}```{after}");
        count += 1;
    }
    (updated, count)
}

#[test]
fn cases() {
    let directory = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/cases");
    let mut total = 0;
    let mut failed = Vec::new();
    for entry in std::fs::read_dir(directory).expect("there are cases") {
        let path = entry.expect("a readable directory").path();
        let (updated, count) = run(&path, &mut failed);
        total += count;
        if std::env::var_os("UPDATE").is_some() {
            std::fs::write(path, updated).expect("the cases are writable");
            failed.clear();
        }
    }

    assert!(failed.is_empty(), "{} cases differ:\n{}", failed.len(), failed.join("\n"));
    assert!(total > 60, "only {total} cases were found");
}
