//! Installs a set of the library, and a receiver for its alerts.

use super::form::Submission;
use super::receivers::quick;
use super::{Page, PageRequest, start};
use api::reply::Reply;
use api::task_request::new_task;
use api::{ApiError, Server, handler_request};
use api_types::NewTemplate;
use catalog::{Dbrp, Status};
use console_pages::Place;
use console_pages::setup::TOPIC;
use console_pages::setup::{EXISTING, Setup};
use console_pages::start::Measurement;
use console_pages::url::Query;
use engine::NewTask;
use http::{Method, StatusCode};
use offline::library::{self, SETS, Set};

/// The set that the address names, and where its data arrives.
async fn chosen(server: &Server, request: &PageRequest) -> Result<(&'static Set, Measurement), Reply> {
    let set = SETS.iter().find(|set| set.name == request.query.get("set")).ok_or_else(Reply::not_found)?;
    let source = start::source(set, &start::measurements(server).await).cloned();
    let absent = || format!("No measurement {} has arrived since the server started.", set.measurement);
    Ok((set, source.ok_or_else(|| Reply::error(StatusCode::NOT_FOUND, &absent()))?))
}

/// `typed` is a form that was refused.
pub async fn show(
    server: &Server,
    request: &PageRequest,
    typed: &Query,
    refused: Option<String>,
) -> Result<Page, Reply> {
    let (set, source) = chosen(server, request).await?;
    let handlers: Vec<String> =
        handler_request::specs(&server.engine.catalog(), TOPIC).map(|spec| spec.id.to_string()).collect();
    let delivers = |id: &&String| {
        let catalog = server.engine.catalog();
        catalog
            .alerting()
            .handler(TOPIC, id)
            .is_some_and(|handler| matches!(handler.role, alert_types::Role::Deliver))
    };
    let testable = handlers.iter().filter(delivers).cloned().collect();

    let existing = (!handlers.is_empty()).then_some((EXISTING, "Existing handlers"));
    let kinds: Vec<_> = existing.into_iter().chain(quick::kinds(server, request)).collect();
    let kind = kinds.iter().find(|(kind, _)| *kind == request.query.get("kind")).or(kinds.first());
    let kind = kind.map_or("", |(kind, _)| kind);

    let setup = Setup {
        query: request.query.with("kind", kind),
        offer: start::offer(set, &source),
        is_installed: start::is_installed(server, set),
        handlers,
        testable,
        fields: quick::fields(server, kind, typed),
        kinds,
        refused,
        may_change: request.may_change,
    };
    Ok(Page::new(Place::Start, "Set up rules", console_pages::setup::setup(&setup)))
}

pub async fn install(submission: &Submission) -> Result<Reply, Reply> {
    let server = &submission.server;
    let request = &submission.request;
    let (set, source) = chosen(server, request).await?;
    let installed = async {
        submission.actor.authorize(&Method::POST, "/tasks")?;
        // A new task may alert immediately, so its receiver comes first.
        if request.query.get("kind") != EXISTING {
            quick::add(submission, request.query.get("kind"), TOPIC).await?;
        }
        install_set(submission, set, &source).await
    };

    match installed.await {
        Ok(()) => Ok(Reply::see_other(&console_pages::url::page(&["setup"], &[("set", set.name)]))),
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

    let dbrps: Vec<Dbrp> = source
        .policies()
        .into_iter()
        .map(|rp| Dbrp { db: source.db.as_str().into(), rp: rp.into() })
        .collect();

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
