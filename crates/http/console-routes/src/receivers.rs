//! Shows, tests, adds, edits and deletes handlers and services.

mod add;
mod edit;
mod essentials;
mod fields;
mod inventory;
pub mod quick;
mod services;

use super::form::Submission;
use super::{Page, PageRequest};
use api::operations::firing_notice;
use api::reply::Reply;
use api::{ApiError, Server};
use console_pages::Place;
use console_pages::receivers::{LENGTH, Outcome, Receivers, Section, Sort};
use console_pages::url::page;
use http::{Method, StatusCode};
use inventory::{Entry, Target};
use std::sync::Arc;

pub async fn show(server: &Arc<Server>, request: &PageRequest) -> Result<Page, Reply> {
    let permit = server.cpu.acquire().await;
    permit.run(|| match request.path.iter().map(String::as_str).collect::<Vec<_>>()[1..] {
        [] => Ok(list(server, request)),
        ["handler" | "service"] if !request.query.get("edit").is_empty() => {
            edit::show(server, request, &find(server, request)?, None)
        }
        ["handler" | "service"] => {
            let notice =
                || firing_notice(&server.engine, request.query.get("topic"), request.query.get("id"));
            let outcome = if !request.query.get("added").is_empty() {
                Some(Outcome::Added(notice()))
            } else if !request.query.get("saved").is_empty() {
                Some(Outcome::Saved)
            } else {
                None
            };
            Ok(details(server, request, &find(server, request)?, outcome))
        }
        ["new-handler"] => add::show(server, request, Sort::Handler),
        ["new-service"] => add::show(server, request, Sort::Service),
        _ => Err(Reply::not_found()),
    })
}

pub async fn act(submission: &Submission) -> Result<Reply, Reply> {
    let server = &submission.server;
    let request = &submission.request;
    let path: Vec<&str> = request.path.iter().map(String::as_str).collect();
    let (entry, is_test) = match (&path[1..], submission.form.get("do")) {
        (["new-handler"], _) => return add::save(submission, Sort::Handler).await,
        (["new-service"], _) => return add::save(submission, Sort::Service).await,
        (["handler" | "service"], "save") => {
            let entry = server.cpu.acquire().await.run(|| find(server, request))?;
            return edit::save(submission, &entry).await;
        }
        (["handler" | "service"], action @ ("test" | "delete")) => {
            (server.cpu.acquire().await.run(|| find(server, request))?, action == "test")
        }
        _ => return Err(Reply::not_found()),
    };

    let outcome = if is_test {
        test(submission, &entry).await?.map_or_else(Outcome::TestFailed, |()| Outcome::Delivered)
    } else {
        match delete(submission, &entry).await {
            Ok(()) => return Ok(Reply::see_other(&page(&["receivers"], &[("deleted", "yes")]))),
            Err(refusal) => Outcome::NotDeleted(refusal.into_notice()?),
        }
    };
    Ok(details(server, request, &entry, Some(outcome)).reply(request))
}

fn list(server: &Server, request: &PageRequest) -> Page {
    let text = request.query.get("q").trim().to_lowercase();
    let receiver = request.query.get("receiver");
    let mut all = inventory::all(server);
    all.retain(|entry| {
        entry.contains(&text) && (receiver.is_empty() || entry.tree_receiver() == Some(receiver))
    });
    all.sort_by_key(Entry::section);

    let shown = all.iter().skip((request.page() - 1) * LENGTH).take(LENGTH);
    let content = console_pages::receivers::receivers(&Receivers {
        query: request.query.clone(),
        total: all.len(),
        failing: all.iter().filter(|entry| entry.section() == Section::Failing).count(),
        page: request.page(),
        shown: shown.map(|entry| (entry.section(), entry.view(server, request))).collect(),
        may_add_handler: add::may(server, request, Sort::Handler),
        may_add_service: add::may(server, request, Sort::Service),
    });
    Page::new(Place::Receivers, "Receivers", content)
}

/// The receiver that the address names.
fn find(server: &Server, request: &PageRequest) -> Result<Entry, Reply> {
    let query = &request.query;
    let is_service = request.path[1] == "service";
    let found = inventory::all(server).into_iter().find(|entry| match &entry.target {
        Target::Handler { topic, handler } => {
            !is_service && **topic == *query.get("topic") && *handler.spec.id == *query.get("id")
        }
        Target::Service(service) => {
            is_service && service.kind.name == query.get("kind") && service.name == query.get("name")
        }
        Target::Unused { .. } | Target::Removed { .. } => false,
    });

    found.ok_or_else(|| {
        Reply::error(StatusCode::NOT_FOUND, "There is no such receiver. It may have been deleted.")
    })
}

fn details(server: &Server, request: &PageRequest, entry: &Entry, outcome: Option<Outcome>) -> Page {
    let receiver = entry.view(server, request);
    Page::new(
        Place::Receivers,
        &receiver.name,
        console_pages::receivers::receiver(&receiver, outcome.as_ref()),
    )
}

/// The inner error is the result of the test.
async fn test(submission: &Submission, entry: &Entry) -> Result<Result<(), String>, Reply> {
    let path =
        entry.test_path().ok_or_else(|| Reply::bad_request("This handler sends no notifications itself."))?;
    submission.actor.authorize(&Method::POST, &path)?;
    match &entry.target {
        Target::Handler { topic, handler } => {
            submission.actor.admit_handler(&handler.spec)?;
            Ok(submission.server.engine.test_handler(topic, &handler.spec).await)
        }
        Target::Service(service) => Ok(service.test(&submission.server.engine).await),
        Target::Unused { .. } | Target::Removed { .. } => Err(Reply::not_found()),
    }
}

async fn delete(submission: &Submission, entry: &Entry) -> Result<(), ApiError> {
    match &entry.target {
        Target::Service(service) => service.delete(submission).await,
        Target::Handler { topic, handler } if handler.defined => {
            submission.actor.delete_handler(topic, &handler.spec.id).await
        }
        _ => Err(ApiError::invalid("it is part of a script or of the routing tree; change it there")),
    }
}
