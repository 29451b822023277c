//! Every script of the repository, whole and in pieces.

use proptest::prelude::*;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..")
}

fn files(directory: &Path, found: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_string_lossy().into_owned();
        if path.is_dir() && !name.starts_with('.') && name != "target" && name != "node_modules" {
            files(&path, found);
        } else if name.ends_with(".tick") || name.ends_with(".md") {
            found.push(path);
        }
    }
}

/// A script and where it is from.
type Found = (String, String);

/// Files `.tick`, and blocks of them in Markdown.
static SCRIPTS: LazyLock<Vec<Found>> = LazyLock::new(|| {
    let mut paths = Vec::new();
    let mut scripts = Vec::new();
    files(&root(), &mut paths);
    paths.sort();

    for path in paths {
        let text = std::fs::read_to_string(&path).unwrap();
        let name = path.strip_prefix(root()).unwrap().display().to_string();
        if name.ends_with(".tick") {
            scripts.push((name, text));
            continue;
        }

        let blocks = text.split("\n```tick").skip(1).filter_map(|block| block.split_once('\n'));
        for (line, (_, block)) in blocks.enumerate() {
            scripts
                .push((format!("{name} #{line}"), block.split("```").next().unwrap_or_default().to_owned()));
        }
    }
    scripts
});

fn errors(script: &str) -> Vec<ide::Diagnostic> {
    let found = ide::diagnostics(script);
    found.into_iter().filter(|found| found.severity == ide::Severity::Error).collect()
}

/// A script has errors exactly if its task does not start. Only the server knows user-defined functions.
#[test]
fn errors_are_those_of_the_server() {
    let mut wrong = String::new();
    let cases = |name: &str| name.starts_with("crates/tasks/pipeline/cases") && !name.contains("udf.md");
    for (name, script) in SCRIPTS.iter().filter(|(name, _)| cases(name)) {
        let started = pipeline_cases::server::build(script, 1);
        let errors = errors(script);
        match started {
            // The server never looks at this expression.
            Ok(_) if script.contains("critReset(lambda: 1 + 1.0 > 1)") => {}
            Ok(_) if !errors.is_empty() => wrong += &format!("{name} starts:\n{script}\n{errors:?}\n\n"),
            Err(why) if errors.is_empty() && !SERVER_ONLY.iter().any(|known| why.contains(known)) => {
                wrong += &format!("{name}: {why}\n{script}\n\n");
            }
            _ => {}
        }
    }

    assert!(wrong.is_empty(), "{wrong}");
}

/// Parts of errors that depend on the configuration and on variables.
const SERVER_ONLY: [&str; 6] = [
    "no dynamic method",
    "endpoint",
    "loop detected on dbrp",
    "is not allowed to request data",
    "missing value for var",
    "user-defined functions are",
];

/// Readers copy the scripts of the manual.
#[test]
fn the_manual_has_no_warnings() {
    let mut wrong = String::new();
    // The page about warnings has one on purpose.
    let is_for_users = |name: &str| name.starts_with("docs/manual") || name.starts_with("docs/reference");
    let pages = |name: &str| is_for_users(name) && !name.contains("vet.md");
    for (name, script) in SCRIPTS.iter().filter(|(name, _)| pages(name)) {
        for found in ide::diagnostics(script) {
            if found.severity == ide::Severity::Warning {
                wrong += &format!("{name}: {} {}\n", found.code, found.message);
            }
        }
    }

    assert!(wrong.is_empty(), "{wrong}");
}

fn all(text: &str, at: usize) {
    ide::diagnostics(text);
    ide::complete(text, at, &[]);
    ide::hover(text, at);
    ide::definition(text, at);
    ide::signature(text, at);
    let _ = ide::format(text);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_text_panics(text in "(?s)([a-z|.@()\\[\\]'\"/*,=<>!é😀 \n-]|stream|batch|\\|from\\(\\)|lambda:|var ){0,40}", at in 0..200usize) {
        all(&text, at);
    }

    /// A script while somebody changes it.
    #[test]
    fn no_half_script_panics(
        script in 0..100_000usize,
        (from, length) in (0..400usize, 0..40usize),
        new in "[|.('\"\n,a1é:]{0,3}",
        at in 0..400usize,
    ) {
        let mut text = SCRIPTS[script % SCRIPTS.len()].1.clone();
        let from = text.floor_char_boundary(from);
        let to = text.floor_char_boundary(from + length).max(from);
        text.replace_range(from..to, &new);
        all(&text, at);
    }
}

/// Each of these nodes has twice the field names of the one before.
#[test]
fn scripts_that_double_their_fields_are_cheap() {
    for link in ["union(x)", "join(x).as('a', 'b')"] {
        let mut script = "var x0 = stream|from()\n".to_owned();
        for at in 1..500 {
            let before = format!("x{}", at - 1);
            script += &format!("var x{at} = {before}|{}\n", link.replace('x', &before));
        }
        script += "x499|httpOut('x')\n";
        assert_eq!(errors(&script), []);
    }
}
