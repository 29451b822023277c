//! Executes a parsed template: text, branches, loops and calls of other templates.

use std::borrow::Cow;

use jiff::tz::TimeZone;

use crate::ast::{Action, Arg, Branch, Call, Command, Node, Pipe, Pos, Tree};
use crate::budget::{BYTES_PER_STEP, Budget, Exceeded};
use crate::collections::Collections;
use crate::error::Error;
use crate::format;
use crate::library::{Extension, Library};
use crate::marked::{MarkedText, Marker, Origin};
use crate::value::Value;

/// Limits the depth of nested blocks, calls, pipelines and arguments together. Go allows 100000
/// nested templates because its stacks grow; ours are fixed.
pub(crate) const DEPTH_MAX: usize = 400;

/// The node being evaluated, for error messages.
#[derive(Clone, Copy)]
pub(crate) enum At<'r> {
    Action(&'r Action),
    Call(&'r Call),
    Pipe(&'r Pipe),
    Command(&'r Command),
    Arg(&'r Arg),
    Nowhere,
}

impl At<'_> {
    fn place(self) -> Option<(Pos, String)> {
        Some(match self {
            At::Action(node) => (node.pos, node.to_string()),
            At::Call(node) => (node.pos, node.to_string()),
            At::Pipe(node) => (node.pos, node.to_string()),
            At::Command(node) => (node.pos, node.to_string()),
            At::Arg(node) => (node.pos(), node.to_string()),
            At::Nowhere => return None,
        })
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Flow {
    Next,
    Break,
    Continue,
}

pub(crate) type Run<T> = Result<T, Box<Error>>;

/// The state of one rendering. `'r` is the lifetime of the template and the data, `'o` that of the
/// output.
pub(crate) struct State<'r, 'o> {
    pub source: &'r str,
    /// The name under which the source was parsed.
    pub name: &'r str,
    pub trees: &'r [Tree],
    pub library: Option<&'r Library>,
    pub extension: Option<(&'r dyn Extension, &'r Collections<'r>)>,
    pub tree: &'r Tree,
    /// `json` returns a safe string instead of a plain one.
    pub html: bool,
    pub out: &'o mut String,
    /// Set if the caller asked which parts of the output are values.
    pub marker: Option<&'o mut Marker>,
    /// The zone of `.Local`; `None` is UTC.
    pub zone: Option<&'r TimeZone>,
    /// The length of `out` at which rendering stops.
    pub out_max: usize,
    pub budget: &'r Budget,
    pub depth: usize,
    pub at: At<'r>,
    /// Dot came out of an `interface {}` list or map, so Go's errors call it an interface.
    pub boxed_dot: bool,
    /// The same for the operand that was evaluated last.
    pub boxed: bool,
    pub vars: Vec<Var<'r>>,
}

/// A variable in scope. Its name includes the dollar.
pub(crate) struct Var<'r> {
    pub name: &'r str,
    pub value: Value<'r>,
    /// The value came out of an `interface {}` list or map.
    pub boxed: bool,
}

impl<'r> Var<'r> {
    fn new(name: &'r str, value: Value<'r>) -> Var<'r> {
        Var { name, value, boxed: false }
    }
}

impl<'r> State<'r, '_> {
    pub fn run(&mut self, data: Value<'r>) -> Run<()> {
        self.vars.push(Var::new("$", data.clone()));
        let tree = self.tree;
        self.list(&data, &tree.root).map(|_| ())
    }

    /// Fails at the current node with Go's wording.
    pub fn fail<T>(&self, message: impl std::fmt::Display) -> Run<T> {
        let Some((pos, context)) = self.at.place() else {
            let text = format!("template: {}: {message}", self.tree.name);
            return Err(Box::new(Error::Execute(text)));
        };
        let (line, column) = place(self.source, pos);
        let name = self.name;
        let tree = gofmt::quote(&self.tree.name);
        Err(Box::new(Error::Execute(format!(
            "template: {name}:{line}:{column}: executing {tree} at <{context}>: {message}"
        ))))
    }

    fn limit<T>(&self, limit: String) -> Run<T> {
        Err(Box::new(Error::Limit { name: self.name.to_owned(), limit }))
    }

    /// Turns a refusal of the budget into the error of the rendering.
    pub fn afford<T>(&self, charged: Result<T, Exceeded>) -> Run<T> {
        charged.or_else(|exceeded| self.limit(exceeded.to_string()))
    }

    pub fn charge(&self, steps: usize) -> Run<()> {
        self.afford(self.budget.charge(steps))
    }

    pub fn charge_bytes(&self, bytes: usize) -> Run<()> {
        self.afford(self.budget.charge_bytes(bytes))
    }

    /// Counts the string that a call has returned.
    pub fn charge_result(&self, value: &Value<'_>) -> Run<()> {
        self.afford(self.budget.charge_text(value.text().map_or(0, str::len)))
    }

    /// Returns the index of the innermost variable with a name.
    pub fn find_var(&self, name: &str) -> Run<usize> {
        let Some(index) = self.vars.iter().rposition(|var| var.name == name) else {
            return self.fail(format_args!("undefined variable: {name}"));
        };
        self.charge(search_steps(self.vars.len() - index, name))?;
        Ok(index)
    }

    /// Clones a value. Borrowed text is free, owned text is counted.
    pub fn copy(&self, value: &Value<'r>) -> Run<Value<'r>> {
        if let Value::Str(Cow::Owned(text)) | Value::Safe(_, Cow::Owned(text)) = value {
            self.charge_bytes(text.len())?;
        }
        Ok(value.clone())
    }

    pub fn deeper<T>(&mut self, work: impl FnOnce(&mut Self) -> Run<T>) -> Run<T> {
        if self.depth >= DEPTH_MAX {
            return self.fail(format_args!("exceeded maximum template depth ({DEPTH_MAX})"));
        }
        self.depth += 1;
        let result = work(self);
        self.depth -= 1;
        result
    }

    pub fn write(&mut self, text: &str) -> Run<()> {
        if self.out.len() + text.len() > self.out_max {
            return self.limit(format!("{} bytes of output", self.budget.limits().output_bytes));
        }
        self.out.push_str(text);
        Ok(())
    }

    fn list(&mut self, dot: &Value<'r>, nodes: &'r [Node]) -> Run<Flow> {
        for node in nodes {
            self.charge(1)?;
            let flow = self.node(dot, node)?;
            if flow != Flow::Next {
                return Ok(flow);
            }
        }
        Ok(Flow::Next)
    }

    fn node(&mut self, dot: &Value<'r>, node: &'r Node) -> Run<Flow> {
        match node {
            Node::Text(text) => self.write(&text.text)?,
            Node::Action(action) => self.action(dot, action)?,
            Node::If(branch) => return self.deeper(|state| state.if_or_with(dot, branch, false)),
            Node::With(branch) => return self.deeper(|state| state.if_or_with(dot, branch, true)),
            Node::Range(branch) => return self.deeper(|state| state.range(dot, branch)),
            Node::Template(call) => {
                self.at = At::Call(call);
                self.deeper(|state| state.call_template(dot, call))?;
            }
            Node::Break(..) => return Ok(Flow::Break),
            Node::Continue(..) => return Ok(Flow::Continue),
        }
        Ok(Flow::Next)
    }

    fn action(&mut self, dot: &Value<'r>, action: &'r Action) -> Run<()> {
        self.at = At::Action(action);
        let value = self.pipeline(dot, &action.pipe)?;
        if !action.pipe.decl.is_empty() {
            return Ok(());
        }

        self.at = At::Action(action);
        let start = self.out.len();
        self.print(&value)?;
        if let Some(marker) = &mut self.marker {
            marker.printed(start, &value, &self.out[start..]);
        }
        Ok(())
    }

    fn print(&mut self, value: &Value<'r>) -> Run<()> {
        match value {
            Value::Nil => self.write("<no value>"),
            Value::Str(text) | Value::Safe(_, text) => self.write(text),
            value => {
                let values = std::slice::from_ref(value);
                self.afford(self.budget.charge_printing(values))?;
                let text = format::print(values);
                self.afford(self.budget.charge_text(text.len()))?;
                self.write(&text)
            }
        }
    }

    fn if_or_with(&mut self, dot: &Value<'r>, branch: &'r Branch, with: bool) -> Run<Flow> {
        let mark = self.vars.len();
        let flow = self.arms(dot, branch, with);
        self.vars.truncate(mark);
        flow
    }

    fn arms(&mut self, dot: &Value<'r>, branch: &'r Branch, with: bool) -> Run<Flow> {
        for arm in &branch.arms {
            self.charge(1)?;
            let value = self.pipeline(dot, &arm.pipe)?;
            if value.truth() {
                if !with {
                    return self.list(dot, &arm.body);
                }
                let boxed = std::mem::take(&mut self.boxed_dot);
                let flow = self.list(&value, &arm.body);
                self.boxed_dot = boxed;
                return flow;
            }
        }

        self.list(dot, &branch.otherwise)
    }

    fn range(&mut self, dot: &Value<'r>, branch: &'r Branch) -> Run<Flow> {
        let mark = self.vars.len();
        let flow = self.iterate(dot, branch);
        self.vars.truncate(mark);
        // `break` and `continue` only affect this loop.
        flow.map(|()| Flow::Next)
    }

    fn iterate(&mut self, dot: &Value<'r>, branch: &'r Branch) -> Run<()> {
        let Some(arm) = branch.arms.first() else {
            return Ok(());
        };
        let value = self.pipeline(dot, &arm.pipe)?;
        let mark = self.vars.len();

        let count = match &value {
            Value::Nil => 0,
            Value::List(span) => span.len(),
            Value::Map(map) => map.len(),
            Value::Int(_) | Value::Native(_) | Value::Byte(_) | Value::Duration(_) | Value::Named(..) => {
                if arm.pipe.decl.len() > 1 {
                    let text = format::print(std::slice::from_ref(&value));
                    return self
                        .fail(format_args!("can't use {text} to iterate over more than one variable"));
                }
                usize::try_from(value.integer().unwrap_or(0)).unwrap_or(0)
            }
            value => {
                let text = format::print(std::slice::from_ref(value));
                return self.fail(format_args!("range can't iterate over {text}"));
            }
        };

        if count == 0 {
            return self.list(dot, &branch.otherwise).map(|_| ());
        }

        let outer_boxed = self.boxed_dot;
        let boxed = value.holds_anything();
        for index in 0..count {
            self.charge(1)?;
            let position = index as i64;
            let (key, element) = match &value {
                Value::List(span) => (Value::Native(position), span.get(index)),
                Value::Map(map) => match map.entry(index) {
                    Some((key, element)) => (Value::from(key), Some(element)),
                    None => break,
                },
                // A range over an integer gives integers of the same type.
                Value::Int(_) => (Value::Nil, Some(Value::Int(position))),
                Value::Byte(_) => (Value::Nil, Some(Value::Byte(position as u8))),
                Value::Duration(_) => (Value::Nil, Some(Value::Duration(position))),
                Value::Named(named, _) => (Value::Nil, Some(Value::Named(named, position))),
                _ => (Value::Nil, Some(Value::Native(position))),
            };
            let element = element.unwrap_or(Value::Nil);
            self.set_loop_variables(&arm.pipe, key, &element, boxed)?;
            self.boxed_dot = boxed;

            let flow = self.list(&element, &arm.body)?;
            self.boxed_dot = outer_boxed;
            self.vars.truncate(mark);
            if flow == Flow::Break {
                break;
            }
        }
        Ok(())
    }

    /// A single variable gets the element. Two variables get the key and the element.
    fn set_loop_variables(
        &mut self,
        pipe: &'r Pipe,
        key: Value<'r>,
        element: &Value<'r>,
        boxed: bool,
    ) -> Run<()> {
        if let Some(last) = pipe.decl.last() {
            self.set_var(last, element.clone(), boxed)?;
        }
        if pipe.decl.len() > 1 {
            self.set_var(&pipe.decl[0], key, false)?;
        }
        Ok(())
    }

    fn set_var(&mut self, name: &str, value: Value<'r>, boxed: bool) -> Run<()> {
        let index = self.find_var(name)?;
        self.vars[index].value = value;
        self.vars[index].boxed = boxed;
        Ok(())
    }

    fn call_template(&mut self, dot: &Value<'r>, call: &'r Call) -> Run<()> {
        let trees = self.trees;
        let file = (self.source, self.name);
        let shared = self.library.into_iter().flat_map(Library::trees);
        let shared = shared.map(|(file, tree)| ((file.source.as_str(), file.name.as_str()), tree));
        let mut all = trees.iter().map(|tree| (file, tree)).chain(shared).enumerate();
        let Some((skipped, (called_file, tree))) = all.find(|(_, (_, tree))| tree.name == call.name) else {
            let name = gofmt::quote(&call.name);
            return self.fail(format_args!("template {name} not defined"));
        };
        self.charge(search_steps(skipped + 1, &call.name))?;

        let data = match &call.pipe {
            Some(pipe) => self.pipeline(dot, pipe)?,
            None => Value::Nil,
        };

        let outer = (
            std::mem::replace(&mut self.tree, tree),
            std::mem::take(&mut self.vars),
            std::mem::take(&mut self.boxed_dot),
        );

        (self.source, self.name) = called_file;
        self.vars.push(Var::new("$", data.clone()));
        let result = self.list(&data, &tree.root);
        if result.is_ok() {
            (self.source, self.name) = file;
            (self.tree, self.vars, self.boxed_dot) = outer;
        }
        result.map(|_| ())
    }

    /// Evaluates a pipeline. The variables that it declares remain until the block ends.
    pub fn pipeline(&mut self, dot: &Value<'r>, pipe: &'r Pipe) -> Run<Value<'r>> {
        self.at = At::Pipe(pipe);
        let mut value = None;
        for command in &pipe.cmds {
            value = Some(self.command(dot, command, value)?);
        }

        let value = value.unwrap_or(Value::Nil);
        if let (Some(marker), [command]) = (&mut self.marker, &*pipe.cmds)
            && let [Arg::Str { text, .. }] = &*command.args
        {
            marker.produced(MarkedText::new(Origin::Author, text), self.budget);
            self.charge_bytes(text.len())?;
        }

        for name in &pipe.decl {
            if pipe.assign {
                self.set_var(name, value.clone(), false)?;
            } else {
                self.vars.push(Var::new(name, value.clone()));
            }
        }

        // The result of a pipeline is never an interface.
        self.boxed = false;
        Ok(value)
    }
}

/// The cost of comparing a name with `count` others.
fn search_steps(count: usize, name: &str) -> usize {
    count / 64 + count * (name.len() / BYTES_PER_STEP)
}

/// Returns the line, from 1, and the column in bytes, from 0.
pub(crate) fn place(source: &str, pos: Pos) -> (usize, usize) {
    let before = source.get(..pos).unwrap_or(source);
    let line = 1 + before.matches('\n').count();
    let column = before.rfind('\n').map_or(before.len(), |newline| before.len() - newline - 1);
    (line, column)
}
