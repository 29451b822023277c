//! Shows, tests, adds, edits and deletes handlers and services.

mod add;
mod edit;
mod essentials;
mod fields;
mod inventory;
pub mod quick;
mod services;

use super::form::Sent;
use super::{Asked, Page};
use api::operations::firing_notice;
use api::reply::Reply;
use api::{ApiError, Server};
use console_pages::Place;
use console_pages::receivers::{LENGTH, Outcome, Receivers, Section, Sort};
use console_pages::url::page;
use http::{Method, StatusCode};
use inventory::{Entry, Target};
use std::sync::Arc;

pub async fn show(server: &Arc<Server>, asked: &Asked) -> Result<Page, Reply> {
    let permit = server.cpu.acquire().await;
    permit.run(|| match asked.path.iter().map(String::as_str).collect::<Vec<_>>()[1..] {
        [] => Ok(list(server, asked)),
        ["handler" | "service"] if !asked.query.get("edit").is_empty() => {
            edit::show(server, asked, &find(server, asked)?, None)
        }
        ["handler" | "service"] => {
            let notice = || firing_notice(&server.engine, asked.query.get("topic"), asked.query.get("id"));
            let outcome = (!asked.query.get("added").is_empty()).then(|| Outcome::Added(notice()));
            let outcome = outcome.or((!asked.query.get("saved").is_empty()).then_some(Outcome::Saved));
            Ok(details(server, asked, &find(server, asked)?, outcome))
        }
        ["new-handler"] => add::show(server, asked, Sort::Handler),
        ["new-service"] => add::show(server, asked, Sort::Service),
        _ => Err(Reply::not_found()),
    })
}

pub async fn act(sent: &Sent) -> Result<Reply, Reply> {
    let server = &sent.server;
    let asked = &sent.asked;
    let path: Vec<&str> = asked.path.iter().map(String::as_str).collect();
    let (entry, is_test) = match (&path[1..], sent.form.get("do")) {
        (["new-handler"], _) => return add::save(sent, Sort::Handler).await,
        (["new-service"], _) => return add::save(sent, Sort::Service).await,
        (["handler" | "service"], "save") => {
            let entry = server.cpu.acquire().await.run(|| find(server, asked))?;
            return edit::save(sent, &entry).await;
        }
        (["handler" | "service"], action @ ("test" | "delete")) => {
            (server.cpu.acquire().await.run(|| find(server, asked))?, action == "test")
        }
        _ => return Err(Reply::not_found()),
    };

    let outcome = if is_test {
        test(sent, &entry).await?.map_or_else(Outcome::TestFailed, |()| Outcome::Delivered)
    } else {
        match delete(sent, &entry).await {
            Ok(()) => return Ok(Reply::see_other(&page(&["receivers"], &[("deleted", "yes")]))),
            Err(refusal) => Outcome::NotDeleted(refusal.into_notice()?),
        }
    };
    Ok(details(server, asked, &entry, Some(outcome)).reply(asked))
}

fn list(server: &Server, asked: &Asked) -> Page {
    let text = asked.query.get("q").trim().to_lowercase();
    let receiver = asked.query.get("receiver");
    let mut all = inventory::all(server);
    all.retain(|entry| {
        entry.contains(&text) && (receiver.is_empty() || entry.tree_receiver() == Some(receiver))
    });
    all.sort_by_key(Entry::section);

    let shown = all.iter().skip((asked.page() - 1) * LENGTH).take(LENGTH);
    let content = console_pages::receivers::receivers(&Receivers {
        query: asked.query.clone(),
        total: all.len(),
        failing: all.iter().filter(|entry| entry.section() == Section::Failing).count(),
        page: asked.page(),
        shown: shown.map(|entry| (entry.section(), entry.view(server, asked))).collect(),
        may_add_handler: add::may(server, asked, Sort::Handler),
        may_add_service: add::may(server, asked, Sort::Service),
    });
    Page::new(Place::Receivers, "Receivers", content)
}

/// The receiver that the address names.
fn find(server: &Server, asked: &Asked) -> Result<Entry, Reply> {
    let query = &asked.query;
    let is_service = asked.path[1] == "service";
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

fn details(server: &Server, asked: &Asked, entry: &Entry, outcome: Option<Outcome>) -> Page {
    let receiver = entry.view(server, asked);
    Page::new(
        Place::Receivers,
        &receiver.name,
        console_pages::receivers::receiver(&receiver, outcome.as_ref()),
    )
}

/// The inner error is the result of the test.
async fn test(sent: &Sent, entry: &Entry) -> Result<Result<(), String>, Reply> {
    let path =
        entry.test_path().ok_or_else(|| Reply::bad_request("This handler sends no notifications itself."))?;
    sent.actor.authorize(&Method::POST, &path)?;
    match &entry.target {
        Target::Handler { topic, handler } => Ok(sent.server.engine.test_handler(topic, &handler.spec).await),
        Target::Service(service) => Ok(service.test(&sent.server.engine).await),
        Target::Unused { .. } | Target::Removed { .. } => Err(Reply::not_found()),
    }
}

async fn delete(sent: &Sent, entry: &Entry) -> Result<(), ApiError> {
    match &entry.target {
        Target::Service(service) => service.delete(sent).await,
        Target::Handler { topic, handler } if handler.defined => {
            sent.actor.delete_handler(topic, &handler.spec.id).await
        }
        _ => Err(ApiError::invalid("it is part of a script or of the routing tree; change it there")),
    }
}
