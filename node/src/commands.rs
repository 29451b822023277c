//! The commands of `kapacitord`, and their flags as Go writes them.

use crate::{eprintln, println, run};
use config::{Config, Environment, Error, Flags, LoadedConfig, Origin, Problem, Search, to_toml};
use files::SettingError;
use gofmt::flags::{self, Flag, Kind, ParsedFlags, Refusal};
use std::path::{Path, PathBuf};

struct Command {
    name: &'static str,
    summary: &'static str,
    flags: &'static [Flag],
    /// The only argument that is not a flag, if it takes one.
    argument: Option<&'static str>,
    main: fn(&ParsedFlags) -> Result<(), String>,
}

const CONFIG: Flag = Flag {
    name: "config",
    kind: Kind::Text,
    doc: "Set the path to the configuration file; /dev/null stands for none.",
};

const HOSTNAME: Flag = Flag {
    name: "hostname",
    kind: Kind::Text,
    doc: "Override the hostname; the 'hostname' configuration option is then ignored.",
};

/// To add a command, add a line here.
const COMMANDS: &[Command] = &[
    Command {
        name: "config",
        summary: "display the configuration from the file and the environment",
        flags: &[
            CONFIG,
            HOSTNAME,
            Flag {
                name: "strict",
                kind: Kind::Switch,
                doc: "Also exit with 1 if a certificate or another file that the server needs is missing or unreadable.",
            },
        ],
        argument: None,
        main: config,
    },
    Command {
        name: "run",
        summary: "run node with existing configuration",
        flags: &[
            CONFIG,
            HOSTNAME,
            Flag { name: "pidfile", kind: Kind::Text, doc: "Write process ID to a file." },
            Flag { name: "log-file", kind: Kind::Text, doc: "Write logs to a file." },
            Flag {
                name: "log-level",
                kind: Kind::Text,
                doc: "Sets the log level. One of debug, info, warn, error.",
            },
            Flag {
                name: "trial",
                kind: Kind::Switch,
                doc: "Begin a trial without notifications or other side effects, unless the cluster is live.",
            },
            Flag {
                name: "check",
                kind: Kind::Switch,
                doc: "Only check the configuration, and exit with 1 if the server would not start.",
            },
            Flag { name: "cpuprofile", kind: Kind::Text, doc: "Write a CPU profile to a file." },
            Flag {
                name: "memprofile",
                kind: Kind::Text,
                doc: "Has no effect: memory profiles are not supported.",
            },
            Flag {
                name: "disable-handlers",
                kind: Kind::Text,
                doc: "Comma-separated kinds of alert handlers that must not be used.",
            },
            Flag {
                name: "blacklist-cidrs",
                kind: Kind::Text,
                doc: "Comma-separated networks that HTTP requests must not reach, or private.",
            },
        ],
        argument: None,
        main: serve,
    },
    Command {
        name: "restore",
        summary: "restore a backup into an empty data directory",
        flags: &[CONFIG],
        argument: Some("FILE"),
        main: restore,
    },
    Command {
        name: "downgrade",
        summary: "explain how to go back to Kapacitor",
        flags: &[CONFIG],
        argument: None,
        main: downgrade,
    },
    Command {
        name: "version",
        summary: "displays the Kapacitor version",
        flags: &[],
        argument: None,
        main: version,
    },
];

/// Runs the command that the arguments name; `run` when they name none.
pub fn main(args: &[String]) -> Result<(), String> {
    let args = &flags::expand_version(args)[..];
    let (name, rest) = match args.split_first() {
        Some((name, rest)) if !name.starts_with('-') => (name.as_str(), rest),
        Some((flag, _)) if matches!(flag.as_str(), "-h" | "-help" | "--help") => ("help", &args[1..]),
        _ => ("run", args),
    };

    if name == "help" {
        return help(rest);
    }

    let command = find(name)?;
    match flags::parse(command.flags, rest) {
        Ok(parsed) => match (command.argument, parsed.rest.as_slice()) {
            (None, []) | (Some(_), [_]) => (command.main)(&parsed),
            (Some(missing), []) => Err(format!("{name}: {missing} is missing\n{}", usage(command))),
            (_, [.., last]) => Err(format!("{name}: unexpected argument {last:?}\n{}", usage(command))),
        },
        Err(Refusal::Help) => {
            println(&usage(command));
            Ok(())
        }
        Err(Refusal::Wrong(why)) => Err(format!("{why}\n{}\n{name}: {why}", usage(command))),
    }
}

fn find(name: &str) -> Result<&'static Command, String> {
    COMMANDS
        .iter()
        .find(|command| command.name == name)
        .ok_or_else(|| format!("unknown command {name:?}\nRun 'kapacitord help' for usage\n"))
}

fn usage(command: &Command) -> String {
    let name = command.name;
    if command.flags.is_empty() {
        return format!("usage: {name}\n\n\t{name}: {}\n", command.summary);
    }

    let argument = command.argument.map_or_default(|argument| format!(" {argument}"));
    format!(
        "usage: {name} [flags]{argument}\n\n{name}: {}\n\n{}",
        command.summary,
        flags::list(command.flags)
    )
}

