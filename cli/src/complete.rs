//! Completion of command lines. When the user presses Tab, the scripts in `deploy/packages/completion` run
//! `kapacitor complete LINE`, which prints the matching words, one per line. Without any, the shell offers files.

use gofmt::flags::{Flag, Kind, ParsedFlags, parse};
use std::io::{self, Write};

/// A command line up to the cursor.
pub struct Line {
    /// Flags before the command.
    pub main: ParsedFlags,
    /// The word that the cursor is in; empty after a space.
    word: String,
}

impl Line {
    /// The line of `PROGRAM complete LINE`.
    pub fn from_args(args: &[String]) -> Option<&str> {
        match args {
            [name, line] if name == "complete" => Some(line),
            _ => None,
        }
    }

    /// Nothing if the word is the value of a main flag, or follows a wrong one.
    pub fn read(line: &str, main_flags: &[Flag]) -> Option<Line> {
        let mut words: Vec<String> = line.split_whitespace().skip(1).map(str::to_owned).collect();
        let word = if line.ends_with(char::is_whitespace) { None } else { words.pop() };
        let main = parse(main_flags, &words).ok()?;
        Some(Line { main, word: word.unwrap_or_default() })
    }

    /// True if the word is an option.
    pub fn is_flag(&self) -> bool {
        self.word.starts_with('-')
    }

    /// Prints the candidates that begin with the word.
    pub fn offer(&self, out: &mut dyn Write, candidates: impl IntoIterator<Item = String>) -> io::Result<()> {
        for candidate in candidates {
            if candidate.starts_with(&self.word) {
                writeln!(out, "{candidate}")?;
            }
        }
        Ok(())
    }

    /// Prints the flags that begin with the word.
    pub fn offer_flags(&self, out: &mut dyn Write, flags: &[Flag]) -> io::Result<()> {
        self.offer(out, flags.iter().map(|flag| format!("-{}", flag.name)))
    }
}

/// The flag whose value comes next.
pub fn awaited<'a>(flags: &'a [Flag], args: &[String]) -> Option<&'a Flag> {
    let name = args.last()?.strip_prefix('-')?;
    let name = name.trim_prefix('-');
    flags.iter().find(|flag| flag.name == name && flag.kind != Kind::Switch)
}
