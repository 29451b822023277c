//! `cli.md`: the help output of all programs.

use super::{check, table};
use crate::surface::commands::{Help, helps};

fn help_text(help: &Help) -> String {
    let lines = help.text.trim().lines().map(|line| line.replace('\t', "    ").trim_end().to_owned());
    format!("```text\n{}\n```\n", lines.collect::<Vec<_>>().join("\n"))
}

fn program(name: &str) -> String {
    let mut helps = helps().iter().filter(|help| help.program == name);
    let mut text = help_text(helps.next().expect("a program"));
    let commands: Vec<&Help> = helps.collect();
    if !commands.is_empty() {
        let link = |help: &Help| format!("[`{}`](#{})", help.command, help.title().replace(' ', "-"));
        let rows = commands.iter().map(|help| [link(help), help.summary.clone()]);

        // The table replaces the list in the program's own help.
        let is_listed =
            |line: &&str| commands.iter().any(|help| line.ends_with(&format!("  {}", help.summary)));
        let rest: Vec<&str> = text
            .lines()
            .filter(|line| {
                !is_listed(line) && !line.ends_with("ommands:") && !line.ends_with("commands are:")
            })
            .collect();

        let rest = regex::Regex::new("\n{3,}")
            .expect("a pattern")
            .replace_all(&rest.join("\n"), "\n\n")
            .into_owned();
        text = format!("{rest}\n\n{}", table(["Command", "Description"], rows));
    }

    for help in commands {
        for flag in help.completions("-") {
            assert!(help.text.contains(&flag), "the help of {} does not describe {flag}", help.title());
        }
        text.push_str(&format!("\n### {}\n\n{}", help.title(), help_text(help)));
    }
    text
}

#[test]
fn the_page_is_current() {
    check("cli", |_, name| program(name));
}
