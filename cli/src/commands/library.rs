//! `kapacitor library`: lists, shows and installs the built-in templates.

use super::Command;
use super::apply::{self, DRY_RUN, YES};
use crate::flags::{self, Flag, Kind, Parsed};
use crate::session::{Failure, Session};
use config::load_dir::File;
use offline::library::{TABLE, TELEGRAF, TEMPLATES};
use serde_json::json;

pub(super) const LIBRARY: Command = Command {
    name: "library",
    summary: "List, show or install the built-in templates for common rules.",
    usage: "Usage: kapacitor library list
       kapacitor library show TEMPLATE
       kapacitor library install [options] TEMPLATE...
       kapacitor library install [options] telegraf

	install defines templates as apply does. With telegraf, it also enables tasks for Telegraf's default host
	metrics. Their alerts go to the topic alerts:

		$ kapacitor library install -dbrp telegraf.autogen telegraf
",
    flags: FLAGS,
    run,
};

const FLAGS: &[Flag] = &[
    Flag {
        name: "dbrp",
        kind: Kind::Text,
        doc: "With telegraf, its database and retention policy (default telegraf.autogen).",
    },
    DRY_RUN,
    YES,
];

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let given = flags::parse_anywhere(FLAGS, args)?;
    match &given.rest.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["list"] => TEMPLATES.iter().try_for_each(|(name, script)| {
            let about = script.lines().next().unwrap_or_default().trim_start_matches("// ");
            Ok(writeln!(session.out, "{name:<16}{about}")?)
        }),
        ["show", name] => Ok(session.out.write_all(template(name)?.text.as_bytes())?),
        ["install", names @ ..] if !names.is_empty() => install(session, &given, names),
        _ => Err(Failure::Arguments("Must specify list, show or install with its arguments".to_owned())),
    }
}

fn template(name: &str) -> Result<File, Failure> {
    let found = TEMPLATES.iter().find(|(known, _)| *known == name);
    let file =
        found.and_then(|(_, script)| File::new(&format!("templates/{name}.tick"), (*script).to_owned()));
    file.ok_or_else(|| {
        Failure::Failed(format!("the library has no template {name:?}: see kapacitor library list"))
    })
}

fn install(session: &mut Session<'_>, given: &Parsed, names: &[&str]) -> Result<(), Failure> {
    let (mut files, mut templates) =
        (Vec::new(), std::collections::BTreeSet::from_iter(names.iter().copied()));
    if templates.remove("telegraf") {
        let dbrp = Some(given.text("dbrp")).filter(|text| !text.is_empty()).unwrap_or("telegraf.autogen");
        let dbrp = json!([crate::dbrp::parse(dbrp).map_err(|why| Failure::Arguments(why.to_string()))?]);
        for (name, text) in TELEGRAF {
            templates.extend(text.lines().filter_map(|line| line.strip_prefix("template-id: ")));
            files.extend(File::new(&format!("tasks/{name}.yaml"), format!("{text}dbrps: {dbrp}\n")));
        }
    }
    files.extend(templates.iter().map(|name| template(name)).collect::<Result<Vec<_>, _>>()?);
    if templates.contains("threshold") && !given.on("dry-run") {
        session.client.change_table(TABLE, &json!({}), false)?;
    }
    apply::apply(session, &files, given, false)
}
