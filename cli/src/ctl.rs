//! `kapacitorctl`: members, status, shards and leaders of a cluster. One list of commands, from
//! which the help is made, and one file for each family.

mod compare;
mod complete;
mod drift;
mod help;
mod import;
mod leader;
mod member;
mod predecessor;
mod prometheus;
mod recover;
mod secret;
mod session;
mod shapes;
mod shards;
mod status;
pub(crate) mod text;
mod trial;
mod user;
mod version;

use self::session::{Failure, Session, server_url};
use crate::client::{self, Client};
use crate::commands::DEFAULT_URL;
use crate::complete::Line;
use crate::surroundings::Surroundings;
use gofmt::flags::{self, Flag, Kind, ParsedFlags, Refusal};
use std::io::{self, Write};
use std::time::Duration;

/// Every command, in the order of the help.
const COMMANDS: &[Command] = &[
    member::LIST,
    member::ADD,
    member::REMOVE,
    member::CAN_STOP,
    status::STATUS,
    shards::SHARDS,
    recover::SHARD,
    leader::TRANSFER,
    user::LIST,
    user::ADD,
    user::SET,
    user::REMOVE,
    recover::RECOVER,
    import::IMPORT,
    compare::COMPARE,
    trial::SHOW,
    trial::END,
    trial::UNSUBSCRIBE,
    secret::SECRET,
    version::VERSION,
    help::HELP,
];

/// The default of `-timeout`. It must exceed the two minutes after which a server gives up removing
/// a member.
const TIMEOUT: Duration = Duration::from_mins(3);

const JSON: Flag = Flag { name: "json", kind: Kind::Switch, doc: "Print JSON instead of text." };

/// Accepted before the command and after it.
const MAIN_FLAGS: &[Flag] = &[
    Flag {
        name: "url",
        kind: Kind::Text,
        doc: "The URL http(s)://host:port of any member of the cluster, or several separated by commas; it may include a user name and password, also as ?u=USER&p=PASSWORD. Defaults to the KAPACITOR_URL environment variable or http://localhost:9092 if not set.",
    },
    Flag {
        name: "skipVerify",
        kind: Kind::Switch,
        doc: "Disable SSL verification (note, this is insecure). Defaults to the KAPACITOR_UNSAFE_SSL environment variable or false if not set.",
    },
    client::CA_FILE,
    JSON,
    Flag {
        name: "timeout",
        kind: Kind::Text,
        doc: "How long to wait for a response, or for a new member to join, such as 30s or 5m. Defaults to 3m.",
    },
];

struct Command {
    /// One or two words, like `member list`.
    name: &'static str,
    arguments: &'static str,
    /// For the list of commands.
    summary: &'static str,
    /// The rest of its help.
    more: &'static str,
    /// `-json` is added to all.
    flags: &'static [Flag],
    run: fn(&mut Session<'_>, &Arguments) -> Result<(), Failure>,
}

struct Arguments {
    flags: ParsedFlags,
    /// Arguments that are not flags.
    rest: Vec<String>,
}

impl Arguments {
    /// The only argument. `what` describes it in the error.
    fn only(&self, what: &str) -> Result<&str, Failure> {
        match self.rest.as_slice() {
            [only] => Ok(only),
            [] => Err(Failure::Usage(format!("{what} is missing"))),
            [_, extra, ..] => Err(Failure::Usage(format!("unexpected argument {extra}"))),
        }
    }

