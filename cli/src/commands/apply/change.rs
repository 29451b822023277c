//! Displays and applies one difference between a server and the files.

use std::collections::BTreeMap;

use config::load_dir::Kind;
use serde_json::{Value, json};
use similar::TextDiff;

use super::super::switch::{DISABLED, ENABLED};
use crate::client::{Client, ClientError, task_path, template_path};
use crate::definition::{Definition, flux, server};
use crate::printable::{Lines, escape};

pub enum Change {
    Create(Definition),
    /// From the first to the second.
    Update(Definition, Definition),
    Delete(Definition),
}

/// What the server has reported about a change.
#[derive(Default)]
pub struct Report {
    /// Tasks that were reloaded, with their nodes whose state was reset.
    pub reloaded: BTreeMap<String, Vec<String>>,
    /// Why a task cannot work. Other definitions got their warnings from the check.
    pub warnings: Vec<String>,
}

impl Change {
    /// The new definition, or the deleted one.
    pub fn definition(&self) -> &Definition {
        match self {
            Change::Create(definition) | Change::Update(_, definition) | Change::Delete(definition) => {
                definition
            }
        }
    }

    /// The definition that the server is to check, with its request. `None` if something is deleted. Flux tasks, tables and
    /// silences are checked when their files are read, and the routing tree and rule files by requests of their own.
    pub fn request(&self) -> Option<(&Definition, Value)> {
        let (new, status) = match self {
            Change::Create(new) => (new, None),
            Change::Update(old, new) => (new, old.request.get("status")),
            Change::Delete(_) => return None,
        };

        if matches!(new.kind, Kind::Flux | Kind::Routes | Kind::Table | Kind::Silence | Kind::Rules) {
            return None;
        }

        let mut request = new.request.clone();
        if new.kind != Kind::Handler {
            request.insert("id".to_owned(), json!(new.id));
        }
        if new.kind == Kind::Task {
            request.insert("status".to_owned(), status.cloned().unwrap_or(json!(ENABLED)));
        }

        Some((new, Value::Object(request)))
    }

    /// The difference as `diff -u` prints it.
    pub fn difference(&self, colored: bool) -> String {
        let nothing = || ("/dev/null".to_owned(), String::new());
        let server_path = |old: &Definition| format!("server/{}", old.path);
        let in_file = |new: &Definition| (new.path.clone(), new.shown_text());
        let ((old_path, old), (new_path, new)) = match self {
            Change::Create(new) => (nothing(), in_file(new)),
            Change::Update(old, new) => ((server_path(old), old.shown_beside(new)), in_file(new)),
            Change::Delete(old) => ((server_path(old), old.shown_text()), nothing()),
        };

        let difference = if old != new {
            TextDiff::from_lines(&old, &new).unified_diff().header(&old_path, &new_path).to_string()
        } else if matches!(self, Change::Update(old, _) if old.is_outdated) {
            format!("{old_path} runs at an earlier evaluation-interval")
        } else {
            format!("Secrets in {old_path} and {new_path} differ")
        };

        let color = |line: &str| match line.as_bytes().first() {
            Some(b'+') if colored => format!("\x1b[32m{line}\x1b[0m\n"),
            Some(b'-') if colored => format!("\x1b[31m{line}\x1b[0m\n"),
            Some(b'@') if colored => format!("\x1b[36m{line}\x1b[0m\n"),
            _ => format!("{line}\n"),
        };
        escape(&difference, Lines::Many).lines().map(color).collect()
    }

    pub fn json(&self) -> Value {
        let action = match self {
            Change::Create(_) => "create",
            Change::Update(..) => "update",
            Change::Delete(_) => "delete",
        };
        let Definition { kind, id, .. } = self.definition();
        json!({"action": action, "kind": name(*kind), "id": id, "diff": self.difference(false)})
    }

    /// The change in words, such as `changed task cpu`.
    pub fn done(&self) -> String {
        let verb = match self {
            Change::Create(_) => "created",
            Change::Update(..) => "changed",
            Change::Delete(_) => "deleted",
        };
        let Definition { kind, id, .. } = self.definition();
        format!("{verb} {} {}", name(*kind), escape(id, Lines::One))
    }

    pub fn make(&self, client: &Client) -> Result<Report, ClientError> {
        let new = match self {
            Change::Create(new) | Change::Update(_, new) => new,
            Change::Delete(old) => return server::delete(client, old).map(|()| Report::default()),
        };

        if new.kind == Kind::Flux {
            return flux::put(client, new).map(|()| Report::default());
        }

        let request = Value::Object(new.request.clone());
        if new.kind == Kind::Routes {
            return client.set_routes(&request, false).map(|_| Report::default());
        }
        if new.kind == Kind::Table {
            return client.change_table(&new.id, &request["rows"], true).map(|()| Report::default());
        }
        if new.kind == Kind::Rules {
            return client.set_rule_file(&new.id, request, false).map(|()| Report::default());
        }
        if new.kind == Kind::Silence {
            return client.put_silence(&creation(new)).map(|_| Report::default());
        }
        if let Some((topic, id)) = new.id.split_once('/') {
            return client.define_topic_handler(topic, id, &request).map(|_| Report::default());
        }

        // An earlier attempt may have created it although it was refused.
        match (new.kind, server::find(client, new.kind, &new.id)?) {
            (Kind::Template, Some(_)) => {
                let reloaded = client.update_template(&template_path(&new.id), &request)?;
                let reloaded = reloaded.into_iter().map(|(task, nodes)| (task, nodes.new)).collect();
                Ok(Report { reloaded, warnings: Vec::new() })
            }
            (_, Some(old)) => change_task(client, &old, new),
            (Kind::Template, None) => client.create_template(&creation(new)).map(|()| Report::default()),
            (_, None) => Ok(Report { warnings: client.create_task(&creation(new))?, ..Report::default() }),
        }
    }
}

pub fn name(kind: Kind) -> &'static str {
    match kind {
        Kind::Template => "template",
        Kind::Task => "task",
        Kind::Handler => "handler",
        Kind::Flux => "Flux task",
        Kind::Routes => "routing",
        Kind::Table => "table",
        Kind::Silence => "silence",
        Kind::Rules => "rule file",
    }
}

/// The request that creates a template, a task or a silence. A task without a status is new, and runs immediately.
fn creation(definition: &Definition) -> Value {
    let mut request = definition.request.clone();
    request.insert("id".to_owned(), json!(definition.id));
    if definition.kind == Kind::Task {
        request.entry("status").or_insert(json!(ENABLED));
    }
    Value::Object(request)
}

/// Changes a task that exists, and reloads it if it is enabled.
fn change_task(client: &Client, old: &Definition, new: &Definition) -> Result<Report, ClientError> {
    let path = task_path(&new.id);
    let status = old.request.get("status");
    let loses = |name| old.request.contains_key(name) && !new.request.contains_key(name);

    let of_template = new.request.contains_key("template-id");
    if loses("template-id") || loses("vars") || (of_template && loses("dbrps")) {
        // The API can change these, but not remove them, so the task is recreated.
        let mut request = creation(new);
        request["status"] = json!(status);
        client.delete(&path)?;
        let created = client.create_task(&request);
        if created.is_err() {
            client.create_task(&creation(old))?;
        }
        return Ok(Report { warnings: created?, ..Report::default() });
    }

    let warnings = client.update_task(&path, &Value::Object(new.request.clone()))?;
    let reset =
        if status == Some(&json!(DISABLED)) { Vec::new() } else { client.reload_task(&path, false)? };
    Ok(Report { reloaded: BTreeMap::from([(new.id.clone(), reset)]), warnings })
}
