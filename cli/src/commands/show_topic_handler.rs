//! `kapacitor show-topic-handler`: one handler of a topic.

use super::{Command, JSON};
use crate::client::topic_handler_path;
use crate::session::{Failure, Session};
use gofmt::flags;

pub(super) const SHOW_TOPIC_HANDLER: Command = Command {
    name: "show-topic-handler",
    summary: "Display detailed information about an alert handler for a topic.",
    usage: "Usage: kapacitor show-topic-handler [topic ID] [handler ID]\n\n\tShow one handler of a topic: its kind, options and match expression.\n",
    flags: &[JSON],
    run,
};

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let given = flags::parse(&[], args)?.rest;
    let [topic, id] = given.as_slice() else {
        return Err(Failure::Arguments("Must specify both topic and handler IDs".to_owned()));
    };

    if session.json {
        let handler = session.client.json(&topic_handler_path(topic, id), &[])?;
        return session.print(&handler);
    }

    let handler = session.client.topic_handler(topic, id)?;
    let out = &mut session.out;
    writeln!(out, "ID: {}", handler.id)?;
    writeln!(out, "Topic: {topic}")?;
    writeln!(out, "Kind: {}", handler.kind)?;
    writeln!(out, "Match: {}", handler.matching)?;
    writeln!(out, "Options: {}", handler.options)?;
    Ok(())
}
