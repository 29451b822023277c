//! Reads case files: Markdown in which a heading of the second level names a case, and fenced
//! blocks define it. Everything else is prose.
//!
//! | Block | Content |
//! |---|---|
//! | `tick` | the script |
//! | `input` | line protocol, nanoseconds, one write a line; directives of [`crate::steps`] |
//! | `output NAME` | the body of that HTTP endpoint after all input |
//! | `events` | alert events in order, one JSON a line |
//! | `log` | lines of `log` nodes in order: node, level, text |
//! | `calls` | outgoing calls in order: node, method, URL, `[headers]`, body |
//! | `writes` | lines written to the server itself in order: node, database, retention policy, line |
//! | `kept` | the nodes of each edited script, in order: `window3 was window2`, or `log4 is new` |
//! | `errors` | `node: count text of the first`; the text can be left out |
//! | `error` | the error that refuses the script; such a case has no input |
//!
//! A missing block means that there is nothing of its kind.

use crate::observed::Observation;
use std::fmt::Write;

#[derive(Clone, Debug)]
pub struct CaseFile {
    lines: Vec<String>,
    pub cases: Vec<Case>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Case {
    pub heading: String,
    /// Line of the heading, counted from 1.
    pub line: usize,
    pub blocks: Vec<Block>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Block {
    /// The text after the opening fence.
    pub kind: String,
    /// Without the last newline.
    pub text: String,
    /// Index of the line of the opening fence.
    open: usize,
    /// Index of the line of the closing fence.
    close: usize,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {why}")]
pub struct FormatError {
    /// Counted from 1.
    pub line: usize,
    pub why: String,
}

const FENCE: &str = "```";

/// All kinds but `output NAME`.
const KINDS: [&str; 9] = ["tick", "input", "events", "log", "calls", "writes", "kept", "errors", "error"];

/// Blocks that are not expectations.
const GIVEN: [&str; 2] = ["tick", "input"];

impl CaseFile {
    pub fn parse(text: &str) -> Result<CaseFile, FormatError> {
        let lines: Vec<String> = text.lines().map(str::to_owned).collect();
        let mut cases: Vec<Case> = Vec::new();
        let mut at = 0;
        while at < lines.len() {
            if let Some(heading) = lines[at].strip_prefix("## ") {
                cases.push(Case { heading: heading.trim().to_owned(), line: at + 1, blocks: Vec::new() });
            } else if let Some(kind) = lines[at].strip_prefix(FENCE) {
                let close = (at + 1..lines.len()).find(|&end| lines[end] == FENCE);
                let close = close.ok_or_else(|| malformed(at, "the block has no end"))?;
                let text = lines[at + 1..close].join("\n");
                let block = Block { kind: kind.trim().to_owned(), text, open: at, close };
                check_kind(&block)?;

                let case =
                    cases.last_mut().ok_or_else(|| malformed(at, "a block before the first heading"))?;
                if case.block(&block.kind).is_some() {
                    return Err(malformed(at, format!("a second {:?} block in one case", block.kind)));
                }

                case.blocks.push(block);
                at = close;
            }
            at += 1;
        }

        // A heading without blocks only structures the file.
        cases.retain(|case| !case.blocks.is_empty());
        match cases.iter().find(|case| case.block("tick").is_none()) {
            Some(case) => Err(malformed(case.line - 1, "the case has no \"tick\" block")),
            None => Ok(CaseFile { lines, cases }),
        }
    }

    /// The text of the file with the observed results as its expectations. `observed` has an entry
    /// for each case. `None` leaves a case as it is.
    pub fn rewritten(&self, observed: &[Option<Observation>]) -> String {
        let mut lines: Vec<String> = self.lines.clone();
        for (case, observed) in self.cases.iter().zip(observed).rev() {
            if let Some(observed) = observed {
                case.rewrite(&mut lines, expectations(observed));
            }
        }
        let mut text = lines.join("\n");
        text.push('\n');
        text
    }
}

fn malformed(at: usize, why: impl Into<String>) -> FormatError {
    FormatError { line: at + 1, why: why.into() }
}

fn check_kind(block: &Block) -> Result<(), FormatError> {
    let known = match block.kind.split_once(' ') {
        Some(("output", name)) => !name.trim().is_empty(),
        Some(_) => false,
        None => KINDS.contains(&block.kind.as_str()),
    };

    if known {
        return Ok(());
    }

    Err(malformed(
        block.open,
        format!("no block is called {:?}: use output NAME or one of {}", block.kind, KINDS.join(", ")),
    ))
}

impl Case {
    pub fn block(&self, kind: &str) -> Option<&str> {
        self.blocks.iter().find(|block| block.kind == kind).map(|block| block.text.as_str())
    }

    pub fn script(&self) -> &str {
        self.block("tick").unwrap_or_default()
    }

    pub fn input(&self) -> &str {
        self.block("input").unwrap_or_default()
    }

    /// The expectations, as pairs of kind and text.
    pub fn expected(&self) -> impl Iterator<Item = (&str, &str)> {
        let stated = self.blocks.iter().filter(|block| !GIVEN.contains(&block.kind.as_str()));
        stated.map(|block| (block.kind.as_str(), block.text.as_str()))
    }

    /// Replaces the expectations. Those of a new kind go after the last block.
    fn rewrite(&self, lines: &mut Vec<String>, mut wanted: Vec<(String, String)>) {
        let end = self.blocks.iter().map(|block| block.close).max().unwrap_or(self.line);
        let mut replaced = Vec::new();
        for block in self.blocks.iter().filter(|block| !GIVEN.contains(&block.kind.as_str())) {
            let at = wanted.iter().position(|(kind, _)| *kind == block.kind);
            replaced.push((block, at.map(|at| wanted.remove(at).1)));
        }

        let added = wanted.iter().flat_map(|(kind, text)| fenced(kind, text));
        lines.splice(end + 1..end + 1, added);
        for (block, text) in replaced.into_iter().rev() {
            let new = text.map_or_default(|text| fenced(&block.kind, &text));
            lines.splice(block.open..=block.close, new);
        }
    }
}

fn fenced(kind: &str, text: &str) -> Vec<String> {
    let content = text.lines().map(str::to_owned);
    std::iter::once(format!("{FENCE}{kind}")).chain(content).chain([FENCE.to_owned()]).collect()
}

/// The expectations that a run fulfils, as pairs of kind and text.
pub fn expectations(observed: &Observation) -> Vec<(String, String)> {
    let mut blocks = Vec::new();
    if let Some(error) = &observed.error {
        blocks.push(("error".to_owned(), error.clone()));
    }

    for (name, body) in &observed.outputs {
        blocks.push((format!("output {name}"), body.clone()));
    }

    let mut list = |kind: &str, lines: &[String]| {
        if !lines.is_empty() {
            blocks.push((kind.to_owned(), lines.join("\n")));
        }
    };
    list("events", &observed.events);
    list("log", &observed.logs);
    list("calls", &observed.calls);
    list("writes", &observed.writes);
    list("kept", &observed.kept);

    let mut errors = String::new();
    for error in &observed.errors {
        let _ = writeln!(errors, "{}", error.line());
    }

    if !errors.is_empty() {
        blocks.push(("errors".to_owned(), errors.trim_end().to_owned()));
    }
    blocks
}

#[cfg(test)]
mod tests;
