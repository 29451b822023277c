//! `kapacitor delete`.

use api_types::Link;

use super::{Command, switch};
use crate::client::topic_handlers_path;
use crate::session::{Failure, Session};

pub(super) const DELETE: Command = Command {
    name: "delete",
    summary: "Delete tasks, templates, recordings, replays, topics or topic-handlers.",
    usage:
        "Usage: kapacitor delete (tasks|templates|recordings|replays|topics|topic-handlers) [ID or pattern]...

	Delete tasks, templates, recordings, replays, topics or handlers. Anything running is stopped first. The tasks of a
	template are kept, with its script. Deleting a topic removes its events and keeps its handlers.

	Each argument is an ID or a glob over IDs:

		$ kapacitor delete tasks my_task
		$ kapacitor delete tasks '*_alert'
		$ kapacitor delete templates my_template
		$ kapacitor delete recordings '*'

	Handlers belong to topics, so the topic comes first:

		$ kapacitor delete topic-handlers system slack
",
    flags: &[],
    run,
};

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let [kind, patterns @ ..] = args else {
        return Err(Failure::Arguments("Must pass at least one ID".to_owned()));
    };
    let (topic, patterns) = match patterns {
        [topic, handlers @ ..] if kind == "topic-handlers" => (topic.as_str(), handlers),
        _ => ("", patterns),
    };

    if patterns.is_empty() {
        return Err(Failure::Arguments("Must pass at least one ID".to_owned()));
    }

    for pattern in patterns {
        let links: Vec<Link> = match kind.as_str() {
            "tasks" => switch::matching(session, pattern)?.into_iter().map(|task| task.link).collect(),
            "templates" => {
                let found = session.client.templates(pattern, &["link"])?;
                links(session, pattern, "template", found.into_iter().map(|item| item.link))?
            }
            "recordings" => {
                let found = session.client.recordings(pattern, &["link"])?;
                links(session, pattern, "recording", found.into_iter().map(|item| item.link))?
            }
            "replays" => {
                let found = session.client.replays(pattern, &["link"])?;
                links(session, pattern, "replay", found.into_iter().map(|item| item.link))?
            }
            "topics" => {
                let found = session.client.topics(pattern)?;
                links(session, pattern, "topic", found.into_iter().map(|item| item.link))?
            }
            "topic-handlers" => {
                let found = session.client.topic_handlers(&topic_handlers_path(topic), pattern)?;
                links(session, pattern, "handler", found.into_iter().map(|item| item.link))?
            }
            _ => {
                let text = format!(
                    "cannot delete '{kind}' did you mean 'tasks', 'templates', 'recordings', 'replays', 'topics' or 'topic-handlers'?"
                );
                return Err(Failure::Failed(text));
            }
        };

        for link in links {
            session.client.delete(&link.href)?;
        }
    }
    Ok(())
}

/// Collects the links that a pattern matches, and warns if there are none.
fn links(
    session: &mut Session<'_>,
    pattern: &str,
    kind: &str,
    found: impl Iterator<Item = Link>,
) -> Result<Vec<Link>, Failure> {
    let links: Vec<Link> = found.collect();
    if links.is_empty() {
        writeln!(session.err, "no {kind} matches {pattern}")?;
    }
    Ok(links)
}
