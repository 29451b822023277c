//! `kapacitor routes`: applies, shows, tests and deletes the routing tree.

use super::switch::print_warnings;
use super::{Command, JSON};
use crate::client::routes_path;
use crate::definition::{Definition, server};
use crate::printable::{Lines, escape};
use crate::session::{Failure, Session};
use config::load_dir;
use gofmt::flags::{self, Flag, Kind, ParsedFlags};
use model::TagSet;
use std::path::Path;

pub(super) const ROUTES: Command = Command {
    name: "routes",
    summary: "Apply, show or test the routing tree, which has Alertmanager's format.",
    usage: "Usage: kapacitor routes apply [-dry-run] FILE
       kapacitor routes test [-file FILE] [label=value]...
       kapacitor routes show
       kapacitor routes delete

	apply replaces the routing tree with an alertmanager.yml, and the templates and secrets that it refers to.
	If the file has errors or unsupported settings, it lists them all and changes nothing.

	test prints the receivers of an alert with these labels. With -file it needs no server:

		$ kapacitor routes test -file alertmanager.yml team=db severity=critical
		db-pager,db-chat

	show prints the tree without its secrets.
",
    flags: FLAGS,
    run,
};

const FLAGS: &[Flag] = &[
    Flag { name: "dry-run", kind: Kind::Switch, doc: "With apply, only check the file." },
    Flag { name: "file", kind: Kind::Text, doc: "With test, use this file instead of the server's tree." },
    Flag { doc: "With show or test, print JSON instead of text.", ..JSON },
];

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let given = flags::parse_anywhere(FLAGS, args)?;
    let words: Vec<&str> = given.rest.iter().map(String::as_str).collect();
    let has_file = !given.text("file").is_empty();
    let is_dry_run = given.on("dry-run");

    match words[..] {
        ["apply", path] if !has_file => apply(session, path, is_dry_run),
        ["test", ref labels @ ..] if !is_dry_run => test(session, &given, labels),
        ["show"] if !has_file && !is_dry_run => {
            let Definition { text, request, .. } = stored(session)?;
            if session.json {
                return session.print(&request.into());
            }
            Ok(session.out.write_all(escape(&text, Lines::Many).as_bytes())?)
        }
        ["delete"] if !has_file && !is_dry_run => Ok(session.client.delete(&routes_path())?),
        _ => {
            Err(Failure::Arguments("Must specify apply, test, show or delete with its arguments".to_owned()))
        }
    }
}

fn read(path: &str) -> Result<String, Failure> {
    files::read_given(path).map_err(|error| Failure::Failed(format!("cannot read {path}: {error}")))
}

fn unusable(path: &str, why: &str) -> Failure {
    Failure::Failed(format!("{path} cannot be used:\n{}", escape(why, Lines::Many)))
}

fn stored(session: &Session<'_>) -> Result<Definition, Failure> {
    let found = server::find(&session.client, load_dir::Kind::Routes, server::TREE)?;
    found.ok_or_else(|| Failure::Failed("the server has no routing tree".to_owned()))
}

fn apply(session: &mut Session<'_>, path: &str, is_dry_run: bool) -> Result<(), Failure> {
    let mut warnings = Vec::new();
    let document = handler::alertmanager::read(&read(path)?, Path::new(path), &mut warnings);
    print_warnings(session, path, &warnings)?;

    let applied = session.client.set_routes(&document.map_err(|why| unusable(path, &why))?, is_dry_run)?;
    let result = if !applied.changed {
        "nothing to change"
    } else if is_dry_run {
        "the routing tree would change"
    } else {
        "applied the routing tree"
    };
    for file in &applied.reread_files {
        writeln!(session.err, "the server rereads {} when it changes", escape(file, Lines::One))?;
    }
    Ok(writeln!(session.out, "{result}")?)
}

fn test(session: &mut Session<'_>, given: &ParsedFlags, labels: &[&str]) -> Result<(), Failure> {
    let labels: Result<Vec<_>, _> = labels.iter().map(|label| routing::parse_label(label)).collect();
    let labels = TagSet::new(labels.map_err(Failure::Arguments)?);
    let routes = match given.text("file") {
        "" => routing::Routes::read(stored(session)?.request.into()).0,
        path => handler::alertmanager::parse(&read(path)?).map_err(|why| unusable(path, &why))?,
    };
    let receivers = routes.receivers_of(&labels);

    if session.json {
        return session.print(&receivers.iter().map(ToString::to_string).collect());
    }
    Ok(writeln!(session.out, "{}", escape(&receivers.join(","), Lines::One))?)
}
