//! Runs the cases in `cases/*.md`: a script, and what an editor shows of it. `▮` marks the place of the cursor. With
//! `UPDATE=1` the expected results are rewritten.

use std::fmt::Write;
use std::path::Path;

/// Longer lists are cut.
const ITEMS_MAX: usize = 12;

fn directory() -> std::path::PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("cases")
}

fn diagnostics(text: &str) -> String {
    let mut shown = String::new();
    for found in ide::diagnostics(text) {
        let place = tick::position(text, found.span.start as usize);
        let named = &text[found.span.start as usize..found.span.end as usize];
        let named = named.lines().next().unwrap_or_default();
        let head = format!("{}:{} {} {named}", place.line, place.char, found.code);
        writeln!(shown, "{}", head.trim_end()).unwrap();
        writeln!(shown, "  {}", found.message).unwrap();
        for help in found.help.iter() {
            writeln!(shown, "  {help}").unwrap();
        }
    }

    if shown.is_empty() { "none\n".to_owned() } else { shown }
}

fn completions(text: &str, at: usize) -> String {
    let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
    let arriving = [("cpu", ["idle", "system"]), ("disk", ["free", "used"])].map(|(name, fields)| {
        ide::Measurement { name: name.to_owned(), fields: names(&fields), tags: names(&["host"]) }
    });
    let found = ide::complete(text, at, &arriving);

    let mut shown = String::new();
    for item in found.items.iter().take(ITEMS_MAX) {
        let detail = item.detail.lines().next().unwrap_or_default();
        writeln!(shown, "{}", format!("{:?} {} {detail}", item.kind, item.name).trim_end()).unwrap();
    }

    if found.items.len() > ITEMS_MAX {
        writeln!(shown, "and {} more", found.items.len() - ITEMS_MAX).unwrap();
    }
    shown
}

fn actual(kind: &str, marked: &str) -> String {
    let at = marked.find('▮').unwrap_or(marked.len());
    let text = marked.replace('▮', "");
    let shown = match kind {
        "diagnostics" => return diagnostics(&text),
        "complete" => return completions(&text, at),
        "hover" => ide::hover(&text, at).map(|hover| hover.text),
        "definition" => ide::definition(&text, at).map(|span| {
            let place = tick::position(&text, span.start as usize);
            format!("{}:{}", place.line, place.char)
        }),
        "signature" => ide::signature(&text, at)
            .map(|found| format!("{} #{}\n{}", found.call, found.argument, found.about)),
        "formatted" => ide::format(&text).ok(),
        other => panic!("unknown block {other}"),
    };
    format!("{}\n", shown.as_deref().unwrap_or("none").trim_end()).replace("```", "'''")
}

/// Runs a file. Returns its text with the actual results.
fn run(text: &str) -> String {
    let mut result = String::new();
    let mut script = String::new();
    let mut block = None;
    for line in text.lines() {
        match (block, line.strip_prefix("```")) {
            (None, Some(kind)) => {
                block = Some(kind);
                if kind == "tick" {
                    script.clear();
                }
            }
            (Some(kind), Some(_)) => {
                if kind != "tick" {
                    result += &actual(kind, &script);
                }
                block = None;
            }
            (Some("tick"), None) => script = script + line + "\n",
            (Some(_), None) => continue,
            (None, None) => {}
        }

        result = result + line + "\n";
    }
    result
}

#[test]
fn cases() {
    for entry in std::fs::read_dir(directory()).unwrap() {
        let path = entry.unwrap().path();
        if path.file_name().unwrap() == "proof.md" {
            continue;
        }

        let text = std::fs::read_to_string(&path).unwrap();
        let result = run(&text);
        if std::env::var_os("UPDATE").is_some() {
            std::fs::write(&path, &result).unwrap();
        } else {
            let diff = pipeline_cases::diff::diff(&text, &result);
            assert!(text == result, "{}: UPDATE=1 writes what is there now\n{diff}", path.display());
        }
    }
}

/// Each warning has a script with it and one without, and the manual explains it.
#[test]
fn every_warning_has_both_cases() {
    let cases = std::fs::read_to_string(directory().join("vet.md")).unwrap();
    let manual = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs/reference/diagnostics.md");
    let manual = std::fs::read_to_string(manual).unwrap();
    for rule in ide::vet::RULES {
        let section = cases.split("\n## ").find(|section| section.starts_with(rule.code));
        let section = section.unwrap_or_else(|| panic!("no case for {}", rule.code));
        assert!(section.contains(&format!(" {} ", rule.code)), "no script has {}", rule.code);
        assert!(section.contains("```diagnostics\nnone\n"), "{}: no script without it", rule.code);
        assert!(
            manual.contains(&format!("| {} | {}", rule.code, rule.about)),
            "{} is not in the manual",
            rule.code
        );
    }
}

/// The scripts behave as their warnings predict.
#[test]
fn proofs() {
    let update = std::env::var_os("UPDATE").is_some();
    let checked = pipeline_cases::check_file(&directory().join("proof.md"), update).unwrap();
    assert!(checked.failures.is_empty(), "{}", checked.failures.join("\n"));
    assert!(checked.cases > 5, "cases were lost");
}
