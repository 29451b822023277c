//! Edits a handler or a service. Only the fields that the user has changed are saved.

use super::add;
use super::fields::{self, OptionField};
use super::inventory::{Entry, Target};
use super::services::Service;
use crate::form::{Submission, changed_meanwhile};
use crate::{Page, PageRequest};
use alert_types::HandlerSpec;
use api::reply::Reply;
use api::{ApiError, Server, handler_request};
use config::Change;
use console_pages::Place;
use console_pages::receivers::Sort;
use console_pages::url::Query;
use handler::HandlerKind;
use http::StatusCode;
use serde_json::Value;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

/// A receiver's fields with their values, as the API shows them.
struct Form {
    declared: Vec<OptionField>,
    saved: Query,
}

fn kind_of(spec: &HandlerSpec) -> Option<&'static HandlerKind> {
    handler::kapacitor::find(&spec.kind).ok()
}

/// Whether a key of a handler's options is the one that a field has.
fn is_key_of(spec: &HandlerSpec, field: &str, key: &str) -> bool {
    let option = kind_of(spec).and_then(|kind| kind.options.iter().find(|option| option.name == field));
    option.map_or_else(|| key.eq_ignore_ascii_case(field), |option| option.is_named(key))
}

impl Form {
    fn of(server: &Server, entry: &Entry) -> Option<Form> {
        match &entry.target {
            Target::Handler { handler, .. } if handler.defined => {
                let spec = &handler.spec;
                let shown = handler::shown_options(&handler.spec);
                let declared = add::declared(Sort::Handler, kind_of(spec)?);
                let value = |name: &str| {
                    shown.iter().find(|(key, _)| is_key_of(spec, name, key)).map(|(_, value)| value.clone())
                };
                Some(Form { saved: fields::write(&declared, value).with("match", &spec.matching), declared })
            }
            Target::Service(service) => {
                let mut declared = add::declared(Sort::Service, service.kind);
                declared.retain(|setting| Some(setting.name) != service.element_key);
                let settings = service.settings(server);
                Some(Form { saved: fields::write(&declared, |name| settings.get(name).cloned()), declared })
            }
            _ => None,
        }
    }

    /// Detects a form that was opened before someone else's edit.
    fn revision(&self) -> String {
        BuildHasherDefault::<DefaultHasher>::default().hash_one(&self.saved.0).to_string()
    }
}

fn not_editable() -> Reply {
    Reply::error(StatusCode::FORBIDDEN, "This receiver cannot be edited here, or not by your user.")
}

/// `refused` is a form that was sent, and why it was not saved.
pub fn show(
    server: &Server,
    request: &PageRequest,
    entry: &Entry,
    refused: Option<(&Query, String)>,
) -> Result<Page, Reply> {
    let receiver = entry.view(server, request);
    if !receiver.may_change {
        return Err(not_editable());
    }

    let form = Form::of(server, entry).ok_or_else(not_editable)?;
    let (typed, why) = refused.unzip();
    let typed = typed.unwrap_or(&form.saved);
    let condition = matches!(entry.target, Target::Handler { .. }).then(|| add::condition(typed));
    let all: Vec<_> =
        condition.into_iter().chain(form.declared.iter().map(|option| option.field(typed))).collect();

    let address = receiver.address.unwrap_or_default();
    let revision = form.revision();
    let content = console_pages::receivers::edit(&receiver.name, &address, &revision, &all, why.as_deref());
    Ok(Page::new(Place::Receivers, &receiver.name, content))
}

pub async fn save(submission: &Submission, entry: &Entry) -> Result<Reply, Reply> {
    let server = &submission.server;
    let request = &submission.request;
    let form = Form::of(server, entry).ok_or_else(not_editable)?;
    if submission.form.get("revision") != form.revision() {
        return Ok(show(server, request, entry, Some((&submission.form, changed_meanwhile("receiver"))))?
            .reply(request));
    }

    let saved = match (fields::changes(&form.declared, &form.saved, &submission.form), &entry.target) {
        (Err(why), _) => Err(ApiError::Invalid(why)),
        (Ok(changes), Target::Handler { topic, handler }) => {
            save_handler(submission, topic, &handler.spec, changes).await
        }
        (Ok(changes), Target::Service(service)) => save_service(submission, service, changes).await,
        _ => return Err(not_editable()),
    };

    match saved {
        Ok(()) => Ok(Reply::see_other(&format!(
            "{}&saved=yes",
            entry.view(server, request).address.unwrap_or_default()
        ))),
        Err(refusal) => {
            let why = format!("Not saved: {}", refusal.into_notice()?);
            Ok(show(server, request, entry, Some((&submission.form, why)))?.reply(request))
        }
    }
}

async fn save_handler(
    submission: &Submission,
    topic: &str,
    before: &HandlerSpec,
    changes: fields::Changes,
) -> Result<(), ApiError> {
    let matching = submission.form.get("match").trim().to_owned();
    // The secrets are restored below, unless the handler gets another host.
    let mut spec = HandlerSpec { matching, options: handler::shown_options(before), ..before.clone() };
    for (name, value) in changes {
        spec.options.retain(|key, _| !is_key_of(before, name, key));
        if let Some(value) = value {
            spec.options.insert(name.to_owned(), value);
        }
    }

    handler::restore_secrets(&mut spec, before);
    for (name, value) in &spec.options {
        check_revealed(name, value)?;
    }

    let handler = handler_request::HandlerRequest { spec, topic: topic.to_owned(), ignored: Vec::new() };
    submission.actor.replace_handler(topic, &before.id, &handler).await.map(drop)
}

async fn save_service(
    submission: &Submission,
    service: &Service,
    changes: fields::Changes,
) -> Result<(), ApiError> {
    let mut set = Vec::new();
    let mut delete = Vec::new();
    let before = service.settings(&submission.server);
    for (name, value) in changes {
        let Some(value) = value else {
            delete.push(name.to_owned());
            continue;
        };
        let mut changed = value.clone();
        if let (Value::Object(members), Some(before)) = (&mut changed, before.get(name)) {
            // The configuration keeps the secrets of the members that remain.
            members.retain(|key, member| before.get(key) != Some(member));
        }

        check_revealed(name, &changed)?;
        set.push((name.to_owned(), value));
    }

    let change = Change { set: Some(set.into_iter().collect()), delete: Some(delete), ..Change::default() };
    submission.actor.change_config(service.kind.section, Some(&service.name), change).await.map(drop)
}

/// The placeholder of a secret must not be saved in its place.
fn check_revealed(name: &str, value: &Value) -> Result<(), ApiError> {
    if value.to_string().contains(routing::secrets::HIDDEN) {
        return Err(ApiError::Invalid(format!("enter all of {name} again, including its hidden part")));
    }
    Ok(())
}
