//! The receivers of a routing tree. An integration's settings are compiled once, and fill its service's message for each
//! notification. They stay in the tree, so that no queued delivery holds a secret.
//!
//! To add an integration, with `pushover` as an example:
//!
//! 1. Write its `read` function in a new file in `alertmanager/`. For an HTTP service, it ends with `Service::sender`.
//! 2. List it in `INTEGRATIONS`, and the keys that it inherits from `global` in `GLOBAL_KEYS`.
//! 3. Make sure that `routing::secrets::is_secret` covers its secrets, so that the API hides them, and that
//!    `ADDRESS_KEYS` in `alertmanager/hosts.rs` has the key of its address. If `send_resolved` is false by default, list it in
//!    `WITHOUT_RECOVERIES` of the crate `routing`.
//! 4. If a handler notifies the same service, share the message in `messages/`.
//! 5. Define its default templates in `templates/default.tmpl` of the crate `routing`.
//! 6. List its keys in `tests/alertmanager_keys.yml`, and add it to the comparison in `cluster-tests/alertmanager/`.
//! 7. Pin its payloads in `tools/upgrade/payloads/`.
//! 8. Describe it in `docs/reference/alerting.md`.
//!
//! Queueing, retries and failover need no change. For scripts and topics, see [`crate::kapacitor`].

#[macro_use]
mod setting;

mod chat;
mod email;
mod file;
mod group;
mod hosts;
mod http;
mod jira;
mod mattermost;
mod opsgenie;
mod pagerduty;
mod pushover;
mod rocketchat;
mod rotation;
mod settings;
mod slack;
mod sns;
mod structured;
mod victorops;
mod webhook;
mod wechat;

pub use file::{parse, read, read_with};
pub use hosts::moved_secrets;
pub use rotation::confirm_files;

