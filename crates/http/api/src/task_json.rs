//! Tasks as the API shows them.

use crate::json::{ZERO_TIME, link, rfc3339};
use crate::var_json;
use api_types::{BASE, Dbrp, Entries, LostAlert, NodeError, Task, TaskStats};
use engine::{Engine, TaskView};
use pipeline::graph::DotView;
use pipeline::partition::Placement;
use serde_json::{Value, json};

/// The forms in which a request wants the script and the graph.
#[derive(Clone, Copy, Debug)]
pub struct Format {
    /// The script as its author wrote it.
    pub raw: bool,
    pub dot: DotView,
}

/// The default fields of lists.
pub const FIELDS: &str = "created dbrps dot error executing id last-enabled link modified script stats status template-id type vars";

/// Farad's own fields, which lists have only on request.
pub const EXTRA_FIELDS: &str = "placement node-errors warnings";

/// A task in a list. Fields that are expensive to compute stay empty unless `wanted` accepts their name.
pub fn listed(view: &TaskView, format: Format, wanted: impl Fn(&str) -> bool) -> Task {
    let task = &view.task;
    let dbrp =
        |dbrp: &catalog::Dbrp| Dbrp { database: dbrp.db.to_string(), retention_policy: dbrp.rp.to_string() };
    Task {
        link: link("self", &format!("{BASE}/tasks/{}", task.id)),
        id: task.id.to_string(),
        template_id: task.template_id.as_deref().map(str::to_owned),
        r#type: task.kind.name().into(),
        dbrps: Some(task.dbrps.iter().map(dbrp).collect()),
        script: if wanted("script") { script(&task.script, format.raw) } else { String::new() },
        vars: wanted("vars").then(|| var_json::write(&task.vars)),
        dot: if wanted("dot") { view.dot(format.dot) } else { String::new() },
        status: task.status.name().into(),
        executing: view.executing(),
        error: view.error(),
        stats: if wanted("stats") { stats(view) } else { None },
        created: rfc3339(task.created),
        modified: rfc3339(task.modified),
        last_enabled: task.last_enabled.map_or_else(|| ZERO_TIME.into(), rfc3339),
        placement: view.built().map_or(Value::Null, |task| placement(&task.placement)),
        node_errors: if wanted("node-errors") { node_errors(view) } else { Entries::default() },
        ..Task::default()
    }
}

/// A task with all its fields. `diagnoses` follow the warnings about its definition.
pub fn whole(engine: &Engine, view: &TaskView, format: Format, diagnoses: Vec<String>) -> Task {
    let mut task = listed(view, format, |_| true);
    // As in Kapacitor, these are empty here, but missing or null in lists.
    task.template_id.get_or_insert_default();
    task.stats.get_or_insert_default();
    let warnings = view.built().map_or_default(|task| engine.task_warnings(task));
    let undeclared = catalog::vars::undeclared(&view.task.script, view.task.vars.keys());
    Task { lost_alerts: lost_alerts(view), warnings: [undeclared, warnings, diagnoses].concat(), ..task }
}

/// A script as its author wrote it, or formatted.
pub fn script(script: &str, raw: bool) -> String {
    match tick::parse(script) {
        Ok(program) if !raw => tick::format(&program),
        // A script that another version accepted may not parse here, but must still be shown.
        _ => script.to_owned(),
    }
}

fn stats(view: &TaskView) -> Option<TaskStats> {
    let node_stats = json!(view.node_stats()?);
    Some(TaskStats { task_stats: json!({"throughput": view.throughput}), node_stats })
}

fn node_errors(view: &TaskView) -> Entries<Vec<NodeError>> {
    let nodes = view.reasons().into_iter().map(|(node, reasons)| {
        let errors = reasons.into_iter().map(|reason| NodeError {
            reason: reason.what,
            points: reason.points,
            last: reason.last,
            at: rfc3339(reason.at),
        });
        (node, errors.collect())
    });
    Entries(nodes.collect())
}

fn lost_alerts(view: &TaskView) -> Vec<LostAlert> {
    let lost = view.lost.iter().map(|(change, lost)| LostAlert {
        id: change.id.to_string(),
        time: rfc3339(change.time),
        topic: lost.topic.to_string(),
        handler: lost.handler.to_string(),
        count: lost.count,
        reason: lost.reason.name().into(),
        error: lost.error.clone(),
    });
    lost.collect()
}

fn placement(placement: &Placement) -> Value {
    match placement {
        Placement::Whole(_) => json!("whole"),
        Placement::Tags(tags) => json!({"by": tags}),
        Placement::AllBut(tags) => json!({"all-but": tags}),
        Placement::Preferring(tag, otherwise) => {
            let mut shown = self::placement(otherwise);
            shown["prefers"] = json!(tag);
            shown
        }
    }
}
