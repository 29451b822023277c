//! The common kinds of receiver, and the few fields that each needs.

use console_pages::receivers::Sort;

pub struct Essentials {
    pub kind: &'static str,
    pub title: &'static str,
    /// Whether the fields are settings of its service, or options of its handler.
    pub sort: Sort,
    pub fields: &'static [Essential],
}

pub struct Essential {
    /// The key of the setting or option.
    pub name: &'static str,
    /// As the service itself calls it.
    pub label: &'static str,
    /// Where to find it.
    pub about: &'static str,
    pub is_required: bool,
}

const fn required(name: &'static str, label: &'static str, about: &'static str) -> Essential {
    Essential { name, label, about, is_required: true }
}

const fn optional(name: &'static str, label: &'static str, about: &'static str) -> Essential {
    Essential { name, label, about, is_required: false }
}

const fn service(kind: &'static str, title: &'static str, fields: &'static [Essential]) -> Essentials {
    Essentials { kind, title, sort: Sort::Service, fields }
}

/// In the order in which pages offer them.
pub const ALL: [Essentials; 8] = [
    service("slack", "Slack", &[required("url", "Webhook URL", "From Incoming Webhooks in your Slack app.")]),
    service(
        "pagerduty2",
        "PagerDuty",
        &[required("routing-key", "Integration key", "From the service's integration Events API v2.")],
    ),
    service(
        "smtp",
        "Email",
        &[
            required("host", "Mail server", "Its host name."),
            optional("port", "Port", "25 if it is empty. Most providers use 587."),
            optional("username", "User name", "Empty if the server needs no login."),
            optional("password", "Password", ""),
            required("from", "Sender", "An email address."),
            required("to", "Recipients", "Email addresses."),
        ],
    ),
    service("teams", "Teams", &[required("channel-url", "Webhook URL", "From a workflow of the channel.")]),
    service("opsgenie2", "Opsgenie", &[required("api-key", "API key", "From the team's API integration.")]),
    service("discord", "Discord", &[required("url", "Webhook URL", "From the channel's integrations.")]),
    service(
        "telegram",
        "Telegram",
        &[
            required("token", "Bot token", "From BotFather."),
            required("chat-id", "Chat ID", "The number of a chat that the bot has joined."),
        ],
    ),
    Essentials {
        sort: Sort::Handler,
        ..service("post", "Webhook", &[required("url", "URL", "It gets each notification as JSON.")])
    },
];

/// The other kinds whose names need more than a capital letter.
const TITLES: &[(&str, &str)] = &[
    ("bigpanda", "BigPanda"),
    ("googlechat", "Google Chat"),
    ("hipchat", "HipChat"),
    ("incidentio", "incident.io"),
    ("mqtt", "MQTT"),
    ("ntfy", "ntfy"),
    ("opsgenie", "Opsgenie (API v1)"),
    ("pagerduty", "PagerDuty (Events API v1)"),
    ("servicenow", "ServiceNow"),
    ("snmptrap", "SNMP trap"),
    ("sns", "Amazon SNS"),
    ("tcp", "TCP"),
    ("victorops", "VictorOps"),
];

pub fn of(kind: &str) -> Option<&'static Essentials> {
    ALL.iter().find(|essentials| essentials.kind == kind)
}

/// The name of a kind in a person's words.
pub fn title(kind: &str) -> String {
    let listed = TITLES.iter().find(|(listed, _)| *listed == kind).map(|(_, title)| *title);
    let title = of(kind).map(|essentials| essentials.title).or(listed);
    title.map_or_else(|| console_pages::text::label(kind), str::to_owned)
}

impl Essentials {
    pub fn field(&self, name: &str) -> Option<&'static Essential> {
        self.fields.iter().find(|field| field.name == name)
    }
}
