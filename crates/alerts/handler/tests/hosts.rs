//! Which handlers take the secrets of the configuration to other hosts, and which have link-local addresses.

use crate::common::{Receiver, Request, Rig, fast, spec};
use crate::services::{config, services};
use alert_types::HandlerSpec;
use config::Config;
use handler::{Handlers, KINDS};
use model::Level;
use serde_json::{Value, json};
use std::sync::Arc;

/// The kinds whose handlers can name another host for a service with secrets.
fn kinds() -> Vec<&'static str> {
    let has_address = |kind: &str| kind != "post" && options(kind).any(|option| option.is_address);
    let kinds =
        KINDS.iter().map(|kind| kind.name).filter(|kind| has_address(kind) && !credentials(kind).is_empty());
    kinds.collect()
}

fn options(kind: &str) -> impl Iterator<Item = &'static handler::OptionDef> + use<> {
    handler::kapacitor::find(kind).expect("a kind").options.iter()
}

fn credentials(kind: &str) -> Vec<&'static str> {
    options(kind)
        .filter(|option| option.hide.is_some() && !option.is_address)
        .map(|option| option.name)
        .collect()
}

fn at(kind: &str, receiver: &Receiver) -> Arc<HandlerSpec> {
    spec("h", kind, json!({ "url": format!("http://{}/other", receiver.address) }))
}

fn credential(request: &Request) -> Option<&str> {
    request.header("authorization")
}

fn with_own_secrets(spec: &HandlerSpec) -> HandlerSpec {
    let mut own = spec.clone();
    own.options.extend(credentials(&spec.kind).into_iter().map(|name| (name.to_owned(), Value::from("own"))));
    own
}

#[test]
fn only_a_stored_handler_may_take_a_configured_secret_to_another_host() {
    assert_eq!(kinds(), ["alertmanager", "bigpanda", "incidentio", "servicenow", "zenoss"]);
    let configured = Receiver::start(&[]);
    let config = config(configured.address);
    assert!(handler::lends_secrets(&config) && !handler::lends_secrets(&Config::default()));

    for kind in kinds() {
        let check =
            |spec: &HandlerSpec, stored: &[HandlerSpec]| handler::check_borrowing(spec, stored, &config);
        let [other, third] = ["other", "third"]
            .map(|host| HandlerSpec::clone(&spec("h", kind, json!({ "url": format!("http://{host}/") }))));
        assert_eq!(check(&at(kind, &configured), &[]), Ok(()));
        assert_eq!(check(&other, std::slice::from_ref(&other)), Ok(()));
        assert!(check(&other, &[]).is_err_and(|why| why.contains("has another host")), "{kind}");
        assert!(check(&third, &[other]).is_err(), "{kind}");

        // The last spelling of an option counts.
        let mut emptied = with_own_secrets(&third);
        emptied
            .options
            .extend(credentials(kind).into_iter().map(|name| (name.to_uppercase(), Value::from(""))));
        assert!(check(&emptied, &[]).is_err(), "{kind}");
    }
}

#[tokio::test]
async fn a_handler_sends_its_own_secrets_or_else_those_of_its_section() {
    for kind in kinds() {
        let other = Receiver::start(&[]);
        let config = config(Receiver::start(&[]).address);
        let stored = at(kind, &other);
        let own = with_own_secrets(&stored);
        assert_eq!(handler::check_borrowing(&own, &[], &config), Ok(()));

        let mut sent = Vec::new();
        for spec in [stored, Arc::new(own)] {
            let mut rig = Rig::with(fast(), services(config.clone()));
            rig.submit(1, "e", Level::Critical, &spec);
            rig.delivered(1).await;
            let request = other.requests(sent.len() + 1).await.remove(sent.len());
            sent.push(credential(&request).expect("a secret").to_owned());
        }
        assert_ne!(sent[0], sent[1], "{kind}");
    }
}

#[tokio::test]
async fn a_service_test_takes_no_secret_to_another_host() {
    let other = Receiver::start(&[]);
    let rig = Rig::with(fast(), services(config(Receiver::start(&[]).address)));
    for name in ["alertmanager", "incidentio"] {
        let result = rig.deliverer.test_service(name, &at(name, &other).options).await.expect("a service");
        assert!(result.is_err_and(|why| why.contains("stored for another host")), "{name}");
    }
    assert!(other.requests(0).await.is_empty());
}

/// Nothing here makes a connection.
#[test]
fn a_link_local_address_is_reported() {
    let handlers = Handlers::new(services(Config::default()));
    for (kind, options) in [
        ("post", json!({ "url": "http://169.254.0.1/{{ .ID }}" })),
        ("tcp", json!({ "address": "[fe80::1]:80" })),
    ] {
        let (_, problem) = handlers.unusable(&spec("h", kind, options)).expect("a problem");
        assert!(problem.why.contains("allow in [farad]"), "{}", problem.why);
    }
}

#[test]
fn the_configured_hosts_are_those_of_the_services() {
    let file = "data_dir = '/d'\n[jira]\nurl = 'https://jira.example/x'\n\
                [[httppost]]\nendpoint = 'e'\nurl = 'http://hook.example/x'\n\
                [[influxdb]]\nurls = ['http://db.example:8086']";
    let hosts = handler::configured_hosts(&Config::from_toml(file).expect("a configuration").0);
    let has = |host: &str| hosts.iter().any(|known| known == host);
    assert!(has("https://jira.example") && has("http://hook.example") && !has("http://db.example:8086"));
}
