//! The objects of Kapacitor's database, as requests that define them in another server.

use crate::bolt::{Bolt, Value as BoltValue};
use crate::{Error, gob};
use serde_json::{Map, Value, json};

/// Events of a topic that are handed out together.
const EVENTS_MAX: usize = 500;

pub enum Object {
    /// Each event has an `id` and a `state`, as the API shows them.
    Events {
        topic: String,
        events: Vec<Value>,
    },
    Handler {
        topic: String,
        id: String,
        request: Value,
    },
    Template {
        id: String,
        request: Value,
    },
    Task {
        id: String,
        request: Value,
    },
    FluxTask {
        name: String,
        request: Value,
    },
    /// A change of the configuration, made at a path below `/config/`.
    Setting {
        id: String,
        path: String,
        request: Value,
    },
    /// Something that no request can define.
    NotImported {
        kind: &'static str,
        id: String,
        why: String,
    },
}

type Visitor<'e, E> = &'e mut dyn FnMut(Object) -> Result<(), E>;

type ValueVisitor<'e, E> = &'e mut dyn FnMut(&str, &[u8]) -> Result<(), E>;

/// Bucket, prefix of the keys, kind, and the reason why it is not imported.
const NOT_IMPORTED: [(&str, &str, &str, &str); 4] = [
    ("recording_store", "/recordings/data/", "recording", "copy its file into the directory [replay] dir"),
    ("replay_store", "/replays/data/", "replay", "its result stays in Kapacitor"),
    ("task_store", "/snapshots/data/", "snapshot", "the state of the task's user-defined functions is reset"),
    ("user_store", "/users/data/", "user", "define the user again"),
];

/// Calls `visit` with all objects, in the order in which they must be defined: tasks resume from the levels that
/// they find in the topics.
pub fn each<E: From<Error>>(bolt: &Bolt, visit: Visitor<'_, E>) -> Result<(), E> {
    topics(bolt, visit)?;
    values(bolt, "config_overrides", "/overrides/data/", &mut |id, value| visit(setting(id, value)))?;
    values(bolt, "alert_store", "/handlers/data/", &mut |id, value| visit(handler(id, value)))?;
    values(bolt, "task_store", "/templates/data/", &mut |id, value| visit(template(id, value)))?;
    values(bolt, "task_store", "/tasks/data/", &mut |id, value| visit(task(id, value)))?;
    values(bolt, "fluxtasks", "tasksv1/", &mut |id, value| visit(flux_task(id, value)))?;

    for (bucket, prefix, kind, why) in NOT_IMPORTED {
        values(bolt, bucket, prefix, &mut |id, _| {
            visit(Object::NotImported { kind, id: id.to_owned(), why: why.to_owned() })
        })?;
    }
    Ok(())
}

/// Calls `visit` with the values of a bucket whose keys begin with `prefix`, and with the rest of the key.
fn values<E: From<Error>>(
    bolt: &Bolt,
    bucket: &str,
    prefix: &str,
    visit: ValueVisitor<'_, E>,
) -> Result<(), E> {
    let Some(bucket) = bolt.bucket(bucket)? else { return Ok(()) };
    bolt.each(&bucket, &mut |key, value| match (key.strip_prefix(prefix.as_bytes()), value) {
        (Some(id), BoltValue::Bytes(value)) => visit(&String::from_utf8_lossy(id), value),
        _ => Ok(()),
    })
}

fn damaged(kind: &'static str, id: &str) -> Object {
    Object::NotImported {
        kind,
        id: id.to_owned(),
        why: "it cannot be read: it is damaged, or too long".to_owned(),
    }
}

/// Up to version 1.6 a topic is one value. Later ones have a bucket for each topic, with a value for each event.
fn topics<E: From<Error>>(bolt: &Bolt, visit: Visitor<'_, E>) -> Result<(), E> {
    values(bolt, "alert_store", "/topics/data/", &mut |topic, value| {
        let Some(mut value) = versioned(value) else { return visit(damaged("topic", topic)) };
        let states = match value["event-states"].take() {
            Value::Object(states) => states,
            _ => Map::new(),
        };
        let events: Vec<Value> =
            states.into_iter().map(|(id, state)| json!({"id": id, "state": state})).collect();
        events
            .chunks(EVENTS_MAX)
            .try_for_each(|chunk| visit(Object::Events { topic: topic.to_owned(), events: chunk.to_vec() }))
    })?;

    let Some(all) = bolt.bucket("topic_states_store")? else { return Ok(()) };
    bolt.each(&all, &mut |topic, value| {
        let BoltValue::Bucket(bucket) = value else { return Ok(()) };
        let topic = String::from_utf8_lossy(topic).into_owned();
        let mut events = Vec::new();
        bolt.each::<E>(&bucket, &mut |id, value| {
            let BoltValue::Bytes(value) = value else { return Ok(()) };
            let id = String::from_utf8_lossy(id);
            match serde_json::from_slice::<Value>(value) {
                Ok(state) => events.push(json!({"id": id, "state": state})),
                Err(_) => visit(damaged("event", &format!("{topic}/{id}")))?,
            }

            if events.len() == EVENTS_MAX {
                visit(Object::Events { topic: topic.clone(), events: std::mem::take(&mut events) })?;
            }
            Ok(())
        })?;
        if events.is_empty() { Ok(()) } else { visit(Object::Events { topic, events }) }
    })
}

