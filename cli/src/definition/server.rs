//! The definitions that a server has.

use super::{Definition, HANDLER_KEYS, flux, rules, silence};
use crate::client::{
    BASE, Client, ClientError, routes_path, rule_file_path, silence_path, table_path, task_path,
    template_path, topic_handler_path,
};
use crate::session::Failure;
use config::load_dir::Kind;
use glob::Pattern;
use reqwest::StatusCode;
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;

/// The ID of the only definition of the kind [`Kind::Routes`].
pub const TREE: &str = "tree";

pub fn find(client: &Client, kind: Kind, id: &str) -> Result<Option<Definition>, ClientError> {
    let query = [("script-format", "raw"), ("consistency", "linearizable")];
    let shown = match path(kind, id) {
        Some(path) => client.json(&path, &query),
        None => flux::shown(client, id).map(Option::unwrap_or_default),
    };

    match shown {
        Ok(Value::Object(shown)) if kind == Kind::Silence => {
            Ok(silence::of_server(id, shown).map(|request| definition(kind, id, request)))
        }
        Ok(Value::Object(shown)) => Ok(Some(definition(kind, id, shown))),
        Ok(_) | Err(ClientError::Refused { status: StatusCode::NOT_FOUND, .. }) => Ok(None),
        Err(error) => Err(error),
    }
}

pub fn delete(client: &Client, old: &Definition) -> Result<(), ClientError> {
    match path(old.kind, &old.id) {
        Some(path) => client.delete(&path),
        None => flux::delete(client, &old.id),
    }
}

/// The path of a definition in the API. `None` for a Flux task: its ID must be asked for.
fn path(kind: Kind, id: &str) -> Option<String> {
    Some(match kind {
        Kind::Template => template_path(id),
        Kind::Task => task_path(id),
        Kind::Handler => {
            let (topic, id) = id.split_once('/').unwrap_or((id, ""));
            topic_handler_path(topic, id)
        }
        Kind::Routes => routes_path(),
        Kind::Table => table_path(id),
        Kind::Silence => silence_path(id),
        Kind::Rules => rule_file_path(id),
        Kind::Flux => return None,
    })
}

/// Reads a definition as the API shows it.
pub fn definition(kind: Kind, id: &str, mut shown: Map<String, Value>) -> Definition {
    let text = |name: &str| shown.get(name).and_then(Value::as_str).unwrap_or_default().to_owned();
    let script = text("script");
    let template = text("template-id");
    let error = text("error");
    let is_outdated = shown.get("outdated") == Some(&json!(true));
    let is_stopped = text("status") == "enabled" && shown.get("executing") == Some(&json!(false));

    if tick::parse(&script).is_ok_and(|program| !tick::dbrps(&program).is_empty()) {
        // The script declares them, so they would otherwise appear twice in the text.
        shown.remove("dbrps");
    }

    if !template.is_empty() {
        shown.remove("script");
    }
    if let Some((topic, _)) = id.split_once('/') {
        shown.insert("topic".to_owned(), json!(topic));
    }

    let names: &[&str] = match kind {
        Kind::Template => &["script"],
        Kind::Task => &["template-id", "script", "dbrps", "vars", "status"],
        Kind::Handler => &HANDLER_KEYS,
        Kind::Flux => &["flux", "status"],
        Kind::Routes => &["config"],
        Kind::Table => &["rows"],
        Kind::Rules => &["store", "shadow", "groups"],
        Kind::Silence => &config::silence_file::KEYS,
    };
    shown.retain(|name, _| names.contains(&name.as_str()));

    if let Some(Value::Object(config)) = shown.remove("config") {
        shown = config;
    }

    let found = Definition::new(kind, id.to_owned(), String::new(), shown);
    let path = match kind {
        Kind::Template => format!("templates/{id}.tick"),
        Kind::Task if found.script().is_some() => format!("tasks/{id}.tick"),
        Kind::Task => format!("tasks/{id}.yaml"),
        Kind::Handler => format!("handlers/{}.yaml", id.replace('/', ".")),
        Kind::Routes => "routes/alertmanager.yml".to_owned(),
        Kind::Table => format!("tables/{id}.yaml"),
        Kind::Rules => format!("rules/{id}.yaml"),
        Kind::Silence => format!("silences/{id}.yaml"),
        Kind::Flux => format!("tasks/{}.flux", id.replace('/', ".")),
    };
    Definition { path, failure: if is_stopped { error } else { String::new() }, is_outdated, ..found }
}

