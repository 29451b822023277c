//! Gathers tasks and their nodes.

use super::firing::{FiringAlerts, distinct};
use super::task_state::{health, state};
use super::{Page, PageRequest, rule, rule_group, script, trial, variables};
use alert_types::{Change, LostDelivery};
use api::Server;
use api::reply::Reply;
use catalog::Dbrp;
use console_pages::Place;
use console_pages::graph::Node;
use console_pages::node::History;
use console_pages::task::{Detail, Reason, Script};
use console_pages::tasks::{Row, State, Trend};
use console_pages::trial::TrialResult;
use console_pages::url::Query;
use engine::TaskView;
use engine::definition::compile_script;
use engine::trends::{INTERVAL, Trend as Samples};
use hashbrown::HashMap;
use model::Name;
use offline::plots::thresholds_near;
use pipeline::graph::Graph;
use prometheus_rules::GroupTask;
use std::cmp::Reverse;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// Reasons that the page of a task has.
const REASONS_MAX: usize = 50;

/// The ids of the enabled tasks that do not run, or that fail on every point.
pub async fn failing(server: &Server) -> Vec<String> {
    let views = server.engine.task_views().await;
    views.iter().filter(|view| state(view) == State::Fails).map(|view| view.task.id.to_string()).collect()
}

fn trend(samples: Option<&Samples>) -> Trend {
    let samples = samples.map(|trend| &trend.samples);
    Trend {
        points: samples.into_iter().flatten().map(|sample| sample.points).collect(),
        errors: samples.into_iter().flatten().map(|sample| sample.errors).collect(),
        interval: INTERVAL.as_secs(),
        end: engine::clock::wall(),
    }
}

/// The number of firing alerts by level, from INFO.
fn firing_by_task(server: &Server) -> HashMap<Name, [usize; 3]> {
    let catalog = server.engine.catalog_in_turn();
    let firing = FiringAlerts::new(server, &catalog);

    let mut counts: HashMap<&Name, [usize; 3]> = HashMap::new();
    for found in distinct(firing.all()) {
        counts.entry(&found.alert.source.task).or_default()[found.alert.level() as usize - 1] += 1;
    }
    counts.into_iter().map(|(task, counts)| (task.clone(), counts)).collect()
}

pub async fn tasks(server: &Arc<Server>, request: &PageRequest) -> Result<Page, Reply> {
    let (views, writes) = tokio::join!(server.engine.task_views(), server.engine.writes());
    let name = request.query.get("q");
    let wanted = request.query.get("state");
    let page = request.page();

    let mut found: Vec<((State, String), &TaskView)> = server.cpu.acquire().await.run(|| {
        let named = views.iter().filter(|view| view.task.id.contains(name));
        named.map(|view| (health(view, server.engine.diagnose_with(view, &writes)), view)).collect()
    });
    found.retain(|((state, _), _)| wanted.is_empty() || wanted == state.name());

    // Those that fail come first, then those with a warning, and then those with the worst alerts.
    let firing = server.cpu.acquire().await.run(|| firing_by_task(server));
    let firing_of = |view: &TaskView| firing.get(&view.task.id).copied().unwrap_or_default();
    found.sort_by_key(|((state, _), view)| {
        let worst = firing_of(view).iter().rposition(|count| *count > 0);
        (*state != State::Fails, *state != State::Warns, Reverse(worst))
    });
    let count = |wanted: State| found.iter().filter(|((state, _), _)| *state == wanted).count();
    let counts = [State::Runs, State::Fails, State::Disabled, State::Warns].map(count);
    let length = console_pages::tasks::LENGTH;
    let shown: Vec<_> = found.into_iter().skip((page - 1) * length).take(length).collect();
    let ids: Vec<String> = shown.iter().map(|(_, view)| view.task.id.to_string()).collect();
    let is_shown = |id: &str| ids.iter().any(|shown| shown == id);
    let (trends, (pending, _)) =
        tokio::join!(server.engine.trends(&ids), server.engine.pending_alerts(is_shown));

    let row = |((state, error), view): &((State, String), &TaskView)| Row {
        id: view.task.id.to_string(),
        state: *state,
        error: error.clone(),
        firing: firing_of(view),
        pending: pending.iter().filter(|alert| alert.task == view.task.id).count(),
        trend: trend(trends.get(&*view.task.id)),
    };
    let shown = shown.iter().map(row).collect();
    let catalog = server.engine.catalog();
    let templates = catalog.templates().map(|template| template.id.to_string());
    let templates = templates.filter(|id| id.contains(name)).take(length).collect();

    let query = request.query.clone();
    let may_change = request.may_change;
    let tasks = console_pages::tasks::Tasks { query, counts, page, shown, templates, may_change };
    Ok(Page::new(Place::Tasks, "Tasks", console_pages::tasks::tasks(&tasks)).live())
}

