//! `kapacitor list`: tasks, templates, recordings, replays, topics and handlers in columns.

use gofmt::flags::{Flag, Kind};
use serde_json::{Value, json};

use super::{Command, JSON, jobs};
use crate::client::{BASE, Client};
use crate::dbrp;
use crate::go;
use crate::session::{Failure, Session};

pub(super) const LIST: Command = Command {
    name: "list",
    summary: "List information about tasks, templates, recordings, replays, topics, topic-handlers or service-tests.",
    usage: "Usage: kapacitor list (tasks|templates|recordings|replays|topics|topic-handlers|service-tests) [ID or pattern]...

	List tasks, templates, recordings, replays, topics, handlers or service tests. All are listed if there is no
	pattern.

	Handlers belong to topics, so the topic pattern comes before the handler patterns:

		$ kapacitor list topic-handlers [topic ID or pattern] [ID or pattern]...

	All handlers of the topic 'system', and those whose ID begins with 'email':

		$ kapacitor list topic-handlers system
		$ kapacitor list topic-handlers system 'email*'
",
    flags: &[WARNINGS, JSON],
    run,
};

const WARNINGS: Flag = Flag {
    name: "warnings",
    kind: Kind::Switch,
    doc: "With tasks, say why a running task cannot notify anyone.",
};

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    // As in Kapacitor, any other argument that begins with a dash is a pattern.
    let (flags, args): (Vec<&String>, Vec<&String>) =
        args.iter().partition(|arg| matches!(arg.as_str(), "-warnings" | "--warnings"));
    let warnings: &[&str] = if flags.is_empty() { &[] } else { &["warnings"] };

    let Some((kind, patterns)) = args.split_first() else {
        let text = "Must specify 'tasks', 'templates', 'recordings', 'replays', 'topics', 'topic-handlers', or 'service-tests'";
        return Err(Failure::Arguments(text.to_owned()));
    };
    let mut patterns: Vec<&str> = patterns.iter().map(|pattern| pattern.as_str()).collect();
    if patterns.is_empty() {
        patterns.push("");
    }

    if session.json && !warnings.is_empty() {
        return Err(Failure::Arguments(
            "-warnings has no JSON: use kapacitor show -json for each task".to_owned(),
        ));
    }
    if session.json {
        let items = items(&session.client, kind, &patterns)?;
        return session.print(&Value::Array(items));
    }

    match kind.as_str() {
        "tasks" => tasks(session, &patterns, warnings),
        "templates" => templates(session, &patterns),
        "recordings" => recordings(session, &patterns),
        "replays" => replays(session, &patterns),
        "topics" => topics(session, &patterns),
        "topic-handlers" => topic_handlers(session, &patterns),
        "service-tests" => service_tests(session, &patterns),
        _ => Err(unknown(kind)),
    }
}

fn unknown(kind: &str) -> Failure {
    Failure::Failed(format!(
        "cannot list '{kind}' did you mean 'tasks', 'templates', 'recordings', 'replays', 'topics', 'topic-handlers' or 'service-tests'?"
    ))
}

/// The matching items with all their fields, for `-json`.
fn items(client: &Client, kind: &str, patterns: &[&str]) -> Result<Vec<Value>, Failure> {
    let (topics, patterns) = if kind == "topic-handlers" { of_topics(patterns) } else { ("", patterns) };
    let mut items = Vec::new();
    for pattern in patterns {
        let query = [("pattern", *pattern)];
        match kind {
            "tasks" | "templates" | "recordings" | "replays" => {
                items.extend(client.items(kind, pattern, &[])?)
            }
            "topics" => items.extend(client.array(&format!("{BASE}/alerts/topics"), "topics", &query)?),
            "topic-handlers" => {
                for topic in client.topics(topics)? {
                    let handlers = client.array(&topic.handlers_link.href, "handlers", &query)?;
                    for mut handler in handlers {
                        if let Some(fields) = handler.as_object_mut() {
                            fields.insert("topic".to_owned(), json!(topic.id));
                        }
                        items.push(handler);
                    }
                }
            }
            "service-tests" => {
                items.extend(client.array(&format!("{BASE}/service-tests"), "services", &query)?)
            }
            _ => return Err(unknown(kind)),
        }
    }
    Ok(items)
}

