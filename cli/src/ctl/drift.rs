//! Finds the definitions that differ between a Kapacitor and this cluster, because one of them was edited during a trial.

use crate::client::{Client, ClientError};
use crate::commands::apply::change;
use crate::definition::{Definition, server};
use crate::printable::{Lines, escape};
use crate::session::Failure;
use config::load_dir::Kind;
use kapacitor_db::objects::Object;
use reqwest::StatusCode;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fmt;

/// All that Kapacitor can define.
const PATTERNS: [&str; 4] = ["templates/*", "tasks/*", "handlers/*/*", "tasks/*.flux"];

pub type Definitions = BTreeMap<(Kind, String), Definition>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Drift {
    Content,
    /// It is enabled on only one server.
    Status,
    OnlyOld,
    OnlyNew,
}

pub struct Difference {
    kind: Kind,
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
        };
        json!({"type": change::name(self.kind), "id": self.id, "kind": drift})
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let drift = match self.drift {
            Drift::Content => "differs",
            Drift::Status => "is enabled on only one server",
            Drift::OnlyOld => "exists only on Kapacitor",
            Drift::OnlyNew => "exists only on Farad",
        };
        write!(f, "{} {} {drift}", change::name(self.kind), escape(&self.id, Lines::One))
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
pub fn differences(
    client: &Client,
    stored: Definitions,
    running: &[Client],
) -> Result<Vec<Difference>, String> {
    compare(client, stored, running).map_err(|failure| match failure {
        Failure::Failed(why) | Failure::UnknownRoute(why) => {
            format!("The definitions cannot be compared: {why}")
        }
        _ => "The definitions cannot be compared.".to_owned(),
    })
}

fn compare(client: &Client, mut old: Definitions, running: &[Client]) -> Result<Vec<Difference>, Failure> {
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
        found.extend(drift.map(|drift| Difference { kind: key.0, id: key.1, drift }));
    }

    found.extend(new.into_keys().map(|(kind, id)| Difference { kind, id, drift: Drift::OnlyNew }));
    Ok(found)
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
