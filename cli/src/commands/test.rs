//! `kapacitor test`: runs tests of alert rules, without a server.

use std::fs;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, SystemTime};

use offline::Error;
use offline::suite::{self, Coverage, Outcome, Suite, junit};
use regex::Regex;

use super::Command;
use super::jobs::duration;
use super::run::excerpt;
use crate::printable::{Lines, escape};
use crate::session::{Failure, Session};
use crate::tickfmt::replace;
use gofmt::flags::{self, Flag, Kind, ParsedFlags};

/// How often `-watch` checks the files for changes.
const FILE_POLL_INTERVAL: Duration = Duration::from_millis(200);

pub(super) const TEST: Command = Command {
    name: "test",
    summary: "Run tests of alert rules, without a server.",
    usage: "Usage: kapacitor test [options] [file or directory]...

	Run tests of alert rules. They need no server and no network, and never wait: the clock follows the data.

		$ cat cpu_test.yaml
		script: cpu.tick
		tests:
		  - name: a busy host is critical
		    input: cpu,host=a usage=95 10s
		    expect:
		      events:
		        - {time: 10s, level: CRITICAL}
		$ kapacitor test

	Without arguments, all *_test.yaml files below the current directory are run.

	Exit codes: 0 all tests pass, 1 a test fails, 2 a file has an error.
",
    flags: &[
        Flag {
            name: "timeout",
            kind: Kind::Text,
            doc: "Timeout for tests that do not set their own, such as 5m. The default is 30s.",
        },
        Flag {
            name: "run",
            kind: Kind::Text,
            doc: "Run only tests whose name matches this regular expression.",
        },
        Flag {
            name: "strict",
            kind: Kind::Switch,
            doc: "Fail a test for any node error that it does not expect.",
        },
        Flag { name: "watch", kind: Kind::Switch, doc: "Run the tests again whenever a file changes." },
        Flag {
            name: "update",
            kind: Kind::Switch,
            doc: "Update the expectations in the test files to the actual results.",
        },
        Flag { name: "junit", kind: Kind::Text, doc: "Also write the results to this file, as JUnit XML." },
        Flag {
            name: "coverage",
            kind: Kind::Switch,
            doc: "Show the parts of the scripts that no test reaches.",
        },
    ],
    run,
};

struct Tests<'a> {
    paths: Vec<PathBuf>,
    pattern: Option<Regex>,
    timeout: Option<Duration>,
    given: &'a ParsedFlags,
    /// The files that the last run read, which `-watch` monitors.
    files: Vec<PathBuf>,
}

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let given = flags::parse_anywhere(TEST.flags, args)?;
    let pattern = match given.text("run") {
        "" => None,
        pattern => Some(Regex::new(pattern).map_err(|error| {
            Failure::Arguments(format!("{} is not a regular expression: {error}", tick::quote(pattern)))
        })?),
    };

    let timeout = match given.text("timeout") {
        "" => None,
        timeout => Some(duration(timeout)?),
    };

    let mut paths: Vec<PathBuf> = given.rest.iter().map(PathBuf::from).collect();
    if paths.is_empty() {
        paths.push(PathBuf::from("."));
    }

    let mut tests = Tests { paths, pattern, timeout, given: &given, files: Vec::new() };
    if !given.on("watch") {
        return tests.run(session);
    }

    loop {
        let begun = SystemTime::now();
        match tests.run(session) {
            Ok(()) | Err(Failure::Differs) => {}
            Err(Failure::InvalidFile(text, excerpt)) => {
                writeln!(session.err, "Error: {text}")?;
                session.err.write_all(&excerpt)?;
            }
            Err(other) => return Err(other),
        }

        session.out.flush()?;
        writeln!(session.err, "Waiting for a change. Ctrl-C exits.")?;
        let before = tests.state();
        let now = SystemTime::now();
        let changed_meanwhile =
            before.iter().any(|(_, changed)| changed.is_some_and(|at| (begun..now).contains(&at)));

        while !changed_meanwhile && tests.state() == before {
            thread::sleep(FILE_POLL_INTERVAL);
        }
    }
}

