//! `email_configs`.

use super::setting::Setting;
use super::settings::Settings;
use super::{Sender, http};
use crate::Retry;
use crate::mail::addresses::{mailbox, split, split_rendered};
use crate::mail::{Pool, Security, Server};
use crate::markup::Markup;
use crate::messages::email::{self, KIND, Mail};
use alert_types::Delivery;
use lettre::message::header::HeaderName;
use std::time::Duration;

/// The message's structure follows from `text` and `html`.
const STRUCTURAL: [&str; 3] = ["Content-Type", "Content-Transfer-Encoding", "MIME-Version"];

pub(super) fn read(s: &Settings<'_>) -> Sender {
    let server = server(s);
    let headers = s.with(s.own.section("headers"));
    let title = headers.own.keys().find(|name| name.eq_ignore_ascii_case("subject")).unwrap_or("Subject");
    let has_text = s.own.filled("text").is_some();
    let has_html = s.own.text("html").is_none_or(|html| !html.is_empty());

    let from = s.required("from", "smtp_from");
    let to = s.own.required("to");
    if !from.is_empty() && !from.contains("{{") {
        check_address(s, "from", &from);
    }
    if !to.contains("{{") {
        for address in split(&to) {
            check_address(s, "to", &address);
        }
    }

    let body = s.body("text", "");
    let page = s.html("html", "email.default.html");
    let mail = setting!(Mail {
        from: s.rendered("from", &from),
        to: s.template("to", &to).map(|list| split_rendered(&list.unwrap_or_default())),
        subject: headers.summary(title, "email.default.subject", Markup::Plain, usize::MAX),
        headers: Setting::all(thread(s).into_iter().chain(further_headers(&headers, title)).collect())
            .filter(|(_, value)| !value.is_empty()),
        text: Setting::new(
            move |group| (has_text || group.is_plain()).then(|| body.get(group).text().to_owned())
        ),
        html: Setting::new(move |group| (has_html && !group.is_plain()).then(|| page.get(group))),
    });

    Sender {
        kind: KIND,
        connect: Box::new(move |services, context| {
            let pool = Pool::new(server, &services.clients, Duration::ZERO)?;
            let compose =
                move |delivery: &Delivery, retry: &Retry| Ok(mail.get(&context.group(delivery, retry)?));
            email::handler(pool, services, Box::new(compose))
        }),
    }
}

fn check_address(s: &Settings<'_>, key: &str, address: &str) {
    if mailbox(address).is_err() {
        s.own.warn(&[key], format_args!("{address:?} is not an e-mail address"));
    }
}

fn server(s: &Settings<'_>) -> Server {
    let inherited = |key: &str| s.inherited(key, &format!("smtp_{key}")).unwrap_or_default();
    let flag = |key: &str| s.own.flag(key).or(s.global.flag(&format!("smtp_{key}")));
    let smarthost = s.required("smarthost", "smtp_smarthost");
    let address = smarthost
        .rsplit_once(':')
        .and_then(|(host, port)| Some((host.trim_matches(['[', ']']), port.parse::<u16>().ok()?)));

    if address.is_none() && !smarthost.is_empty() {
        s.own.report(&["smarthost"], "expected HOST:PORT");
    }

    let (host, port) = address.unwrap_or_default();
    let requires_tls = flag("require_tls").unwrap_or(true);
    let has_implicit_tls = flag("force_implicit_tls").unwrap_or(port == Server::IMPLICIT_TLS_PORT);
    let security = if has_implicit_tls {
        Security::Implicit
    } else if requires_tls {
        Security::StartTls
    } else {
        Security::None
    };

    let section = if s.own.value("tls_config").is_some() {
        s.own.section("tls_config")
    } else {
        s.global.section("smtp_tls_config")
    };
    let (tls, versions) = http::tls(&section);

    if security == Security::None {
        s.own.ignore("tls_config", "require_tls is false");
    }

    let username = inherited("auth_username");
    if username.is_empty() {
        s.own.ignore_all(&["auth_password", "auth_secret", "auth_identity"], "it needs auth_username");
    }

    Server {
        host: host.to_owned(),
        port,
        security,
        tls,
        versions,
        hello: inherited("hello"),
        password: inherited("auth_password"),
        secret: inherited("auth_secret"),
        identity: Some(inherited("auth_identity"))
            .filter(|identity| *identity != username)
            .unwrap_or_default(),
        username,
        ..Server::default()
    }
}

/// The fallback keeps them, because mail filters and ticket systems route by headers.
fn further_headers(headers: &Settings<'_>, subject: &str) -> Vec<Setting<(String, String)>> {
    let mut all = Vec::new();
    for name in headers.own.keys().filter(|name| *name != subject) {
        if STRUCTURAL.iter().any(|structural| structural.eq_ignore_ascii_case(name)) {
            headers.own.ignore(name, "it follows from text and html");
            continue;
        }
        if HeaderName::new_from_ascii(name.to_owned()).is_err() {
            headers.own.report(&[name], "not a valid name of a header");
        }
        let owned = name.to_owned();
        all.push(headers.kept(name, "").map(move |value| (owned.clone(), value)));
    }
    all
}

/// The headers by which mail clients show the messages of a group as one conversation, together with Alertmanager's.
fn thread(s: &Settings<'_>) -> Vec<Setting<(String, String)>> {
    let threading = s.own.section("threading");
    let is_daily = threading.parsed("thread_by_date", |text| match text {
        "" | "daily" | "none" => Ok(text != "none"),
        _ => Err("expected daily or none".to_owned()),
    });

    let header = |name: &'static str| {
        Setting::new(move |group| {
            let day = template::Time::from_unix_nanos(group.notification.time).format("2006-01-02");
            let day = if is_daily == Some(false) { "" } else { &day };
            (name.to_owned(), format!("<alert-{}-{day}@alertmanager>", &group.hash()[..16]))
        })
    };

    if threading.flag("enabled") == Some(true) {
        ["References", "In-Reply-To"].map(header).into()
    } else {
        threading.ignore("thread_by_date", "threading is not enabled");
        Vec::new()
    }
}
