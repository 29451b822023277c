//! The commands and flags of the programs, from their help output and shell completion.

use super::source::captures;
use crate::support::client;
use std::process::{Command, Stdio};
use std::sync::{Once, OnceLock};

pub const EXPORTER: &str = "docker-stats-exporter";

pub struct Help {
    pub program: &'static str,
    /// Empty for the program itself.
    pub command: String,
    /// From the program's list of commands.
    pub summary: String,
    pub text: String,
}

impl Help {
    /// Such as `kapacitorctl member add`.
    pub fn title(&self) -> String {
        format!("{} {}", self.program, self.command).trim_end().to_owned()
    }

    /// What the shell would offer for a line that begins with the title.
    pub fn completions(&self, rest: &str) -> Vec<String> {
        if !["kapacitor", "kapacitorctl"].contains(&self.program) {
            return Vec::new();
        }
        let mut command = program(self.program);
        // With an invalid URL, completion asks no server for IDs.
        command.env("KAPACITOR_URL", "://").arg("complete").arg(format!("{} {rest}", self.title()));
        output(&mut command).lines().map(str::to_owned).collect()
    }
}

/// One of the built programs, with an empty environment.
pub fn program(name: &str) -> Command {
    static BUILD_EXPORTER: Once = Once::new();

    let path = client().with_file_name(name);
    if name == EXPORTER {
        // Like the client, it belongs to another package.
        BUILD_EXPORTER.call_once(|| {
            if !path.exists() {
                let built = Command::new(env!("CARGO")).args(["build", "-p", "farad-exporter"]).status();
                assert!(built.is_ok_and(|status| status.success()), "cargo build -p farad-exporter failed");
            }
        });
    }

    let mut command = Command::new(path);
    command.env_clear().stdin(Stdio::null());
    command
}

/// Standard output and standard error of a command that must succeed.
fn output(command: &mut Command) -> String {
    let output = command.output().expect("the program starts");
    let text = String::from_utf8_lossy_owned([output.stdout, output.stderr].concat());
    assert!(output.status.success(), "{command:?} failed: {text}");
    text
}

/// The help of each program, followed by that of its commands.
pub fn helps() -> &'static [Help] {
    static HELPS: OnceLock<Vec<Help>> = OnceLock::new();

    HELPS.get_or_init(|| {
        let mut helps = Vec::new();
        for name in ["kapacitor", "kapacitorctl", "kapacitord", "tickfmt", EXPORTER] {
            let text = output(program(name).arg("-h"));
            let list = text.split_once("ommands").map_or("", |(_, list)| list);
            let commands = captures(r"(?m)^(?:\t| {4})([a-z][a-z-]*(?: [a-z-]+)?)(?: {2,}(.*))?$", list);
            helps.push(Help { program: name, command: String::new(), summary: String::new(), text });
            for [command, summary] in commands {
                let text = output(program(name).arg("help").args(command.split(' ')));
                helps.push(Help { program: name, command, summary, text });
            }
        }
        helps
    })
}
