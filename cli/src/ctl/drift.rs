//! Finds the definitions and settings that differ between a Kapacitor and this cluster, because one of them was edited during a trial.

use crate::client::{Client, ClientError};
use crate::commands::apply::change;
use crate::definition::{Definition, server};
use crate::printable::{Lines, escape};
use crate::session::Failure;
use config::load_dir::Kind;
use kapacitor_db::bolt::Bolt;
use kapacitor_db::objects::{self, Object};
use reqwest::StatusCode;
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fmt;

/// All that Kapacitor can define.
const PATTERNS: [&str; 4] = ["templates/*", "tasks/*", "handlers/*/*", "tasks/*.flux"];

type Definitions = BTreeMap<(Kind, String), Definition>;

/// An override of Kapacitor's configuration.
#[derive(Serialize)]
pub struct Setting {
    /// `SECTION` or `SECTION/ELEMENT`.
    pub id: String,
    pub options: Value,
}

impl Setting {
    /// `request` adds the element, or sets its options.
    pub fn new(id: String, request: &Value) -> Setting {
        let options = request.get("add").unwrap_or(&request["set"]).clone();
        Setting { id, options }
    }
}

/// What the databases of Kapacitors define.
#[derive(Default)]
pub struct Stored {
    definitions: Definitions,
    settings: Vec<Setting>,
}

