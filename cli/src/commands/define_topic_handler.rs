//! `kapacitor define-topic-handler`: puts a handler on a topic, or changes one.

use super::Command;
use super::define::{format, read};
use super::switch::print_warnings;
use crate::session::{Failure, Session};
use crate::vars;
use gofmt::flags;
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
		match: level() == CRITICAL OR level() == OK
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
    let file = vars::read_document(&read(path)?, format).map_err(|why| {
        Failure::Failed(format!("failed to unmarshal {} handler file {path:?}: {why}", format.name()))
    })?;
    let mut file = handler::definition::read(file);
    handler::definition::resolve_secrets(&mut file, handler::Secrets::ReadFor(std::path::Path::new(path)))
        .map_err(|why| Failure::Failed(format!("{path}: {why}")))?;
    print_warnings(session, path, &file.warnings)?;

    let (topic, spec) =
        handler::definition::spec(&file).map_err(|why| Failure::Failed(format!("{path}: {why}")))?;
    let mut warnings =
        session.client.define_topic_handler(topic, &spec.id, &Value::Object(file.values.clone()))?;

    // The server reports ignored keys too.
    warnings.retain(|warning| !file.warnings.contains(warning));
    print_warnings(session, &spec.id, &warnings)
}
