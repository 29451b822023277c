//! Breaks the scripts of the manual and of Kapacitor's guides in many ways. Where a rule test notices that, it must name
//! the cause: the changed text, or the node that has it.

use offline::suite::{Coverage, Outcome, Suite, find};
use offline::{Error, Script};
use std::fs;
use std::ops::Range;
use std::path::Path;
use tick::TokenKind;
use tick::ast::BinaryOp;

/// A part of a script and its replacement.
struct Change {
    part: Range<usize>,
    new: String,
}

/// Methods whose first text is the name of a measurement, a tag or a field.
const NAMING: [&str; 9] =
    ["measurement", "groupBy", "mean", "sum", "count", "last", "percentile", "derivative", "top"];

/// Turns comparisons, misspells names, and makes numbers and times a thousand times larger.
fn changes(script: &str) -> Vec<Change> {
    let tokens = tick::tokens(script);
    let text = |at: usize| &script[tokens[at].span.start as usize..tokens[at].span.end as usize];
    let change = |at: usize| {
        let old = text(at);
        let new = match tokens[at].kind {
            TokenKind::Op(BinaryOp::Gt | BinaryOp::Ge) => "<".to_owned(),
            TokenKind::Op(BinaryOp::Lt | BinaryOp::Le) => ">".to_owned(),
            TokenKind::Op(BinaryOp::Eq) => "!=".to_owned(),
            TokenKind::Op(BinaryOp::Ne) => "==".to_owned(),
            TokenKind::Number if old.contains('.') => format!("1000{old}"),
            TokenKind::Number => format!("{old}000"),
            TokenKind::Duration => {
                let (number, unit) = old.split_at(old.find(char::is_alphabetic).unwrap_or(old.len()));
                format!("{number}000{unit}")
            }
            // Databases have names of the same form.
            TokenKind::Reference if tokens[at - 1].kind != TokenKind::Dbrp && text(at - 1) != "." => {
                format!("{}s\"", &old[..old.len() - 1])
            }
            TokenKind::String if at > 1 && NAMING.contains(&text(at - 2)) => {
                format!("{}s'", &old[..old.len() - 1])
            }
            _ => return None,
        };
        Some(Change { part: tokens[at].span.start as usize..tokens[at].span.end as usize, new })
    };
    (0..tokens.len()).filter_map(change).collect()
}

/// The lines of the node that a place is in. If it is in a plain variable, those of all nodes that use the variable.
fn lines(script: &str, at: usize) -> Vec<usize> {
    let line = |at: usize| tick::position(script, at).line;
    let node = |at: usize| vec![line(at), script[..at].rfind(['|', '@']).map_or(1, line)];
    let start = script[..at].rfind('\n').map_or(0, |newline| newline + 1);
    let Some((name, _)) = script[start..at].strip_prefix("var ").and_then(|rest| rest.split_once(" ="))
    else {
        return node(at);
    };

    let is_word = |char: char| char.is_alphanumeric() || char == '_';
    let uses = script.match_indices(name).map(|(found, _)| found).filter(|found| {
        let before = &script[..*found];
        let after = &script[found + name.len()..];
        *found > at && !before.ends_with(is_word) && !after.starts_with(is_word)
    });
    uses.flat_map(|found| lines(script, found)).collect()
}

fn run(suite: &Suite) -> Result<Vec<Outcome>, Error> {
    suite.cases.iter().map(|case| suite.run(case, &mut Coverage::default())).collect()
}

#[test]
fn broken_rules_are_noticed_and_explained() {
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs/examples");
    let dir = tempfile::tempdir().expect("a directory");
    let mut unnamed = String::new();
    let mut noticed = 0;
    let mut all = 0;
    for path in find(std::slice::from_ref(&examples)).expect("the examples") {
        let tests = fs::read_to_string(&path).expect("a test file");
        let name = tests.lines().find_map(|line| line.strip_prefix("script: ")).expect("it names a script");
        let source = examples.join(name).display().to_string();
        let script = Script::read(&source, |file| fs::read_to_string(file)).expect("a script").text;
        let tests = tests.replace(name, "broken.tick");
        fs::write(dir.path().join("broken_test.yaml"), tests).expect("written");

        let mut noticed_here = 0;
        for Change { part, new } in changes(&script) {
            let broken = [&script[..part.start], &new, &script[part.end..]].concat();
            fs::write(dir.path().join("broken.tick"), &broken).expect("written");
            let suite = Suite::read(&dir.path().join("broken_test.yaml")).expect("a test file");
            all += 1;

            // A compile error already names its location.
            let Ok(outcomes) = run(&suite) else { continue };
            let Some(failed) = outcomes.iter().find(|outcome| !outcome.passed()) else { continue };
            noticed_here += 1;

            let cause = failed.cause.as_deref().or(failed.error.as_deref()).unwrap_or_default();
            let bare = new.trim_matches(['"', '\'']);
            let is_named = cause.contains(bare)
                || lines(&broken, part.start).iter().any(|line| cause.contains(&format!("(line {line})")));

            if !is_named {
                let old = &script[part.clone()];
                let line = tick::position(&broken, part.start).line;
                unnamed += &format!("{name} line {line}: {old} -> {new}\n{}\n", failed.explain());
            }
        }

        assert!(noticed_here > 0, "{}: its tests pass whatever is broken", path.display());
        noticed += noticed_here;
    }

    assert!(noticed * 2 > all, "only {noticed} of {all} changes are noticed");
    assert!(unnamed.is_empty(), "{noticed} of {all} changes are noticed. Without their cause:\n{unnamed}");
}
