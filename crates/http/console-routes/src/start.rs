//! Gathers what the rule builder needs: the data that arrives, the templates and the receivers.

use super::{Page, PageRequest, script, trial};
use api::Server;
use api::reply::Reply;
use catalog::{Selector, TaskKind};
use console_pages::Place;
use console_pages::setup::Offer;
use console_pages::start::{Draft, Measurement, Start};
use console_pages::trial::TrialResult;
use http::Method;
use offline::library::{SETS, Set};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Nobody has used the server yet.
pub fn is_fresh(server: &Server) -> bool {
    let catalog = server.engine.catalog();
    catalog.tasks().next().is_none() && catalog.topics().next().is_none()
}

/// `draft` is a task that the user has submitted, but that was not created.
pub async fn start(
    server: &Arc<Server>,
    request: &PageRequest,
    draft: Option<Draft>,
    tried: Option<TrialResult>,
) -> Result<Page, Reply> {
    let made = server.engine.catalog().task(request.query.get("made")).cloned();
    let made = made.map(|task| Draft { id: task.id.to_string(), script: task.script.clone(), refusal: None });
    let measurements = measurements(server).await;
    let mut start = Start {
        offers: offers(server, &measurements),
        address: request.address.clone(),
        user: request.user.as_ref().map(|user| user.name.to_string()),
        measurements,
        query: request.query.clone(),
        receivers: server.engine.ready_receivers(),
        problems: Vec::new(),
        templates: offline::library::GENERAL,
        is_retained: false,
        draft: draft.or(made),
        trials: trial::choices(server, Some(TaskKind::Stream)),
        tried,
        may_change: request.may_change,
        may_write: request.may(server, &Method::POST, "/write"),
    };

    start.is_retained = start.chosen().is_some_and(|Measurement { db, rp, name, .. }| {
        let measurement = Some(name.as_str().into());
        server.jobs.retains(&Selector { db: db.as_str().into(), rp: rp.as_str().into(), measurement })
    });

    if !start.is_retained {
        start.trials.retain(|choice| trial::period(&choice.value).is_none());
    }

    if request.query.get("made").is_empty()
        && let Some(id) = start.rule().map(|rule| rule.id)
    {
        start.query = start.query.with("id", &free(server, id));
    }

    let written = start.rule().map(|rule| rule.script);
    let submitted = start.draft.as_ref().map(|draft| draft.script.clone());
    if let Some(written) = submitted.or(written) {
        let engine = &server.engine;
        let checked = engine
            .check_script(|| script::check(engine, &written, Some(&BTreeMap::new())).problems(&written));
        start.problems = checked.await?;
    }

    Ok(Page::new(Place::Start, "New rule", console_pages::start::start(&start)).live())
}

/// The sets of the library whose data arrives, unless they are installed.
fn offers(server: &Server, measurements: &[Measurement]) -> Vec<Offer> {
    let wanted = SETS.iter().filter(|set| !is_installed(server, set));
    wanted.filter_map(|set| Some(offer(set, source(set, measurements)?))).collect()
}

pub fn is_installed(server: &Server, set: &Set) -> bool {
    let catalog = server.engine.catalog();
    set.tasks.iter().all(|(id, _)| catalog.task(id).is_some())
}

/// Where most of the data of a set's agent arrives.
pub fn source<'m>(set: &Set, measurements: &'m [Measurement]) -> Option<&'m Measurement> {
    measurements
        .iter()
        .filter(|measurement| measurement.name == set.measurement)
        .max_by_key(|measurement| measurement.points)
}

pub fn offer(set: &Set, source: &Measurement) -> Offer {
    Offer { set: set.name, database: source.db.clone(), rules: set.tasks.iter().map(|(id, _)| *id).collect() }
}

/// The name for a task, with a number if there is such a task already.
fn free(server: &Server, id: String) -> String {
    let catalog = server.engine.catalog();
    let numbered = (2..1000).map(|number| format!("{id}_{number}"));
    let mut free = [id.clone()].into_iter().chain(numbered).filter(|id| catalog.task(id).is_none());
    free.next().unwrap_or(id)
}

/// The measurements that were written to any member, except for the server's own statistics.
pub async fn measurements(server: &Server) -> Vec<Measurement> {
    let (arrivals, ingress) = tokio::join!(server.engine.arrivals(), server.engine.ingress());
    let mut all: BTreeMap<(String, String, String), Measurement> = BTreeMap::new();
    let named = |db: &str, rp: &str, name: &str| Measurement {
        db: db.to_owned(),
        rp: rp.to_owned(),
        name: name.to_owned(),
        ..Measurement::default()
    };

    for ((db, rp, name), known) in arrivals {
        let tags = known.tags.iter().map(|(tag, value)| (tag.to_string(), value.to_string())).collect();
        let fields = known.fields.into_iter().map(|(field, value)| (field.to_string(), value)).collect();
        let measurement = Measurement { tags, fields, ..named(&db, &rp, &name) };
        all.insert((db.to_string(), rp.to_string(), name.to_string()), measurement);
    }

    for accepted in ingress.into_iter().filter(|accepted| accepted.points > 0) {
        let key = (accepted.db, accepted.rp, accepted.measurement);
        let new = named(&key.0, &key.1, &key.2);
        all.entry(key).or_insert(new).points = accepted.points;
    }
    all.into_values().filter(|measurement| !measurement.db.starts_with('_')).collect()
}
