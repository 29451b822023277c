//! What people see of the progress of a recording: the client on its own terminal, and what is on the screen.

use crate::support::Fake;
use std::fs::File;
use std::io::Read;
use std::os::fd::{FromRawFd, OwnedFd};
use std::process::Command;
use std::ptr::null_mut;

/// The two ends of a terminal with so many columns: the screen, and what programs write to.
fn terminal(columns: u16) -> (File, OwnedFd) {
    let size = libc::winsize { ws_row: 24, ws_col: columns, ws_xpixel: 0, ws_ypixel: 0 };
    let mut screen = 0;
    let mut program = 0;
    // SAFETY: both numbers outlive the call, and the pointers that may be null are.
    let opened = unsafe { libc::openpty(&mut screen, &mut program, null_mut(), null_mut(), &size) };
    assert_eq!(opened, 0, "{}", std::io::Error::last_os_error());
    // SAFETY: nobody else has these new descriptors.
    unsafe { (File::from_raw_fd(screen), OwnedFd::from_raw_fd(program)) }
}

/// As much of a terminal as the client uses.
struct Screen {
    columns: usize,
    wraps: bool,
    lines: Vec<String>,
    at: usize,
    /// The screen whenever the client had shown progress.
    seen: Vec<Vec<String>>,
}

impl Screen {
    fn show(&mut self, text: &str) {
        let mut rest = text;
        while let Some(next) = rest.chars().next() {
            let sequences = ["\x1b[K", "\x1b[?7l", "\x1b[?7h"];
            let sequence = sequences.into_iter().find(|sequence| rest.starts_with(sequence));
            rest = &rest[sequence.map_or(next.len_utf8(), str::len)..];
            match (sequence, next) {
                (Some("\x1b[K"), _) => {
                    let at = self.at;
                    self.line().truncate(at);
                }
                (Some(wraps), _) => {
                    self.wraps = wraps.ends_with('h');
                    if self.wraps {
                        self.seen.push(self.lines.clone());
                    }
                }
                (None, '\r') => self.at = 0,
                (None, '\n') => self.lines.push(String::new()),
                (None, next) => self.put(next),
            }
        }
    }

    fn line(&mut self) -> &mut String {
        self.lines.last_mut().expect("there is one")
    }

    fn put(&mut self, next: char) {
        assert!(next >= ' ' && next.is_ascii(), "the terminal does not know {next:?}");
        if self.at == self.columns && self.wraps {
            self.lines.push(String::new());
            self.at = 0;
        }
        let at = self.at.min(self.columns - 1);
        let line = self.line();
        line.replace_range(at..(at + 1).min(line.len()), next.encode_utf8(&mut [0; 4]));
        self.at = at + 1;
    }
}

/// The screen with each progress, and at the end.
fn record(columns: u16, name: &str, last: (u16, &str)) -> (Vec<Vec<String>>, Vec<String>) {
    let running = |progress: &str| {
        let link = r#""link": {"href": "/kapacitor/v1/recordings/r1"}, "id": "r1", "status": "running""#;
        format!("{{{link}, {progress}}}")
    };
    let half = running(r#""progress": 0.5, "size": 1449, "error": "member m2 does not respond""#);
    let fake =
        Fake::start(vec![(201, running(r#""progress": 0"#)), (202, half), (last.0, last.1.to_owned())]);
    let (mut reader, program) = terminal(columns);

    let mut command = Command::new(env!("CARGO_BIN_EXE_kapacitor"));
    command.args(["record", "stream", "-task", "t", "-duration", "1s"]);
    command.env("KAPACITOR_URL", fake.url()).env("TERM", name);
    command.stdout(program.try_clone().expect("the terminal again")).stderr(program);

    let mut client = command.spawn().expect("the client starts");
    // Its ends of the terminal.
    drop(command);

    let mut text = Vec::new();
    // A terminal without programs ends with an error.
    let _ = reader.read_to_end(&mut text);
    client.wait().expect("it ends");
    fake.requests();

    let lines = vec![String::new()];
    let mut screen = Screen { columns: columns.into(), wraps: true, lines, at: 0, seen: Vec::new() };
    screen.show(&String::from_utf8(text).expect("text"));
    (screen.seen, screen.lines)
}

const FINISHED: (u16, &str) = (200, r#"{"id": "r1", "status": "finished"}"#);

#[test]
fn the_progress_is_one_line_that_goes_away() {
    let begin = " ".repeat(40);
    let half = format!("{}{}", "#".repeat(20), " ".repeat(20));
    let (seen, left) = record(80, "xterm", FINISHED);
    let why = "member m2 does not respond";
    assert_eq!(seen[0], ["r1".to_owned(), format!("  0% [{begin}]  ")]);
    assert_eq!(seen[1], ["r1".to_owned(), why.to_owned(), format!(" 50% [{half}] 1.4 kB ")]);
    assert_eq!((seen.len(), left), (2, vec!["r1".to_owned(), why.to_owned(), String::new()]));
}

#[test]
fn narrow_terminals_cut_the_progress_off() {
    let (seen, left) = record(26, "xterm", FINISHED);
    assert_eq!(seen[1][2], format!(" 50% [{} ", "#".repeat(19)));
    assert_eq!(left.len(), 3, "{left:?}");
}

#[test]
fn errors_have_a_line_of_their_own() {
    let (_, left) = record(80, "xterm", (500, r#"{"error": "no more"}"#));
    assert_eq!(left[2..], ["Error: no more", ""]);
}

#[test]
fn terminals_that_know_no_sequences_get_none() {
    let (seen, left) = record(80, "dumb", FINISHED);
    assert_eq!(
        (seen.len(), left),
        (0, vec!["r1".into(), "member m2 does not respond".into(), String::new()])
    );
}
