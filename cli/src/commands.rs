//! The client's commands: one list, from which the help is made, and one file for each.

mod ack;
mod alerts;
pub(crate) mod apply;
mod backup;
mod complete;
mod define;
mod define_template;
mod define_topic_handler;
mod delete;
mod export;
mod flux;
mod help;
mod jobs;
mod level;
mod library;
mod list;
mod lsp;
mod noisy;
mod record;
mod replay;
mod replay_live;
mod resolve;
mod routes;
mod rules;
mod run;
mod service_tests;
mod show;
mod show_template;
mod show_topic;
mod show_topic_handler;
mod silence;
mod stats;
mod switch;
mod table;
mod test;
mod vars;
pub(crate) mod version;
mod vet;
mod watch;
mod what_if;
mod why;

use std::io::{self, Write};

use crate::client::{self, Client};
use crate::complete::Line;
use crate::session::{Failure, Session};
use crate::surroundings::Surroundings;
use gofmt::flags::{self, Flag, Kind};

pub(crate) const DEFAULT_URL: &str = "http://localhost:9092";

/// Every command, in the order of the help.
pub const COMMANDS: &[Command] = &[
    record::RECORD,
    define::DEFINE,
    define_template::DEFINE_TEMPLATE,
    define_topic_handler::DEFINE_TOPIC_HANDLER,
    library::LIBRARY,
    routes::ROUTES,
    rules::RULES,
    table::TABLE,
    apply::APPLY,
    apply::DIFF,
    export::EXPORT,
    replay::REPLAY,
    replay_live::REPLAY_LIVE,
    test::TEST,
    run::RUN,
    what_if::WHAT_IF,
    watch::WATCH,
    watch::LOGS,
    switch::ENABLE,
    switch::DISABLE,
    switch::RELOAD,
    delete::DELETE,
    list::LIST,
    show::SHOW,
    show_template::SHOW_TEMPLATE,
    show_topic_handler::SHOW_TOPIC_HANDLER,
    show_topic::SHOW_TOPIC,
    alerts::ALERTS,
    why::WHY,
    noisy::NOISY,
    silence::SILENCE,
    ack::ACK,
    resolve::RESOLVE,
    flux::FLUX,
    service_tests::SERVICE_TESTS,
    vet::VET,
    lsp::LSP,
    backup::BACKUP,
    level::LEVEL,
    stats::STATS,
    version::VERSION,
    vars::VARS,
    help::HELP,
];

/// Commands of Kapacitor that Farad does not have.
const MISSING: &[&str] = &["push"];

/// Flags before the command.
const MAIN_FLAGS: &[Flag] = &[
    Flag {
        name: "url",
        kind: Kind::Text,
        doc: "The URL http(s)://host:port of the kapacitord server, or several members' URLs separated by commas. Defaults to the KAPACITOR_URL environment variable or http://localhost:9092 if not set.",
    },
    Flag {
        name: "skipVerify",
        kind: Kind::Switch,
        doc: "Disable SSL verification (note, this is insecure). Defaults to the KAPACITOR_UNSAFE_SSL environment variable or false if not set.",
    },
    client::CA_FILE,
];

/// A flag of commands that list or show something. It may appear anywhere after the command.
const JSON: Flag = Flag { name: "json", kind: Kind::Switch, doc: "Print JSON instead of text." };