/// Unwraps a versioned JSON object.
fn versioned(bytes: &[u8]) -> Option<Value> {
    let mut value: Value = serde_json::from_slice(bytes).ok()?;
    Some(value["value"].take()).filter(Value::is_object)
}

fn handler(key: &str, value: &[u8]) -> Object {
    match (key.split_once('/'), versioned(value)) {
        (Some((topic, id)), Some(request)) => {
            Object::Handler { topic: topic.to_owned(), id: id.to_owned(), request }
        }
        (None, Some(_)) => {
            let why = "it was made by Kapacitor 1.2: start a later Kapacitor once, which converts it";
            Object::NotImported { kind: "handler", id: key.to_owned(), why: why.to_owned() }
        }
        _ => damaged("handler", key),
    }
}

fn template(id: &str, value: &[u8]) -> Object {
    let Some(template) = gob::decode(value) else { return damaged("template", id) };
    let request = json!({"id": id, "type": kind(&template), "script": template["TICKscript"]});
    Object::Template { id: id.to_owned(), request }
}

fn task(id: &str, value: &[u8]) -> Object {
    let Some(task) = gob::decode(value) else { return damaged("task", id) };
    let script = task["TICKscript"].as_str().unwrap_or_default();
    let mut request = json!({
        "id": id,
        "type": kind(&task),
        "status": if task["Status"] == 1 { "enabled" } else { "disabled" },
    });

    // A script that names its databases is refused if the request does it as well.
    if !tick::parse(script).is_ok_and(|program| !tick::dbrps(&program).is_empty()) {
        let dbrps = task["DBRPs"].as_array().into_iter().flatten();
        request["dbrps"] = dbrps
            .map(|dbrp| json!({"db": text(dbrp, "Database"), "rp": text(dbrp, "RetentionPolicy")}))
            .collect();
    }

    match text(&task, "TemplateID") {
        "" => request["script"] = script.into(),
        template => request["template-id"] = template.into(),
    }

    if let Some(vars) = task["Vars"].as_object() {
        request["vars"] = vars.iter().map(|(name, var)| (name.clone(), variable(var))).collect();
    }
    Object::Task { id: id.to_owned(), request }
}

fn flux_task(id: &str, value: &[u8]) -> Object {
    match serde_json::from_slice::<Value>(value) {
        Ok(task) if task["flux"].is_string() => {
            let mut request = json!({"flux": task["flux"], "status": task["status"]});
            if task["description"].is_string() {
                request["description"] = task["description"].clone();
            }
            Object::FluxTask { name: text(&task, "name").to_owned(), request }
        }
        _ => damaged("flux task", id),
    }
}

fn kind(object: &Value) -> &'static str {
    if object["Type"] == 1 { "batch" } else { "stream" }
}

/// Fields without a value are not stored.
fn text<'v>(object: &'v Value, field: &str) -> &'v str {
    object[field].as_str().unwrap_or_default()
}

/// Converts a variable of a task. The number of its type is its place in the list.
fn variable(var: &Value) -> Value {
    let number = |field: &str, none: Value| if var[field].is_null() { none } else { var[field].clone() };
    let (kind, value) = match var["Type"].as_i64() {
        Some(1) => ("bool", number("BoolValue", false.into())),
        Some(2) => ("int", number("IntValue", 0.into())),
        Some(3) => ("float", number("FloatValue", 0.0.into())),
        Some(4) => ("string", text(var, "StringValue").into()),
        Some(5) => ("regex", text(var, "RegexValue").into()),
        Some(6) => ("duration", number("DurationValue", 0.into())),
        Some(7) => ("lambda", text(var, "LambdaValue").into()),
        Some(8) => ("list", var["ListValue"].as_array().into_iter().flatten().map(variable).collect()),
        _ => ("star", "*".into()),
    };
    json!({"type": kind, "value": value, "description": text(var, "Description")})
}

/// An override of the configuration: of an element, or a whole one that was added.
fn setting(id: &str, value: &[u8]) -> Object {
    let Some(mut setting) = versioned(value) else { return damaged("setting", id) };
    let options = setting["options"].take();
    let section = id.split('/').next().unwrap_or_default();
    let (path, request) = if setting["create"] == true {
        (section, json!({ "add": options }))
    } else {
        (id, json!({ "set": options }))
    };
    Object::Setting { id: id.trim_end_matches('/').to_owned(), path: path.to_owned(), request }
}
