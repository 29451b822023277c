//! Completions for a position in a script.

use crate::cursor::{Cursor, Receiver};
use crate::manual;
use crate::syntax;
use handler::HandlerKind;
use std::collections::BTreeSet;
use tick::ast::{Link, Span};
use tick::{Host, Token, TokenKind};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CompletionKind {
    Node,
    Property,
    Handler,
    Function,
    Variable,
    /// A measurement, a field or a tag.
    Field,
    Keyword,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Completion {
    pub kind: CompletionKind,
    /// The text to insert.
    pub name: String,
    /// An example of the call, a type, or nothing.
    pub detail: String,
    /// Markdown.
    pub about: String,
}

impl Completion {
    fn new(kind: CompletionKind, name: impl Into<String>) -> Completion {
        Completion { kind, name: name.into(), detail: String::new(), about: String::new() }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Completions {
    /// The part of the text that an item replaces.
    pub replaces: Span,
    /// The likeliest first.
    pub items: Vec<Completion>,
}

/// A measurement that arrives at a server.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Measurement {
    pub name: String,
    pub fields: Vec<String>,
    pub tags: Vec<String>,
}

/// True if a measurement, field or tag name is expected at `offset`. Only then does [`complete`] use `arriving`.
pub fn is_name(text: &str, offset: usize) -> bool {
    let cursor = Cursor::at(text, offset);
    cursor.tokens.last().is_some_and(|last| quote(&cursor, *last).is_some())
}

/// The opening quote of an unterminated string or reference.
fn quote(cursor: &Cursor<'_>, last: Token) -> Option<char> {
    let first = cursor.word(last).chars().next().filter(|first| ['"', '\''].contains(first));
    if last.kind == TokenKind::Error { first } else { None }
}

/// Returns the completions at `offset`, without filtering them by the typed prefix. `arriving` is empty if the
/// incoming measurements are unknown.
pub fn complete(text: &str, offset: usize, arriving: &[Measurement]) -> Completions {
    let mut cursor = Cursor::at(text, offset);
    let here = text.floor_char_boundary(offset) as u32;
    let mut replaces = Span { start: here, end: here };
    if cursor.is_in_comment || (cursor.tokens.is_empty() && text.len() > tick::MAX_SCRIPT_BYTES) {
        return Completions { replaces, items: Vec::new() };
    }

    let last = cursor.tokens.last().copied();
    if let Some(last) = last.filter(|last| last.kind == TokenKind::Error) {
        let quote = quote(&cursor, last);
        cursor.tokens.pop();
        replaces.start = last.span.start + 1;
        let items = quote.map(|quote| names(text, last.span, &cursor, quote, arriving));
        return Completions { replaces, items: items.unwrap_or_default() };
    }

    let is_operand = |kind| {
        use TokenKind::{Duration, Number, RBracket, RParen, Reference, Regex, String};
        matches!(kind, Duration | Number | RBracket | RParen | Reference | Regex | String)
    };

    if last.is_some_and(|last| last.span.end == here && is_operand(last.kind)) {
        // Only a link or an operator can follow.
        return Completions { replaces, items: Vec::new() };
    }

    let is_word = |kind| matches!(kind, TokenKind::Ident | TokenKind::Var | TokenKind::Dbrp);
    if let Some(last) = last.filter(|last| last.span.end == here && is_word(last.kind)) {
        replaces.start = last.span.start;
        cursor.tokens.pop();
    }

    let before = cursor.tokens.len().wrapping_sub(1);
    let items = if cursor.is_link(before) {
        cursor.receiver(before).map_or_default(|receiver| members(&receiver, cursor.kind(before)))
    } else {
        words(text, &cursor)
    };
    Completions { replaces, items }
}

fn members(receiver: &Receiver, link: Option<TokenKind>) -> Vec<Completion> {
    let link = if link == Some(TokenKind::Pipe) { Link::Chain } else { Link::Property };
    let names = receiver.recorder.members(receiver.object, link);
    let mut items: Vec<Completion> = names.iter().map(|name| member(receiver, link, name)).collect();
    // The options of the handler that was opened last, then the node's own properties.
    let open = open_handler(receiver);
    items.sort_by_key(|item| (item.kind == CompletionKind::Handler, !has_option(open, &item.name)));
    items
}

fn member(receiver: &Receiver, link: Link, name: &str) -> Completion {
    let call = describe_member(receiver, link, name);
    let kind = match link {
        Link::Chain => CompletionKind::Node,
        _ if !has_option(open_handler(receiver), name) && handler_of(name).is_some() => {
            CompletionKind::Handler
        }
        _ => CompletionKind::Property,
    };

    let (detail, about) = call.unwrap_or_default();
    Completion { detail, about, ..Completion::new(kind, name) }
}

/// An example of the call of a member, and its description in Markdown.
pub fn describe_member(receiver: &Receiver, link: Link, name: &str) -> Option<(String, String)> {
    if link == Link::Chain {
        let node = manual::NODES.get(name)?;
        return Some((node.entry.call.to_owned(), node.entry.text.clone()));
    }

    let option = open_handler(receiver).and_then(|kind| option(kind, name));
    if let Some(about) = option {
        return Some((format!("{name}(…)"), about.to_owned()));
    }

    let node = receiver.recorder.builder.nodes().get(receiver.object.0 as usize)?;
    if let Some(entry) = manual::property(node.kind.name, name) {
        return Some((entry.call.to_owned(), entry.text.clone()));
    }

    let kind = handler_of(name)?;
    Some((format!("{name}()"), kind.about.to_owned()))
}

fn handler_of(method: &str) -> Option<&'static HandlerKind> {
    let opens =
        |kind: &&&HandlerKind| kind.method.as_ref().is_some_and(|own| own.name.eq_ignore_ascii_case(method));
    handler::KINDS.iter().find(opens).copied()
}

/// The handler to which the next property belongs.
fn open_handler(receiver: &Receiver) -> Option<&'static HandlerKind> {
    let described = receiver.recorder.describe(receiver.object);
    let opened = |kind: &&&HandlerKind| {
        kind.method.as_ref().is_some_and(|method| described.strip_prefix("*pipeline.") == Some(method.go))
    };
    handler::KINDS.iter().find(opened).copied()
}