pub struct Command {
    pub name: &'static str,
    /// For the list of commands.
    pub summary: &'static str,
    /// Without the list of flags.
    usage: &'static str,
    flags: &'static [Flag],
    run: fn(&mut Session<'_>, &[String]) -> Result<(), Failure>,
}

/// Runs the client with the arguments after its name. Returns the exit code: 0 done, 1 no such
/// command, or a difference; 2 wrong arguments, 3 the command failed, 4 no client could be made.
pub fn kapacitor(
    args: &[String],
    surroundings: &Surroundings,
    out: &mut dyn Write,
    err: &mut dyn Write,
) -> i32 {
    // If standard error cannot be written, the exit code still reports the failure.
    run(&flags::expand_version(args), surroundings, out, err).unwrap_or(3)
}

fn run(
    args: &[String],
    surroundings: &Surroundings,
    out: &mut dyn Write,
    err: &mut dyn Write,
) -> io::Result<i32> {
    let main = match flags::parse(MAIN_FLAGS, args) {
        Ok(main) => main,
        Err(flags::Refusal::Help) => {
            write_commands(err)?;
            return Ok(0);
        }
        Err(flags::Refusal::Wrong(text)) => {
            writeln!(err, "{text}")?;
            write_commands(err)?;
            return Ok(2);
        }
    };

    let unsafe_ssl = surroundings.unsafe_ssl.as_deref();
    let Some(skip_verify) = unsafe_ssl.map_or(Some(false), flags::parse_bool) else {
        writeln!(
            err,
            "KAPACITOR_UNSAFE_SSL={} is not a boolean; write true or false",
            unsafe_ssl.unwrap_or("")
        )?;
        return Ok(1);
    };

    if let Some(line) = Line::from_args(&main.rest) {
        return complete::complete(line, surroundings, skip_verify, out).map(|()| 0);
    }

    let given = main.text("url");
    let url = if given.is_empty() { surroundings.url.as_deref().unwrap_or(DEFAULT_URL) } else { given };
    let client = match Client::new(url, &client::tls(&main, surroundings, skip_verify)) {
        Ok(client) => client,
        Err(error) => {
            writeln!(err, "{error}")?;
            return Ok(4);
        }
    };

    let Some((name, args)) = main.rest.split_first() else {
        writeln!(err, "Error: Must pass a command.")?;
        write_commands(err)?;
        return Ok(1);
    };

    let Some(command) = find(name) else {
        writeln!(err, "{}", unknown(name))?;
        if !MISSING.contains(&name.as_str()) {
            write_commands(err)?;
        }
        return Ok(1);
    };

    if matches!(args.first().map(String::as_str), Some("-h" | "-help" | "--help")) {
        return command.write_usage(err).map(|()| 0);
    }

    let (json, args) = command.take_json(args);
    let mut session = Session { client, out, err, surroundings, json };
    let result = (command.run)(&mut session, &args).and_then(|()| session.out.flush().map_err(Failure::from));
    report(command, result, session.err)
}

/// Reports a failure, and returns the exit code.
fn report(command: &Command, result: Result<(), Failure>, err: &mut dyn Write) -> io::Result<i32> {
    match result {
        Ok(()) | Err(Failure::Closed) => Ok(0),
        Err(Failure::Differs) => Ok(1),
        Err(Failure::Help) => command.write_usage(err).map(|()| 0),
        Err(Failure::Arguments(text)) => {
            writeln!(err, "{text}")?;
            command.write_usage(err).map(|()| 2)
        }
        Err(Failure::Commands(text)) => {
            if let Some(text) = text {
                writeln!(err, "{text}")?;
            }
            write_commands(err).map(|()| 1)
        }
        Err(Failure::FailedWithUsage(text)) => {
            command.write_usage(err)?;
            writeln!(err, "Error: {text}").map(|()| 3)
        }
        Err(Failure::FailedInScript(text, excerpt)) => {
            writeln!(err, "Error: {text}")?;
            err.write_all(&excerpt).map(|()| 3)
        }
        Err(Failure::InvalidFile(text, excerpt)) => {
            writeln!(err, "Error: {text}")?;
            err.write_all(&excerpt).map(|()| 2)
        }
        Err(Failure::Failed(text) | Failure::UnknownRoute(text)) => {
            writeln!(err, "Error: {text}").map(|()| 3)
        }
    }
}

fn find(name: &str) -> Option<&'static Command> {
    COMMANDS.iter().find(|command| command.name == name)
}

fn unknown(name: &str) -> String {
    if MISSING.contains(&name) {
        format!("{name} is not available in this version of Farad")
    } else {
        format!("Unknown command {name}")
    }
}

/// Writes the usage of the program.
fn write_commands(err: &mut dyn Write) -> io::Result<()> {
    writeln!(err, "\nUsage: kapacitor [options] [command] [args]\n\nCommands:\n")?;
    for command in COMMANDS {
        writeln!(err, "\t{:<22}{}", command.name, command.summary)?;
    }
    write!(err, "\nOptions:\n\n{}", flags::list(MAIN_FLAGS))
}

impl Command {
    /// Whether `-json` is among the arguments, and the others. IDs may begin with a dash, so that the rest is left alone.
    fn take_json(&self, args: &[String]) -> (bool, Vec<String>) {
        let known = self.flags.iter().any(|flag| flag.name == JSON.name);
        let (json, rest): (Vec<String>, _) =
            args.iter().cloned().partition(|arg| known && matches!(arg.as_str(), "-json" | "--json"));
        (!json.is_empty(), rest)
    }

    fn write_usage(&self, err: &mut dyn Write) -> io::Result<()> {
        writeln!(err, "{}", self.usage)?;
        let options = flags::list(self.flags);
        if !options.is_empty() {
            write!(err, "Options:\n\n{options}")?;
        }
        Ok(())
    }
}
