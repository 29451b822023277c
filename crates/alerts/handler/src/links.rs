//! Links from notifications to the console. Without `external-url` there are none, and payloads are Kapacitor's.

use crate::markup::Markup;
use crate::origins::is_summary;
use crate::sample;
use alert_types::Delivery;
use config::Config;
use model::TagSet;
use routing::{Notification, Routes};

/// The text of a link or button.
pub(crate) const LABEL: &str = "Open in Farad";

/// The name of the link among a service's custom fields.
pub(crate) const FIELD: &str = "alert_url";

/// Pushover refuses longer URLs, and they would crowd out short messages.
const URL_BYTES_MAX: usize = 512;

#[derive(Clone, Debug, Default)]
pub(crate) struct Links {
    /// Without a trailing slash.
    base: Option<String>,
}

impl Links {
    pub fn new(config: &Config) -> Links {
        let base = config.farad.external_url.trim_end_matches('/');
        Links { base: (!base.is_empty()).then(|| base.to_owned()) }
    }

    /// Uses the routing tree's address if the configuration has none.
    pub fn or_of_tree(self, routes: &Routes) -> Links {
        let of_tree = routes.external_url.as_ref().map(|url| url.trim_end_matches('/').to_owned());
        Links { base: self.base.or(of_tree) }
    }

    pub fn base(&self) -> Option<&str> {
        self.base.as_deref()
    }

    /// The alert's page, or for the summary of an `aggregate` the list of its alerts.
    pub fn page(&self, delivery: &Delivery) -> Option<String> {
        let event = &delivery.event;
        if *event.node == *sample::NODE {
            return self.list(None, &TagSet::empty());
        }
        if !is_summary(event) {
            return self.alert(&delivery.topic, &event.state.id);
        }

        // The alerts of nested aggregates may be in any of their topics.
        let topic = match &event.via[..] {
            [only] => only.rsplit_once('/').map(|(topic, _)| topic),
            _ => None,
        };
        self.list(topic, &event.tags)
    }

    /// The page of a group's only alert, or else the list of its alerts.
    pub fn group(&self, notification: &Notification) -> Option<String> {
        if let Some(key) = notification.only_alert() {
            return self.routed(key, &notification.alerts[0].1);
        }
        self.list(None, &notification.labels)
    }

    /// Tasks may share an ID. `alertname` is the task, unless a tag overrides it.
    pub fn routed(
        &self,
        (topic, id): &alert_types::EventKey,
        alert: &routing::RoutedAlert,
    ) -> Option<String> {
        self.base.as_ref()?;
        let Some(task) = alert.labels.get("alertname") else { return self.alert(topic, id) };
        self.console(&format!("/alert?topic={}&id={}&task={}", escape(topic), escape(id), escape(task)))
    }

    pub fn alert(&self, topic: &str, id: &str) -> Option<String> {
        self.base.as_ref()?;
        self.console(&format!("/alert?topic={}&id={}", escape(topic), escape(id)))
    }

    /// Omits tags whose names a matcher cannot hold, which only widens the list.
    fn list(&self, topic: Option<&str>, tags: &TagSet) -> Option<String> {
        self.base.as_ref()?;
        let is_simple = |name: &str| name.chars().all(|c| c.is_alphanumeric() || "_-./".contains(c));
        let tags = tags.iter().filter(|(name, _)| is_simple(name)).map(|(name, value)| {
            let prefix = if ["topic", "id", "level"].contains(&name) { "tag:" } else { "" };
            format!("{prefix}{name}={}", alert_types::labels::quoted(value))
        });

        let topic = topic.map(|topic| format!("topic={}", alert_types::labels::quoted(topic)));
        match topic.into_iter().chain(tags).collect::<Vec<_>>().join(" ") {
            query if query.is_empty() => self.console(""),
            query => self.console(&format!("?q={}", escape(&query))),
        }
    }

    /// The list of all alerts replaces a URL that is too long.
    fn console(&self, rest: &str) -> Option<String> {
        let console = format!("{}/console", self.base.as_ref()?);
        Some(if console.len() + rest.len() <= URL_BYTES_MAX { console + rest } else { console })
    }

    /// The labels and URLs of the page and the runbook, for services with buttons.
    pub fn buttons(&self, delivery: &Delivery) -> Vec<(&'static str, String)> {
        let page = self.page(delivery).map(|url| (LABEL, url));
        page.into_iter().chain(delivery.event.runbook().map(|url| ("Runbook", url.to_owned()))).collect()
    }

    /// A message of at most `length_max` with the link on its last line. `message` gets the remaining length, so that the
    /// link is never cut.
    pub fn append(
        &self,
        delivery: &Delivery,
        (markup, length_max): (Markup, usize),
        message: impl FnOnce(usize) -> String,
    ) -> String {
        let line = |url: String| format!("\n{LABEL}: {}", markup.escape_value(&url, usize::MAX));
        let line = self.page(delivery).map(line).filter(|line| line.len() < length_max).unwrap_or_default();
        message(length_max - line.len()) + &line
    }
}

/// Escapes a query value. Chat clients end a link before trailing punctuation, and some take `+` and `~` for markup.
fn escape(text: &str) -> String {
    let is_kept =
        |at: usize, c: char| c.is_ascii_alphanumeric() || ("-._".contains(c) && at + 1 < text.len());
    gofmt::url::escape_where(text, |at, c| !is_kept(at, c))
}
