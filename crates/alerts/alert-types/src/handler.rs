//! A handler's definition, compiled.

use crate::role::{Role, repeat_interval};
use crate::{DefinitionError, HandlerSpec, MatchExpression};
use model::{Event, Level, Time};
use std::sync::Arc;

/// A handler on a topic, with its compiled match expression.
#[derive(Clone, Debug)]
pub struct Handler {
    pub spec: Arc<HandlerSpec>,
    pub matching: Matching,
    pub role: Role,
    /// The time between reminders, in nanoseconds.
    pub repeat: Option<i64>,
    /// Defined by a user. Otherwise the handler belongs to the script whose topic this is.
    pub defined: bool,
}

/// Selects the events for a handler.
#[derive(Clone, Debug)]
pub enum Matching {
    All,
    Expression(Arc<MatchExpression>),
    /// No event, because the expression cannot be read. The text says why.
    Broken(String),
}

impl Handler {
    /// Compiles the match expression.
    pub fn new(spec: HandlerSpec) -> Result<Handler, DefinitionError> {
        let matching = match spec.matching.as_str() {
            "" => Matching::All,
            text => Matching::Expression(Arc::new(MatchExpression::compile(text)?)),
        };
        let role = Role::of(&spec)?;
        let repeat = repeat_interval(&spec)?;
        Ok(Handler { matching, role, repeat, spec: Arc::new(spec), defined: false })
    }

    /// Marks the handler as defined by a user.
    pub fn defined(self) -> Handler {
        Handler { defined: true, ..self }
    }

    /// Takes a definition that was accepted before, perhaps by another version. One that is invalid now must
    /// not keep the server from starting.
    pub fn load(spec: HandlerSpec) -> Handler {
        Handler::new(spec.clone()).unwrap_or_else(|error| Handler {
            spec: Arc::new(spec),
            matching: Matching::Broken(error.to_string()),
            role: Role::Deliver,
            repeat: None,
            defined: false,
        })
    }

    /// Evaluates the match expression. The error says why that is not possible.
    pub fn matches(&self, event: &Event, previous_level: Level, now: Time) -> Result<bool, String> {
        match &self.matching {
            Matching::All => Ok(true),
            Matching::Expression(matcher) => matcher.matches(event, previous_level, now),
            Matching::Broken(error) => Err(error.clone()),
        }
    }
}