fn tasks(session: &mut Session<'_>, patterns: &[&str], more_fields: &[&str]) -> Result<(), Failure> {
    let fields = [&["type", "status", "executing", "dbrps"], more_fields].concat();
    let mut tasks = Vec::new();
    for pattern in patterns {
        tasks.extend(session.client.tasks(pattern, &fields)?);
    }

    tasks.sort_by(|a, b| a.id.cmp(&b.id));
    let id = 1 + widest(2, tasks.iter().map(|task| task.id.as_str()));
    let out = &mut session.out;
    writeln!(
        out,
        "{:<id$}{:<10}{:<10}{:<10}Databases and Retention Policies",
        "ID", "Type", "Status", "Executing"
    )?;

    for task in &tasks {
        let pairs = dbrp::show_all(task.dbrps.as_deref().unwrap_or_default());
        writeln!(out, "{:<id$}{:<10}{:<10}{:<10}{pairs}", task.id, task.r#type, task.status, task.executing)?;
        for warning in &task.warnings {
            writeln!(out, "  warning: {warning}")?;
        }
    }
    Ok(())
}

fn templates(session: &mut Session<'_>, patterns: &[&str]) -> Result<(), Failure> {
    let mut templates = Vec::new();
    for pattern in patterns {
        templates.extend(session.client.templates(pattern, &["type", "vars"])?);
    }

    templates.sort_by(|a, b| a.id.cmp(&b.id));
    let id = 1 + widest(2, templates.iter().map(|template| template.id.as_str()));
    let out = &mut session.out;
    writeln!(out, "{:<id$}{:<10}{:<40}", "ID", "Type", "Vars")?;

    for template in &templates {
        let vars: Vec<&str> = template.vars.keys().map(String::as_str).collect();
        writeln!(out, "{:<id$}{:<10}{:<40}", template.id, template.r#type, vars.join(","))?;
    }
    Ok(())
}

fn recordings(session: &mut Session<'_>, patterns: &[&str]) -> Result<(), Failure> {
    let mut recordings = Vec::new();
    for pattern in patterns {
        recordings.extend(session.client.recordings(pattern, &["type", "size", "date", "status"])?);
    }

    let id = 1 + widest(2, recordings.iter().map(|recording| recording.id.as_str()));
    let out = &mut session.out;
    let zone = &session.surroundings.zone;
    writeln!(out, "{:<id$}{:<8}{:<10}{:<10}{:<23}", "ID", "Type", "Status", "Size", "Date")?;

    for recording in &recordings {
        let size = jobs::bytes(recording.size);
        let date = go::rfc822_in(&recording.date, zone);
        writeln!(
            out,
            "{:<id$}{:<8}{:<10}{size:<10}{date:<23}",
            recording.id, recording.r#type, recording.status
        )?;
    }
    Ok(())
}

fn replays(session: &mut Session<'_>, patterns: &[&str]) -> Result<(), Failure> {
    let mut replays = Vec::new();
    for pattern in patterns {
        let fields = ["task", "recording", "status", "clock", "date"];
        replays.extend(session.client.replays(pattern, &fields)?);
    }

    let id = 1 + widest(2, replays.iter().map(|replay| replay.id.as_str()));
    let task = 1 + widest(4, replays.iter().map(|replay| replay.task.as_str()));
    let recording = 1 + widest(9, replays.iter().map(|replay| replay.recording.as_str()));
    let out = &mut session.out;
    let zone = &session.surroundings.zone;

    writeln!(
        out,
        "{:<id$}{:<task$}{:<recording$}{:<9}{:<8}{:<23}",
        "ID", "Task", "Recording", "Status", "Clock", "Date"
    )?;

    for replay in &replays {
        writeln!(
            out,
            "{:<id$}{:<task$}{:<recording$}{:<9}{:<8}{:<23}",
            replay.id,
            replay.task,
            replay.recording,
            replay.status,
            replay.clock,
            go::rfc822_in(&replay.date, zone)
        )?;
    }
    Ok(())
}

fn topics(session: &mut Session<'_>, patterns: &[&str]) -> Result<(), Failure> {
    let mut topics = Vec::new();
    for pattern in patterns {
        topics.extend(session.client.topics(pattern)?);
    }

    let id = 1 + widest(2, topics.iter().map(|topic| topic.id.as_str()));
    let level = 1 + widest(8, topics.iter().map(|topic| topic.level.as_str()));
    let out = &mut session.out;
    writeln!(out, "{:<id$}{:<level$}{:>10}", "ID", "Level", "Collected")?;

    for topic in &topics {
        writeln!(out, "{:<id$}{:<level$}{:>10}", topic.id, topic.level, topic.collected)?;
    }
    Ok(())
}

fn topic_handlers(session: &mut Session<'_>, patterns: &[&str]) -> Result<(), Failure> {
    let (topic_pattern, patterns) = of_topics(patterns);
    let mut rows = Vec::new();
    for topic in session.client.topics(topic_pattern)? {
        for pattern in patterns {
            for handler in session.client.topic_handlers(&topic.handlers_link.href, pattern)? {
                rows.push((topic.id.clone(), handler.id, handler.kind));
            }
        }
    }

    let topic = 1 + widest(10, rows.iter().map(|row| row.0.as_str()));
    let id = 1 + widest(10, rows.iter().map(|row| row.1.as_str()));
    let kind = 1 + widest(10, rows.iter().map(|row| row.2.as_str()));
    let out = &mut session.out;
    writeln!(out, "{:<topic$}{:<id$}{:<kind$}", "Topic", "ID", "Kind")?;

    for row in &rows {
        writeln!(out, "{:<topic$}{:<id$}{:<kind$}", row.0, row.1, row.2)?;
    }
    Ok(())
}

/// The pattern over topics, and those over their handlers.
fn of_topics<'p>(patterns: &'p [&'p str]) -> (&'p str, &'p [&'p str]) {
    match patterns {
        [topic, rest @ ..] if !rest.is_empty() => (topic, rest),
        [topic, ..] => (topic, &[""]),
        [] => ("", &[""]),
    }
}

fn service_tests(session: &mut Session<'_>, patterns: &[&str]) -> Result<(), Failure> {
    writeln!(session.out, "Service Name")?;
    for pattern in patterns {
        for test in session.client.service_tests(pattern)? {
            writeln!(session.out, "{}", test.name)?;
        }
    }
    Ok(())
}

/// The width of a column: at least that of its header. Kapacitor counts bytes.
pub(super) fn widest<'a>(head: usize, cells: impl Iterator<Item = &'a str>) -> usize {
    cells.map(str::len).fold(head, usize::max)
}
