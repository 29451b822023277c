//! `configuration.md`: every key, and the environment variables that are not keys.

use super::{check, code_list, descriptions, table};
use crate::surface::keys::{Key, Section, is_read, sections};
use crate::surface::source;
use config::Field;
use std::collections::BTreeMap;

fn description(field: &Field) -> String {
    field.doc.iter().map(|line| line.trim()).collect::<Vec<_>>().join(" ").replace('*', "\\*")
}

fn heading(section: &Section) -> String {
    if section.is_list { format!("`[[{}]]`", section.path) } else { format!("`[{}]`", section.path) }
}

fn row(section: &Section, key: &Key) -> [String; 5] {
    let name = format!("`{}`", format!("{}.{}", section.path, key.name).trim_start_matches('.'));
    let variable = key.variable.as_ref().map_or("none".to_owned(), |variable| {
        assert!(is_read(variable), "{variable} does not set {name}");
        format!("`{variable}`")
    });
    let default = key.default.as_ref().map_or("not set".to_owned(), |value| format!("`{value}`"));
    let mut about = description(&key.field);
    assert!(!about.is_empty(), "{name} has no description");

    if let Some(alias) = key.field.alias {
        about.push_str(&format!(" Also spelled `{alias}`."));
    }
    [name, key.kind.to_owned(), default, variable, about]
}

fn section(section: &Section) -> String {
    let mut text = match &section.field {
        None => "## Top level\n\n".to_owned(),
        Some(field) => {
            let overridable = if field.overridable { " Can be overridden through the API." } else { "" };
            format!("## {}\n\n{}{overridable}\n\n", heading(section), description(field))
        }
    };

    let rows = section.keys.iter().map(|key| row(section, key));
    text.push_str(&table(["Key", "Type", "Default", "Environment variable", "Description"], rows));
    let not_inherited: Vec<&String> =
        section.keys.iter().filter(|key| !key.is_default_inherited).map(|key| &key.name).collect();

    if !not_inherited.is_empty() {
        text.push_str(&format!("\n[Built-in defaults](#repeated-sections): {}.\n", code_list(not_inherited)));
    }
    text
}

fn other_variables(sections: &[Section]) -> String {
    let keys = || sections.iter().flat_map(|section| &section.keys);
    let mut readers: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for fact in source::environment_variables() {
        let (reader, name) = fact.split_once(' ').expect("a reader and a name");
        // The images and Compose also read some variables of keys.
        if keys().all(|key| key.variable.as_deref() != Some(name)) {
            readers.entry(name.to_owned()).or_default().push(reader.to_owned());
        }
    }

    let about = descriptions("environment", &readers.keys().cloned().collect::<Vec<_>>());
    let rows = readers
        .iter()
        .zip(about)
        .map(|((name, readers), about)| [format!("`{name}`"), readers.join(", "), about]);
    table(["Environment variable", "Used by", "Description"], rows)
}

#[test]
fn the_page_is_current() {
    let sections = sections();
    let named = || sections.iter().filter(|section| section.field.is_some());
    check("configuration", |directive, _| match directive {
        "index" => {
            let links = named().map(|section| format!("[{}](#{})", heading(section), section.path));
            links.collect::<Vec<_>>().join("\n")
        }
        "sections" => sections.iter().map(section).collect::<Vec<_>>().join("\n"),
        "other-variables" => other_variables(&sections),
        _ => panic!("unknown directive {directive}"),
    });
}