/// The user's submitted changes, if they were not saved.
pub struct UnsavedEdit {
    pub script: Script,
    pub form: Query,
    pub tried: Option<TrialResult>,
}

pub async fn task(
    server: &Arc<Server>,
    request: &PageRequest,
    id: &str,
    unsaved: Option<UnsavedEdit>,
) -> Result<Page, Reply> {
    let view = server.engine.task(id).await.ok_or(engine::TaskError::NoTask)?;
    if let Some(group) = GroupTask::of_script(&view.task.script) {
        return Ok(rule_group::group(server, request, &view, &group).await);
    }

    let groups = async {
        if !view.executing() {
            return None;
        }

        rule::groups(server, request, view.running.as_deref()?).await
    };
    let ids = [id.to_owned()];
    let (trends, groups, diagnoses) =
        tokio::join!(server.engine.trends(&ids), groups, server.engine.diagnose(&view));

    // The script of a task that does not run is compiled for this.
    let ((nodes, details), mut warnings, variables) = server.cpu.acquire().await.run(|| {
        let warnings = view.built().map(|task| {
            [server.engine.task_warnings(task), server.engine.topic_handler_warnings(task)].concat()
        });
        let undeclared = catalog::vars::undeclared(&view.task.script, view.task.vars.keys());
        let variables =
            if request.is_update { Vec::new() } else { variables::of(&view.task, &view.task.script) };
        (nodes(&view), [undeclared, warnings.unwrap_or_default()].concat(), variables)
    });
    warnings.extend(diagnoses);

    let reasons = view.reasons().into_iter().flat_map(|(node, reasons)| {
        reasons.into_iter().map(move |reason| Reason {
            node: node.clone(),
            what: reason.what,
            last: reason.last,
            points: reason.points,
            at: reason.at,
        })
    });
    let mut reasons: Vec<Reason> = reasons.collect();
    reasons.sort_by_key(|reason| Reverse(reason.at));
    reasons.truncate(REASONS_MAX);

    let task = &view.task;
    let unchanged = || {
        let notice = if request.query.get("saved").is_empty() { "" } else { "Saved." };
        let script = Script { notice: notice.to_owned(), ..script::unchanged(&task.script) };
        UnsavedEdit { script, form: Query::default(), tried: None }
    };
    let UnsavedEdit { script, form, tried } = unsaved.unwrap_or_else(unchanged);

    let lost = |(change, lost): &(Change, LostDelivery)| {
        let receiver =
            insight::names::receiver(server.engine.catalog().alerting(), &lost.topic, &lost.handler);
        (change.id.to_string(), receiver, lost.why().to_owned())
    };

    let shown = console_pages::task::Task {
        id: task.id.to_string(),
        state: state(&view),
        error: view.error(),
        kind: task.kind.name(),
        dbrps: task.dbrps.iter().map(place).collect(),
        trend: trend(trends.get(id)),
        nodes,
        details,
        reasons,
        lost: view.lost.iter().map(lost).collect(),
        warnings,
        modified: task.modified,
        template: task.template_id.as_ref().map(ToString::to_string),
        groups,
        variables,
        sent: form,
        script: (!request.is_update).then_some(script),
        trials: if request.is_update { Vec::new() } else { trial::choices(server, Some(task.kind)) },
        tried,
        may_change: request.may_change,
        missing: view.missing.clone(),
    };
    Ok(Page::new(Place::Tasks, id, console_pages::task::task(&shown)).live())
}

