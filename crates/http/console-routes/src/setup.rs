//! Installs a set of the library, and a receiver for its alerts.

mod pager;

use super::form::Submission;
use super::receivers::quick;
use super::{Page, PageRequest, start};
use api::reply::Reply;
use api::task_request::new_task;
use api::{ApiError, Server, handler_request};
use api_types::NewTemplate;
use catalog::{Dbrp, Status};
use console_pages::Place;
use console_pages::setup::{ADDRESS, Setup, TOPIC};
use console_pages::start::Measurement;
use console_pages::url::Query;
use engine::NewTask;
use http::{Method, StatusCode};
use offline::library::{self, SETS, Set};
use std::collections::BTreeSet;

/// What the address of the page names.
struct Choice {
    set: &'static Set,
    source: Measurement,
    /// All that get the set's data.
    databases: BTreeSet<String>,
}

async fn chosen(server: &Server, request: &PageRequest) -> Result<Choice, Reply> {
    let set = SETS.iter().find(|set| set.name == request.query.get("set")).ok_or_else(Reply::not_found)?;
    let mut measurements = start::measurements(server).await;
    measurements.retain(|measurement| measurement.name == set.measurement);
    let databases = measurements.iter().map(|measurement| measurement.db.clone()).collect();

    let database = request.query.get("db");
    measurements.retain(|measurement| database.is_empty() || measurement.db == database);
    let absent = || format!("No measurement {} has arrived since the server started.", set.measurement);
    let source =
        start::source(set, &measurements).ok_or_else(|| Reply::error(StatusCode::NOT_FOUND, &absent()))?;
    Ok(Choice { set, source: source.clone(), databases })
}

/// `typed` is a form that was refused.
pub async fn show(
    server: &Server,
    request: &PageRequest,
    typed: &Query,
    refused: Option<String>,
) -> Result<Page, Reply> {
    let Choice { set, source, databases } = chosen(server, request).await?;
    let is_installed = start::is_installed(server, set);
    let address = if refused.is_some() { typed.get(ADDRESS) } else { &request.address };
    let address = pager::lacks_address(server).then(|| address.to_owned());

    let catalog = server.engine.catalog();
    let kinds = pager::kinds(&catalog);
    let kind = kinds.iter().find(|(kind, _)| *kind == request.query.get("kind")).or(kinds.first());
    let kind = kind.map_or("", |(kind, _)| kind);

    let setup = Setup {
        query: request.query.with("kind", kind).with("db", &source.db),
        offer: start::offer(set, &source),
        databases: databases.into_iter().collect(),
        is_installed,
        handlers: handler_request::specs(&catalog, TOPIC).map(|spec| spec.id.to_string()).collect(),
        testable: pager::testable(&catalog),
        fields: quick::fields(kind, typed),
        address,
        kinds,
        refused,
        may_change: request.may_change,
    };
    Ok(Page::new(Place::Start, "Set up rules", console_pages::setup::setup(&setup)))
}

pub async fn install(submission: &Submission) -> Result<Reply, Reply> {
    let server = &submission.server;
    let request = &submission.request;
    let Choice { set, source, .. } = chosen(server, request).await?;
    let installed = async {
        submission.actor.authorize(&Method::POST, "/tasks")?;
        // A new task may alert immediately, so its receiver comes first.
        pager::connect(submission, request.query.get("kind")).await?;
        install_set(submission, set, &source).await
    };

    match installed.await {
        Ok(()) => {
            let done = console_pages::url::page(&["setup"], &[("set", set.name), ("db", &source.db)]);
            Ok(Reply::see_other(&done))
        }
        Err(refusal) => {
            Ok(show(server, request, &submission.form, Some(refusal.into_notice()?)).await?.reply(request))
        }
    }
}

/// Templates and tasks that exist stay as they are.
async fn install_set(submission: &Submission, set: &Set, source: &Measurement) -> Result<(), ApiError> {
    let engine = &submission.server.engine;
    for id in set.templates() {
        let script = library::template(id).unwrap_or_default();
        submission.create_table_for(script).await?;
        if engine.catalog().template(id).is_none() {
            submission
                .actor
                .create_template(NewTemplate { id: id.to_owned(), script: script.to_owned() })
                .await?;
        }
    }

    let dbrps = vec![Dbrp { db: source.db.as_str().into(), rp: source.policy().into() }];

    for (id, file) in set.tasks {
        if engine.catalog().task(id).is_some() {
            continue;
        }

        let definition = library::task_request(file).map_err(ApiError::Invalid)?;
        let task = new_task(serde_json::from_value(definition.into()).map_err(ApiError::invalid)?)?;
        submission
            .actor
            .create_task(NewTask {
                id: (*id).to_owned(),
                dbrps: dbrps.clone(),
                status: Status::Enabled,
                ..task
            })
            .await?;
    }
    Ok(())
}
