//! Problems of a configuration, with the place of each. Problems stop the start, warnings do not.

use std::fmt;
use std::path::{Path, PathBuf};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A line (from 1) of the configuration file.
    Line(usize),
    Variable(String),
    /// The values as a whole, after file and environment were applied.
    Check,
}

/// An error or a warning.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    pub origin: Origin,
    /// The dotted key it concerns, such as `influxdb[0].urls`; empty when no single key does.
    pub key: String,
    /// One sentence.
    pub message: String,
    /// A next step, such as the key that was meant.
    pub help: Option<String>,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.origin {
            Origin::Line(line) => write!(f, "line {line}: ")?,
            Origin::Variable(_) | Origin::Check => {}
        }
        f.write_str(&self.message)?;
        if let Some(help) = &self.help {
            write!(f, " ({help})")?;
        }
        Ok(())
    }
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot read configuration file {}: {source}; check the path and its permissions", path.display())]
    Read { path: PathBuf, source: std::io::Error },
    #[error("cannot read configuration file {}: {source}", path.display())]
    Encoding { path: PathBuf, source: std::io::Error },
    #[error("{}", list_problems(path.as_deref(), problems))]
    Invalid {
        /// The file, if one was read.
        path: Option<PathBuf>,
        /// Every problem found, in the order of file, environment, checks. Never empty.
        problems: Vec<Problem>,
    },
}

/// One problem per line. Those that come from the file are prefixed with its name.
fn list_problems(path: Option<&Path>, problems: &[Problem]) -> String {
    let lines: Vec<String> = problems
        .iter()
        .map(|problem| match (&problem.origin, path) {
            (Origin::Line(_), Some(path)) => format!("{}: {problem}", path.display()),
            _ => problem.to_string(),
        })
        .collect();
    lines.join("\n")
}
