//! `kapacitor define-topic-handler`: puts a handler on a topic, or changes one.

use super::Command;
use super::define::{format, read};
use super::switch::tell_warnings;
use crate::flags;
use crate::session::{Failure, Session};
use crate::vars;
use serde_json::Value;

pub(super) const DEFINE_TOPIC_HANDLER: Command = Command {
    name: "define-topic-handler",
    summary: "Create/update an alert handler for a topic.",
    usage: "Usage: kapacitor define-topic-handler <path to a YAML or JSON file>

	Add a handler to a topic, or update the handler with the same ID:

		$ cat chat.yaml
		topic: cpu
		id: chat
		kind: slack
		match: level() == CRITICAL
		options:
		  channel: '#alerts'
		$ kapacitor define-topic-handler chat.yaml

	Without match, the handler receives all events of the topic.
",
    flags: &[],
    run,
};

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let given = flags::parse(&[], args)?.rest;
    let [path] = given.as_slice() else {
        return Err(Failure::Arguments("Must provide a path to a handler file.".to_owned()));
    };
    let format = format(path)?;
    let handler = vars::read_object(&read(path)?, format).map_err(|why| {
        Failure::Failed(format!("failed to unmarshal {} handler file {path:?}: {why}", format.name()))
    })?;
    let text = |name: &str| {
        // As in Go, the case of the names does not matter.
        let found = handler.iter().find(|(key, _)| key.eq_ignore_ascii_case(name));
        let text = found.and_then(|(_, value)| value.as_str()).filter(|text| !text.is_empty());
        text.ok_or_else(|| {
            Failure::Failed(format!("{path} has no {name}; it needs topic, id and kind as strings"))
        })
    };
    let (topic, id) = (text("topic")?, text("id")?);
    text("kind")?;
    let warnings = session.client.define_topic_handler(topic, id, &Value::Object(handler.clone()))?;
    tell_warnings(session, id, &warnings)
}
