//! Rendered text that remembers which parts a template inserted, so that they can be escaped for their destination.

use std::ops::Range;

use crate::ast::Arg;
use crate::budget::{Budget, Exceeded};
use crate::function::Function;
use crate::library::Extension;
use crate::value::Value;

/// Where a part of a rendered text came from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// Literal text of the template, a string constant, or the result of `raw`.
    Author,
    /// An inserted value that the author or an operator wrote. It may be meant as markup or as text.
    Trusted,
    /// A value from the data.
    Value,
    /// A value that went through `urlquery`.
    UrlEncoded,
    /// A value that went through `toJson`.
    Json,
}

/// A string and the origin of each of its parts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MarkedText {
    text: String,
    /// The inserted parts, in order and without overlaps.
    values: Vec<(Range<usize>, Origin)>,
}

impl MarkedText {
    /// A text that consists of one part.
    pub fn new(origin: Origin, text: &str) -> MarkedText {
        let mut marked = MarkedText::default();
        marked.push(origin, text);
        marked
    }

    pub fn push(&mut self, origin: Origin, text: &str) {
        let start = self.text.len();
        self.text.push_str(text);
        if origin != Origin::Author && !text.is_empty() {
            self.values.push((start..self.text.len(), origin));
        }
    }

    /// Appends the bytes `range` of another text, with their origins.
    pub fn push_part(&mut self, other: &MarkedText, range: Range<usize>) {
        let first = other.values.partition_point(|(part, _)| part.end <= range.start);
        let mut end = range.start;
        for (part, origin) in other.values[first..].iter().take_while(|(part, _)| part.start < range.end) {
            let start = part.start.max(range.start);
            self.push(Origin::Author, &other.text[end..start]);
            end = part.end.min(range.end);
            self.push(*origin, &other.text[start..end]);
        }
        self.push(Origin::Author, &other.text[end..range.end]);
    }

    /// The steps for a copy of its origins.
    fn origin_steps(&self) -> usize {
        self.values.len() / 2
    }

    pub fn text(&self) -> &str {
        &self.text
    }

    /// The parts in order. None is empty.
    pub fn parts(&self) -> Vec<(Origin, &str)> {
        let mut parts = Vec::new();
        let mut end = 0;
        for (range, origin) in &self.values {
            parts.push((Origin::Author, &self.text[end..range.start]));
            parts.push((*origin, &self.text[range.clone()]));
            end = range.end;
        }

        parts.push((Origin::Author, &self.text[end..]));
        parts.retain(|(_, text)| !text.is_empty());
        parts
    }

    /// The text as a value for another template, in which the author's parts are [`Origin::Trusted`].
    #[must_use]
    pub fn to_inserted(&self) -> MarkedText {
        let mut inserted = MarkedText::default();
        for (origin, text) in self.parts() {
            inserted.push(if origin == Origin::Author { Origin::Trusted } else { origin }, text);
        }
        inserted
    }

    /// Marks another rendering of the same template, in which values may differ. Returns `None` if `text` lacks a
    /// part that the author wrote.
    pub fn transfer(&self, text: &str) -> Option<MarkedText> {
        if self.text == text {
            return Some(self.clone());
        }

        let parts = self.parts();
        let mut marked = MarkedText::default();
        let mut rest = text;
        let mut after_value = false;
        for (index, (origin, part)) in parts.iter().enumerate() {
            if matches!(origin, Origin::Value | Origin::UrlEncoded) {
                after_value = true;
                continue;
            }

            let start = if !after_value {
                if !rest.starts_with(part) {
                    return None;
                }
                0
            } else if index + 1 == parts.len() {
                rest.strip_suffix(part)?.len()
            } else {
                rest.find(part)?
            };

            marked.push(Origin::Value, &rest[..start]);
            marked.push(*origin, part);
            rest = &rest[start + part.len()..];
            after_value = false;
        }

        marked.push(Origin::Value, rest);
        Some(marked)
    }
}

/// Collects the origins of the output during one rendering.
///
/// Values carry no origin through variables and function calls, so results are recognized by their text. Data that
/// happens to equal such a result only yields text that the template produces anyway.
#[derive(Default)]
pub(crate) struct Marker {
    values: Vec<(Range<usize>, Origin)>,
    known: Vec<MarkedText>,
    /// Strings of the data whose origins the caller knows, by their address in memory.
    given: Vec<(*const str, MarkedText)>,
}

/// Results that are remembered. A loop may produce any number, and the latest ones are those that get printed.
const KNOWN_MAX: usize = 64;

/// A longer result of a function is all value, because its origins could take many times its memory.
const MIXED_BYTES_MAX: usize = 1 << 20;

impl Marker {
    pub fn new(given: &[(&str, MarkedText)]) -> Marker {
        let given = given.iter().filter(|(text, marked)| *text == marked.text);
        let given = given.map(|(text, marked)| (std::ptr::from_ref(*text), marked.clone()));
        Marker { given: given.collect(), ..Marker::default() }
    }

