//! `pushover_configs`.

use super::Sender;
use super::http::Service;
use super::setting::Setting;
use super::settings::Settings;
use crate::markup::Markup;
use crate::messages::pushover::{MESSAGE_CHARS_MAX, Message, rules};
use config::tables;
use http_client::clip;

const TITLE_CHARS_MAX: usize = 250;
const URL_CHARS_MAX: usize = 512;

pub(super) fn read(s: &Settings<'_>) -> Sender {
    let secret = s.own.required("token");
    let user_key = s.own.required("user_key");

    let is_html = s.switch("html");
    let is_monospace = s.switch("monospace");
    if is_html && is_monospace {
        s.own.report(&["monospace"], "it cannot be combined with html");
    }

    let seconds = |key, default: Option<u64>| {
        let seconds = s.duration(key).map(|duration| duration.as_secs()).or(default);
        Setting::fixed(seconds.map_or_default(|seconds| seconds.to_string()))
    };
    let flag = |is_on: bool| Setting::fixed(if is_on { "1" } else { "" }.to_owned());

    let text = s.summary(
        "message",
        "pushover.default.message",
        if is_html { Markup::Html } else { Markup::Plain },
        MESSAGE_CHARS_MAX,
    );

    let message = setting!(Message {
        token: s.rendered("token", &secret).map(Some),
        user: s.rendered("user_key", &user_key).map(Some),
        message: text.map(|text| clip(text.trim(), MESSAGE_CHARS_MAX)),
        priority: s.kept("priority", "farad.pushover.priority"),
        device: s.kept("device", ""),
        title: s.optional("title", "pushover.default.title").escaped(Markup::Plain, TITLE_CHARS_MAX),
        url: s.optional("url", "pushover.default.url").escaped(Markup::Plain, URL_CHARS_MAX),
        url_title: s.text("url_title", ""),
        sound: s.kept("sound", ""),
        retry: seconds("retry", Some(60)),
        expire: seconds("expire", Some(3600)),
        ttl: seconds("ttl", None),
        html: flag(is_html),
        monospace: flag(is_monospace),
    });

    let url = tables::Pushover::default().url;
    let service = Service { rules: rules(), ..Service::new("pushover", &url, &[&secret, &user_key]) };
    service.sender(s, move |group| Ok(Some(message.get(group).request(&url))))
}
