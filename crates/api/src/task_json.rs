//! Tasks as the API shows them.

use crate::json::{link, time};
use crate::path::BASE;
use crate::var_json;
use engine::{Engine, TaskView};
use pipeline::graph::DotView;
use pipeline::partition::Placement;
use serde_json::{Map, Value, json};

/// The forms in which a request wants the script and the graph.
#[derive(Clone, Copy, Debug)]
pub struct Format {
    /// The script as its author wrote it.
    pub raw: bool,
    pub dot: DotView,
}

/// Fields of lists, in the order in which Go sorts them.
pub const FIELDS: [&str; 15] = [
    "created",
    "dbrps",
    "dot",
    "error",
    "executing",
    "id",
    "last-enabled",
    "link",
    "modified",
    "script",
    "stats",
    "status",
    "template-id",
    "type",
    "vars",
];

/// A field of Farad's own: the tags that decide the shard. Lists have it only when asked.
pub const PLACEMENT: &str = "placement";

/// A field of Farad's own: the reasons why nodes could not use points. Lists have it only when asked.
pub const NODE_ERRORS: &str = "node-errors";

/// A field of Farad's own: the latest alerts that did not arrive. Lists do not have it.
pub const LOST_ALERTS: &str = "lost-alerts";

/// One field; `None` when there is no such field, or the task has nothing there.
pub fn field(view: &TaskView, name: &str, format: Format) -> Option<Value> {
    let task = &view.task;
    Some(match name {
        "link" => link("self", &format!("{BASE}/tasks/{}", task.id)),
        "id" => json!(&*task.id),
        "type" => json!(task.kind.name()),
        "dbrps" => task.dbrps.iter().map(|dbrp| json!({"db": &*dbrp.db, "rp": &*dbrp.rp})).collect(),
        "script" => json!(script(&task.script, format.raw)),
        "vars" => var_json::write(&task.vars),
        "dot" => json!(view.dot(format.dot)),
        "status" => json!(task.status.name()),
        "executing" => json!(view.executing()),
        "error" => json!(view.error()),
        "stats" => stats(view).unwrap_or(Value::Null),
        "created" => time(Some(task.created)),
        "modified" => time(Some(task.modified)),
        "last-enabled" => time(task.last_enabled),
        "template-id" => json!(&**task.template_id.as_ref()?),
        PLACEMENT => placement(view),
        NODE_ERRORS => node_errors(view)?,
        LOST_ALERTS => lost_alerts(view)?,
        _ => return None,
    })
}

/// All fields of a task, in Kapacitor's order, and Farad's own behind them. `warning` comes after those of its definition.
pub fn whole(engine: &Engine, view: &TaskView, format: Format, warning: Option<String>) -> Value {
    let order = [
        "link",
        "id",
        "template-id",
        "type",
        "dbrps",
        "script",
        "vars",
        "dot",
        "status",
        "executing",
        "error",
        "stats",
        "created",
        "modified",
        "last-enabled",
        PLACEMENT,
        NODE_ERRORS,
        LOST_ALERTS,
    ];
    let one = |name: &str| match (name, field(view, name, format)) {
        ("template-id", None) => Some(json!("")),
        ("stats", None | Some(Value::Null)) => Some(json!({})),
        (NODE_ERRORS | LOST_ALERTS, value) => value,
        (_, value) => Some(value.unwrap_or(Value::Null)),
    };
    let all = order.into_iter().filter_map(|name| Some((name.to_owned(), one(name)?)));
    let warnings = view.built().map(|task| engine.task_warnings(task)).unwrap_or_default();
    with_warnings(Value::Object(all.collect::<Map<_, _>>()), warnings.into_iter().chain(warning))
}

/// Adds what the user should know of a definition that was accepted.
pub fn with_warnings(mut shown: Value, warnings: impl IntoIterator<Item = String>) -> Value {
    let warnings: Vec<String> = warnings.into_iter().collect();
    if !warnings.is_empty() {
        shown["warnings"] = json!(warnings);
    }
    shown
}

/// A script as its author wrote it, or formatted.
pub fn script(script: &str, raw: bool) -> String {
    match tick::parse(script) {
        Ok(program) if !raw => tick::format(&program),
        // A script that another version took may not parse here, but must still be shown.
        _ => script.to_owned(),
    }
}

fn stats(view: &TaskView) -> Option<Value> {
    let nodes = view.node_stats()?;
    Some(json!({"task-stats": {"throughput": view.throughput}, "node-stats": nodes}))
}

/// `None` when all points could be used.
fn node_errors(view: &TaskView) -> Option<Value> {
    let reasons = view.reasons().into_iter().map(|(node, reasons)| {
        let reasons = reasons.iter().map(|reason| {
            json!({
                "reason": reason.what, "points": reason.points, "last": reason.last, "at": time(Some(reason.at)),
            })
        });
        (node, reasons.collect())
    });
    let reasons: Map<String, Value> = reasons.collect();
    (!reasons.is_empty()).then_some(Value::Object(reasons))
}

/// `None` when all alerts have arrived, as far as the history knows.
fn lost_alerts(view: &TaskView) -> Option<Value> {
    let lost = view.lost.iter().map(|(change, lost)| {
        json!({
            "id": &*change.id,
            "time": time(Some(change.time)),
            "topic": &*lost.topic,
            "handler": &*lost.handler,
            "count": lost.count,
            "reason": lost.reason.name(),
            "error": lost.error,
        })
    });
    (!view.lost.is_empty()).then(|| lost.collect())
}

fn placement(view: &TaskView) -> Value {
    view.built().map_or(Value::Null, |task| show(&task.placement))
}

fn show(placement: &Placement) -> Value {
    let names = |names: &[model::Name]| -> Value { names.iter().map(|name| json!(&**name)).collect() };
    match placement {
        Placement::Whole(_) => json!("whole"),
        Placement::Tags(tags) => json!({"by": names(tags)}),
        Placement::AllBut(tags) => json!({"all-but": names(tags)}),
    }
}
