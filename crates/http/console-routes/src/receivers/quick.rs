//! Adds a receiver of a common kind in one step: its service, and a handler that uses it.

use super::add;
use super::essentials::{self, Essentials};
use super::fields::{self, Declared};
use super::services::{self, Service};
use crate::Asked;
use crate::form::Sent;
use alert_types::role::ROUTE;
use alert_types::{CATCH_UP, HandlerSpec};
use api::{ApiError, Server, handler_request};
use console_pages::receivers::{Field, Sort};
use console_pages::url::Query;
use handler::Kind;
use serde_json::{Map, Value, json};

fn find(kind: &str) -> Option<(&'static Kind, &'static Essentials)> {
    Some((handler::handlers::find(kind).ok()?, essentials::of(kind)?))
}

fn configured(server: &Server, kind: &Kind, essentials: &Essentials) -> Option<Service> {
    services::of_kind(server, kind).filter(|_| essentials.sort == Sort::Service)
}

/// The kinds that the user can add, each with its title.
pub fn kinds(server: &Server, asked: &Asked) -> Vec<(&'static str, &'static str)> {
    let tree = server.engine.catalog().routes().map(|_| (ROUTE, "Routing tree"));
    let is_possible = |(kind, one): &(&Kind, &Essentials)| {
        configured(server, kind, one).is_some() || add::may(server, asked, one.sort)
    };
    let kinds = essentials::ALL.iter().filter_map(|one| find(one.kind)).filter(is_possible);
    tree.into_iter().chain(kinds.map(|(_, one)| (one.kind, one.title))).collect()
}

/// The fields to fill in, and whose they are. A handler supplies what a configured service lacks, such as its recipients.
fn declared(server: &Server, kind: &'static Kind, one: &Essentials) -> (Sort, Vec<Declared>) {
    let Some(service) = configured(server, kind, one) else {
        return (
            one.sort,
            add::declared(one.sort, kind).into_iter().filter(|field| !field.is_advanced).collect(),
        );
    };

    let settings = service.settings(server);
    let is_empty = |value: &Value| value.is_null() || *value == "" || *value == json!([]);
    let mut options = add::declared(Sort::Handler, kind);
    options.retain(|option| {
        one.required.contains(&option.name) && settings.get(option.name).is_some_and(is_empty)
    });
    (Sort::Handler, options)
}

pub fn fields(server: &Server, kind: &str, typed: &Query) -> Vec<Field> {
    let Some((kind, one)) = find(kind) else { return Vec::new() };
    let field =
        |field: &Declared| Field { is_required: one.required.contains(&field.name), ..field.field(typed) };
    declared(server, kind, one).1.iter().map(field).collect()
}

/// The handler is named after its kind.
pub async fn add(sent: &Sent, kind: &str, topic: &str) -> Result<(), ApiError> {
    let mut options = Map::new();
    if kind != ROUTE {
        let (kind, essentials) = find(kind).ok_or_else(|| ApiError::invalid("choose a receiver"))?;
        let (sort, declared) = declared(&sent.server, kind, essentials);
        let given = fields::read(&declared, &sent.form).map_err(ApiError::Invalid)?;

        let mut required = declared.iter().filter(|one| essentials.required.contains(&one.name));
        if let Some(missing) = required.find(|one| !given.contains_key(one.name)) {
            return Err(ApiError::Invalid(format!("{} is required", missing.name)));
        }

        match sort {
            Sort::Service => drop(services::add(sent, kind, given).await?),
            Sort::Handler => options = given,
        }
        options.insert(CATCH_UP.to_owned(), true.into());
    }

    let handler = handler_request::Asked {
        spec: HandlerSpec::new(kind, kind, options),
        topic: topic.to_owned(),
        ignored: Vec::new(),
    };
    sent.actor.create_handler(topic, &handler).await.map(drop)
}