/// The definitions that match `tasks/PATTERN`, `tasks/PATTERN.flux`, `templates/PATTERN`, `handlers/TOPIC/PATTERN`,
/// `rules/PATTERN`, `tables/PATTERN` or `silences/PATTERN`. For `routes/*` it is the routing tree, whether there is one or not.
pub fn list(client: &Client, pattern: &str) -> Result<Vec<(Kind, String)>, Failure> {
    let parts: Vec<&str> = pattern.split('/').collect();
    // The server treats an empty pattern as matching everything.
    let parts = if parts.contains(&"") { Vec::new() } else { parts };
    let glob = |names: &str| {
        Pattern::new(names)
            .map_err(|error| Failure::Arguments(format!("{pattern} is not a valid pattern: {error}")))
    };

    Ok(match *parts {
        ["tables", names] => {
            let names = glob(names)?;
            let all = listed(client, "tables", "tables")?;
            let all = all.iter().filter_map(Value::as_str).filter(|name| names.matches(name));
            all.map(|name| (Kind::Table, name.to_owned())).collect()
        }
        ["silences", ids] => {
            let ids = glob(ids)?;
            let all = listed(client, "alerts/silences", "silences")?;
            let recurring = all.iter().filter(|silence| silence.get("every").is_some());
            let all = recurring.filter_map(|silence| silence["id"].as_str()).filter(|id| ids.matches(id));
            all.map(|id| (Kind::Silence, id.to_owned())).collect()
        }
        ["rules", names] => {
            let names = glob(names)?;
            let files = rules::on_server(client)?.files.into_iter().filter(|file| names.matches(&file.name));
            files.map(|file| (Kind::Rules, file.name)).collect()
        }
        ["routes", "*"] => vec![(Kind::Routes, TREE.to_owned())],
        ["templates", ids] => {
            let templates = client.templates(ids, &["link"])?;
            templates.into_iter().map(|template| (Kind::Template, template.id)).collect()
        }
        ["tasks", file] if file.ends_with(".flux") => {
            let names = glob(&file[..file.len() - ".flux".len()])?;
            let found = flux::names(client)?.into_iter().filter(|name| names.matches(name));
            found.map(|name| (Kind::Flux, name)).collect()
        }
        ["tasks", ids] => {
            // Rule groups belong to their files.
            let groups: BTreeSet<String> =
                rules::on_server(client)?.files.into_iter().flat_map(|file| file.tasks).collect();
            let tasks = client.tasks(ids, &["link"])?.into_iter().filter(|task| !groups.contains(&task.id));
            tasks.map(|task| (Kind::Task, task.id)).collect()
        }
        ["handlers", topics, ids] => {
            let mut found = Vec::new();
            for topic in client.topics(topics)? {
                for handler in client.topic_handlers(&topic.handlers_link.href, ids)? {
                    found.push((Kind::Handler, format!("{}/{}", topic.id, handler.id)));
                }
            }
            found
        }
        _ => {
            let text =
                format!("{pattern} is not a pattern such as tasks/team-a.*, templates/* or handlers/cpu/*");
            return Err(Failure::Arguments(text));
        }
    })
}

/// A list in the response of a route. It is empty for Kapacitor, which lacks the route.
fn listed(client: &Client, route: &str, member: &str) -> Result<Vec<Value>, ClientError> {
    match client.json(&format!("{BASE}/{route}"), &[]) {
        Err(ClientError::Refused { status: StatusCode::NOT_FOUND, .. }) => Ok(Vec::new()),
        response => Ok(response?[member].as_array().cloned().unwrap_or_default()),
    }
}
