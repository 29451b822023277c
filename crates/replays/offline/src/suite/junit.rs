//! Writes results as JUnit's XML, which build servers read.

use super::test::Outcome;
use std::fmt::Write;
use timeline::escape;

/// The results of test files, each with its path.
pub fn junit(files: &[(String, Vec<Outcome>)]) -> String {
    let failed = |outcomes: &[Outcome]| outcomes.iter().filter(|outcome| !outcome.passed()).count();
    let all: usize = files.iter().map(|(_, outcomes)| outcomes.len()).sum();
    let all_failed: usize = files.iter().map(|(_, outcomes)| failed(outcomes)).sum();
    let mut out = format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites name=\"kapacitor test\" tests=\"{all}\" failures=\"{all_failed}\">\n"
    );

    // Writing to a `String` cannot fail.
    for (path, outcomes) in files {
        let path = escape(path);
        let _ = writeln!(
            out,
            "  <testsuite name=\"{path}\" tests=\"{}\" failures=\"{}\">",
            outcomes.len(),
            failed(outcomes)
        );

        for outcome in outcomes {
            let name = escape(&outcome.name);
            let _ = write!(
                out,
                "    <testcase classname=\"{path}\" name=\"{name}\" file=\"{path}\" line=\"{}\"",
                outcome.row
            );

            if outcome.passed() {
                out.push_str("/>\n");
                continue;
            }

            let why =
                outcome.cause.as_deref().or(outcome.error.as_deref()).unwrap_or("it did something else");
            let text = escape(&outcome.explain()).replace("&#10;", "\n");
            let _ = writeln!(
                out,
                ">\n      <failure message=\"{}\">{text}</failure>\n    </testcase>",
                escape(why)
            );
        }

        out.push_str("  </testsuite>\n");
    }
    out + "</testsuites>\n"
}
