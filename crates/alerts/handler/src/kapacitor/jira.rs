//! `jira`: one issue for each firing alert, which a label identifies.

use super::{HandlerKind, Method, Start, Target};
use crate::Services;
use crate::client::BuildResult;
use crate::fallback::summary;
use crate::markup::Markup;
use crate::messages::jira::{Change, Fields, Issue, SUMMARY_CHARS_MAX, TEXT_CHARS_MAX, is_cloud, label};
use crate::options::{CheckedOptions, strings, text, values};
use crate::web::{Web, below, by_status};
use http_client::Tls;
use model::Level;
use serde_json::json;

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "jira",
    config: "jira.HandlerConfig",
    about: "Creates an issue in Jira, comments on it when the level changes, and resolves it. The first line of the message is its \
            summary. Jira Cloud indexes a new issue with a delay, so a recovery within seconds may leave it open.",
    method: Some(Method { name: "jira", go: "JiraHandler", ..Method::PLAIN }),
    options: &[
        text("project", &["project"], "Key of the project."),
        text("issue-type", &["issueType"], "Name of the issue type."),
        text("priority", &["priority"], "Name of the priority; the project's default if empty."),
        strings("labels", &["labels"], "Labels of the issue."),
        values("fields", &["issueField"], "Further fields of the issue, by id."),
        text("resolve-transition", &["resolveTransition"], "Name of the transition at a recovery."),
    ],
    section: "jira",
    test: &[
        ("project", Target::Option("project"), Start::Setting("project")),
        ("message", Target::Message, Start::Json("\"test jira message\"")),
        ("level", Target::Level, Start::Json("\"CRITICAL\"")),
    ],
    build,
};

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let section = services.config.jira.clone();
    let project = options.text_or("project", &section.project)?;
    let transition = options.text_or("resolve-transition", &section.resolve_transition)?;
    let issue_type = options.text_or("issue-type", &section.issue_type)?;
    let priority = options.text("priority")?;
    let labels = options.strings("labels")?;
    let custom = options.values("fields")?;
    let messages = services.messages.clone();
    let links = services.links();

    Web {
        section: "jira",
        enabled: section.enabled,
        tls: Tls::default(),
        secrets: vec![section.token.clone()],
        request: Box::new(move |delivery, retry| {
            let state = &delivery.event.state;
            let previous = delivery.previous_level;
            let label = label(&state.id);
            let message = messages.with_runbook(&delivery.event, retry);
            let text = links
                .append(delivery, (Markup::Jira, TEXT_CHARS_MAX), |max| Markup::Jira.escape(&message, max));
            let api = below(&section.url, &["rest", "api", "2"])?;
            let resolves = state.level == Level::Ok && !transition.is_empty();

            let mut issue = Issue {
                search_url: format!("{api}/{}", if is_cloud(&api) { "search/jql" } else { "search" }),
                api,
                jql: format!("project = {} AND labels = {label} AND statusCategory != Done", json!(project)),
                fields: Fields {
                    project: project.clone(),
                    issue_type: issue_type.clone(),
                    summary: summary(state, SUMMARY_CHARS_MAX)
                        .trim_start()
                        .lines()
                        .next()
                        .unwrap_or_default()
                        .to_owned(),
                    description: text.into(),
                    labels: labels.iter().cloned().chain([label]).collect(),
                    ..Fields::default()
                },
                is_firing: state.level != Level::Ok,
                change: if state.level != previous || resolves { Change::Comment } else { Change::None },
                resolve_transition: transition.clone(),
                reopen_transition: String::new(),
            };

            if !retry.is_plain() {
                issue.fields.priority = priority.clone();
                issue.fields.custom = custom.clone();
            }

            Ok(Some(if section.username.is_empty() {
                issue.request().bearer(&section.token)
            } else {
                issue.request().basic(&section.username, &section.token)
            }))
        }),
        refusal: by_status,
    }
    .build(services)
}
