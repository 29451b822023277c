//! Adds a receiver of a common kind in one step: its service, and a handler that uses it.

use super::add;
use super::essentials::{self, Essentials};
use super::fields::{self, OptionField};
use super::services::{self, Service};
use crate::PageRequest;
use crate::form::Submission;
use alert_types::role::ROUTE;
use alert_types::{CATCH_UP, HandlerSpec};
use api::{ApiError, Server, handler_request};
use console_pages::receivers::{Field, Sort};
use console_pages::url::Query;
use handler::HandlerKind;
use serde_json::{Map, Value, json};

fn find(kind: &str) -> Option<(&'static HandlerKind, &'static Essentials)> {
    Some((handler::handlers::find(kind).ok()?, essentials::of(kind)?))
}

fn configured(server: &Server, kind: &HandlerKind, essentials: &Essentials) -> Option<Service> {
    if essentials.sort == Sort::Service { services::of_kind(server, kind) } else { None }
}

/// The kinds that the user can add, each with its title.
pub fn kinds(server: &Server, request: &PageRequest) -> Vec<(&'static str, &'static str)> {
    let tree = server.engine.catalog().routes().map(|_| (ROUTE, "Routing tree"));
    let is_possible = |(kind, essentials): &(&HandlerKind, &Essentials)| {
        configured(server, kind, essentials).is_some() || add::may(server, request, essentials.sort)
    };
    let kinds = essentials::ALL.iter().filter_map(|essentials| find(essentials.kind)).filter(is_possible);
    tree.into_iter().chain(kinds.map(|(_, essentials)| (essentials.kind, essentials.title))).collect()
}

/// The fields to fill in, and whose they are. A handler supplies what a configured service lacks, such as its recipients.
fn declared(
    server: &Server,
    kind: &'static HandlerKind,
    essentials: &Essentials,
) -> (Sort, Vec<OptionField>) {
    let Some(service) = configured(server, kind, essentials) else {
        return (
            essentials.sort,
            add::declared(essentials.sort, kind).into_iter().filter(|field| !field.is_advanced).collect(),
        );
    };

    let settings = service.settings(server);
    let is_empty = |value: &Value| value.is_null() || *value == "" || *value == json!([]);
    let mut options = add::declared(Sort::Handler, kind);
    options.retain(|option| {
        essentials.required.contains(&option.name) && settings.get(option.name).is_some_and(is_empty)
    });
    (Sort::Handler, options)
}

pub fn fields(server: &Server, kind: &str, typed: &Query) -> Vec<Field> {
    let Some((kind, essentials)) = find(kind) else { return Vec::new() };
    let field = |field: &OptionField| Field {
        is_required: essentials.required.contains(&field.name),
        ..field.field(typed)
    };
    declared(server, kind, essentials).1.iter().map(field).collect()
}

/// The handler is named after its kind.
pub async fn add(submission: &Submission, kind: &str, topic: &str) -> Result<(), ApiError> {
    let mut options = Map::new();
    if kind != ROUTE {
        let (kind, essentials) = find(kind).ok_or_else(|| ApiError::invalid("choose a receiver"))?;
        let (sort, declared) = declared(&submission.server, kind, essentials);
        let given = fields::read(&declared, &submission.form).map_err(ApiError::Invalid)?;

        let mut required = declared.iter().filter(|option| essentials.required.contains(&option.name));
        if let Some(missing) = required.find(|option| !given.contains_key(option.name)) {
            return Err(ApiError::Invalid(format!("{} is required", missing.name)));
        }

        match sort {
            Sort::Service => drop(services::add(submission, kind, given).await?),
            Sort::Handler => options = given,
        }
        options.insert(CATCH_UP.to_owned(), true.into());
    }

    let handler = handler_request::HandlerRequest {
        spec: HandlerSpec::new(kind, kind, options),
        topic: topic.to_owned(),
        ignored: Vec::new(),
    };
    submission.actor.create_handler(topic, &handler).await.map(drop)
}
