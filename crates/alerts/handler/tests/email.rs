//! E-mails, to a real mail server: Debian's `python3-aiosmtpd`.

use crate::common::peer::{Certificate, Peer, has_module};
use crate::common::{Receiver, Rig, delivery, fast, idempotency_key, spec};
use crate::links::PAGE;
use alert_types::DropReason;
use config::Config;
use config::tables::Smtp;
use handler::{DeliveryReport, Services};
use model::Level;
use serde_json::json;
use std::assert_matches;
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
    Services {
        config: Arc::new(Config { smtp, hostname: "farad.example.com".into(), ..Config::default() }),
        ..Services::default()
    }
}

#[tokio::test]
async fn mails_go_to_the_handlers_recipients() {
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
    assert_eq!(mail["receivers"], json!(["jim@example.com", "a@example.com"]));
    assert_eq!(mail["Subject"], "löad of a is CRITICAL <1>");
    assert_eq!(mail["hello"], "farad.example.com");
    assert_eq!(mail["From"], "Farad <farad@example.com>");
    assert_eq!((&mail["type"], &mail["body"]), (&json!("text/html"), &json!("")));
    let id = idempotency_key("mail", "löad\nof a", Level::Critical).replace(':', "=");
    assert_eq!(mail["Message-ID"], format!("<{id}@example.com>"), "the same for each attempt");

    rig.submit(2, "e", Level::Ok, &spec("mail", "smtp", json!({})));
    assert_eq!(rig.delivered(1).await, [2]);
    assert_eq!(server.json().await["receivers"], json!(["ops@example.com"]));
    let options = json!({ "to": ["gone@example.com"] });
    rig.submit(3, "e", Level::Critical, &spec("gone", "smtp", options));
    let DeliveryReport::Dropped { reason: DropReason::Refused, error, .. } = rig.report().await else {
        panic!("nobody has this address")
    };
    assert!(error.contains("no such user"), "{error}");
    let body = json!({ "body": "<b>hi</b>" });
    let tested = rig.deliverer.test_service("smtp", body.as_object().expect("an object")).await;
    assert_eq!(tested, Some(Ok(())));
    assert_eq!(server.json().await["body"], "<b>hi</b>");
}

#[tokio::test]
async fn mails_have_the_link_and_an_inline_chart() {
    let Some((mut server, port)) = start(&[]).await else { return };
    let mut services = services(Smtp { host: "127.0.0.1".into(), port, ..Smtp::default() });
    crate::charts::enable(Arc::make_mut(&mut services.config), "smtp");
    let mut rig = Rig::with(fast(), services);
    crate::charts::provide(&rig);
    let mut mail = async |number, to: &str, details: &str| {
        let mut delivery =
            delivery(number, "e", Level::Critical, &spec("mail", "smtp", json!({ "to": [to] })));
        Arc::make_mut(&mut delivery.event).state.details = details.into();
        assert!(rig.deliverer.submit(delivery));
        assert_eq!(rig.delivered(1).await, [number]);
        server.json().await
    };
    let text = |value: &serde_json::Value| value.as_str().expect("a string").to_owned();
    let link = format!("<p><a href=\"{}\">Open in Farad</a></p>", PAGE.replace('&', "&amp;"));

    let full = mail(1, "ops@example.com", "<html><BODY class=a><b>hi</b></BODY></html>").await;
    let body = text(&full["body"]);
    let image = &full["images"][0];
    assert_eq!(full["type"], "multipart/related");
    assert_eq!((&image["bytes"], &image["disposition"]), (&json!(crate::charts::PNG), &json!("inline")));
    assert!(body.starts_with(&format!("<html><BODY class=a>{link}")), "{body}");
    assert!(
        body.contains(&format!("<img src=\"cid:{}\"", text(&image["id"]).trim_matches(['<', '>']))),
        "{body}"
    );

    let without = mail(2, "textonly@example.com", "<b>hi</b>").await;
    assert_eq!((&without["type"], &without["images"]), (&json!("text/html"), &json!([])));
    assert_eq!(text(&without["body"]).replace('\r', ""), format!("{link}\n<b>hi</b>"), "the details stay");

    let plain = mail(3, "ops@example.com", "spam").await;
    assert_eq!(plain["type"], "text/plain");
    assert!(text(&plain["body"]).ends_with(&format!("Open in Farad: {PAGE}")), "{plain}");
}

