//! Runs the test files of `cases/*.md`.
//!
//! | Block | Content |
//! |---|---|
//! | `file NAME` | written beforehand. Those that end with `_test.yaml` are run |
//! | `report` | each test with its result, and errors in test files |
//! | `coverage`, `junit` | if the case has them |
//! | `updated` | the last test file after `-update` |
//!
//! `UPDATE=1` rewrites all but the files.

use offline::Error;
use offline::suite::{Coverage, Outcome, Suite, find, junit};
use std::fs;
use std::path::Path;

const FENCE: &str = "```";

struct Case {
    heading: String,
    /// Tag and text of each block.
    blocks: Vec<(String, String)>,
}

fn read(text: &str) -> (String, Vec<Case>) {
    let mut parts = text.split("\n## ");
    let head = parts.next().unwrap_or_default().trim_end().to_owned();
    let case = |part: &str| {
        let (heading, rest) = part.split_once('\n').expect("a case has blocks");
        let mut blocks = Vec::new();
        let mut lines = rest.lines();
        while let Some(line) = lines.next() {
            if let Some(tag) = line.strip_prefix(FENCE) {
                let text = lines.by_ref().take_while(|line| *line != FENCE).map(|line| format!("{line}\n"));
                blocks.push((tag.to_owned(), text.collect()));
            }
        }

        Case { heading: heading.to_owned(), blocks }
    };
    (head, parts.map(case).collect())
}

/// The blocks of a case, with the actual output instead of the expected one.
fn run(case: &Case) -> Vec<(String, String)> {
    let dir = tempfile::tempdir().expect("a directory");
    for (tag, text) in &case.blocks {
        if let Some(name) = tag.strip_prefix("file ") {
            let path = dir.path().join(name);
            fs::create_dir_all(path.parent().expect("a directory")).expect("it is made");
            fs::write(path, text).expect("it is written");
        }
    }

    let mut report = String::new();
    let mut updated = String::new();
    let mut files = Vec::new();
    let mut coverage = Coverage::default();
    for path in find(&[dir.path().to_owned()]).expect("a directory") {
        match outcomes(&path, &mut coverage) {
            Ok((suite, outcomes)) => {
                for warning in suite.warnings.iter() {
                    report += &format!("{warning}\n");
                }

                for outcome in &outcomes {
                    let result = if outcome.passed() { "ok" } else { "FAIL" };
                    report += &format!("{result} {}\n{}", outcome.name, outcome.explain());
                    for warning in outcome.warnings.iter() {
                        report += &format!("  warning: {warning}\n");
                    }
                }

                updated = suite.updated(&outcomes);
                files.push((path.display().to_string(), outcomes));
            }
            Err(error) => report += &format!("{error}\n"),
        }
    }

    let hidden = |text: String| text.replace(&format!("{}/", dir.path().display()), "");
    let came = |tag: &str| match tag {
        "report" => Some(hidden(report.clone())),
        "coverage" => Some(hidden(coverage.to_string())),
        "junit" => Some(hidden(junit(&files))),
        "updated" => Some(updated.clone()),
        _ => None,
    };
    let block = |(tag, text): &(String, String)| (tag.clone(), came(tag).unwrap_or_else(|| text.clone()));
    case.blocks.iter().map(block).collect()
}

fn outcomes(path: &Path, coverage: &mut Coverage) -> Result<(Suite, Vec<Outcome>), Error> {
    let suite = Suite::read(path)?;
    let outcomes = suite.cases.iter().map(|case| suite.run(case, coverage)).collect::<Result<_, Error>>()?;
    Ok((suite, outcomes))
}

#[test]
fn cases() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("cases");
    let update = std::env::var_os("UPDATE").is_some();
    for entry in fs::read_dir(directory).expect("the cases") {
        let path = entry.expect("a file").path();
        let (head, cases) = read(&fs::read_to_string(&path).expect("text"));
        assert!(!cases.is_empty(), "{} has no cases", path.display());

        let mut text = head;
        for case in &cases {
            let came = run(case);
            text += &format!("\n\n## {}\n", case.heading);
            for (tag, block) in came.iter() {
                text += &format!("\n{FENCE}{tag}\n{block}{FENCE}\n");
            }
            text = text.trim_end().to_owned();
            for ((tag, expected), (_, came)) in case.blocks.iter().zip(&came).filter(|_| !update) {
                assert_eq!(came, expected, "{tag} of {}", case.heading);
            }
        }

        if update {
            fs::write(&path, text + "\n").expect("it is written");
        }
    }
}
