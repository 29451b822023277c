//! Maps each of Alertmanager's integrations to one of our handlers. A key that is not read here is reported as unsupported.

use super::settings::Settings;
use crate::markup::{Markup, text_to_html};
use crate::overlay::Overlay;
use crate::web::clip;
use alert::spec::Options;
use config::{Config, tables};
use model::Level;
use routing::Notification;
use serde_json::{Value, json};
use template::{Marked, Origin};

pub(super) const GLOBAL_KEYS: &[&str] = &[
    "resolve_timeout",
    "http_config",
    "smtp_from",
    "smtp_smarthost",
    "smtp_hello",
    "smtp_auth_username",
    "smtp_auth_password",
    "smtp_auth_secret",
    "smtp_auth_identity",
    "smtp_require_tls",
    "slack_api_url",
    "pagerduty_url",
    "opsgenie_api_key",
    "opsgenie_api_url",
    "victorops_api_key",
    "victorops_api_url",
    "telegram_api_url",
    "telegram_bot_token",
    "webex_api_url",
    "jira_api_url",
];

/// How one notification is sent.
#[derive(Default)]
pub(super) struct Plan {
    /// The kind of our handler, and its section and options.
    pub kind: &'static str,
    pub config: Config,
    pub options: Options,
    pub message: Marked,
    pub details: String,
    pub overlay: Overlay,
    /// The URL and body of a request in Alertmanager's own format, which takes the place of the handler.
    pub webhook: Option<(String, Value)>,
    /// A template has failed.
    pub has_failed: bool,
}

impl Plan {
    fn web(kind: &'static str, settings: &Settings<'_>, message: Marked) -> Plan {
        Plan { kind, message, overlay: settings.http(), ..Plan::default() }
    }

    fn edit(&mut self, pointer: impl Into<String>, value: impl Into<Value>) {
        self.overlay.edits.push((pointer.into(), value.into()));
    }

    /// Renders settings into the members of the same names below `pointer`. Each has the name of its default template.
    fn texts(&mut self, settings: &Settings<'_>, pointer: &str, keys: &[(&str, &str)]) {
        keys.iter()
            .for_each(|(key, default)| self.edit(format!("{pointer}/{key}"), settings.text(key, default)));
    }

    fn option(&mut self, name: &str, value: impl Into<Value>) {
        self.options.insert(name.to_owned(), value.into());
    }
}

pub(super) fn plan(kind: &str, s: &Settings<'_>, notification: &Notification, external_url: &str) -> Plan {
    let plan = match kind {
        "webhook" | "incidentio" => webhook(kind, s, notification, external_url),
        "slack" => slack(s),
        "email" => email(s),
        "pagerduty" => pagerduty(s),
        "opsgenie" => opsgenie(s, notification),
        "victorops" => victorops(s, notification),
        "pushover" => pushover(s),
        "telegram" => telegram(s),
        "discord" => discord(s),
        "msteams" | "msteamsv2" => teams(kind, s),
        "webex" => webex(s),
        "sns" => sns(s),
        "jira" => jira(s),
        _ => {
            s.own.report(&[], "this integration is not supported");
            s.own.accept_all();
            Plan::default()
        }
    };
    Plan { has_failed: s.has_failed.get(), ..plan }
}

fn webhook(kind: &str, s: &Settings<'_>, notification: &Notification, external_url: &str) -> Plan {
    let alerts_max =
        s.own.integer("max_alerts").and_then(|max| usize::try_from(max).ok()).filter(|max| *max > 0);
    let body = notification.json(external_url, alerts_max.unwrap_or(usize::MAX));
    let mut plan =
        Plan { webhook: Some((s.url("url", "", ""), body)), ..Plan::web("post", s, Marked::default()) };
    if kind == "incidentio" {
        plan.kind = "incidentio";
        let token = s.own.text("alert_source_token");
        plan.overlay
            .headers
            .extend(token.map(|token| ("Authorization".to_owned(), format!("Bearer {token}"))));
    }
    plan
}

