//! The demonstration. Without arguments it starts a `kapacitord` and shows the alerts of this machine (`make run`). With
//! one, it plays a part beside a running cluster (`docker-compose.yml`).

mod alerts;
mod app;
mod arguments;
mod burst;
mod define;
mod feed;
mod http;
mod members;
mod receive;
mod recent_keys;
mod run;
mod sample;
mod server;
mod stop;

use arguments::Arguments;
use std::process::ExitCode;

struct Part {
    name: &'static str,
    summary: &'static str,
    main: fn(&Arguments) -> Result<(), String>,
}

/// To add a part, add a file and a line here.
const PARTS: &[Part] = &[
    Part {
        name: "run",
        summary: "start a kapacitord here, define a task, feed it, show the alerts (the default)",
        main: run::run,
    },
    Part {
        name: "define",
        summary: "define the demonstration task:  -url MEMBER... -post RECEIVER",
        main: define::define,
    },
    Part {
        name: "feed",
        summary: "write this machine's CPU and memory to members in turn:  -url MEMBER... [-host NAME]",
        main: feed::feed,
    },
    Part {
        name: "receive",
        summary: "show the alerts that are posted:  [-listen :8080]",
        main: receive::receive,
    },
    Part {
        name: "app",
        summary: "count requests, and write their number:  -url MEMBER... [-listen :8000] [-replicaset app]",
        main: app::app,
    },
];

fn main() -> ExitCode {
    match part(&std::env::args().skip(1).collect::<Vec<_>>()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            say(&format!("error: {error}"));
            ExitCode::FAILURE
        }
    }
}

fn part(args: &[String]) -> Result<(), String> {
    if args.iter().any(|arg| matches!(arg.as_str(), "-h" | "-help" | "--help")) {
        say(&usage());
        return Ok(());
    }

    let (name, rest) = match args.split_first() {
        Some((name, rest)) => (name.as_str(), rest),
        None => ("run", args),
    };

    match PARTS.iter().find(|part| part.name == name) {
        Some(part) => (part.main)(&Arguments::parse(rest)?),
        None => Err(format!("there is no part {name:?}\n{}", usage())),
    }
}

fn usage() -> String {
    let mut text = String::from("usage: farad-demo [PART [FLAGS]]\n");
    for part in PARTS {
        text.push_str(&format!("    {:<10} {}\n", part.name, part.summary));
    }
    text
}

/// Unlike `println!`, this does not panic when standard output is closed.
fn say(line: &str) {
    use std::io::Write;
    let _ = writeln!(std::io::stdout(), "{line}");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn help_is_no_error() {
        assert_eq!(part(&["-h".to_owned()]), Ok(()));
        assert_eq!(part(&["feed".to_owned(), "--help".to_owned()]), Ok(()));
    }

    #[test]
    fn an_unknown_part_lists_the_known_ones() {
        let error = part(&["fed".to_owned()]).expect_err("there is no such part");
        assert!(PARTS.iter().all(|part| error.contains(part.name)), "{error}");
    }
}
