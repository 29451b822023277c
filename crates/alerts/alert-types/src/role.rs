//! The roles of handlers. Most handlers send events to a receiver. `publish` gives an event to
//! other topics, `aggregate` sends a summary of many events to another topic, and `escalate` gives alerts to another topic
//! that nobody acknowledges in time. These run where events are agreed on, so that they happen once.

use crate::spec::{Options, integer};
use crate::summary::Summary;
use crate::{DefinitionError, HandlerSpec, MatchExpression, check_handler_id};
use model::{EventState, Level, Name, TagSet};
use serde_json::Value;
use std::sync::Arc;
use template::Template;

/// Kind of the handlers that give events to other topics.
pub const PUBLISH: &str = "publish";

/// Kind of the handlers that summarize events.
pub const AGGREGATE: &str = "aggregate";

/// Kind of the handlers that give alerts to another topic when nobody acknowledges them in time.
pub const ESCALATE: &str = "escalate";

/// Kind of the handlers that give alerts to the routing tree.
pub const ROUTE: &str = "route";

/// The warning about such a handler on a server without a tree. The CLI recognizes it by this text.
pub const NO_TREE_WARNING: &str = "there is no routing tree; see kapacitor routes apply";

/// Kind of the handlers that stand for the integrations of a routing tree's receivers. Users cannot define them.
pub const RECEIVER: &str = "receiver";

/// The option of any delivering handler that sets the time between reminders.
pub const REPEAT_INTERVAL: &str = "repeat-interval";

/// The option of a delivering handler that has it notified of the alerts that are firing when it is defined.
pub const CATCH_UP: &str = "catch-up";

pub fn catches_up(spec: &HandlerSpec) -> Result<bool, DefinitionError> {
    let given = option(&spec.options, CATCH_UP).map_or(Some(false), Value::as_bool);
    given.ok_or_else(|| DefinitionError::Options(format!("option {CATCH_UP:?} must be true or false")))
}

/// The time between a handler's reminders, in nanoseconds.
pub fn repeat_interval(spec: &HandlerSpec) -> Result<Option<i64>, DefinitionError> {
    const MIN: i64 = 1_000_000_000;

    let wrong = || {
        DefinitionError::Options(format!(
            "option {REPEAT_INTERVAL:?} must be a duration of at least 1s, such as \"4h\""
        ))
    };

    match duration(&spec.options, "", REPEAT_INTERVAL) {
        Ok(interval) if interval.is_none_or(|interval| interval >= MIN) => Ok(interval),
        _ => Err(wrong()),
    }
}

/// Returns true if events wait for handlers of this kind, and are not delivered.
pub fn waits(kind: &str) -> bool {
    [AGGREGATE, ESCALATE].contains(&kind)
}

/// The default message of an aggregate.
const MESSAGE: &str = "{{ if .Group }}{{ .Group }} {{ end }}{{ .Level }}: {{ .Summary }}";

#[derive(Clone, Debug)]
pub enum Role {
    /// The event becomes a delivery.
    Deliver,
    /// The event goes to these topics too.
    Publish(Vec<Name>),
    /// The event is summarized with the others of its interval.
    Aggregate(Arc<Aggregate>),
    /// The event waits, and goes to another topic if nobody acknowledges the alert.
    Escalate(Arc<Escalate>),
    /// The routing tree gets the alert, whatever holds it back.
    Route,
}

#[derive(Clone, Debug)]
pub struct Escalate {
    /// The time for somebody to acknowledge the alert, in nanoseconds.
    pub after: i64,
    pub topic: Name,
}

#[derive(Clone, Debug)]
pub struct Aggregate {
    /// ID of the summary. If it is empty, the topic of the alerts names it.
    pub id: String,
    /// From the first event to its summary, in nanoseconds. With `wait`, from one summary to the next.
    pub interval: i64,
    /// From the first event to its summary, if none was made in the last interval.
    pub wait: Option<i64>,
    /// The tags whose values make the groups. Each group gets an event of its own.
    pub by: Vec<Name>,
    pub topic: Name,
    message: Template,
}

impl Aggregate {
    /// True with one of the options `by` and `wait`, which Kapacitor does not have. Then a summary shows the current
    /// state of the alerts, not the interval's events.
    pub fn follows_alerts(&self) -> bool {
        !self.by.is_empty() || self.wait.is_some()
    }

    pub fn message(&self, summary: &Summary<'_>) -> String {
        let mut text = String::new();
        // The template was tried when the handler was defined. The text before an error is kept.
        let _ = self.message.render(summary, &mut text);
        text
    }

