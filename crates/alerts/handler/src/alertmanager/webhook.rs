//! `webhook_configs` and `incidentio_configs`: the group as Alertmanager's JSON.

mod fallback;

use super::Sender;
use super::http::Service;
use super::setting::Setting;
use super::settings::{Settings, is_http_url};
use super::structured::typed;
use crate::DeliveryError;
use crate::error::FAILED;
use crate::web::{Request, Rules};
use serde_json::Value;

const INCIDENTIO_BYTES_MAX: usize = 512 << 10;

pub(super) fn read(s: &Settings<'_>) -> Sender {
    let (source, url) = url(s);
    let alerts_max = alerts_max(s);
    let payload =
        s.own.value("payload").map(|payload| s.structured("payload", payload, |text, _| typed(text)));
    if payload.is_some() && alerts_max != usize::MAX {
        s.own.ignore("max_alerts", "the templates of payload get all alerts");
    }

    let rules = Rules { accepts_web_page: true, ..Rules::default() };
    Service { rules, ..Service::new("post", &source, &secrets(&source)) }.sender(s, move |group| {
        let url = url
            .get(group)
            .ok_or_else(|| DeliveryError::permanent(FAILED, "the template of the URL yields no http URL"))?;
        let post = Post { url, token: String::new(), key: group.delivery.key() };
        if let Some(payload) = &payload {
            let reduced = group.is_plain().then(|| group.reduced());
            return Ok(Some(post.request(&payload.get(reduced.as_ref().unwrap_or(group)))));
        }

        let mut body = group.json(alerts_max);
        if group.delivery.provisional {
            body["provisional"] = true.into();
        }
        Ok(Some(if group.is_plain() { fallback::request(post, group, body) } else { post.request(&body) }))
    })
}

pub(super) fn incidentio(s: &Settings<'_>) -> Sender {
    let url = s.url("url", "", "");
    let token = s.own.text("alert_source_token").unwrap_or_default();
    if !token.is_empty() {
        s.ignore_credentials("alert_source_token replaces it");
    }

    let alerts_max = alerts_max(s);
    let metadata = s.pairs("metadata");
    Service::new("incidentio", &url, &[&url, &token]).sender(s, move |group| {
        let post = Post { url: url.clone(), token: token.clone(), key: group.delivery.key() };
        let metadata = metadata.get(group);
        let body_with = |count: usize| {
            let mut body = group.json(count);
            body["version"] = "1".into();
            if !metadata.is_empty() {
                body["metadata"] = metadata.iter().cloned().collect();
            }
            body
        };

        let mut count = alerts_max.min(group.notification.alerts.len());
        if group.is_plain() {
            return Ok(Some(fallback::request(post, group, body_with(count))));
        }

        loop {
            let body = body_with(count);
            if count <= 1 || body.to_string().len() <= INCIDENTIO_BYTES_MAX {
                return Ok(Some(post.request(&body)));
            }
            count /= 2;
        }
    })
}

/// A request, apart from its body.
#[derive(Clone)]
struct Post {
    url: String,
    token: String,
    key: String,
}

impl Post {
    fn request(&self, body: &Value) -> Request {
        let request = Request::raw(&self.url, "application/json".to_owned(), body.to_string().into_bytes());
        request.header("Idempotency-Key", self.key.clone()).bearer(&self.token)
    }
}

fn alerts_max(s: &Settings<'_>) -> usize {
    let given = s.own.integer("max_alerts").and_then(|max| usize::try_from(max).ok());
    given.filter(|max| *max > 0).unwrap_or(usize::MAX)
}

/// A templated URL is never sent as it is written, so its longer literal parts count too.
fn secrets(url: &str) -> Vec<&str> {
    const SECRET_BYTES_MIN: usize = 8;
    let target = if url.contains("{{") { url.splitn(4, '/').nth(3).unwrap_or_default() } else { "" };
    let literals = target.split("{{").map(|part| part.rsplit("}}").next().unwrap_or(part));
    let parts = literals
        .flat_map(|text| text.split(['/', '?', '&', '=']))
        .filter(|part| part.len() >= SECRET_BYTES_MIN);
    [url].into_iter().chain(parts).collect()
}

/// The URL as it is written, and as it is rendered.
fn url(s: &Settings<'_>) -> (String, Setting<Option<String>>) {
    let source = match s.own.text("url") {
        Some(template) if template.contains("{{") => template,
        _ => s.url("url", "", ""),
    };
    let url = s.template("url", &source).map(|url| Some(url?.to_url()).filter(|url| is_http_url(url)));
    (source, url)
}
