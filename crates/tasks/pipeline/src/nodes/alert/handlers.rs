//! Handlers that a script attaches to an alert: `.log('/tmp/x').mode(0644)`. They become handlers of the node's
//! anonymous topic, with the options that topic handlers have. The crate `handler` describes the kinds, and
//! the caller of the compiler passes them in.

use crate::args::{Args, ArgumentError, same_name};
use crate::node::needs::InlineHandler;
use serde_json::{Map, Value};

pub use crate::node::handlers::{GlobalHandlers, InlineKind, Method, Property, Setter, field, flag};

/// The object that the next property of a script belongs to. Kapacitor's errors distinguish these, and only a
/// handler has a handler's properties.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Receiver {
    Node,
    /// The node, after one of the properties that Kapacitor implements as methods.
    Data,
    /// The handler that was opened last.
    Handler,
}

impl InlineKind {
    /// Adds the properties to the error about too many arguments, such as those of `.slack('#alerts')`.
    fn hint(&self, refused: ArgumentError) -> ArgumentError {
        match (refused, self.properties.as_slice()) {
            (ArgumentError::TooMany(why), [first, ..]) => {
                let method = self.method.name;
                let names = self.properties.iter().map(|property| property.name);
                let names = names.collect::<Vec<_>>().join(", ");
                ArgumentError::Here(format!("{why}; write .{method}().{}(…). It has: {names}", first.name))
            }
            (refused, _) => refused,
        }
    }
}

/// A handler as the script describes it.
#[derive(Clone, Debug)]
pub(super) struct ScriptHandler {
    kind: InlineKind,
    options: Map<String, Value>,
}

impl ScriptHandler {
    /// Returns `None` if no handler is opened by that name.
    pub fn open(kinds: &[InlineKind], args: &Args<'_>) -> Result<Option<ScriptHandler>, ArgumentError> {
        if let Some(kind) = kinds.iter().find(|kind| same_name(args.name, kind.method.name)) {
            let opened = (kind.method.open)(args).map_err(|refused| kind.hint(refused))?;
            let options = opened.into_iter().map(|(name, value)| (name.to_owned(), value));
            return Ok(Some(ScriptHandler { kind: kind.clone(), options: options.collect() }));
        }
        Ok(None)
    }

    pub fn properties(&self) -> impl Iterator<Item = &'static str> {
        self.kind.properties.iter().map(|property| property.name)
    }

    /// Sets a property. Returns false if the handler does not have it.
    pub fn set(&mut self, args: &Args<'_>) -> Result<bool, ArgumentError> {
        let Some(property) = self.kind.properties.iter().find(|property| same_name(args.name, property.name))
        else {
            return Ok(false);
        };
        (property.set)(self.options.entry(property.option).or_insert(Value::Null), args)?;
        Ok(true)
    }

    /// Name in Kapacitor's errors.
    pub fn go(&self) -> &'static str {
        self.kind.method.go
    }

    /// Checks the handler once the script has been read.
    pub fn validate(&self) -> Result<(), String> {
        (self.kind.method.validate)(&self.options)
    }

    /// Checks the handler when the task starts, as far as the node can.
    pub fn check(&self) -> Result<(), String> {
        (self.kind.method.check)(&self.options)
    }

    /// Returns the definition for the node's topic.
    pub fn definition(&self) -> InlineHandler {
        InlineHandler { kind: self.kind.name, options: self.options.clone() }
    }
}