    fn new(options: &Options) -> Result<Aggregate, DefinitionError> {
        let interval = duration(options, AGGREGATE, "interval")?.filter(|interval| *interval > 0);
        let interval = interval.ok_or_else(|| wrong(AGGREGATE, "interval", "a duration above zero"))?;
        let topic = target(options, AGGREGATE)?;

        let wait = duration(options, AGGREGATE, "wait")?;
        if wait.is_some_and(|wait| wait < 0) {
            return Err(wrong(AGGREGATE, "wait", "a duration of zero or more"));
        }

        let by = names(options, AGGREGATE, "by", "a list of tags")?;
        let source = text(options, AGGREGATE, "message")?.unwrap_or_else(|| MESSAGE.to_owned());
        let message = Template::text(&source, "message")
            .map_err(|error| DefinitionError::Options(error.to_string()))?;
        let event = no_event();
        let tags = TagSet::empty();
        let nothing = Summary::new((0, ""), &event, &tags, &[]);

        message.render(&nothing, &mut String::new()).map_err(|error| {
            DefinitionError::Options(format!(
                "failed to evaluate message template with aggregate message data: {error}"
            ))
        })?;

        let id = text(options, AGGREGATE, "id")?.unwrap_or_default();
        Ok(Aggregate { id, interval, wait, by, topic, message })
    }
}

/// An event without content, to try a template.
fn no_event() -> EventState {
    let id = String::new();
    let message = String::new();
    let details = String::new();
    EventState { id, message, details, time: 0, duration: 0, level: Level::Ok }
}

impl HandlerSpec {
    /// Checks id, kind and match expression, and the options of `publish` and `aggregate`. The `handler`
    /// crate checks all other options.
    pub fn check(&self) -> Result<(), DefinitionError> {
        check_handler_id(&self.id)?;
        if self.kind.is_empty() {
            return Err(DefinitionError::NoKind);
        }
        if !self.matching.is_empty() {
            MatchExpression::compile(&self.matching)?;
        }
        Role::of(self).map(|_| ())
    }
}

impl Role {
    /// The role that a definition asks for, its options checked.
    pub fn of(spec: &HandlerSpec) -> Result<Role, DefinitionError> {
        match &*spec.kind {
            PUBLISH => Ok(Role::Publish(names(&spec.options, PUBLISH, "topics", "a list of topics")?)),
            AGGREGATE => Ok(Role::Aggregate(Arc::new(Aggregate::new(&spec.options)?))),
            ESCALATE => Ok(Role::Escalate(Arc::new(Escalate::new(&spec.options)?))),
            ROUTE => Ok(Role::Route),
            _ => Ok(Role::Deliver),
        }
    }

    /// The topics that get single events from the handler.
    pub fn topics(&self) -> &[Name] {
        match self {
            Role::Publish(topics) => topics,
            Role::Escalate(escalate) => std::slice::from_ref(&escalate.topic),
            Role::Deliver | Role::Aggregate(_) | Role::Route => &[],
        }
    }
}

impl Escalate {
    fn new(options: &Options) -> Result<Escalate, DefinitionError> {
        let after = duration(options, ESCALATE, "after")?.filter(|after| *after > 0);
        let after = after.ok_or_else(|| wrong(ESCALATE, "after", "a duration above zero"))?;
        Ok(Escalate { after, topic: target(options, ESCALATE)? })
    }
}

/// The topic that events go to.
fn target(options: &Options, kind: &'static str) -> Result<Name, DefinitionError> {
    let topic = text(options, kind, "topic")?.filter(|topic| !topic.is_empty());
    Ok(topic.ok_or_else(|| wrong(kind, "topic", "the name of a topic"))?.as_str().into())
}

fn names(
    options: &Options,
    kind: &'static str,
    name: &'static str,
    expected: &'static str,
) -> Result<Vec<Name>, DefinitionError> {
    let wrong = || wrong(kind, name, expected);
    let given = match option(options, name) {
        None => return Ok(Vec::new()),
        // A single name counts as a list of one.
        Some(Value::String(item)) => vec![item.as_str()],
        Some(given) => {
            let list = given.as_array().ok_or_else(wrong)?.iter();
            list.map(Value::as_str).collect::<Option<Vec<&str>>>().ok_or_else(wrong)?
        }
    };

    if given.iter().any(|item| item.is_empty()) {
        return Err(wrong());
    }
    Ok(given.into_iter().map(Name::from).collect())
}

/// Finds an option in any letter case, as Kapacitor does. Null counts as absent.
fn option<'o>(options: &'o Options, name: &str) -> Option<&'o Value> {
    let found = options.iter().find(|(given, _)| given.eq_ignore_ascii_case(name));
    found.map(|(_, value)| value).filter(|value| !value.is_null())
}

fn text(
    options: &Options,
    kind: &'static str,
    name: &'static str,
) -> Result<Option<String>, DefinitionError> {
    match option(options, name) {
        None => Ok(None),
        Some(Value::String(text)) => Ok(Some(text.clone())),
        Some(_) => Err(wrong(kind, name, "a string")),
    }
}

fn duration(
    options: &Options,
    kind: &'static str,
    name: &'static str,
) -> Result<Option<i64>, DefinitionError> {
    let wrong = || wrong(kind, name, "a duration, in nanoseconds or as a string such as \"10s\"");
    match option(options, name) {
        None => Ok(None),
        Some(Value::String(text)) => tick::duration::parse_influx(text).map(Some).map_err(|_| wrong()),
        Some(value) => integer(value).map(Some).ok_or_else(wrong),
    }
}