/// Database and retention policy; the default one has no name.
fn place(dbrp: &Dbrp) -> String {
    if dbrp.rp.is_empty() { dbrp.db.to_string() } else { format!("{}.{}", dbrp.db, dbrp.rp) }
}

/// The nodes of the graph. A task that does not run has no statistics.
fn nodes(view: &TaskView) -> (Vec<Node>, Vec<Detail>) {
    let node = |graph: &Graph, at: usize, sent, errors| Node {
        name: graph.name(at),
        parents: graph.nodes[at].parents.clone(),
        sent,
        errors,
    };

    if let Some(running) = &view.running {
        let with_stats = |at: usize| {
            let stats = view.stats(running, at);
            let detail = Detail {
                collected: stats.collected.get(),
                groups: stats.working_cardinality(),
                takes: stats.avg_exec_ns(),
            };
            let sent = stats.emitted.get();
            let errors = stats.errors.load(Relaxed);
            (node(&running.graph, at, sent, errors), detail)
        };
        return (0..running.names.len()).map(with_stats).unzip();
    }

    let none = Detail { collected: 0, groups: 0, takes: 0 };
    match compile_script(&view.task.script, &view.task.vars, &view.functions) {
        Ok((_, compiled)) => {
            let graph = compiled.graph;
            (0..graph.nodes.len()).map(|at| (node(&graph, at, 0, 0), Detail { ..none })).unzip()
        }
        Err(_) => (Vec::new(), Vec::new()),
    }
}

pub async fn node(server: &Arc<Server>, request: &PageRequest, id: &str, name: &str) -> Result<Page, Reply> {
    if let Some(group) = GroupTask::of_script(&server.engine.stored_task(id)?.script) {
        let view = server.engine.task(id).await.ok_or(engine::TaskError::NoTask)?;
        return rule_group::rule(server, request, &view, &group, name).await;
    }

    let running = server.engine.running_task(id);
    let Some(running) = running else {
        // Without a run there are no results.
        return Err(Reply::see_other(&console_pages::url::page(&["tasks", id], &[])));
    };

    // The source node has no page: its children show the same points.
    let at = running.names.iter().skip(1).position(|node| **node == *name).ok_or_else(Reply::not_found)? + 1;
    let results = server.engine.recent(id, at).await;
    let graph = &running.graph.nodes[at];
    let names = |nodes: &[usize]| {
        nodes.iter().filter(|&&node| node > 0).map(|&node| running.names[node].to_string()).collect()
    };
    let near = thresholds_near(&running.graph, Some(at)).into_iter();

    let history = match trial::period(request.query.get("data")) {
        Some(past) if !request.is_cross_site => Some(history(server, request, id, name, past).await),
        _ => None,
    };
    let may_try = trial::may_try(server, request).is_ok();

    let shown = console_pages::node::Node {
        thresholds: near.map(|(_, compared)| (compared.title, compared.constants)).collect(),
        query: request.query.clone(),
        periods: if may_try { trial::periods().collect() } else { Vec::new() },
        history,
        task: id.to_owned(),
        name: name.to_owned(),
        parents: names(&graph.parents),
        children: names(&graph.children),
        results: results.into_iter().filter_map(|result| Some((result.since.0, result.row?))).collect(),
    };

    let title = format!("{name} of {id}");
    let page = Page::new(Place::Tasks, &title, console_pages::node::node(&shown));

    // A history is too expensive to compute for every update.
    Ok(if shown.history.is_none() { page.live() } else { page })
}

async fn history(
    server: &Server,
    request: &PageRequest,
    id: &str,
    node: &str,
    past: Duration,
) -> Result<History, String> {
    trial::may_try(server, request)?;
    let task = server.engine.stored_task(id).map_err(|error| error.to_string())?;
    // Without authentication the user is unknown, so the limit of one trial at a time applies to the node.
    let requester =
        request.user.as_ref().map_or_else(|| format!("{id}/{node}"), |user| user.name.to_string());
    let tried =
        server.jobs.plot_node(&requester, &task, node, past).await.map_err(|error| error.to_string())?;
    Ok(History { plots: tried.plots, remark: tried.remark })
}

pub fn new(new: console_pages::task::TaskEditor) -> Page {
    Page::new(Place::Tasks, "New task", console_pages::task::new(&new))
}