    /// Fails if there are arguments other than flags.
    fn nothing(&self) -> Result<(), Failure> {
        match self.rest.first() {
            None => Ok(()),
            Some(extra) => Err(Failure::Usage(format!("unexpected argument {extra}"))),
        }
    }
}

/// Runs the program with the arguments after its name. Returns the exit code: 0 done, or healthy;
/// 1 the arguments are wrong, or the cluster could not be asked or refused; 2 it is not healthy, or differs from
/// Kapacitor; 3 a comparison has proven nothing for some task.
pub fn kapacitorctl(
    args: &[String],
    surroundings: &Surroundings,
    out: &mut dyn Write,
    err: &mut dyn Write,
) -> i32 {
    match run(&flags::expand_version(args), surroundings, out, err) {
        Ok(()) | Err(Failure::Closed) => 0,
        Err(Failure::Unhealthy) => 2,
        Err(Failure::Undecided) => 3,
        Err(Failure::Help(command)) => {
            // A standard error that cannot be written has no reader.
            let _ = err.write_all(command.map_or_else(usage, Command::usage).as_bytes());
            0
        }
        Err(Failure::Usage(text)) => {
            let _ = writeln!(err, "{text}\n");
            let _ = err.write_all(find(args).map_or_else(usage, Command::usage).as_bytes());
            1
        }
        Err(Failure::Failed(text)) => {
            let _ = writeln!(err, "Error: {text}");
            1
        }
    }
}

fn run(
    args: &[String],
    surroundings: &Surroundings,
    out: &mut dyn Write,
    err: &mut dyn Write,
) -> Result<(), Failure> {
    if let Some(line) = Line::from_args(args) {
        return Ok(complete::complete(line, out)?);
    }

    let mut main = flags::parse(MAIN_FLAGS, args).map_err(|refusal| refused(refusal, None))?;
    let Some((command, words)) = named(&main.rest) else {
        return Err(Failure::Usage(no_command(&main.rest)));
    };

    let given = given(command, &main.rest[words..])?;
    main.merge(given.flags.clone());
    let timeout = duration(&main, "timeout", TIMEOUT)?;
    let tls = tls(&main, surroundings)?;
    let url = Some(main.text("url")).filter(|url| !url.is_empty()).or(surroundings.url.as_deref());
    let client = Client::with_timeout(&server_url(url.unwrap_or(DEFAULT_URL)), &tls, timeout)?;
    let mut session = Session { client, tls, out, err, surroundings, json: main.on("json"), timeout };
    (command.run)(&mut session, &given)?;
    Ok(session.out.flush()?)
}

fn tls(main: &ParsedFlags, surroundings: &Surroundings) -> Result<http_client::Tls, Failure> {
    let unsafe_ssl = surroundings.unsafe_ssl.as_deref().unwrap_or("false");
    let Some(skip_verify) = flags::parse_bool(unsafe_ssl) else {
        let text = format!("KAPACITOR_UNSAFE_SSL={unsafe_ssl} is not a boolean; write true or false");
        return Err(Failure::Failed(text));
    };
    Ok(client::tls(main, surroundings, skip_verify))
}

fn duration(flags: &ParsedFlags, name: &str, default: Duration) -> Result<Duration, Failure> {
    let text = flags.text(name);
    if text.is_empty() {
        return Ok(default);
    }
    let nanos = tick::duration::parse_influx(text).ok().and_then(|nanos| u64::try_from(nanos).ok());
    match nanos.filter(|nanos| *nanos > 0) {
        Some(nanos) => Ok(Duration::from_nanos(nanos)),
        None => Err(Failure::Usage(format!("-{name} {text} is not a duration; write it like 30s or 5m"))),
    }
}

/// Reads flags and arguments in any order.
fn given(command: &'static Command, args: &[String]) -> Result<Arguments, Failure> {
    let known = [command.flags, MAIN_FLAGS].concat();
    let mut flags = ParsedFlags::default();
    let mut rest = Vec::new();
    let mut left = args.to_vec();
    loop {
        let parsed = flags::parse(&known, &left).map_err(|refusal| refused(refusal, Some(command)))?;
        left = flags.merge(parsed);
        if left.is_empty() {
            return Ok(Arguments { flags, rest });
        }
        rest.push(left.remove(0));
    }
}

fn refused(refusal: Refusal, command: Option<&'static Command>) -> Failure {
    match refusal {
        Refusal::Help => Failure::Help(command),
        Refusal::Wrong(text) => Failure::Usage(text),
    }
}

/// The command that arguments begin with, and how many of them are its name.
fn named(args: &[String]) -> Option<(&'static Command, usize)> {
    COMMANDS.iter().find_map(|command| {
        let words: Vec<&str> = command.name.split(' ').collect();
        let begins = args.len() >= words.len() && args.iter().zip(&words).all(|(arg, word)| arg == word);
        begins.then_some((command, words.len()))
    })
}

/// The command of a whole command line, for its usage.
fn find(args: &[String]) -> Option<&'static Command> {
    let main = flags::parse(MAIN_FLAGS, args).ok()?;
    named(&main.rest).map(|(command, _)| command)
}

fn no_command(args: &[String]) -> String {
    let Some(first) = args.first() else { return "a command is missing".to_owned() };
    let family: Vec<&str> = COMMANDS
        .iter()
        .filter_map(|command| command.name.strip_prefix(first.as_str())?.strip_prefix(' '))
        .collect();

    match (family.as_slice(), args.get(1)) {
        ([], _) => format!("unknown command {first}"),
        (family, None) => format!("{first} needs one of: {}", family.join(", ")),
        (family, Some(word)) => format!("unknown command {first} {word}; {first} has: {}", family.join(", ")),
    }
}

/// The help of all commands that begin with a word, such as `member`.
fn family(word: &str) -> String {
    let begins = |command: &&Command| command.name.split_once(' ').is_some_and(|(first, _)| first == word);
    COMMANDS.iter().filter(begins).map(Command::line).collect()
}

fn usage() -> String {
    let mut text = "Usage: kapacitorctl [options] command [arguments]\n\nCommands:\n\n".to_owned();
    for command in COMMANDS {
        text.push_str(&command.line());
    }
    text.push_str(&format!("\nOptions:\n\n{}", flags::list(MAIN_FLAGS)));
    text
}

impl Command {
    fn line(&self) -> String {
        format!("\t{:<17}{}\n", self.name, self.summary)
    }

    fn usage(&self) -> String {
        let mut flags = self.flags.to_vec();
        flags.push(JSON);
        let arguments = if self.arguments.is_empty() { "" } else { " " };
        format!(
            "Usage: kapacitorctl [options] {}{arguments}{}\n\n\t{}\n{}\nOptions:\n\n{}",
            self.name,
            self.arguments,
            self.summary,
            self.more,
            flags::list(&flags)
        )
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::BrokenPipe => Failure::Closed,
            _ => Failure::Failed(format!("cannot write the output: {error}")),
        }
    }
}