fn wrong(kind: &'static str, option: &'static str, expected: &'static str) -> DefinitionError {
    DefinitionError::Options(format!("option {option:?} of handler kind {kind} must be {expected}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use std::assert_matches;

    fn role(kind: &str, options: Value) -> Result<Role, String> {
        let options = options.as_object().expect("an object").clone();
        Role::of(&HandlerSpec::new("h", kind, options)).map_err(|error| error.to_string())
    }

    #[test]
    fn messages() {
        use Level::{Critical, Ok as Fine, Warning};

        let state =
            |(id, level): &(&str, Level)| EventState { id: (*id).to_owned(), level: *level, ..no_event() };
        let many: Vec<String> = (0..9).map(|n| format!("web{n}")).collect();
        let many: Vec<_> = many.iter().map(|id| (id.as_str(), Critical)).collect();

        let mixed = [("a", Critical), ("c", Fine), ("b", Warning), ("a", Warning), ("b", Critical)];
        for (options, group, alerts, expected) in [
            (json!({}), "", &mixed[..], "CRITICAL: 2 firing (b, a), 1 recovered (c)"),
            (json!({"by": "dc"}), "dc=eu", &mixed[..2], "dc=eu CRITICAL: 1 firing (a), 1 recovered (c)"),
            (json!({"wait": 0}), "", &[("c", Fine)][..], "OK: 1 recovered (c)"),
            (json!({"message": null}), "", &many[..], "CRITICAL: 9 firing (web0, web1, web2, web3, web4, …)"),
            (
                json!({"message": "{{ .ID }} {{ .Level }} {{ .Count }} {{ .Firing }} {{ .Recovered }} {{ .Interval }}"}),
                "",
                &mixed[..],
                "agg CRITICAL 5 2 1 1m0s",
            ),
            (
                json!({"message": "{{ index .Tags \"dc\" }} {{ .Details }} {{ .Duration }}"}),
                "",
                &[][..],
                "eu  0s",
            ),
        ] {
            let mut given = json!({"Interval": "1m", "topic": "t"});
            given.as_object_mut().expect("an object").extend(options.as_object().expect("an object").clone());
            let Ok(Role::Aggregate(aggregate)) = role(AGGREGATE, given) else { panic!("{expected}") };
            let states: Vec<EventState> = alerts.iter().map(state).collect();
            let level = states.iter().map(|state| state.level).max().unwrap_or(Fine);
            let event = EventState { id: "agg".into(), level, ..no_event() };
            let tags = TagSet::new([("dc", "eu")]);
            let summary = Summary::new((aggregate.interval, group), &event, &tags, &states);
            assert_eq!(aggregate.message(&summary), expected);
        }
    }

    #[test]
    fn publishes_to_a_list_or_to_one() {
        for (options, expected) in [
            (json!({"topics": ["a", "b"]}), vec!["a", "b"]),
            (json!({"Topics": "a"}), vec!["a"]),
            (json!({}), vec![]),
        ] {
            let Ok(Role::Publish(topics)) = role(PUBLISH, options) else { panic!("{expected:?}") };
            assert_eq!(topics, expected.into_iter().map(Name::from).collect::<Vec<_>>());
        }
    }

    #[test]
    fn wrong_options() {
        for (kind, options, part) in [
            (AGGREGATE, json!({"topic": "t"}), "interval"),
            (AGGREGATE, json!({"topic": "t", "interval": 0}), "above zero"),
            (AGGREGATE, json!({"topic": "t", "interval": "-1s"}), "interval"),
            (AGGREGATE, json!({"topic": "t", "interval": "soon"}), "a duration"),
            (AGGREGATE, json!({"interval": 1}), "topic"),
            (AGGREGATE, json!({"interval": 1, "topic": 1}), "a string"),
            (AGGREGATE, json!({"interval": 1, "topic": "t", "message": "{{"}), "message"),
            (AGGREGATE, json!({"interval": 1, "topic": "t", "message": "{{ .No }}"}), "failed to evaluate"),
            (AGGREGATE, json!({"interval": 1, "topic": "t", "by": [1]}), "list of tags"),
            (AGGREGATE, json!({"interval": 1, "topic": "t", "wait": -1}), "zero or more"),
            (ESCALATE, json!({"topic": "t"}), "option \"after\" of handler kind escalate"),
            (ESCALATE, json!({"after": "15m"}), "name of a topic"),
            (PUBLISH, json!({"topics": [1]}), "topics"),
            (PUBLISH, json!({"topics": [""]}), "topics"),
            (PUBLISH, json!({"topics": 1}), "topics"),
        ] {
            let error = role(kind, options.clone()).err().unwrap_or_default();
            assert!(error.contains(part), "{options}: {error}");
        }

        assert_matches!(role("log", json!({"topics": 1})), Ok(Role::Deliver));
    }
}
