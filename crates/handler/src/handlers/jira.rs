//! `jira`: one issue for each firing alert, which a label identifies.

use super::{Built, Kind, Method, Services};
use crate::DeliveryError;
use crate::fallback::summary;
use crate::markup::Markup;
use crate::options::{Options, text, texts, values};
use crate::service_test::{Start, Target};
use crate::web::{FAILED, Request, Web, below, by_status};
use http_client::Tls;
use model::Level;
use serde_json::{Value, json};

pub(super) static KIND: Kind = Kind {
    name: "jira",
    config: "jira.HandlerConfig",
    about: "Creates an issue in Jira, comments on it when the level changes, and resolves it. The first line of the message is its \
            summary. Jira Cloud indexes a new issue with a delay, so a recovery within seconds may leave it open.",
    method: Some(Method { name: "jira", go: "JiraHandler", ..Method::PLAIN }),
    options: &[
        text("project", &["project"], "Key of the project."),
        text("issue-type", &["issueType"], "Name of the issue type."),
        text("priority", &["priority"], "Name of the priority; the project's default if empty."),
        texts("labels", &["labels"], "Labels of the issue."),
        values("fields", &["issueField"], "Further fields of the issue, by id."),
        text("resolve-transition", &["resolveTransition"], "Name of the transition at a recovery."),
    ],
    table: "jira",
    test: &[
        ("project", Target::Option("project"), Start::Setting("project")),
        ("message", Target::Message, Start::Json("\"test jira message\"")),
        ("level", Target::Level, Start::Json("\"CRITICAL\"")),
    ],
    build,
};

const SUMMARY_CHARS_MAX: usize = 255;
/// Of 32,767, leaving room for escapes.
const TEXT_CHARS_MAX: usize = 16_000;

fn build(options: &Options<'_>, services: &Services) -> Built {
    let table = services.config.jira.clone();
    let project = options.text_or("project", &table.project)?;
    let transition = options.text_or("resolve-transition", &table.resolve_transition)?;
    let required = json!({ "project": { "key": project }, "issuetype": { "name": options.text_or("issue-type", &table.issue_type)? } });
    let mut optional = options.values("fields")?;
    let priority = Some(options.text("priority")?).filter(|name| !name.is_empty());
    optional.extend(priority.map(|name| ("priority".to_owned(), json!({ "name": name }))));
    let labels: Vec<String> =
        options.texts("labels")?.iter().map(|label| label.replace(char::is_whitespace, "_")).collect();
    let (messages, links) = (services.messages.clone(), services.links());
    Web {
        table: "jira",
        enabled: table.enabled,
        tls: Tls::default(),
        secrets: vec![table.token.clone()],
        request: Box::new(move |delivery, retry| {
            let (state, previous) = (&delivery.event.state, delivery.previous_level);
            let label = format!("farad-{:032x}", xxhash_rust::xxh3::xxh3_128(state.id.as_bytes()));
            let message = messages.with_runbook(&delivery.event, retry);
            let text = links
                .append(delivery, (Markup::Jira, TEXT_CHARS_MAX), |max| Markup::Jira.escape(&message, max));
            let mut fields = required.clone();
            for (name, value) in optional.iter().filter(|_| !retry.is_plain()) {
                fields[name] = value.clone();
            }
            fields["summary"] = summary(state, SUMMARY_CHARS_MAX).trim_start().lines().next().into();
            fields["description"] = text.as_str().into();
            fields["labels"] = labels.iter().chain([&label]).cloned().collect();

            let jql = format!("project = {} AND labels = {label} AND statusCategory != Done", json!(project));
            let api = below(&table.url, &["rest", "api", "2"])?;
            // Jira Cloud has replaced its search.
            let search = if api.contains(".atlassian.") { "search/jql" } else { "search" };
            let search = Request::json(
                format!("{api}/{search}"),
                &json!({ "jql": jql, "maxResults": 1, "fields": ["status"] }),
            );
            let search = if table.username.is_empty() {
                search.bearer(&table.token)
            } else {
                search.basic(&table.username, &table.token)
            };
            // A routed group changes without changing its level.
            let is_news = state.level != previous || *delivery.event.node == *alert::ROUTE;
            let (level, transition) = (state.level, transition.clone());
            Ok(Some(search.then(move |found| {
                let Some(key) = found.pointer("/issues/0/key").and_then(Value::as_str) else {
                    return Ok((level != Level::Ok)
                        .then(|| Request::json(format!("{api}/issue"), &json!({ "fields": fields }))));
                };
                let comment =
                    Request::json(below(&api, &["issue", key, "comment"])?, &json!({ "body": text }));
                if level != Level::Ok || transition.is_empty() {
                    return Ok(is_news.then_some(comment));
                }
                let url = below(&api, &["issue", key, "transitions"])?;
                Ok(Some(comment.then(move |_| Ok(Some(resolve(url, transition))))))
            })))
        }),
        refusal: by_status,
    }
    .build(services)
}

/// Looks up the id of a transition, and makes it.
fn resolve(url: String, name: String) -> Request {
    Request::get(&url).then(move |offered| {
        let mut offered = offered["transitions"].as_array().into_iter().flatten();
        let found =
            offered.find(|one| one["name"].as_str().is_some_and(|one| one.eq_ignore_ascii_case(&name)));
        let found = found
            .ok_or_else(|| DeliveryError::lasting(FAILED, format!("the issue has no transition {name:?}")))?;
        Ok(Some(Request::json(url, &json!({ "transition": { "id": found["id"] } }))))
    })
}
