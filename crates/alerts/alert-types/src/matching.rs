//! Match expressions, which select the events for a topic handler.

mod lint;

use crate::DefinitionError;
use lambda::{Env, FunctionSet, Lambda, Lookup, MatchCall, Scope, State};
use model::{Event, Level, Name, Time};
use tick::ast::ExprKind;

/// A compiled match expression: `level() >= WARNING AND "host" =~ /db/`.
#[derive(Clone, Debug)]
pub struct MatchExpression {
    lambda: Lambda,
    /// The tags that an event must have: all in the expression, except those that it passes to `isPresent`.
    required_tags: Vec<Name>,
}

impl MatchExpression {
    /// Refuses functions that remember earlier events (`count`, `sigma`, `spread`). All members
    /// would have to agree on their state, and Kapacitor forgets it at every restart.
    pub fn compile(text: &str) -> Result<MatchExpression, DefinitionError> {
        let expression =
            tick::parse_lambda(text).map_err(|error| DefinitionError::Match(error.one_line(text)))?;
        let lambda = Lambda::compile(&expression, FunctionSet::Match)
            .map_err(|error| DefinitionError::Match(error.one_line(text)))?;
        if lambda.is_stateful() {
            let reason = "it calls a function that remembers earlier events (count, sigma, spread), use one that does not";
            return Err(DefinitionError::Match(reason.to_owned()));
        }

        let mut required_tags = lambda.references().to_vec();
        lint::walk(&expression, &mut |expr| {
            if let ExprKind::Call(call) = &expr.kind
                && call.name.name == "isPresent"
                && let Some(ExprKind::Reference(tag)) = call.args.first().map(|argument| &argument.kind)
            {
                required_tags.retain(|required| **required != **tag);
            }
        });
        Ok(MatchExpression { lambda, required_tags })
    }

    /// Describes the comparisons that compile, but fail for every event.
    pub fn warnings(text: &str) -> Vec<String> {
        tick::parse_lambda(text).map_or_default(|expression| lint::warnings(&expression))
    }

    /// True if the handler gets the event. `previous_level` is the event's level in the topic before.
    /// Times of day are in UTC, so that all members agree. An event that causes an error is not handled.
    pub fn matches(&self, event: &Event, previous_level: Level, now: Time) -> Result<bool, String> {
        // As in Kapacitor, the tags must exist even if evaluation does not reach them.
        require(&self.required_tags, event)?;
        let scope = EventScope { event, previous_level };
        self.lambda
            .eval_bool(&scope, &mut State::default(), &Env::utc(now))
            .map_err(|error| error.to_string())
    }
}

fn require(tags: &[Name], event: &Event) -> Result<(), String> {
    match tags.iter().find(|name| event.tags.get(name).is_none()) {
        Some(name) => Err(format!("no tag exists for {name}")),
        None => Ok(()),
    }
}

struct EventScope<'a> {
    event: &'a Event,
    previous_level: Level,
}