impl Tests<'_> {
    fn run(&mut self, session: &mut Session<'_>) -> Result<(), Failure> {
        let found = find(&self.paths).map_err(|why| Failure::InvalidFile(why, Vec::new()))?;
        self.files.clone_from(&found);
        let mut results = Vec::new();
        let mut coverage = Coverage::default();
        let mut invalid_files = 0;
        for path in &found {
            match self.run_file(session, path, &mut coverage) {
                Ok(outcomes) if outcomes.is_empty() => {}
                Ok(outcomes) => results.push((path.display().to_string(), outcomes)),
                Err(Failure::InvalidFile(text, excerpt)) => {
                    invalid_files += 1;
                    writeln!(session.err, "{}", escape(&text, Lines::Many))?;
                    session.err.write_all(&excerpt)?;
                }
                Err(other) => return Err(other),
            }
        }

        if self.given.on("coverage") {
            write!(session.out, "{coverage}")?;
        }

        let report = self.given.text("junit");
        if !report.is_empty() {
            fs::write(report, junit(&results))
                .map_err(|error| Failure::Failed(format!("cannot write {report}: {error}")))?;
        }

        let all: usize = results.iter().map(|(_, outcomes)| outcomes.len()).sum();
        let failed =
            results.iter().flat_map(|(_, outcomes)| outcomes).filter(|outcome| !outcome.passed()).count();
        match (invalid_files, all, failed) {
            (0, 0, _) => {
                let none = "there are no tests: specify files that end with _test.yaml, or check -run";
                Err(Failure::InvalidFile(none.to_owned(), Vec::new()))
            }
            (0, _, 0) => Ok(writeln!(session.out, "{all} passed")?),
            (0, ..) => {
                writeln!(session.out, "{} passed, {failed} failed", all - failed)?;
                Err(Failure::Differs)
            }
            (invalid_files, ..) => Err(Failure::InvalidFile(
                format!("files with errors: {invalid_files}; their tests were not run"),
                Vec::new(),
            )),
        }
    }

    fn run_file(
        &mut self,
        session: &mut Session<'_>,
        path: &Path,
        coverage: &mut Coverage,
    ) -> Result<Vec<Outcome>, Failure> {
        let invalid_file = |session: &Session<'_>, error: &Error| match error {
            Error::Script(wrong) => Failure::InvalidFile(wrong.to_string(), excerpt(session, wrong)),
            other => Failure::InvalidFile(other.to_string(), Vec::new()),
        };

        let read = || {
            let mut suite = Suite::read(path)?;
            suite.timeout = self.timeout.unwrap_or(suite.timeout);
            suite.strict = self.given.on("strict");
            Ok::<Suite, Error>(suite)
        };
        let suite = read().map_err(|error| invalid_file(session, &error))?;
        self.files.extend(suite.files.iter().cloned());

        for warning in &suite.warnings {
            writeln!(session.err, "{}", escape(warning, Lines::One))?;
        }

        let is_wanted = |name: &str| self.pattern.as_ref().is_none_or(|pattern| pattern.is_match(name));
        let cases = suite.cases.iter().filter(|case| is_wanted(&case.name));
        let outcomes = cases.map(|case| suite.run(case, coverage)).collect::<Result<Vec<Outcome>, Error>>();
        let mut outcomes = outcomes.map_err(|error| invalid_file(session, &error))?;
        if outcomes.is_empty() {
            return Ok(outcomes);
        }

        writeln!(session.out, "{}", path.display())?;
        let updated = self.given.on("update").then(|| suite.updated(&outcomes));
        if let Some(text) = updated.filter(|text| suite.differs(text)) {
            replace(path, &text, false)
                .map_err(|error| Failure::Failed(format!("cannot write {}: {error}", path.display())))?;
            writeln!(session.out, "  updated")?;
            // Run the tests again, to report the outcomes against the updated expectations.
            let suite = read().map_err(|error| Failure::InvalidFile(error.to_string(), Vec::new()))?;
            let cases = suite.cases.iter().filter(|case| is_wanted(&case.name));
            let again = cases.map(|case| suite.run(case, coverage)).collect::<Result<_, Error>>();
            outcomes = again.map_err(|error| Failure::InvalidFile(error.to_string(), Vec::new()))?;
        }

        for outcome in &outcomes {
            let name = escape(&outcome.name, Lines::One);
            if outcome.passed() {
                writeln!(session.out, "  ok    {name}")?;
            } else {
                write!(
                    session.out,
                    "  FAIL  {name} (line {})\n{}",
                    outcome.row,
                    escape(&outcome.explain(), Lines::Many)
                )?;
            }

            for warning in &outcome.warnings {
                writeln!(session.out, "        warning: {}", escape(warning, Lines::One))?;
            }
        }
        Ok(outcomes)
    }

    /// When the files were changed.
    fn state(&self) -> Vec<(PathBuf, Option<SystemTime>)> {
        let new = find(&self.paths).unwrap_or_default();
        let changed = |path: &PathBuf| fs::metadata(path).and_then(|data| data.modified()).ok();
        self.files.iter().chain(&new).map(|path| (path.clone(), changed(path))).collect()
    }
}

/// Test files, without `./` before their paths.
fn find(paths: &[PathBuf]) -> Result<Vec<PathBuf>, String> {
    let bare = |path: PathBuf| path.strip_prefix(".").map(Path::to_owned).unwrap_or(path);
    Ok(suite::find(paths)?.into_iter().map(bare).collect())
}
