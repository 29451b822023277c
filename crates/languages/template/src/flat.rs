//! The fast path for templates that consist only of literal text, fields, `index .Map "key"` and
//! `json .`.
//!
//! The evaluator handles everything else, and takes over if a field is missing or has an unexpected
//! type, because it knows Go's errors. Both must print the same.

use crate::ast::{Action, Arg, Command, Node};
use crate::function::Function;
use crate::html::{self, Escaper};
use crate::number;
use crate::value::{Element, JsonOutcome, Object, Value};

#[derive(Clone, Debug)]
pub(crate) struct FlatTemplate {
    steps: Box<[Step]>,
}

#[derive(Clone, Debug)]
struct Step {
    /// The value is escaped for HTML text.
    html: bool,
    operation: Operation,
}

#[derive(Clone, Debug)]
enum Operation {
    Text(Box<str>),
    Field(Box<str>),
    /// `.ServerInfo.Hostname`, `.Tags.host`
    Inner(Box<str>, Box<str>),
    /// `index .Tags "host"`
    Index(Box<str>, Box<str>),
    /// `json .` or `jsonCompact .`, with the text that follows the JSON.
    Json(&'static str),
}

impl FlatTemplate {
    /// Returns `None` if the template is not simple enough.
    pub fn compile(nodes: &[Node]) -> Option<FlatTemplate> {
        let steps: Option<Vec<Step>> = nodes
            .iter()
            .map(|node| match node {
                Node::Text(text) => {
                    let operation = Operation::Text(text.text.as_str().into());
                    Some(Step { html: false, operation })
                }
                Node::Action(action) => action_step(action),
                _ => None,
            })
            .collect();
        Some(FlatTemplate { steps: steps?.into_boxed_slice() })
    }

    /// Returns false if the evaluator must take over. The caller then discards what was appended.
    #[inline]
    pub fn render(&self, data: &dyn Object, out: &mut String, out_max: usize) -> bool {
        for step in &*self.steps {
            let done = match &step.operation {
                Operation::Text(text) => {
                    out.push_str(text);
                    true
                }
                Operation::Field(name) => match data.field(name) {
                    Some(value) => put(out, &value, step.html),
                    None => false,
                },
                Operation::Inner(name, inner) => match data.field(name) {
                    Some(Value::Object(object)) => match object.field(inner) {
                        Some(value) => put(out, &value, step.html),
                        None => false,
                    },
                    Some(Value::Map(map)) => match map.get(inner) {
                        Some(value) => put(out, &value, step.html),
                        None => false,
                    },
                    _ => false,
                },
                Operation::Index(name, key) => match data.field(name) {
                    Some(Value::Map(map)) => match map.get(key) {
                        Some(value) => put(out, &value, step.html),
                        None => map.element() == Element::Text,
                    },
                    _ => false,
                },
                Operation::Json(end) => put_json(out, data, step.html, end),
            };

            if !done || out.len() > out_max {
                return false;
            }
        }
        true
    }
}

fn action_step(action: &Action) -> Option<Step> {
    if !action.pipe.decl.is_empty() {
        return None;
    }

    let (command, html) = match &*action.pipe.cmds {
        [command] => (command, false),
        [command, escape] if is_html_text(escape) => (command, true),
        _ => return None,
    };

    let operation = match &*command.args {
        [Arg::Field(_, idents)] => match &**idents {
            [name] => Operation::Field(name.as_str().into()),
            [name, inner] => Operation::Inner(name.as_str().into(), inner.as_str().into()),
            _ => return None,
        },
        [Arg::Function(_, Function::Index), Arg::Field(_, idents), Arg::Str { text, .. }] => {
            match &**idents {
                [name] => Operation::Index(name.as_str().into(), text.as_str().into()),
                _ => return None,
            }
        }
        [Arg::Function(_, Function::Json), Arg::Dot(_)] => Operation::Json("\n"),
        [Arg::Function(_, Function::JsonCompact), Arg::Dot(_)] => Operation::Json(""),
        _ => return None,
    };
    Some(Step { html, operation })
}

fn is_html_text(command: &Command) -> bool {
    let escape = Function::Escape(Escaper::Html);
    matches!(&*command.args, [Arg::Function(_, function)] if *function == escape)
}

/// Only handles objects that write their own JSON. The evaluator handles the others and their
/// errors.
fn put_json(out: &mut String, data: &dyn Object, html: bool, end: &str) -> bool {
    let encoded = if html { data.json_in_html(out) } else { data.json(out) };
    out.push_str(end);
    encoded == JsonOutcome::Written
}

#[inline]
fn put(out: &mut String, value: &Value<'_>, html: bool) -> bool {
    match value {
        Value::Str(text) if html => html::put_text(out, text),
        Value::Str(text) => out.push_str(text),
        Value::Int(number) | Value::Native(number) => number::format_int(out, *number),
        Value::Duration(nanos) => number::format_duration(out, *nanos),
        Value::Bool(flag) => out.push_str(if *flag { "true" } else { "false" }),
        Value::Float(number) => {
            let start = out.len();
            number::format_float_g(out, *number);
            escape_plus(out, start, html);
        }
        Value::Time(time) => {
            let start = out.len();
            time.put_string(out);
            escape_plus(out, start, html);
        }
        _ => return false,
    }
    true
}

/// Escapes the plus sign of an exponent, infinity or offset. A number or time has at most one, and
/// no other character that HTML escapes.
fn escape_plus(out: &mut String, start: usize, html: bool) {
    if html && let Some(at) = out[start..].find('+') {
        out.replace_range(start + at..=start + at, "&#43;");
    }
}