fn slack(s: &Settings<'_>) -> Plan {
    const CARD: &str = "/attachments/0";
    let mut plan = Plan::web("slack", s, s.marked("text", "slack.default.text"));
    plan.config.slack = vec![tables::Slack {
        enabled: true,
        url: s.url("api_url", "slack_api_url", ""),
        ..Default::default()
    }];
    plan.overlay.essential.push(("/channel".to_owned(), s.text("channel", "").into()));
    let sender = [
        ("username", "slack.default.username"),
        ("icon_emoji", "slack.default.iconemoji"),
        ("icon_url", "slack.default.iconurl"),
    ];
    plan.texts(s, "", &sender);
    plan.texts(s, CARD, &[("title_link", "slack.default.titlelink"), ("color", "slack.default.color")]);
    plan.texts(s, CARD, &[("callback_id", "slack.default.callbackid"), ("image_url", ""), ("thumb_url", "")]);
    for key in ["title", "pretext", "fallback", "footer"] {
        plan.edit(format!("{CARD}/{key}"), s.escaped(key, &format!("slack.default.{key}"), Markup::Slack));
    }
    plan.edit("/text", s.escaped("message_text", "", Markup::Slack));
    plan.edit("/link_names", s.own.flag("link_names"));
    let (mut fields, short) =
        (s.nested("fields", Markup::Slack), s.own.flag("short_fields").unwrap_or(false));
    for field in fields.as_array_mut().into_iter().flatten().filter_map(Value::as_object_mut) {
        field.entry("short").or_insert(short.into());
    }
    plan.edit(format!("{CARD}/fields"), fields);
    plan.edit(format!("{CARD}/actions"), s.nested("actions", Markup::Plain));
    plan.edit(
        format!("{CARD}/mrkdwn_in"),
        s.own.texts("mrkdwn_in").map_or(json!(["fallback", "pretext", "text"]), Value::from),
    );
    plan
}

