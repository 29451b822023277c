//! `alertmanager`: posts alerts to version 2 of Alertmanager's API.

use super::{HandlerKind, Method, Start, Target};
use crate::Services;
use crate::client::BuildResult;
use crate::options::{CheckedOptions, text, url};
use crate::web::{Request, Web, below, by_status, time};
use http_client::Tls;
use model::{Event, EventState, Level, TagSet};
use routing::{RoutedAlert, Severities};
use serde_json::{Value, json};

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "alertmanager",
    config: "alertmanager.HandlerConfig",
    about: "Sends alerts to an Alertmanager, with the [labels](../manual/notify/routing-tree.md#alerts-of-tasks) that they have in a routing tree. \
            Alertmanager forgets alerts when it restarts, so use `repeat-interval`. For a cluster, add a handler for each member.",
    method: Some(Method { name: "alertmanager", go: "AlertmanagerHandler", ..Method::PLAIN }),
    options: &[
        url("url", &["URL"], "Base URL of the Alertmanager."),
        text("token", &["token"], "Bearer token.").secret(),
    ],
    section: "alertmanager",
    test: &[
        ("url", Target::Option("url"), Start::Setting("url")),
        ("message", Target::Message, Start::Json("\"test alertmanager message\"")),
        ("level", Target::Level, Start::Json("\"CRITICAL\"")),
    ],
    build,
};

/// Alertmanager resolves an alert that is not renewed, unless it has an end.
const LIFETIME: i64 = 365 * 86_400 * 1_000_000_000;

/// With reminders, an alert whose recovery is lost ends after this many of them are missing.
const RENEWALS: i64 = 4;

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let section = services.config.alertmanager.clone();
    let url = options.text_or("url", &section.url)?;
    let token = options.text_or("token", &section.token)?;
    let routes = services.routes.clone();
    let links = services.links();

    Web {
        section: "alertmanager",
        enabled: section.enabled,
        tls: Tls { ca: section.ssl_ca.clone(), ..Tls::default() },
        secrets: vec![token.clone()],
        request: Box::new(move |delivery, _| {
            let event = &*delivery.event;
            let state = &delivery.event.state;
            let severities = routes.load().as_ref().map_or_else(Severities::default, |routes| routes.severities.clone());
            let alert = |level| RoutedAlert::of_event(&Event { state: EventState { level, ..state.clone() }, ..event.clone() }, severities.label(level));
            let firing = (state.level != Level::Ok).then(|| alert(state.level));

            // Alertmanager treats each severity as a separate alert, so the previous one must end.
            let previous = (delivery.previous_level != Level::Ok).then(|| alert(delivery.previous_level));
            let previous = previous.filter(|previous| firing.as_ref().is_none_or(|firing| firing.labels != previous.labels));
            let repeat = alert_types::repeat_interval(&delivery.handler).ok().flatten();
            let lifetime = repeat.map_or(LIFETIME, |repeat| repeat.saturating_mul(RENEWALS).min(LIFETIME));
            let ends = [(previous, state.time), (firing, delivery.created.max(state.time).saturating_add(lifetime))];

            let alerts = ends.into_iter().filter_map(|(alert, ends)| {
                let RoutedAlert { labels, annotations, starts, .. } = alert?;
                let mut json = json!({ "labels": pairs(&labels), "annotations": pairs(&annotations), "startsAt": time(starts), "endsAt": time(ends) });
                if let Some(page) = links.page(delivery) {
                    json["generatorURL"] = page.into();
                }
                Some(json)
            });
            Ok(Some(Request::json(below(&url, &["api", "v2", "alerts"])?, &alerts.collect()).bearer(&token)))
        }),
        refusal: by_status,
    }
    .build(services)
}

/// Before version 0.27, Alertmanager rejects names with other characters.
fn pairs(tags: &TagSet) -> Value {
    let name = |name: &str| {
        let prefix = if name.starts_with(|c: char| c.is_ascii_digit()) { "_" } else { "" };
        prefix.to_owned() + &name.replace(|c: char| !c.is_ascii_alphanumeric(), "_")
    };
    tags.iter().map(|(key, value)| (name(key), value)).collect()
}
