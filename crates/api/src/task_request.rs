//! The body of requests that define or change a task.

use crate::body::invalid_json;
use crate::go_json::member;
use crate::reply::Reply;
use crate::var_json::{self, Wrong};
use catalog::{Dbrp, Status, TaskKind, Var};
use engine::{NewTask, TaskChange};
use serde_json::Value;
use std::collections::BTreeMap;

/// Empty strings and null count as missing.
#[derive(Debug, Default)]
pub struct Request {
    pub id: String,
    kind: Option<TaskKind>,
    dbrps: Vec<Dbrp>,
    script: String,
    vars: BTreeMap<String, Var>,
    status: Option<Status>,
    template_id: Option<String>,
}

impl Request {
    /// Unknown members are ignored, as in Kapacitor.
    pub fn read(body: &Value) -> Result<Request, Reply> {
        check(body)?;
        Ok(Request {
            id: text(body, "id")?,
            kind: word(body, "type", &[("stream", TaskKind::Stream), ("batch", TaskKind::Batch)])?,
            dbrps: dbrps(body)?,
            script: text(body, "script")?,
            vars: vars(body)?,
            status: word(body, "status", &[("enabled", Status::Enabled), ("disabled", Status::Disabled)])?,
            template_id: Some(text(body, "template-id")?).filter(|id| !id.is_empty()),
        })
    }

    pub fn into_new(self) -> NewTask {
        let Request { id, kind, dbrps, script, vars, status, template_id } = self;
        NewTask { id, kind, dbrps, script, template_id, vars, status: status.unwrap_or_default() }
    }

    pub fn into_change(self) -> TaskChange {
        let Request { id, kind, dbrps, script, vars, status, template_id } = self;
        TaskChange {
            id: Some(id).filter(|id| !id.is_empty()),
            kind,
            dbrps: Some(dbrps).filter(|dbrps| !dbrps.is_empty()),
            script: Some(script).filter(|script| !script.is_empty()),
            template_id,
            vars: Some(vars).filter(|vars| !vars.is_empty()),
            status,
        }
    }
}

/// Refuses a body that is no object.
pub fn check(body: &Value) -> Result<(), Reply> {
    if body.is_object() || body.is_null() { Ok(()) } else { Err(invalid_json("the body must be an object")) }
}

pub fn text(object: &Value, name: &str) -> Result<String, Reply> {
    match member(object, name) {
        None | Some(Value::Null) => Ok(String::new()),
        // Other clients pass on the byte order mark of a script's file.
        Some(Value::String(text)) => Ok(text.trim_start_matches('\u{feff}').to_owned()),
        Some(_) => Err(invalid_json(&format!("{name} must be a string"))),
    }
}

fn word<T: Copy>(object: &Value, name: &str, words: &[(&str, T)]) -> Result<Option<T>, Reply> {
    let Some(given) = member(object, name).filter(|given| !given.is_null()) else { return Ok(None) };
    let found = words.iter().find(|(word, _)| given == word).map(|(_, value)| Some(*value));
    found.ok_or_else(|| {
        let words: Vec<String> = words.iter().map(|(word, _)| format!("{word:?}")).collect();
        invalid_json(&format!("{name} must be {}", words.join(" or ")))
    })
}

fn dbrps(object: &Value) -> Result<Vec<Dbrp>, Reply> {
    let invalid = || invalid_json(r#"dbrps must be a list such as [{"db": "telegraf", "rp": "autogen"}]"#);
    let list = match member(object, "dbrps") {
        None | Some(Value::Null) => return Ok(Vec::new()),
        Some(Value::Array(list)) => list,
        Some(_) => return Err(invalid()),
    };
    let read = list.iter().map(|dbrp| {
        if !dbrp.is_object() && !dbrp.is_null() {
            return Err(invalid());
        }
        Ok(Dbrp { db: text(dbrp, "db")?.as_str().into(), rp: text(dbrp, "rp")?.as_str().into() })
    });
    read.collect()
}

fn vars(object: &Value) -> Result<BTreeMap<String, Var>, Reply> {
    match member(object, "vars") {
        None | Some(Value::Null) => Ok(BTreeMap::new()),
        Some(given) => var_json::read(given).map_err(|wrong| match wrong {
            Wrong::Shape => invalid_json(&var_json::shape_advice(given)),
            Wrong::Value(text) => Reply::bad_request(&text),
        }),
    }
}