impl Stored {
    pub fn add(&mut self, object: &Object) {
        self.definitions.extend(of_object(object).map(|found| ((found.kind, found.id.clone()), found)));
        if let Object::Setting { id, request, .. } = object {
            self.settings.push(Setting::new(id.clone(), request));
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Drift {
    Content,
    /// It is enabled on only one server.
    Status,
    OnlyOld,
    OnlyNew,
    /// A server has refused to show or compare it.
    Unknown,
}

pub struct Difference {
    kind: &'static str,
    id: String,
    drift: Drift,
}

impl Difference {
    pub fn json(&self) -> Value {
        let drift = match self.drift {
            Drift::Content => "definition",
            Drift::Status => "status",
            Drift::OnlyOld => "only-kapacitor",
            Drift::OnlyNew => "only-farad",
            Drift::Unknown => "unknown",
        };
        json!({"type": self.kind, "id": self.id, "kind": drift})
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let drift = match self.drift {
            Drift::Content => "differs",
            Drift::Status => "is enabled on only one server",
            Drift::OnlyOld => "exists only on Kapacitor",
            Drift::OnlyNew => "exists only on Farad",
            Drift::Unknown => {
                "cannot be compared: that needs Kapacitor's backup, and permission to change Farad's configuration"
            }
        };
        write!(f, "{} {} {drift}", self.kind, escape(&self.id, Lines::One))
    }
}

/// The text that lists differences. Empty without any.
pub fn report(differences: &[Difference]) -> String {
    if differences.is_empty() {
        return String::new();
    }

    let lines: String = differences.iter().map(|difference| format!("  {difference}\n")).collect();
    format!(
        "The definitions differ. kapacitorctl import -update brings over those of Kapacitor, and deletes none.\n{lines}"
    )
}

/// `None` for an object of Kapacitor's database that is no definition.
pub fn of_object(object: &Object) -> Option<Definition> {
    let (kind, id, request) = match object {
        Object::Template { id, request } => (Kind::Template, id.clone(), request),
        Object::Task { id, request } => (Kind::Task, id.clone(), request),
        Object::Handler { topic, id, request } => (Kind::Handler, format!("{topic}/{id}"), request),
        Object::FluxTask { name, request } => (Kind::Flux, name.clone(), request),
        Object::Events { .. } | Object::Setting { .. } | Object::NotImported { .. } => return None,
    };
    Some(server::definition(kind, &id, request.as_object()?.clone()))
}

fn of_server(client: &Client) -> Result<Definitions, Failure> {
    let mut found = Definitions::new();
    for pattern in PATTERNS {
        for (kind, id) in server::list(client, pattern)? {
            found.extend(find(client, kind, &id)?.map(|definition| ((kind, id), definition)));
        }
    }
    Ok(found)
}

/// A Flux task is not found if several have its name, or if Flux tasks are disabled.
pub fn find(client: &Client, kind: Kind, id: &str) -> Result<Option<Definition>, ClientError> {
    match server::find(client, kind, id) {
        Err(ClientError::Refused { status: StatusCode::CONFLICT | StatusCode::NOT_IMPLEMENTED, .. }) => {
            Ok(None)
        }
        found => found,
    }
}

/// Compares the cluster's definitions with those from Kapacitor's databases and from running Kapacitors.
pub fn differences(client: &Client, stored: Stored, running: &[Client]) -> Result<Vec<Difference>, String> {
    compare(client, stored, running).map_err(|failure| match failure {
        Failure::Failed(why) | Failure::UnknownRoute(why) => {
            format!("The definitions cannot be compared: {why}")
        }
        _ => "The definitions cannot be compared.".to_owned(),
    })
}

fn compare(client: &Client, stored: Stored, running: &[Client]) -> Result<Vec<Difference>, Failure> {
    let Stored { definitions: mut old, settings } = stored;
    for kapacitor in running {
        old.extend(of_server(kapacitor)?);
    }

    let mut new = of_server(client)?;
    let mut found = Vec::new();
    for (key, mut theirs) in old {
        let drift = match new.remove(&key) {
            Some(ours) => between(client, &mut theirs, &ours)?,
            None => Some(Drift::OnlyOld),
        };
        found.extend(drift.map(|drift| Difference { kind: change::name(key.0), id: key.1, drift }));
    }

    for (kind, id) in new.into_keys() {
        found.push(Difference { kind: change::name(kind), id, drift: Drift::OnlyNew });
    }

    let setting = |id, drift| Difference { kind: "setting", id, drift };
    match compare_settings(client, settings, running) {
        Some(changed) => found.extend(changed.into_iter().map(|id| setting(id, Drift::Content))),
        None => found.push(setting("overrides".to_owned(), Drift::Unknown)),
    }
    Ok(found)
}

/// `None` if they cannot be compared, which must not hide the differences of the definitions.
fn compare_settings(client: &Client, mut settings: Vec<Setting>, running: &[Client]) -> Option<Vec<String>> {
    for kapacitor in running {
        settings.extend(settings_of_server(kapacitor)?);
    }
    changed_settings(client, &settings).ok()
}

/// The overrides of a running Kapacitor. Its API hides their secrets and mixes them with its file, so they are read from a backup.
fn settings_of_server(kapacitor: &Client) -> Option<Vec<Setting>> {
    let mut file = tempfile::NamedTempFile::new().ok()?;
    kapacitor.backup().ok()?.copy_to(&mut file).ok()?;

    // The old server may be a Farad, whose backup is no such database.
    let Ok(bolt) = Bolt::open(file.path()) else { return Some(Vec::new()) };
    let mut stored = Stored::default();
    let read = objects::each::<kapacitor_db::Error>(&bolt, &mut |object| {
        stored.add(&object);
        Ok(())
    });
    read.ok()?;
    Some(stored.settings)
}

/// The IDs of the settings that are not in effect on the cluster. It hides its secrets, so only it can compare them.
pub fn changed_settings(client: &Client, settings: &[Setting]) -> Result<Vec<String>, ClientError> {
    if settings.is_empty() {
        return Ok(Vec::new());
    }
    Ok(client.check(&json!({ "settings": settings }))?.changed_settings)
}

/// `None` if Kapacitor's definition and the cluster's are the same.
pub fn between(
    client: &Client,
    theirs: &mut Definition,
    ours: &Definition,
) -> Result<Option<Drift>, ClientError> {
    // The cluster hides its secrets, so only it can compare them.
    let has_secrets = theirs.hide_secrets(ours);
    let has_other_secrets = || {
        Ok::<_, ClientError>(
            !client.check(&json!({"handlers": [theirs.request]}))?.changed_handlers.is_empty(),
        )
    };
    if theirs.text != ours.text || (has_secrets && has_other_secrets()?) {
        return Ok(Some(Drift::Content));
    }

    Ok((theirs.request.get("status") != ours.request.get("status")).then_some(Drift::Status))
}