#[tokio::test]
async fn handlers_share_a_connection() {
    let Some((mut server, port)) = start(&[]).await else { return };
    let smtp = Smtp { host: "127.0.0.1".into(), port, to: vec!["ops@example.com".into()], ..Smtp::default() };
    let mut rig = Rig::with(fast(), services(smtp));
    let mut client_ports = std::collections::BTreeSet::new();
    let mails = 10;
    for number in 1..=mails {
        rig.submit(number, "e", Level::Critical, &spec(&format!("mail{number}"), "smtp", json!({})));
        assert_eq!(rig.delivered(1).await, [number]);
        client_ports.insert(server.json().await["client_port"].as_u64().expect("a port"));
    }

    // A stalled machine may make the pool replace a connection.
    assert!(client_ports.len() <= 3, "{mails} mails came from {client_ports:?}");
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

fn local(port: i64) -> Smtp {
    Smtp {
        host: "127.0.0.1".into(),
        port,
        to: vec!["ops@example.com".into()],
        no_verify: true,
        ..Smtp::default()
    }
}

#[tokio::test]
async fn one_string_lists_several_addresses() {
    let Some((mut server, port)) = start(&[]).await else { return };
    let mut rig = Rig::with(fast(), services(local(port)));
    for (number, options) in (1..).zip([
        json!({ "to": ["ann@example.com, bob@example.com"] }),
        json!({ "to": ["ann@example.com; bob@example.com; ann@example.com"] }),
        json!({ "to": ["\"Doe, Ann\" <ann@example.com>, jörg@example.com", "bob@example.com"] }),
        json!({ "to-field": ["{{ .Tags.host }}nn@example.com,bob@example.com"] }),
    ]) {
        rig.submit(number, "e", Level::Critical, &spec("mail", "smtp", options));
        assert_eq!(rig.delivered(1).await, [number]);
        assert_eq!(server.json().await["receivers"], json!(["ann@example.com", "bob@example.com"]));
    }
}

#[tokio::test]
async fn deferred_recipients_are_retried_without_holding_up_the_others() {
    let Some((mut server, port)) = start(&[]).await else { return };
    let mut rig = Rig::with(fast(), services(local(port)));
    let to = |list: &str| spec("mail", "smtp", json!({ "to": [list] }));
    rig.submit(1, "e", Level::Critical, &to("gone@example.com, grey@example.com, ann@example.com"));
    assert_eq!(rig.delivered(1).await, [1]);
    assert_eq!(server.json().await["receivers"], json!(["ann@example.com"]));
    assert_eq!(server.json().await["receivers"], json!(["grey@example.com"]));

    let full = to("full@example.com, ann@example.com");
    rig.submit(2, "e", Level::Critical, &full);
    for _ in 0..2 {
        assert!(rig.failure().await.contains("full@example.com: transient error (452)"));
    }
    rig.submit(3, "e", Level::Ok, &full);
    assert_eq!(rig.delivered(1).await, [2]);
    for subject in ["e is CRITICAL <2>", "e is OK <3>"] {
        let mail = server.json().await;
        assert_eq!((&mail["Subject"], &mail["receivers"]), (&json!(subject), &json!(["ann@example.com"])));
    }
}

#[tokio::test]
async fn long_subjects_leading_dots_and_refused_bodies() {
    let Some((mut server, port)) = start(&[]).await else { return };
    let mut rig = Rig::with(fast(), services(local(port)));
    for (number, message, details, kind, body) in [
        (1, "x".repeat(3000), ".\n.a\n.\nb", "text/html", ".\r\n.a\r\n.\r\nb"),
        (2, "down".to_owned(), "spam", "text/plain", "down\r\n\r\nhost: a"),
    ] {
        let mut delivery = delivery(number, "e", Level::Critical, &spec("mail", "smtp", json!({})));
        let state = &mut Arc::make_mut(&mut delivery.event).state;
        state.message = message;
        state.details = details.into();
        rig.deliverer.submit(delivery);
        assert_eq!(rig.delivered(1).await, [number]);
        let mail = server.json().await;
        assert_eq!((&mail["type"], &mail["body"]), (&json!(kind), &json!(body)));
        assert_eq!(rig.deliverer.stats()[0].fallbacks, number - 1);
    }
}

#[tokio::test]
async fn other_logins_and_implicit_tls() {
    let Certificate { cert, key, .. } = &Certificate::new();
    let token = r#"{"access_token":"t0ken"}"#;
    let issuer = Receiver::start(&[&format!("200 OK\r\ncontent-length: {}\r\n\r\n{token}", token.len())]);

    let user = Smtp { username: "user".into(), ..local(0) };
    for (mode, smtp) in [
        ("CRAM-MD5", Smtp { password: "s3cret".into(), ..user.clone() }),
        ("XOAUTH2", Smtp { oauth_token_url: issuer.url(), ..user }),
        ("implicit", Smtp { tls: "implicit".into(), ..local(0) }),
    ] {
        let Some((mut server, port)) = start(&[cert, key, mode]).await else { return };
        let mut rig = Rig::with(fast(), services(Smtp { port, hello: "relay".into(), ..smtp }));
        rig.submit(1, "e", Level::Critical, &spec("mail", "smtp", json!({})));
        assert_matches!(
            rig.report().await,
            DeliveryReport::Delivered { .. },
            "{mode}: {:?}",
            rig.deliverer.stats()
        );
        assert_eq!(server.json().await["hello"], "relay");
    }
}

#[tokio::test]
async fn alerts_wait_for_the_right_password() {
    let Certificate { cert, key, .. } = &Certificate::new();
    let Some((_server, port)) = start(&[cert, key]).await else { return };
    let login =
        |password: &str| services(Smtp { username: "user".into(), password: password.into(), ..local(port) });
    let mut rig = Rig::with(fast(), login("wrong"));
    rig.submit(1, "e", Level::Critical, &spec("mail", "smtp", json!({})));
    assert!(rig.failure().await.contains("535"));
    rig.deliverer.replace_services(login("s3cret"));
    assert_eq!(rig.delivered(1).await, [1]);
}

#[tokio::test]
async fn a_self_signed_authority_in_the_ca_file_is_trusted_as_the_server() {
    let Certificate { cert, key, .. } = &Certificate::new();
    let mut parameters = rcgen::CertificateParams::new(["127.0.0.1".to_owned()]).expect("a name");
    parameters.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let pair = rcgen::KeyPair::generate().expect("a key");
    std::fs::write(cert, parameters.self_signed(&pair).expect("a certificate").pem()).expect("written");
    std::fs::write(key, pair.serialize_pem()).expect("written");
    let Some((mut server, port)) = start(&[cert, key]).await else { return };

    let mut rig = Rig::new(fast());
    let integration = format!(
        "email_configs: [{{smarthost: '127.0.0.1:{port}', to: ops@example.com, from: 'a@example.com (Alerts)', \
         auth_username: user, auth_password: s3cret, tls_config: {{ca_file: '{cert}'}}}}]"
    );
    assert!(rig.deliverer.submit(crate::links::routed(&rig, &integration, &["a"])));
    rig.delivered(1).await;
    assert_eq!(server.json().await["tls"], json!(true));
}
