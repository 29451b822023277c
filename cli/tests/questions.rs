//! Prompts on a terminal: confirmations and passwords.

use crate::support::Fake;
use std::fs::File;
use std::io::{self, Read, Write};
use std::mem::zeroed;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command};
use std::ptr::null_mut;
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use test_support::blocking::until;

/// A program on its own terminal.
struct Terminal {
    keyboard: File,
    shown: Arc<Mutex<String>>,
    reader: JoinHandle<()>,
    program: Child,
}

impl Terminal {
    fn start(mut command: Command) -> Terminal {
        let mut keyboard = 0;
        let mut screen = 0;

        // SAFETY: both numbers outlive the call, and the pointers may be null.
        let opened = unsafe { libc::openpty(&mut keyboard, &mut screen, null_mut(), null_mut(), null_mut()) };
        assert_eq!(opened, 0, "{}", io::Error::last_os_error());

        // SAFETY: nobody else has these new descriptors.
        let (keyboard, screen) = unsafe { (File::from_raw_fd(keyboard), OwnedFd::from_raw_fd(screen)) };
        let copy = || screen.try_clone().expect("the terminal again");
        command.stdin(copy()).stdout(copy()).stderr(copy()).env("TERM", "xterm").env_remove("NO_COLOR");

        let owns_terminal = || {
            // SAFETY: these are system calls, which are allowed before the program begins.
            let done = unsafe { libc::setsid() >= 0 && libc::ioctl(0, libc::TIOCSCTTY, 0) >= 0 };
            if done { Ok(()) } else { Err(io::Error::last_os_error()) }
        };

        // SAFETY: see above.
        unsafe { command.pre_exec(owns_terminal) };
        let program = command.spawn().expect("the program starts");
        let shown = Arc::new(Mutex::new(String::new()));
        let mut reader = keyboard.try_clone().expect("the terminal again");
        let text = shown.clone();

        let reader = thread::spawn(move || {
            let mut buffer = [0; 4096];
            // A terminal without programs ends with an error.
            while let Ok(count @ 1..) = reader.read(&mut buffer) {
                text.lock().unwrap().push_str(&String::from_utf8_lossy(&buffer[..count]));
            }
        });
        Terminal { keyboard, shown, reader, program }
    }

    /// Types a line after a question. `hidden` says whether the terminal must not show it.
    fn reply(&mut self, question: &str, hidden: bool, line: &str) {
        until(question, || {
            let shown = self.shown.lock().unwrap().clone();
            (shown.contains(question) && self.shows_input() != hidden).then_some(()).ok_or(shown)
        });
        writeln!(self.keyboard, "{line}").unwrap();
    }

    fn shows_input(&self) -> bool {
        // SAFETY: the structure is plain numbers, and outlives the call.
        let mode = unsafe {
            let mut mode: libc::termios = zeroed();
            assert_eq!(libc::tcgetattr(self.keyboard.as_raw_fd(), &mut mode), 0);
            mode
        };
        mode.c_lflag & libc::ECHO != 0
    }

    /// The exit code, and all that was shown.
    fn end(mut self) -> (Option<i32>, String) {
        let code = self.program.wait().expect("it ends").code();
        self.reader.join().unwrap();
        let text = self.shown.lock().unwrap().replace('\r', "");
        (code, text)
    }
}

#[test]
fn changes_are_shown_in_colours_and_confirmed() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::create_dir(dir.path().join("templates")).unwrap();
    std::fs::write(dir.path().join("templates/t.tick"), "stream|from()").unwrap();
    for (reply, code, requests) in [("y", 0, 4), ("", 3, 2)] {
        let missing = (404, r#"{"error": "no template exists"}"#.to_owned());
        // An older server, which checks nothing before.
        let unchecked = missing.clone();
        let fake = Fake::start(vec![missing.clone(), unchecked, missing, (200, "{}".to_owned())]);
        let mut command = Command::new(env!("CARGO_BIN_EXE_kapacitor"));
        command.args(["apply", "-f"]).arg(dir.path()).env("KAPACITOR_URL", fake.url());

        let mut terminal = Terminal::start(command);
        terminal.reply("Make these changes? [y/N] ", false, reply);
        let (found, text) = terminal.end();
        assert_eq!((found, fake.requests().len()), (Some(code), requests), "{text}");
        assert!(text.contains("\x1b[32m+stream\x1b[0m\n"), "{text}");
    }
}

#[test]
fn passwords_are_typed_twice_and_not_shown() {
    for (again, code, sent) in [("geheim", 0, 1), ("other", 1, 0)] {
        let fake = Fake::start(vec![(200, "{}".to_owned())]);
        let mut command = Command::new(env!("CARGO_BIN_EXE_kapacitorctl"));
        command.args(["user", "add", "ann"]).env("KAPACITOR_URL", fake.url());

        let mut terminal = Terminal::start(command);
        terminal.reply("Password for ann: ", true, "geheim");
        terminal.reply("Repeat password for ann: ", true, again);

        let (found, text) = terminal.end();
        let requests = fake.requests();
        assert_eq!((found, requests.len()), (Some(code), sent), "{text}");
        assert!(requests.iter().all(|request| request.contains(r#""password":"geheim""#)), "{requests:?}");
        assert!(!text.contains("geheim"), "{text}");
    }
}
