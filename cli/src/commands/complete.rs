//! Completion for `kapacitor`: commands and options from their descriptions, IDs from the server.

use super::{COMMANDS, Command, DEFAULT_URL, MAIN_FLAGS, find, flux};
use crate::client::{BASE, Client, ClientError, FLUX_TASKS, tls, topic_handlers_path};
use crate::complete::{Line, awaited};
use crate::surroundings::Surroundings;
use api_types::Tables;
use gofmt::flags::{self, Flag};
use offline::library::{self, SETS};
use std::collections::BTreeSet;
use std::io::{self, Write};
use std::time::Duration;

/// Short, because an unreachable server would otherwise freeze the shell.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// Prints the possible completions of the line. `skip_verify` comes from the environment.
pub(super) fn complete(
    line: &str,
    surroundings: &Surroundings,
    skip_verify: bool,
    out: &mut dyn Write,
) -> io::Result<()> {
    let Some(line) = Line::read(line, MAIN_FLAGS) else { return Ok(()) };
    let names = || COMMANDS.iter().map(|command| command.name.to_owned());
    let Some((name, args)) = line.main.rest.split_first() else {
        return if line.is_flag() { line.offer_flags(out, MAIN_FLAGS) } else { line.offer(out, names()) };
    };

    let Some(command) = find(name) else { return Ok(()) };
    if line.is_flag() {
        return line.offer_flags(out, command.flags);
    }

    let flag = awaited(command.flags, args);
    if name == flux::FLUX.name && flag.is_none() {
        return line.offer(out, flux::words(args).iter().map(|word| (*word).to_owned()));
    }

    let described = flag.map_or_else(|| command.argument(), |flag| flag.doc);
    let words = flags::parse_anywhere(command.flags, args).map_or_default(|given| given.rest);
    let subcommands = command.subcommands();
    if flag.is_none() && words.is_empty() && !subcommands.is_empty() {
        return line.offer(out, subcommands.into_iter().map(str::to_owned));
    }

    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let own = flag.is_none().then(|| subject_of(command.name, &words)).flatten();
    let subject = match (flag, choices(described), args.first()) {
        _ if own == Some("library") => return line.offer(out, library_names(words[0] == "install")),
        _ if own.is_some() => own.unwrap_or_default(),
        (None, Some(_), Some(chosen)) => chosen,
        (_, Some(choices), _) => return line.offer(out, choices.split('|').map(str::to_owned)),
        (Some(Flag { name: "id" | "i" | "task-id", .. }), ..) if name == flux::FLUX.name => "flux task",
        (Some(flag), ..) => flag.name,
        (None, ..) if described == "command" => return line.offer(out, names()),
        (None, ..) => described,
    };

    let url = Some(line.main.text("url")).filter(|url| !url.is_empty()).or(surroundings.url.as_deref());
    let client = Client::with_timeout(
        url.unwrap_or(DEFAULT_URL),
        &tls(&line.main, surroundings, skip_verify),
        RESPONSE_TIMEOUT,
    );

    let ids = client.and_then(|client| match topic(command, args) {
        Some(topic) => {
            let handlers = client.topic_handlers(&topic_handlers_path(topic), "")?;
            Ok(handlers.into_iter().map(|handler| handler.id).collect())
        }
        None => ids(&client, subject),
    });

    // Without a response, there is nothing to offer.
    line.offer(out, ids.unwrap_or_default())
}

/// What follows these arguments, where the first line of the command's usage does not say it.
fn subject_of(command: &str, words: &[&str]) -> Option<&'static str> {
    match (command, words) {
        ("silence", ["end", ..]) => Some("silence"),
        ("table", [verb]) if *verb != "list" => Some("table"),
        ("library", ["show" | "install"]) => Some("library"),
        ("alerts" | "ack" | "resolve" | "noisy", _) | ("why", [_, ..]) => Some("label"),
        _ => None,
    }
}

fn library_names(with_sets: bool) -> impl Iterator<Item = String> {
    let sets = SETS.iter().filter(move |_| with_sets).map(|set| set.name);
    sets.chain(library::templates().into_iter().map(|(name, _)| name)).map(str::to_owned)
}

/// The topic whose handlers come next.
fn topic<'a>(command: &Command, args: &'a [String]) -> Option<&'a String> {
    match (command.name, args) {
        ("show-topic-handler", [topic]) => Some(topic),
        ("delete" | "list", [what, topic, ..]) if what == "topic-handlers" => Some(topic),
        _ => None,
    }
}

/// The IDs of what a description or a flag begins with, such as `task ID` or `recordings`.
fn ids(client: &Client, subject: &str) -> Result<Vec<String>, ClientError> {
    let is = |name| subject.starts_with(name);
    Ok(if is("flux task") {
        let tasks = client.array(&format!("{BASE}{FLUX_TASKS}"), "tasks", &[])?;
        tasks.iter().filter_map(|task| Some(task["id"].as_str()?.to_owned())).collect()
    } else if is("task") {
        client.tasks("", &["link"])?.into_iter().map(|task| task.id).collect()
    } else if is("template") {
        client.templates("", &["link"])?.into_iter().map(|template| template.id).collect()
    } else if is("recording") {
        client.recordings("", &["link"])?.into_iter().map(|recording| recording.id).collect()
    } else if is("replay") {
        client.replays("", &["link"])?.into_iter().map(|replay| replay.id).collect()
    } else if is("topic") {
        client.topics("")?.into_iter().map(|topic| topic.id).collect()
    } else if is("silence") {
        client.silences()?.silences.into_iter().map(|silence| silence.id).collect()
    } else if is("table") {
        client.get::<Tables>(&format!("{BASE}/tables"), &[])?.tables
    } else if is("explain") {
        client.alerts(&[])?.alerts.into_iter().map(|alert| alert.id).collect()
    } else if is("label") {
        let tags = client.alerts(&[])?.alerts.into_iter().flat_map(|alert| alert.tags);
        BTreeSet::from_iter(tags.map(|(name, value)| format!("{name}={value}"))).into_iter().collect()
    } else if is("service") {
        client.service_tests("")?.into_iter().map(|test| test.name).collect()
    } else {
        Vec::new()
    })
}

/// `a|b` of a text with `(a|b)`.
fn choices(text: &str) -> Option<&str> {
    text.split(['(', ')']).find(|part| part.contains('|'))
}

impl Command {
    /// The words that follow the command's name in the lines of its usage: `list` of `kapacitor table list`.
    fn subcommands(&self) -> Vec<&'static str> {
        let lines = self.usage.lines().take_while(|line| !line.is_empty());
        let words = lines.filter_map(|line| line.trim_start_matches("Usage:").split_whitespace().nth(2));
        let mut words: Vec<&str> =
            words.filter(|word| word.bytes().all(|byte| byte.is_ascii_lowercase())).collect();
        words.dedup();
        if words.len() > 1 { words } else { Vec::new() }
    }

    /// The first argument that is not an option, as the usage describes it: `task ID` of `<task ID> [options]`.
    fn argument(&self) -> &'static str {
        let line = self.usage.lines().next().unwrap_or_default();
        let mut described =
            line.split(['<', '[', '(']).skip(1).filter_map(|part| part.split([']', '>', ')', '.']).next());
        described.find(|text| !text.starts_with('-') && *text != "options").unwrap_or_default()
    }
}