fn email(s: &Settings<'_>) -> Plan {
    let inherited = |key: &str| s.inherited(key, &format!("smtp_{key}"));
    let smarthost = s.required("smarthost", "smtp_smarthost");
    let address = smarthost
        .rsplit_once(':')
        .and_then(|(host, port)| Some((host.trim_matches(['[', ']']), port.parse::<u16>().ok()?)));
    if address.is_none() && !smarthost.is_empty() {
        s.own.report(&["smarthost"], "expected HOST:PORT");
    }
    let (host, port) = address.unwrap_or_default();
    let username = inherited("auth_username").unwrap_or_default();
    if inherited("auth_identity").is_some_and(|identity| identity != username) {
        s.own.report(&["auth_identity"], "only the value of auth_username is supported");
    }
    let requires_tls = s.own.flag("require_tls").or(s.global.flag("smtp_require_tls")).unwrap_or(true);
    let tls = match s.own.flag("force_implicit_tls").unwrap_or(port == 465) {
        true => "implicit",
        false if requires_tls => "starttls",
        false => "none",
    };
    let headers = s.own.section("headers");
    let subject =
        headers.keys().find(|name| name.eq_ignore_ascii_case("subject")).and_then(|name| headers.text(name));
    let message = subject.map_or_else(
        || s.render("headers", r#"{{ template "email.default.subject" . }}"#),
        |one| s.render("headers", &one),
    );
    let details = match (s.own.text("html").filter(|html| !html.is_empty()), s.own.value("text")) {
        (None, Some(_)) => text_to_html(&s.text("text", "")),
        (_, text) => {
            text.inspect(|_| s.warn("text", "only html is sent"));
            s.html("html", "email.default.html")
        }
    };
    let mut plan = Plan { kind: "smtp", message, details, ..Plan::default() };
    plan.config.smtp = tables::Smtp {
        enabled: true,
        host: host.to_owned(),
        port: port.into(),
        username,
        password: inherited("auth_password").or(inherited("auth_secret")).unwrap_or_default(),
        no_verify: s.own.section("tls_config").flag("insecure_skip_verify").unwrap_or(false),
        from: s.render("from", &s.required("from", "smtp_from")).text().to_owned(),
        hello: inherited("hello").unwrap_or_default(),
        tls: tls.to_owned(),
        ..Default::default()
    };
    plan.option("to", [s.render("to", &s.own.required("to")).text()]);
    plan
}

fn pagerduty(s: &Settings<'_>) -> Plan {
    let mut plan = Plan::web("pagerduty2", s, s.marked("description", "pagerduty.default.description"));
    plan.texts(
        s,
        "",
        &[("client", "pagerduty.default.client"), ("client_url", "pagerduty.default.clientURL")],
    );
    let mut details = json!({});
    for (name, list) in [("firing", ".Alerts.Firing"), ("resolved", ".Alerts.Resolved")] {
        let text =
            s.render("details", &format!(r#"{{{{ template "pagerduty.default.instances" {list} }}}}"#));
        // An event may have 512 KB.
        details[name] = clip(text.text(), 50_000).into();
        details[format!("num_{name}")] = s.render("details", &format!("{{{{ len {list} }}}}")).text().into();
    }
    merge(&mut details, s.nested("details", Markup::Plain));
    if s.own.value("routing_key").is_none() && s.own.value("service_key").is_some() {
        plan.kind = "pagerduty";
        plan.config.pagerduty.enabled = true;
        plan.config.pagerduty.service_key = s.text("service_key", "");
        plan.edit("/details", details);
        return plan;
    }
    let section = &mut plan.config.pagerduty2;
    section.enabled = true;
    section.url = s.url("url", "pagerduty_url", &section.url);
    section.routing_key = s.render("routing_key", &s.own.required("routing_key")).text().to_owned();
    plan.texts(
        s,
        "/payload",
        &[
            ("severity", ""),
            ("source", "pagerduty.default.client"),
            ("class", ""),
            ("component", ""),
            ("group", ""),
        ],
    );
    plan.edit("/payload/custom_details", details);
    ["links", "images"].iter().for_each(|key| plan.edit(format!("/{key}"), s.nested(key, Markup::Plain)));
    plan
}

fn merge(object: &mut Value, more: Value) {
    if let (Value::Object(members), Value::Object(more)) = (object, more) {
        members.extend(more);
    }
}

fn opsgenie(s: &Settings<'_>, notification: &Notification) -> Plan {
    let mut plan = Plan::web("opsgenie2", s, s.marked("message", "opsgenie.default.message"));
    plan.config.opsgenie2 = tables::Opsgenie2 {
        enabled: true,
        url: format!(
            "{}/v2/alerts",
            s.url("api_url", "opsgenie_api_url", "https://api.opsgenie.com").trim_end_matches('/')
        ),
        api_key: s.required("api_key", "opsgenie_api_key"),
        ..Default::default()
    };
    plan.edit("/description", clip(&s.text("description", "opsgenie.default.description"), 15_000));
    plan.texts(
        s,
        "",
        &[("source", "opsgenie.default.source"), ("note", ""), ("priority", ""), ("entity", "")],
    );
    for key in ["tags", "actions"] {
        let list = s.text(key, "");
        plan.edit(
            format!("/{key}"),
            list.split(',').map(str::trim).filter(|one| !one.is_empty()).collect::<Value>(),
        );
    }
    let mut details: Value = notification.common_labels().iter().collect();
    merge(&mut details, s.nested("details", Markup::Plain));
    plan.edit("/details", details);
    plan.edit("/responders", s.nested("responders", Markup::Plain));
    // The request that closes an alert has none of these fields.
    plan.overlay.edits.retain(|_| notification.level() != Level::Ok);
    plan
}

fn victorops(s: &Settings<'_>, notification: &Notification) -> Plan {
    let mut plan = Plan::web("victorops", s, s.marked("state_message", "victorops.default.state_message"));
    let section = &mut plan.config.victorops;
    section.enabled = true;
    section.url = s.url("api_url", "victorops_api_url", &section.url);
    section.api_key = s.required("api_key", "victorops_api_key");
    section.routing_key = s.render("routing_key", &s.own.required("routing_key")).text().to_owned();
    let message_type = s.text("message_type", "");
    plan.edit("/message_type", (notification.level() != Level::Ok).then_some(message_type));
    let names = [
        ("entity_display_name", "victorops.default.entity_display_name"),
        ("monitoring_tool", "victorops.default.monitoring_tool"),
    ];
    plan.texts(s, "", &names);
    for (name, value) in s.nested("custom_fields", Markup::Plain).as_object().into_iter().flatten() {
        plan.edit(format!("/{name}"), value.clone());
    }
    plan
}

fn pushover(s: &Settings<'_>) -> Plan {
    let mut plan = Plan::web("pushover", s, s.marked("message", "pushover.default.message"));
    let section = &mut plan.config.pushover;
    (section.enabled, section.token, section.user_key) =
        (true, s.own.required("token"), s.own.required("user_key"));
    plan.option("device", s.text("device", ""));
    plan.texts(
        s,
        "",
        &[
            ("title", "pushover.default.title"),
            ("url", "pushover.default.url"),
            ("url_title", ""),
            ("sound", ""),
        ],
    );
    let priority =
        s.own.text("priority").unwrap_or_else(|| "{{ if .Alerts.Firing }}2{{ else }}0{{ end }}".to_owned());
    plan.edit("/priority", s.render("priority", &priority).text());
    for (key, default) in [("retry", Some(60)), ("expire", Some(3600)), ("ttl", None)] {
        let seconds = s.own.duration(key).map(|nanos| nanos / 1_000_000_000).or(default);
        plan.edit(format!("/{key}"), seconds.map(|seconds| seconds.to_string()));
    }
    plan
}

fn telegram(s: &Settings<'_>) -> Plan {
    let mut plan = Plan::web("telegram", s, s.marked("message", "telegram.default.message"));
    let parse_mode = s.own.text("parse_mode").unwrap_or_else(|| "HTML".to_owned());
    if !["", "HTML", "Markdown", "MarkdownV2"].contains(&parse_mode.as_str()) {
        s.own.report(&["parse_mode"], "expected HTML, Markdown, MarkdownV2 or nothing");
    }
    plan.config.telegram = tables::Telegram {
        enabled: true,
        url: format!(
            "{}/bot",
            s.url("api_url", "telegram_api_url", "https://api.telegram.org").trim_end_matches('/')
        ),
        token: s.required("bot_token", "telegram_bot_token"),
        chat_id: s.own.required("chat_id"),
        parse_mode,
        disable_web_page_preview: true,
        disable_notification: s.own.flag("disable_notifications").unwrap_or(false),
        ..Default::default()
    };
    plan.option("thread-id", s.own.integer("message_thread_id"));
    plan
}

fn discord(s: &Settings<'_>) -> Plan {
    let mut plan = Plan::web("discord", s, s.marked("message", "discord.default.message"));
    plan.config.discord =
        vec![tables::Discord { enabled: true, url: s.url("webhook_url", "", ""), ..Default::default() }];
    plan.edit("/embeds/0/title", clip(&s.escaped("title", "discord.default.title", Markup::Discord), 256));
    plan.edit("/content", clip(&s.escaped("content", "discord.default.content", Markup::Discord), 2000));
    plan.texts(s, "", &[("username", ""), ("avatar_url", "")]);
    plan
}

fn teams(kind: &str, s: &Settings<'_>) -> Plan {
    let mut plan = Plan::web("teams", s, s.marked("text", &format!("{kind}.default.text")));
    plan.config.teams.enabled = true;
    plan.config.teams.channel_url = s.url("webhook_url", "", "");
    plan.option("card", "adaptive");
    plan.edit(
        "/attachments/0/content/body/0/text",
        s.escaped("title", &format!("{kind}.default.title"), Markup::AdaptiveCard),
    );
    if kind == "msteams" {
        plan.texts(s, "", &[("summary", "msteams.default.summary")]);
    }
    plan
}

fn webex(s: &Settings<'_>) -> Plan {
    let mut plan = Plan::web("webex", s, s.marked("message", "webex.default.message"));
    let section = &mut plan.config.webex;
    section.enabled = true;
    section.url = s.url("api_url", "webex_api_url", &section.url);
    section.room_id = s.render("room_id", &s.own.required("room_id")).text().to_owned();
    plan
}

fn sns(s: &Settings<'_>) -> Plan {
    let mut plan =
        Plan { kind: "sns", message: s.marked("message", "sns.default.message"), ..Plan::default() };
    let key = ["topic_arn", "target_arn", "phone_number"]
        .into_iter()
        .find(|key| s.own.value(key).is_some())
        .unwrap_or("topic_arn");
    let signing = s.own.section("sigv4");
    let [region, access_key, secret_key, profile] =
        ["region", "access_key", "secret_key", "profile"].map(|key| signing.text(key).unwrap_or_default());
    let (target, url) =
        (s.render(key, &s.own.required(key)).text().to_owned(), s.own.text("api_url").unwrap_or_default());
    plan.config.sns = tables::Sns { enabled: true, target, region, access_key, secret_key, profile, url };
    plan.option("subject", s.text("subject", "sns.default.subject"));
    let attributes = s.own.section("attributes");
    let rendered =
        |name| (name, s.render("attributes", &attributes.text(name).unwrap_or_default()).text().to_owned());
    plan.option("attributes", attributes.keys().map(rendered).collect::<Value>());
    plan
}

fn jira(s: &Settings<'_>) -> Plan {
    let mut message =
        Marked::new(Origin::Value, &s.text("summary", "jira.default.summary").replace('\n', " "));
    message.push(Origin::Author, "\n\n");
    s.marked("description", "jira.default.description")
        .parts()
        .into_iter()
        .for_each(|(origin, text)| message.push(origin, text));
    let mut plan = Plan::web("jira", s, message);
    let url = s.url("api_url", "jira_api_url", "");
    plan.config.jira = tables::Jira {
        enabled: true,
        url: url.split("/rest/api/").next().unwrap_or_default().to_owned(),
        project: s.render("project", &s.own.required("project")).text().to_owned(),
        issue_type: s.render("issue_type", &s.own.required("issue_type")).text().to_owned(),
        resolve_transition: s.own.text("resolve_transition").unwrap_or_default(),
        ..Default::default()
    };
    plan.option("priority", s.text("priority", "jira.default.priority"));
    let labels = s.own.texts("labels").into_iter().flatten();
    plan.option(
        "labels",
        labels
            .map(|label| s.render("labels", &label).text().to_owned())
            .filter(|label| !label.is_empty())
            .collect::<Value>(),
    );
    plan.option("fields", s.nested("fields", Markup::Plain));
    plan
}
