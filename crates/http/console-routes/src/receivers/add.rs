//! Adds a handler to a topic, or a service to the configuration.

use super::fields::{self, OptionField};
use super::{essentials, services};
use crate::form::Submission;
use crate::{Page, PageRequest};
use alert_types::HandlerSpec;
use api::reply::Reply;
use api::{ApiError, Server, handler_request};
use catalog::Task;
use console_pages::Place;
use console_pages::receivers::{Field, Input, Kind, NewReceiver, Sort};
use console_pages::url::Query;
use handler::{HandlerKind, KINDS, OptionKind};
use http::{Method, StatusCode};
use serde_json::{Map, Value};

/// Topics that the form suggests.
const SUGGESTIONS_MAX: usize = 200;

pub fn may(server: &Server, request: &PageRequest, sort: Sort) -> bool {
    match sort {
        Sort::Handler => request.may(server, &Method::POST, "/alerts/topics/"),
        Sort::Service => {
            request.may(server, &Method::POST, "/config/") && server.engine.overridden_config().is_some()
        }
    }
}

/// The common ones first.
fn kinds(sort: Sort) -> impl Iterator<Item = &'static HandlerKind> {
    let mut kinds = KINDS.to_vec();
    kinds.sort_by_key(|kind| {
        essentials::ALL.iter().position(|common| common.kind == kind.name).unwrap_or(usize::MAX)
    });
    kinds.into_iter().filter(move |kind| sort == Sort::Handler || !services::template(kind).is_empty())
}

fn chosen(request: &PageRequest, sort: Sort) -> Result<&'static HandlerKind, Reply> {
    let name = request.query.get("kind");
    let unknown = || Reply::error(StatusCode::NOT_FOUND, &format!("There is no kind {}.", tick::quote(name)));
    kinds(sort).find(|kind| kind.name == name).ok_or_else(unknown)
}

pub fn declared(sort: Sort, kind: &HandlerKind) -> Vec<OptionField> {
    let mut all = all_declared(sort, kind);
    if let Some(essentials) = essentials::of(kind.name).filter(|essentials| essentials.sort == sort) {
        for option in &mut all {
            option.describe(essentials);
        }
    }
    all
}

fn all_declared(sort: Sort, kind: &HandlerKind) -> Vec<OptionField> {
    if sort == Sort::Service {
        let settings =
            services::template(kind).into_iter().filter(|(field, _)| field.key != services::ENABLED);
        return settings.map(|(field, sample)| OptionField::of_setting(field, &sample)).collect();
    }

    let reminds = "Sends reminders at this interval until the alert is acknowledged.";
    let common = [
        OptionField::new(alert_types::REPEAT_INTERVAL, OptionKind::Duration, reminds),
        OptionField::new(
            alert_types::CATCH_UP,
            OptionKind::Flag,
            "Also sends the alerts that are already firing.",
        ),
    ];
    let options = kind.options.iter().map(OptionField::of_option);
    if kind.method.is_some() { options.chain(common).collect() } else { options.collect() }
}

pub fn show(server: &Server, request: &PageRequest, sort: Sort) -> Result<Page, Reply> {
    let kind = (!request.query.get("kind").is_empty()).then(|| chosen(request, sort)).transpose()?;
    Ok(form(server, request, sort, kind, &Query::default(), None))
}

fn form(
    server: &Server,
    request: &PageRequest,
    sort: Sort,
    kind: Option<&'static HandlerKind>,
    typed: &Query,
    refused: Option<String>,
) -> Page {
    let mut fields = if sort == Sort::Handler { handler_fields(server, typed) } else { Vec::new() };
    if let Some(kind) = kind {
        fields.extend(declared(sort, kind).iter().map(|option| option.field(typed)));
    }

    let lacks_service = |kind: &HandlerKind| {
        services::template(kind).iter().any(|(field, _)| field.key == services::ENABLED)
            && services::of_kind(server, kind).is_none()
    };

    let content = console_pages::receivers::new(&NewReceiver {
        sort,
        kinds: kinds(sort).map(shown_kind).collect(),
        kind: kind.map(shown_kind),
        fields,
        lacks_service: sort == Sort::Handler && kind.is_some_and(lacks_service),
        refused,
        may_add: may(server, request, sort),
    });
    Page::new(Place::Receivers, if sort == Sort::Handler { "New handler" } else { "New service" }, content)
}

fn shown_kind(kind: &HandlerKind) -> Kind {
    let first_sentence = kind.about.split_inclusive(". ").next().unwrap_or_default();
    Kind { name: kind.name, title: essentials::title(kind.name), about: first_sentence }
}

/// The fields that handlers of all kinds have.
fn handler_fields(server: &Server, typed: &Query) -> Vec<Field> {
    let catalog = server.engine.catalog();
    let named = catalog.topics().map(|(name, _)| name).filter(|name| Task::of_topic(name).is_none());
    let topics = named.take(SUGGESTIONS_MAX).map(ToString::to_string).collect();
    let topic = text_field(
        typed,
        "topic",
        "Topic",
        "The topic whose alerts it gets, as in `.topic('cpu')` of a script.",
    );
    let id = text_field(typed, "id", "Name", "Unique in the topic: letters, digits, `-`, `.` and `_`.");
    vec![Field { input: Input::Text(topics), ..topic }, id, condition(typed)]
}

pub fn condition(typed: &Query) -> Field {
    Field {
        is_required: false,
        ..text_field(typed, "match", "Condition", "Optional, such as `level() == CRITICAL`.")
    }
}

fn text_field(typed: &Query, name: &str, label: &str, about: &str) -> Field {
    Field {
        name: name.to_owned(),
        label: label.to_owned(),
        about: about.to_owned(),
        input: Input::Text(Vec::new()),
        value: typed.get(name).to_owned(),
        is_required: true,
        is_advanced: false,
    }
}

pub async fn save(submission: &Submission, sort: Sort) -> Result<Reply, Reply> {
    let kind = chosen(&submission.request, sort)?;
    let added = match (fields::read(&declared(sort, kind), &submission.form), sort) {
        (Err(why), _) => Err(ApiError::Invalid(why)),
        (Ok(options), Sort::Handler) => add_handler(submission, kind, options).await,
        (Ok(settings), Sort::Service) => {
            services::add(submission, kind, settings).await.map(|name| services::address(kind, &name))
        }
    };

    match added {
        Ok(address) => Ok(Reply::see_other(&format!("{address}&added=yes"))),
        Err(refusal) => {
            let why = Some(refusal.into_notice()?);
            Ok(form(&submission.server, &submission.request, sort, Some(kind), &submission.form, why)
                .reply(&submission.request))
        }
    }
}

/// Returns the address of its page.
async fn add_handler(
    submission: &Submission,
    kind: &HandlerKind,
    options: Map<String, Value>,
) -> Result<String, ApiError> {
    let [topic, id, matching] = ["topic", "id", "match"].map(|name| submission.form.get(name).trim());
    // The operation's error would name the handler instead, as in Kapacitor.
    alert_types::check_topic_name(topic).map_err(ApiError::invalid)?;
    let spec = HandlerSpec { matching: matching.to_owned(), ..HandlerSpec::new(id, kind.name, options) };
    let handler = handler_request::HandlerRequest { spec, topic: topic.to_owned(), ignored: Vec::new() };
    submission.actor.create_handler(topic, &handler).await?;
    Ok(console_pages::receivers::handler_address(topic, id))
}
