//! The environment of the process: variables, terminal and time zone.

use std::env;
use std::fs::File;
use std::io::{self, BufRead, BufReader, IsTerminal, Write, stderr, stdin, stdout};
use std::os::fd::AsFd;
use std::process::Command;
use std::sync::Arc;

use jiff::Timestamp;
use jiff::tz::TimeZone;

#[derive(Clone, Debug)]
pub struct Surroundings {
    /// `KAPACITOR_URL`.
    pub url: Option<String>,
    /// `KAPACITOR_UNSAFE_SSL`.
    pub unsafe_ssl: Option<String>,
    /// `KAPACITOR_CA_FILE`.
    pub ca_file: Option<String>,
    /// The name of the user; empty when it is not known.
    pub user: String,
    /// `None` if it cannot be read.
    pub stdin: Option<Arc<File>>,
    /// Standard output shows colours.
    pub colored_output: bool,
    /// Standard error shows colours.
    pub color: bool,
    /// Standard error is a terminal, where lines can be written over.
    pub terminal: bool,
    /// When the command was started.
    pub now: Timestamp,
    /// The zone in which local times are shown.
    pub zone: TimeZone,
}

impl Surroundings {
    /// Empty variables count as not set.
    pub fn of_process() -> Self {
        let variable = |name| env::var(name).ok().filter(|value| !value.is_empty());
        let knows_sequences = variable("TERM").is_some_and(|name| name != "dumb");
        let colors = knows_sequences && variable("NO_COLOR").is_none();
        Self {
            url: variable("KAPACITOR_URL"),
            unsafe_ssl: variable("KAPACITOR_UNSAFE_SSL"),
            ca_file: variable("KAPACITOR_CA_FILE"),
            user: variable("USER").or_else(|| variable("LOGNAME")).or_else(user_name).unwrap_or_default(),
            stdin: stdin().as_fd().try_clone_to_owned().ok().map(|input| Arc::new(input.into())),
            colored_output: colors && stdout().is_terminal(),
            color: colors && stderr().is_terminal(),
            terminal: knows_sequences && stderr().is_terminal(),
            now: Timestamp::now(),
            zone: TimeZone::system(),
        }
    }

    /// Whether the user can be prompted.
    pub fn is_interactive(&self) -> bool {
        self.stdin.as_deref().is_some_and(File::is_terminal)
    }

    /// Asks the user a question, to which the default answer is no.
    pub fn confirms(&self, err: &mut dyn Write, question: &str) -> io::Result<bool> {
        write!(err, "{question} [y/N] ")?;
        err.flush()?;
        Ok(matches!(self.read_line()?.trim(), "y" | "Y" | "yes"))
    }

    /// All of standard input.
    pub fn read_input(&self) -> io::Result<String> {
        files::read_input(self.input()?)
    }

    /// The next line of standard input, with its end.
    pub fn read_line(&self) -> io::Result<String> {
        let mut line = String::new();
        BufReader::new(self.input()?).read_line(&mut line)?;
        Ok(line)
    }

    fn input(&self) -> io::Result<&File> {
        self.stdin.as_deref().ok_or_else(|| io::ErrorKind::NotFound.into())
    }
}

/// The name of the user that the system has. Containers and services often have no `$USER`.
fn user_name() -> Option<String> {
    let output = Command::new("id").arg("-un").output().ok().filter(|output| output.status.success())?;
    let name = String::from_utf8(output.stdout).ok()?.trim().to_owned();
    Some(name).filter(|name| !name.is_empty())
}