/// The description of a handler's option.
fn option(kind: &HandlerKind, property: &str) -> Option<&'static str> {
    let has = |name: &&str| name.eq_ignore_ascii_case(property);
    kind.options.iter().find(|option| option.properties.iter().any(has)).map(|option| option.about)
}

fn has_option(open: Option<&HandlerKind>, name: &str) -> bool {
    open.is_some_and(|kind| option(kind, name).is_some())
}

/// Variables, functions and keywords.
fn words(text: &str, cursor: &Cursor<'_>) -> Vec<Completion> {
    let program = syntax::parse(text).program;
    let mut items: Vec<Completion> = Vec::new();
    for var in tick::declared_vars(&program) {
        let detail = var.value_type.map_or("", |ty| ty.declared_name());
        let about = var.description.clone();
        items.push(Completion {
            detail: detail.to_owned(),
            about,
            ..Completion::new(CompletionKind::Variable, &var.name.name)
        });
    }

    if cursor.is_in_lambda() {
        items.extend(lambda::functions().map(|function| Completion {
            detail: signatures(function),
            about: function.doc.to_owned(),
            ..Completion::new(CompletionKind::Function, function.name)
        }));
        items.extend(
            ["AND", "OR", "TRUE", "FALSE"].map(|word| Completion::new(CompletionKind::Keyword, word)),
        );
        return items;
    }

    let keywords: &[&str] = match cursor.tokens.last() {
        None => &["stream", "batch", "var", "dbrp"],
        _ if cursor.open_call().is_some() => &["lambda:", "TRUE", "FALSE", "stream", "batch"],
        Some(_) => &["stream", "batch", "lambda:", "TRUE", "FALSE"],
    };
    items.extend(keywords.iter().map(|&word| Completion::new(CompletionKind::Keyword, word)));
    items
}