use crate::client::{AttemptFuture, BuildResult, Limits, ReceiverClient, Retry};
use crate::destination::Destination;
use crate::{BuildError, Services};
use alert_types::{Delivery, HandlerSpec};
use group::{Group, IntegrationContext};
use model::Level;
use rotation::RotatingClient;
use routing::{Findings, Integration, Problem, Problems, Routes, Section};
use serde_json::Value;
use settings::Settings;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Reads the settings of an integration, without side effects. A key that it does not read is reported as unsupported.
type Read = fn(&Settings<'_>) -> Sender;

/// Each name is the key of the integration's list in a receiver, without `_configs`.
const INTEGRATIONS: &[(&str, Read)] = &[
    ("discord", chat::discord),
    ("email", email::read),
    ("incidentio", webhook::incidentio),
    ("jira", jira::read),
    ("mattermost", mattermost::read),
    ("msteams", |s| chat::teams(s, "msteams")),
    ("msteamsv2", |s| chat::teams(s, "msteamsv2")),
    ("opsgenie", opsgenie::read),
    ("pagerduty", pagerduty::read),
    ("pushover", pushover::read),
    ("rocketchat", rocketchat::read),
    ("slack", slack::read),
    ("sns", sns::read),
    ("telegram", chat::telegram),
    ("victorops", victorops::read),
    ("webex", chat::webex),
    ("webhook", webhook::read),
    ("wechat", wechat::read),
];

/// The keys of `global` that integrations inherit, apart from sections.
const GLOBAL_KEYS: &[&str] = &[
    "jira_api_url",
    "mattermost_webhook_url",
    "opsgenie_api_key",
    "opsgenie_api_url",
    "pagerduty_url",
    "resolve_timeout",
    "rocketchat_api_url",
    "rocketchat_token",
    "rocketchat_token_id",
    "slack_api_url",
    "slack_app_token",
    "slack_app_url",
    "smtp_auth_identity",
    "smtp_auth_password",
    "smtp_auth_secret",
    "smtp_auth_username",
    "smtp_force_implicit_tls",
    "smtp_from",
    "smtp_hello",
    "smtp_require_tls",
    "smtp_smarthost",
    "telegram_api_url",
    "telegram_bot_token",
    "victorops_api_key",
    "victorops_api_url",
    "webex_api_url",
    "wechat_api_corp_id",
    "wechat_api_secret",
    "wechat_api_url",
];

/// An integration whose settings are compiled.
struct Sender {
    /// The kind of handler whose entries in `-disable-handlers` and `chart-handlers` apply.
    kind: &'static str,
    connect: Connect,
}

type Connect = Box<dyn FnOnce(&Services, IntegrationContext) -> BuildResult>;

/// Adds the problems in the integrations' settings, including templates that fail for a sample notification.
pub fn check(routes: &Routes, findings: Findings) -> Findings {
    let problems = Problems::new(findings);
    let context = IntegrationContext::sample();
    let sample = group::sample();
    let retry = Retry::default();
    let sample = context.group(&sample, &retry).expect("the sample has a group");

    // Reading a key marks it as supported.
    let global = Section::new(&routes.document["global"], vec!["global".to_owned()], &problems);
    for key in GLOBAL_KEYS.iter().chain(&["http_config", "smtp_tls_config"]) {
        global.value(key);
    }

    for integration in routes.receivers.values().flatten() {
        compile(routes, &routes.document, integration, Some(&sample), &problems);
    }

    problems.borrow_mut().warnings.extend(failing_labels(routes, &sample));

    if let Some(Err(why)) = routes.external_url.as_deref().map(config::check_external_url) {
        let file = Section::new(&routes.document, Vec::new(), &problems);
        file.accept_all();
        file.report(&[Routes::URL_KEY], why);
    }

    drop(global);
    let mut findings = problems.into_inner();
    findings.warnings.extend(routing::secrets::placeholders(&routes.document));
    findings
}

/// The labels of routes that fail for the sample. Each is listed once, however many routes inherit it.
fn failing_labels(routes: &Routes, sample: &Group<'_>) -> Vec<Problem> {
    let mut failures = BTreeMap::new();
    for route in routes.root.all() {
        for failure in route.labels.render(&sample.notification, sample.external_url()).failures {
            failures.entry(failure.path.clone()).or_insert(failure);
        }
    }
    failures.into_values().collect()
}

/// `document` is that of `routes`, possibly with newer secrets.
fn compile(
    routes: &Routes,
    document: &Value,
    integration: &Integration,
    sample: Option<&Group<'_>>,
    problems: &Problems,
) -> Option<Sender> {
    let global = Section::new(&document["global"], vec!["global".to_owned()], problems);
    global.accept_all();
    let own = document.pointer(&routing::secrets::pointer(&integration.path)).unwrap_or(&Value::Null);
    let own = Section::new(own, integration.path.clone(), problems);
    let Some((_, read)) = INTEGRATIONS.iter().find(|(kind, _)| *kind == integration.kind) else {
        own.report(&[], "this integration is not supported");
        own.accept_all();
        return None;
    };

    // The routing tree interprets these keys. Reading them marks them as supported.
    own.value("send_resolved");
    own.value("send_acknowledged");
    Some(read(&Settings { own, global: &global, library: &routes.library, sample }))
}

/// The handler of an integration in the current tree.
pub(crate) fn build(spec: &HandlerSpec, services: &Services) -> BuildResult {
    let option = |name: &str| spec.options.get(name).and_then(|value| value.as_str()).unwrap_or_default();
    let routes = services.routes.load_full();
    let found = routes.as_ref().and_then(|routes| {
        let integrations = routes.receivers.get(option("receiver"))?;
        let integration =
            integrations.iter().find(|integration| *integration.id == *option("integration"))?;
        let sender = compile(routes, &routes.document, integration, None, &Problems::default())?;
        Some((routes, integration, sender))
    });

    let Some((routes, integration, sender)) = found else {
        // The receiver may only have been renamed. After a failed attempt, the planner withdraws or readdresses the delivery.
        return crate::client::unusable("the routing tree no longer has it".to_owned());
    };
    if services.disabled.contains(sender.kind) {
        return Err(BuildError::Disabled(sender.kind.to_owned()));
    }

    let stored = connect(sender, routes, integration, services)?;
    let files = rotation::read_files(routes, integration);
    if files.is_empty() {
        return Ok(stored);
    }

    let rotated = rotation::rotated(&routes.document, &files).and_then(|document| {
        let built = build_rotated(routes, &document, integration, services);
        built.inspect_err(|error| tracing::warn!(%error, "a secret's file is unusable, so the routing tree's secret is used")).ok()
    });
    Ok(Arc::new(RotatingClient { files, rotated, stored }))
}

/// The handler of an integration with the secrets of `document`, which nobody has checked yet.
fn build_rotated(
    routes: &Arc<Routes>,
    document: &Value,
    integration: &Integration,
    services: &Services,
) -> BuildResult {
    let problems = Problems::default();
    let sender = compile(routes, document, integration, None, &problems);
    let errors = problems.into_inner().errors;
    match sender {
        Some(sender) if errors.is_empty() => connect(sender, routes, integration, services),
        // A message could quote the secret.
        _ => {
            Err(BuildError::Invalid(format!("{} would have an invalid setting", integration.path.join("."))))
        }
    }
}

fn connect(
    sender: Sender,
    routes: &Arc<Routes>,
    integration: &Integration,
    services: &Services,
) -> BuildResult {
    let send_resolved = integration.send_resolved;
    let handler = (sender.connect)(services, IntegrationContext::new(services, routes, send_resolved))?;
    Ok(Arc::new(IntegrationClient { handler, kind: sender.kind, send_resolved }))
}

struct IntegrationClient {
    handler: Arc<dyn ReceiverClient>,
    kind: &'static str,
    send_resolved: bool,
}

impl ReceiverClient for IntegrationClient {
    fn limits(&self) -> Limits {
        // Mail servers limit the connections of a client.
        if self.kind == crate::messages::email::KIND {
            return self.handler.limits();
        }
        // Groups that share `group_wait` become due together, and a slow receiver must not delay the last one much.
        Limits { concurrency_max: 32, ..self.handler.limits() }
    }

    fn deliver<'a>(&'a self, delivery: &'a Delivery, retry: &'a Retry) -> AttemptFuture<'a> {
        // Cluster version 3 may queue a correction for every integration.
        if delivery.event.state.level == Level::Ok && !self.send_resolved {
            return Box::pin(async { Ok(()) });
        }
        self.handler.deliver(delivery, retry)
    }

    fn destination(&self) -> Option<&Arc<Destination>> {
        self.handler.destination()
    }
}
