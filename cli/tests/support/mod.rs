//! A fake server, and cases read from Markdown.

pub mod runner;

use std::sync::Mutex;
use test_support::http::{Request, Response, Server};

/// A server that gives its responses in order, whatever the requests are, and records the requests.
pub struct Fake(Server);

impl Fake {
    /// Each response has a status and a body.
    pub fn start(responses: Vec<(u16, String)>) -> Self {
        let responses = Mutex::new(responses.into_iter());
        Self(Server::start(move |_| match responses.lock().unwrap().next() {
            Some((status, body)) => Response::closing(status, body),
            None => Response::closing(500, r#"{"error": "the case has no response for this"}"#),
        }))
    }

    pub fn url(&self) -> String {
        self.0.url()
    }

    /// Stops it and returns the requests: first line without the version, then the body.
    pub fn requests(self) -> Vec<String> {
        self.0.requests().iter().map(summary).collect()
    }
}

/// Method, target and, if there is one, the authorization and the body.
fn summary(request: &Request) -> String {
    let mut text = format!("{} {}", request.method(), request.target());
    if let Some(authorization) = request.header("authorization") {
        text.push_str(&format!("\nauthorization: {authorization}"));
    }
    if !request.body.is_empty() {
        text.push_str(&format!("\n{}", String::from_utf8_lossy(&request.body)));
    }
    text
}

/// One case: a heading and its blocks, each a tag line and a body.
pub struct Case {
    pub name: String,
    /// Tag and body of each fenced block.
    pub blocks: Vec<(String, String)>,
}

impl Case {
    /// Bodies of the blocks whose tag begins with `kind`, with the rest of the tag.
    pub fn all<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.blocks.iter().filter_map(move |(tag, body)| {
            let rest = tag.strip_prefix(kind)?;
            Some((rest.trim(), body.as_str()))
        })
    }

    /// The body of the one block of that kind; empty if there is none.
    pub fn single(&self, kind: &str) -> String {
        self.all(kind).next().map_or(String::new(), |(_, body)| body.to_owned())
    }
}

/// Reads the cases of a Markdown text: `##` headings and fenced blocks.
pub fn read_cases(text: &str) -> Vec<Case> {
    let mut cases: Vec<Case> = Vec::new();
    let mut lines = text.lines();
    while let Some(line) = lines.next() {
        if let Some(name) = line.strip_prefix("## ") {
            cases.push(Case { name: name.to_owned(), blocks: Vec::new() });
        } else if let Some(tag) = line.strip_prefix("```") {
            let body: String =
                lines.by_ref().take_while(|line| *line != "```").map(|line| format!("{line}\n")).collect();
            cases.last_mut().expect("a block before the first heading").blocks.push((tag.to_owned(), body));
        }
    }
    cases
}