fn help(rest: &[String]) -> Result<(), String> {
    if let Some(name) = rest.first() {
        println(&usage(find(name)?));
        return Ok(());
    }

    let mut text = String::from(
        "Configure and start a Kapacitor server.\n\nUsage:\n\n\tkapacitord [[command] [arguments]]\n\nThe commands are:\n\n",
    );
    for command in COMMANDS {
        text.push_str(&format!("    {:<20} {}\n", command.name, command.summary));
    }

    text.push_str("\n\"run\" is the default command.\n\nUse \"kapacitord help [command]\" for more information about a command.\n");
    println(&text);
    Ok(())
}

fn version(_: &ParsedFlags) -> Result<(), String> {
    let commit = option_env!("FARAD_COMMIT").unwrap_or("unknown");
    let branch = option_env!("FARAD_BRANCH").unwrap_or("unknown");
    println(&format!("Kapacitor OSS version {0} (git: {branch} {commit})\nFarad {0}\n", run::VERSION));
    Ok(())
}

fn config(flags: &ParsedFlags) -> Result<(), String> {
    let loaded = load(flags, true).map_err(|error| {
        format!("config: {error}. To generate a valid configuration file run `kapacitord config > kapacitor.generated.conf`.")
    })?;
    if let Some(source) = &loaded.source {
        eprintln(&format!("Merging with configuration at: {}", source.display()));
    }

    for warning in &loaded.warnings {
        eprintln(&format!("warning: {warning}"));
    }

    // The printed configuration is complete, but the file itself may not be.
    if loaded.source.as_ref().is_some_and(|path| path.is_file())
        && let Err(error) = load(flags, false)
    {
        eprintln(&format!(
            "warning: the server starts only with the printed configuration, not with this file: {error}"
        ));
    }

    println(&to_toml(&loaded.config, &loaded.given));
    let Err(error) = run::check(&loaded.config) else { return Ok(()) };
    if flags.on("strict") || matches!(error, SettingError::Invalid(_)) {
        return Err(format!("config: the server would not start: {error}"));
    }

    eprintln(&format!("warning: the server would not start: {error}"));
    Ok(())
}

fn restore(flags: &ParsedFlags) -> Result<(), String> {
    let loaded = load(flags, false).map_err(|error| format!("restore: parse config: {error}"))?;
    let file = &flags.rest[0];
    let dir = &loaded.config.data_dir;
    let shards = crate::options::shards(&loaded.config).map_err(|error| format!("restore: {error}"))?;
    run::restore(Path::new(file), Path::new(dir), shards).map_err(|error| format!("restore: {error}"))?;
    println(&format!("Restored the backup into {dir}. Start the server now.\n"));
    Ok(())
}

fn downgrade(_: &ParsedFlags) -> Result<(), String> {
    let text = "downgrade: there is nothing to convert, because this server never changes the database of a Kapacitor.
To go back, stop this server and start Kapacitor with its old data directory. To carry over what you have defined since, use
kapacitor export and apply: see \"Go back\" in docs/manual/start/migrate-from-kapacitor.md.
For a Kapacitor before 1.7, convert the database with the kapacitord of the later Kapacitor.";
    Err(text.to_owned())
}

fn serve(flags: &ParsedFlags) -> Result<(), String> {
    let mut loaded = load(flags, false).map_err(|error| format!("run: parse config: {error}"))?;
    if flags.on("check") {
        return run::check(&loaded.config).map_err(|error| format!("run: {error}"));
    }

    loaded.config.farad.trial |= flags.on("trial");
    let path = |flag| Some(flags.text(flag)).filter(|path| !path.is_empty()).map(PathBuf::from);
    if path("memprofile").is_some() {
        loaded.warnings.push(Problem {
            origin: Origin::Check,
            key: String::new(),
            message: "-memprofile has no effect: memory profiles are not supported".to_owned(),
            help: Some("/metrics and kapacitor show TASK report memory usage".to_owned()),
        });
    }

    http_client::allow_configured_hosts(&handler::configured_hosts(&loaded.config));
    let networks = flags.text("blacklist-cidrs");
    if !networks.is_empty() {
        http_client::block(networks).map_err(|error| format!("run: flag error: {error}"))?;
    }

    run::run(loaded, path("pidfile"), path("cpuprofile"), flags.text("disable-handlers"))
        .map_err(|error| format!("run: {error}"))
}

fn load(flags: &ParsedFlags, paths_at_home: bool) -> Result<LoadedConfig, Error> {
    let given = |name: &str| Some(flags.text(name)).filter(|value| !value.is_empty());
    let flag = given("config").map(PathBuf::from);
    let home = std::env::var_os("HOME").map(PathBuf::from);
    let env = Environment::of_process();
    let mut search = Search::new(flag.as_deref(), &env, home.as_deref());
    search.flags =
        Flags { hostname: given("hostname"), log_file: given("log-file"), log_level: given("log-level") };
    search.paths_at_home = paths_at_home;
    Config::load(&search)
}
