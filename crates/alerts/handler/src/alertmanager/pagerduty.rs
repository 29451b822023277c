//! `pagerduty_configs`.

use super::Sender;
use super::http::Service;
use super::setting::Setting;
use super::settings::Settings;
use crate::markup::Markup;
use crate::messages::pagerduty::{
    Action, DETAILS_BYTES_MAX, Event, Image, KEY_CHARS_MAX, Link, Payload, TEXT_CHARS_MAX, Version, rules,
    severity,
};
use crate::web::{Request, short_id, time};
use config::tables;
use http_client::clip;
use serde_json::{Value, json};

pub(super) fn read(s: &Settings<'_>) -> Sender {
    let url = s.url("url", "pagerduty_url", &tables::Pagerduty2::default().url);
    let (version, kind, url, key) = match s.own.filled("service_key") {
        Some(_) => (Version::One, "pagerduty", tables::Pagerduty::default().url, "service_key"),
        None => (Version::Two, "pagerduty2", url, "routing_key"),
    };
    let secret = s.own.required(key);
    if version == Version::One {
        ignore_version_2_keys(s);
    }

    let event = setting!(Event {
        routing_key: s.rendered(key, &secret),
        payload: payload(s),
        client: s.kept("client", "pagerduty.default.client"),
        client_url: s.text("client_url", "pagerduty.default.clientURL"),
        links: s
            .each("links", link)
            .filter(|link| !link.href.is_empty())
            .map(|links| (!links.is_empty()).then_some(links)),
        images: s.each("images", image).filter(|image| !image.src.is_empty()),
    });

    Service { rules: rules(version), ..Service::new(kind, &url, &[&secret]) }.sender(s, move |group| {
        let action = if group.is_acknowledgement() {
            Action::Acknowledge
        } else if group.is_resolved() {
            Action::Resolve
        } else {
            Action::Trigger
        };
        let event = event.get(group);
        let keys = group.incident_keys(|key| short_id(key, KEY_CHARS_MAX));
        let request = |incident_key| Event { action, incident_key, ..event.clone() }.request(version, &url);
        Ok(Request::sequence(keys.into_iter().map(request)))
    })
}

fn ignore_version_2_keys(s: &Settings<'_>) {
    s.own.ignore_all(
        &["routing_key", "severity", "source", "class", "component", "group", "links", "images"],
        "service_key selects version 1 of the Events API, which lacks it",
    );

    let why =
        "events with service_key always go to PagerDuty's public address; use routing_key for another one";
    s.own.ignore("url", why);
    if s.global.filled("pagerduty_url").is_some_and(|url| url != tables::Pagerduty2::default().url) {
        s.own.warn(&["service_key"], format_args!("global.pagerduty_url is ignored: {why}"));
    }
}

fn payload(s: &Settings<'_>) -> Setting<Payload> {
    let chosen = s.choice("severity", &["critical", "error", "warning", "info"]);
    let own_source = s.kept("source", "");
    let client = s.kept("client", "pagerduty.default.client");
    let source = Setting::new(move |group| {
        let given = [own_source.get(group), client.get(group)].into_iter().find(|text| !text.is_empty());
        clip(given.as_deref().unwrap_or("unknown"), TEXT_CHARS_MAX)
    });

    setting!(Payload {
        summary: s.summary("description", "pagerduty.default.description", Markup::Plain, TEXT_CHARS_MAX),
        source: source,
        severity: Setting::new(move |group| chosen
            .get(group)
            .or(group.urgency().map(severity))
            .unwrap_or("error")
            .to_owned()),
        timestamp: Setting::new(|group| time(group.notification.time)).for_tasks(),
        class: s.kept("class", "").if_filled(),
        component: s.kept("component", ""),
        group: s.kept("group", ""),
        custom_details: details(s).unless_plain(),
    })
}

/// The group's alerts and their numbers, with the file's details. A key of the file without a value removes the default.
fn details(s: &Settings<'_>) -> Setting<Value> {
    let given = s.fields("details");
    let empty = s.empty_details();
    let written = s.own.value("details").cloned().unwrap_or_default();
    Setting::new(move |group| {
        let alerts = |is_firing| {
            let all = group.notification.alerts.iter().filter(|(_, alert)| alert.ends.is_none() == is_firing);
            all.map(|(_, alert)| alert.json()).collect::<Vec<Value>>()
        };
        let firing = alerts(true);
        let resolved = alerts(false);
        let counts = [("num_firing", firing.len().into()), ("num_resolved", resolved.len().into())];
        let defaults =
            [("firing", firing.into()), ("resolved", resolved.into())].into_iter().chain(counts.clone());
        let defaults = defaults
            .filter(|(name, _)| written.get(name).is_none())
            .map(|(name, value)| (name.to_owned(), value));
        let details: Value = defaults.chain(empty.get(group)).chain(given.get(group)).collect();

        if details.to_string().len() <= DETAILS_BYTES_MAX {
            return details;
        }

        counts
            .into_iter()
            .chain([("error", json!("The details were removed, because an event may have only 512 KB"))])
            .collect()
    })
}

fn link(s: &Settings<'_>) -> Setting<Link> {
    s.warn_if_missing("href");
    setting!(Link { href: s.text("href", ""), text: s.text("text", "") })
}

fn image(s: &Settings<'_>) -> Setting<Image> {
    s.warn_if_missing("src");
    setting!(Image { src: s.text("src", ""), alt: s.text("alt", ""), href: s.text("href", "") })
}