impl Scope for EventScope<'_> {
    fn get(&self, name: &str) -> Lookup<'_> {
        self.event.tags.get(name).map_or(Lookup::Missing, Lookup::Str)
    }

    fn time(&self) -> Time {
        self.event.state.time
    }

    fn call(&self, call: MatchCall) -> Lookup<'_> {
        let state = &self.event.state;
        match call {
            MatchCall::Changed => Lookup::Bool(state.level != self.previous_level),
            MatchCall::Level => Lookup::Int(state.level as i64),
            MatchCall::Name => Lookup::Str(&self.event.name),
            MatchCall::TaskName => Lookup::Str(&self.event.task),
            MatchCall::AlertDuration => Lookup::Duration(state.duration),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{EventState, Identity, Purpose, TagSet};
    use std::assert_matches;

    fn event(shard: u32, index: u64, id: &str, level: Level) -> Event {
        Event {
            identity: Identity { shard, index, sequence: 0 },
            topics: vec!["main:task:alert2".into(), "named".into()],
            state: EventState {
                id: id.into(),
                message: "m".into(),
                details: "d".into(),
                time: index as i64,
                duration: 0,
                level,
            },
            previous_level: Level::Ok,
            recoverable: true,
            name: "cpu".into(),
            task: "task".into(),
            group: "".into(),
            category: "".into(),
            tags: TagSet::empty(),
            fields: vec![],
            data: vec![],
            node: "alert2".into(),
            purpose: Purpose::Alert,
            inhibits: None,
            via: vec![],
        }
    }

    #[test]
    fn expressions() {
        let mut event = event(0, 1, "e", Level::Warning);
        event.tags = TagSet::new([("host", "db1")]);
        event.state.duration = 90_000_000_000;
        for (text, expected) in [
            ("TRUE", Ok(true)),
            ("changed()", Ok(true)),
            ("changed() == FALSE", Ok(false)),
            ("level() >= WARNING", Ok(true)),
            ("level() == CRITICAL OR level() == OK", Ok(false)),
            ("name() == 'cpu' AND taskName() == 'task'", Ok(true)),
            ("alertDuration() > 1m", Ok(true)),
            (r#""host" =~ /^db/"#, Ok(true)),
            (r#""host" == 'web'"#, Ok(false)),
            (r#""rack" == 'r1'"#, Err("no tag exists for rack")),
            (r#"changed() OR "rack" == 'r1'"#, Err("no tag exists for rack")),
            (r#"isPresent("host")"#, Ok(true)),
            (r#"!isPresent("rack")"#, Ok(true)),
            (r#"isPresent("rack") AND "rack" == 'r1'"#, Ok(false)),
            (r#"!isPresent("rack") OR "rack" == 'r1'"#, Ok(true)),
            (r#"isPresent("host") AND "rack" == 'r1'"#, Err("no tag exists for rack")),
            ("1", Err("")),
        ] {
            let matcher = match MatchExpression::compile(text) {
                Ok(matcher) => matcher,
                Err(error) => {
                    assert!(expected.is_err(), "{text}: {error}");
                    continue;
                }
            };

            match (matcher.matches(&event, Level::Ok, 0), expected) {
                (Ok(given), Ok(expected)) => assert_eq!(given, expected, "{text}"),
                (Err(error), Err(part)) => assert!(error.contains(part), "{text}: {error}"),
                (given, expected) => panic!("{text}: {given:?}, not {expected:?}"),
            }
        }
    }

    #[test]
    fn what_cannot_be_a_match() {
        for text in ["", "level() >", "nope()", "level() == WORST", "count() > 2", "\"host\" =~ /(/"] {
            let error = MatchExpression::compile(text).expect_err(text).to_string();
            assert!(error.starts_with("invalid match expression: "), "{error}");
        }
    }

    #[test]
    fn comparisons_that_always_fail_are_reported() {
        let mut event = event(0, 1, "e", Level::Critical);
        event.tags = TagSet::new([("cpu", "1")]);
        for (text, advice) in [
            ("level() == 'CRITICAL'", "write CRITICAL without quotes"),
            (r#"TRUE AND "warning" <= level()"#, "write WARNING without quotes"),
            ("changed() == 'true'", "write TRUE or FALSE"),
            ("alertDuration() > 300", "such as 5m"),
            (r#""cpu" == 1"#, r#"write '1' or float("cpu")"#),
        ] {
            let found = MatchExpression::warnings(text);
            assert_matches!(&found[..], [only] if only.contains(advice), "{text}: {found:?}");
            assert!(
                MatchExpression::compile(text).expect(text).matches(&event, Level::Ok, 0).is_err(),
                "{text}"
            );
        }

        for text in ["", "level() >= WARNING AND level() != 3", r#""cpu" == '1' OR alertDuration() > 5m"#] {
            assert_eq!(MatchExpression::warnings(text), [""; 0], "{text}");
        }
    }
}
