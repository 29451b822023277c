//! The common kinds of receiver, and the few fields that each needs.

use console_pages::receivers::Sort;

pub struct Essentials {
    pub kind: &'static str,
    pub title: &'static str,
    /// Whether the fields are settings of its service, or options of its handler.
    pub sort: Sort,
    pub required: &'static [&'static str],
    pub optional: &'static [&'static str],
}

const fn service(kind: &'static str, title: &'static str, required: &'static [&'static str]) -> Essentials {
    Essentials { kind, title, sort: Sort::Service, required, optional: &[] }
}

/// In the order in which pages offer them.
pub const ALL: [Essentials; 8] = [
    service("slack", "Slack", &["url"]),
    service("pagerduty2", "PagerDuty", &["routing-key"]),
    Essentials {
        optional: &["port", "username", "password"],
        ..service("smtp", "Email", &["host", "from", "to"])
    },
    service("teams", "Teams", &["channel-url"]),
    service("opsgenie2", "Opsgenie", &["api-key"]),
    service("discord", "Discord", &["url"]),
    service("telegram", "Telegram", &["token", "chat-id"]),
    Essentials { sort: Sort::Handler, ..service("post", "Webhook", &["url"]) },
];

pub fn of(kind: &str) -> Option<&'static Essentials> {
    ALL.iter().find(|essentials| essentials.kind == kind)
}

/// Whether most users leave a field of a form empty.
pub fn is_advanced(kind: &str, sort: Sort, name: &str) -> bool {
    of(kind).is_some_and(|essentials| {
        essentials.sort == sort
            && !essentials.required.contains(&name)
            && !essentials.optional.contains(&name)
    })
}
