//! E-mails, to a real mail server: Debian's `python3-aiosmtpd`.

use crate::common::peer::{Certificate, Peer, has_module};
use crate::common::{Rig, fast, idempotency_key, spec};
use alert::DropReason;
use config::Config;
use config::tables::Smtp;
use handler::{Report, Services};
use model::Level;
use serde_json::json;
use std::sync::Arc;
use test_support::free_port;

/// The server and its port. `None` on machines that cannot run it.
async fn start(certificate: &[&str]) -> Option<(Peer, i64)> {
    if !has_module("python3-aiosmtpd", "aiosmtpd") {
        return None;
    }
    let port = free_port();
    let mut server = Peer::script("mail_server.py", &[&[&*port.to_string()][..], certificate].concat());
    assert_eq!(server.line().await, "ready");
    Some((server, port.into()))
}

fn services(smtp: Smtp) -> Services {
    let smtp = Smtp { enabled: true, from: "Farad <farad@example.com>".into(), ..smtp };
    Services { config: Arc::new(Config { smtp, ..Config::default() }), ..Services::default() }
}

#[tokio::test]
async fn mails_go_to_whom_the_handler_names() {
    let Some((mut server, port)) = start(&[]).await else { return };
    let default =
        Smtp { host: "127.0.0.1".into(), port, to: vec!["ops@example.com".into()], ..Smtp::default() };
    let mut rig = Rig::with(fast(), services(default));
    let options = json!({
        "to": ["jim@example.com", "gone@example.com", "no address"],
        "to-field": ["{{ index .Tags \"host\" }}@example.com", "{{ index .Tags \"none\" }}"],
    });
    rig.submit(1, "löad\nof a", Level::Critical, &spec("mail", "smtp", options));
    assert_eq!(rig.delivered(1).await, [1], "a wrong address does not hold up the others");
    let mail = server.json().await;
    assert_eq!(mail["receivers"], json!(["jim@example.com"]));
    assert_eq!(server.json().await["receivers"], json!(["a@example.com"]));
    assert_eq!(mail["Subject"], "löad of a is CRITICAL <1>");
    assert_eq!(mail["From"], "Farad <farad@example.com>");
    assert_eq!((&mail["type"], &mail["body"]), (&json!("text/html"), &json!("")));
    let id = idempotency_key("mail", "löad\nof a", Level::Critical).replace(':', "=");
    assert_eq!(mail["Message-ID"], format!("<{id}@example.com>"), "the same for each attempt");

    rig.submit(2, "e", Level::Ok, &spec("mail", "smtp", json!({})));
    assert_eq!(rig.delivered(1).await, [2]);
    assert_eq!(server.json().await["receivers"], json!(["ops@example.com"]));
    let options = json!({ "to": ["gone@example.com"] });
    rig.submit(3, "e", Level::Critical, &spec("gone", "smtp", options));
    let Report::Dropped { reason: DropReason::Refused, error, .. } = rig.report().await else {
        panic!("nobody has this address")
    };
    assert!(error.contains("no such user"), "{error}");
    let body = json!({ "body": "<b>hi</b>" });
    let tested = rig.deliverer.test_service("smtp", body.as_object().expect("an object")).await;
    assert_eq!(tested, Some(Ok(())));
    assert_eq!(server.json().await["body"], "<b>hi</b>");
}

#[tokio::test]
async fn mails_over_tls_with_a_password() {
    let Certificate { cert, key, .. } = &Certificate::new();
    let Some((mut server, port)) = start(&[cert, key]).await else { return };
    let strict = Smtp {
        host: "127.0.0.1".into(),
        port,
        to: vec!["ops@example.com".into()],
        username: "user".into(),
        password: "s3cret".into(),
        ..Smtp::default()
    };
    let spec = spec("mail", "smtp", json!({}));
    let mut rig = Rig::with(fast(), services(strict.clone()));
    rig.submit(1, "e", Level::Critical, &spec);
    let error = rig.failure().await;
    assert!(error.contains("certificate") && !error.contains("s3cret"), "{error}");

    let mut rig = Rig::with(fast(), services(Smtp { no_verify: true, ..strict }));
    rig.submit(1, "e", Level::Critical, &spec);
    assert_eq!(rig.delivered(1).await, [1]);
    assert_eq!(server.json().await["tls"], json!(true));
}