/// The ways to call a function of lambda expressions.
pub fn signatures(function: &lambda::Function) -> String {
    let describe =
        |signature: &lambda::Signature| format!("{}{signature} {}", function.name, signature.result);
    function.signatures.iter().map(describe).collect::<Vec<_>>().join("\n")
}

/// More names than anybody looks through.
const NAMES_MAX: usize = 500;

/// Calls whose string arguments name fields or tags, in addition to the InfluxQL functions.
const NAMING: [&str; 10] =
    ["as", "groupBy", "field", "tag", "keep", "tags", "on", "derivative", "exclude", "changeDetect"];

fn names_fields(call: &str) -> bool {
    NAMING.contains(&call) || pipeline::nodes::influxql::all().any(|kind| kind.name == call)
}

/// Names that can stand between quotes. `open` is where they begin.
fn names(
    text: &str,
    open: Span,
    cursor: &Cursor<'_>,
    quote: char,
    arriving: &[Measurement],
) -> Vec<Completion> {
    let call = cursor.open_call().map_or("", |call| cursor.word(cursor.tokens[call.name]));
    let is_measurement = quote == '\'' && call == "measurement";
    if quote == '\'' && !is_measurement && !names_fields(call) {
        return Vec::new();
    }

    let escaped = |name: &str| name.replace(quote, &format!("\\{quote}"));
    let item = |(name, detail): (&str, String)| Completion {
        detail,
        ..Completion::new(CompletionKind::Field, escaped(name))
    };

    if is_measurement {
        return arriving
            .iter()
            .take(NAMES_MAX)
            .map(|measurement| item((&measurement.name, String::new())))
            .collect();
    }

    // An unterminated quote would pair with the next one, so the rest of its line is replaced.
    let (before, after) = text.split_at(open.start as usize);
    let script = format!("{before}x{}", after.find('\n').map_or("", |end| &after[end..]));
    let (known, measurements) = named(&script);

    let is_read = |measurement: &&Measurement| measurements.contains(&*measurement.name);
    let reads_any = arriving.iter().any(|measurement| is_read(&measurement));
    let read = arriving.iter().filter(|measurement| !reads_any || is_read(measurement));
    let from_data = read.flat_map(|measurement| {
        let fields =
            measurement.fields.iter().map(move |name| (&**name, format!("field of {}", measurement.name)));
        fields
            .chain(measurement.tags.iter().map(move |name| (&**name, format!("tag of {}", measurement.name))))
    });

    let mut seen = BTreeSet::new();
    let from_script = known.iter().map(|name| (*name, String::new()));
    let from_data: Vec<_> = from_data.filter(|(name, _)| seen.insert(*name)).collect();
    let from_script = from_script.filter(|(name, _)| !seen.contains(name));
    from_data.iter().cloned().chain(from_script).take(NAMES_MAX).map(item).collect()
}

/// The fields and tags, and the measurements, that a script names anywhere.
fn named(script: &str) -> (BTreeSet<&str>, BTreeSet<&str>) {
    let mut names = BTreeSet::new();
    let mut measurements = BTreeSet::new();
    let mut call = "";
    let tokens = tick::tokens(script);
    for (at, token) in tokens.iter().enumerate() {
        let word = &script[token.span.start as usize..token.span.end as usize];
        let is_call = || tokens.get(at + 1).is_some_and(|next| next.kind == TokenKind::LParen);
        match token.kind {
            TokenKind::Ident if is_call() => call = word,
            TokenKind::Reference => drop(names.insert(word.trim_matches('"'))),
            TokenKind::String if call == "measurement" => {
                measurements.insert(word.trim_matches('\''));
            }
            TokenKind::String if names_fields(call) => drop(names.insert(word.trim_matches('\''))),
            _ => {}
        }
    }
    (names, measurements)
}