    fn find_given(&self, value: &Value<'_>) -> Option<&MarkedText> {
        let text = value.text()?;
        self.given.iter().find(|(address, _)| std::ptr::eq(*address, text)).map(|(_, marked)| marked)
    }

    /// Notes the origin of a result that may be printed later.
    pub fn produced(&mut self, result: MarkedText, budget: &Budget) {
        budget.add(result.origin_steps());
        self.known.retain(|known| known.text != result.text);
        if self.known.len() == KNOWN_MAX {
            self.known.remove(0);
        }
        self.known.push(result);
    }

    /// Notes the result of a function. `first` is its first argument as written.
    pub fn called(
        &mut self,
        function: Function,
        first: Option<&Arg>,
        arguments: &[Value<'_>],
        result: &str,
        budget: &Budget,
    ) -> Result<(), Exceeded> {
        let origin = match (function, first) {
            (Function::Raw | Function::Extended("safeHtml" | "safeUrl"), _) => Origin::Author,
            (Function::Extended("toJson"), _) => Origin::Json,
            (Function::UrlQuery, _) => Origin::UrlEncoded,
            (Function::Printf, Some(Arg::Str { text, .. })) if result.len() <= MIXED_BYTES_MAX => {
                return self.formatted(text, arguments, result, budget);
            }
            _ => return Ok(()),
        };
        self.produced(MarkedText::new(origin, result), budget);
        Ok(())
    }

    /// Notes the result of an extension's function. The constants that enter a list or a map remain the author's.
    pub fn extension_called(
        &mut self,
        extension: &dyn Extension,
        function: &str,
        written: &[Arg],
        arguments: &[Value<'_>],
        result: &Value<'_>,
        budget: &Budget,
    ) -> Result<(), Exceeded> {
        if result.text().is_some_and(|text| text.len() > MIXED_BYTES_MAX) {
            return Ok(());
        }

        let mut origins = Vec::with_capacity(arguments.len());
        for (index, argument) in arguments.iter().enumerate() {
            let text = argument.text().unwrap_or_default();
            let marked = match written.get(index) {
                Some(Arg::Str { .. }) => MarkedText::new(Origin::Author, text),
                _ => self.find(text).cloned().unwrap_or_else(|| MarkedText::new(Origin::Value, text)),
            };
            budget.charge(marked.origin_steps())?;
            origins.push(marked);
        }

        if matches!(result, Value::List(_) | Value::Map(_)) {
            for argument in origins {
                if argument.values.is_empty() {
                    self.produced(argument, budget);
                }
            }
        } else if let Some(marked) = extension.mark(function, arguments, &origins) {
            self.produced(marked, budget);
        }
        Ok(())
    }

    /// Notes the result of `printf` with a constant format, whose literal text the author wrote.
    fn formatted(
        &mut self,
        format: &str,
        arguments: &[Value<'_>],
        result: &str,
        budget: &Budget,
    ) -> Result<(), Exceeded> {
        let mut pattern = MarkedText::default();
        let mut rest = format;
        while let Some((literal, verb)) = rest.split_once('%') {
            pattern.push(Origin::Author, literal);
            let end =
                verb.find(|c: char| c.is_ascii_alphabetic() || c == '%').map_or(verb.len(), |at| at + 1);
            pattern.push(if verb.starts_with('%') { Origin::Author } else { Origin::Value }, "%");
            rest = &verb[end..];
        }

        pattern.push(Origin::Author, rest);
        // Each verb is looked up among the arguments.
        budget.charge(pattern.values.len() * arguments.len() / 64)?;
        let Some(parts) = pattern.transfer(result) else { return Ok(()) };
        let mut marked = MarkedText::default();
        for (origin, text) in parts.parts() {
            let argument = arguments.iter().find(|argument| argument.text() == Some(text));
            let given = argument.and_then(|argument| self.find_given(argument));
            let known = if origin == Origin::Author { None } else { self.find(text).or(given) };
            match known {
                Some(known) => {
                    for (origin, text) in known.parts() {
                        marked.push(origin, text);
                    }
                }
                None => marked.push(origin, text),
            }
        }
        self.produced(marked, budget);
        Ok(())
    }

    fn find(&self, text: &str) -> Option<&MarkedText> {
        self.known.iter().find(|known| known.text == text)
    }

    /// Notes that an action printed `value` as `text` at the offset `start`.
    pub fn printed(&mut self, start: usize, value: &Value<'_>, text: &str) {
        let values = match self.find(text).or_else(|| self.find_given(value)) {
            Some(known) => known.values.clone(),
            None if text.is_empty() => return,
            None => vec![(0..text.len(), Origin::Value)],
        };
        let moved =
            values.into_iter().map(|(range, origin)| (start + range.start..start + range.end, origin));
        self.values.extend(moved);
    }

    pub fn finish(self, text: String) -> MarkedText {
        MarkedText { text, values: self.values }
    }
}
