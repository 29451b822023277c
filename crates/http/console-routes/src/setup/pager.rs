//! Creates the setup's routing tree, and routes the library's alerts and the built-in alerts to it.

use crate::form::Submission;
use crate::receivers::quick;
use alert_types::role::ROUTE;
use alert_types::{HandlerSpec, Role, receiver_topic};
use alerting::record::BUILT_IN;
use api::handler_request::HandlerRequest;
use api::{ApiError, Server};
use catalog::Catalog;
use console_pages::setup::{ADDRESS, EXISTING, TOPIC, Testable};
use serde_json::{Map, Value, json};

const RECEIVER: &str = "on-call";

/// The choices of the form, each with its title. A tree that exists is never replaced, so it excludes a new receiver.
pub fn kinds(catalog: &Catalog) -> Vec<(&'static str, &'static str)> {
    let mut kinds = Vec::new();
    if has_handlers(catalog, TOPIC) {
        kinds.push((EXISTING, "Existing handlers"));
    }

    if catalog.routes().is_none() {
        kinds.extend(quick::kinds());
    } else if !catalog.alerting().is_routed(TOPIC) {
        kinds.push((ROUTE, "Routing tree"));
    }
    kinds
}

fn has_handlers(catalog: &Catalog, topic: &str) -> bool {
    !catalog.alerting().topics.handlers(topic).is_empty()
}

/// Whether links need an address from the form.
pub fn lacks_address(server: &Server) -> bool {
    server.engine.configuration().borrow().farad.external_url.is_empty()
}

/// The handlers of the library's topic, and the integrations of the tree's default receiver.
pub fn testable(catalog: &Catalog) -> Vec<Testable> {
    let mut topics = vec![(TOPIC.into(), None)];
    if let Some(routes) = catalog.routes().filter(|_| catalog.alerting().is_routed(TOPIC)) {
        topics.push((receiver_topic(&routes.root.receiver), Some(&routes.root.receiver)));
    }

    let mut testable = Vec::new();
    for (topic, receiver) in topics {
        for handler in catalog.alerting().handlers(&topic) {
            if matches!(handler.role, Role::Deliver) {
                let id = handler.spec.id.to_string();
                let name = receiver.map_or_else(|| id.clone(), ToString::to_string);
                testable.push(Testable { topic: topic.to_string(), id, name });
            }
        }
    }
    testable
}

/// Creates the tree unless `kind` names what exists, and passes the alerts on to it.
pub async fn connect(submission: &Submission, kind: &str) -> Result<(), ApiError> {
    if kind != EXISTING && kind != ROUTE {
        let receiver = quick::receiver(RECEIVER, kind, &submission.form).map_err(ApiError::Invalid)?;
        let address = submission.form.get(ADDRESS).trim();
        check_address(submission, address).map_err(ApiError::Invalid)?;
        submission.actor.create_routes(tree(receiver, address)).await?;
    }

    let engine = &submission.server.engine;
    let is_routed = || engine.catalog().alerting().is_routed(TOPIC);
    if kind != EXISTING && !is_routed() {
        route(submission, TOPIC).await?;
    }
    if is_routed() && !has_handlers(&engine.catalog(), BUILT_IN) {
        route(submission, BUILT_IN).await?;
    }
    Ok(())
}

/// Without a login, a console under an unknown name refuses to acknowledge or silence.
fn check_address(submission: &Submission, address: &str) -> Result<(), String> {
    if address.is_empty() {
        return Ok(());
    }

    config::check_external_url(address).map_err(|why| format!("The address {why}"))?;
    if submission.request.user.is_none() && !submission.server.settings.origins.accepts_page(address) {
        return Err("This server does not know that address as its own. Set it as external-url in the section [farad], and restart."
            .to_owned());
    }
    Ok(())
}

async fn route(submission: &Submission, topic: &str) -> Result<(), ApiError> {
    let spec = HandlerSpec::new(ROUTE, ROUTE, Map::new());
    let handler = HandlerRequest { spec, topic: topic.to_owned(), ignored: Vec::new() };
    submission.actor.create_handler(topic, &handler).await.map(drop)
}

/// It suits all sets of the library, because a later setup does not change it. `address` may be empty.
fn tree(receiver: Value, address: &str) -> Value {
    let mut tree = json!({
        "route": {
            "receiver": RECEIVER,
            "group_by": ["alertname", "host", "instance", "engine_host"],
            "group_wait": "10s",
            "group_interval": "1m",
            "repeat_interval": "4h",
        },
        "receivers": [receiver],
        "inhibit_rules": [
            {
                "source_matchers": [r#"alertname="telegraf-silent""#, r#"host=~".+""#],
                "target_matchers": [r#"alertname=~"telegraf-.+""#],
                "equal": ["host"],
            },
            {
                "source_matchers": [r#"alertname="target-down""#],
                "target_matchers": [r#"alertname=~"node-.+""#],
                "equal": ["instance"],
            },
        ],
    });

    if !address.is_empty() {
        tree[routing::Routes::URL_KEY] = address.into();
    }
    tree
}
