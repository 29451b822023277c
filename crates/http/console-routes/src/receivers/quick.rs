//! Turns the few fields of a common kind of receiver into an integration of the routing tree.

use super::add;
use super::essentials::{self, Essentials};
use super::fields::{self, OptionField};
use crate::firing::plain;
use console_pages::receivers::Field;
use console_pages::url::Query;
use serde_json::{Map, Value, json};

const SMTP_PORT: i64 = 25;
const SUBMISSION_PORTS: [i64; 2] = [465, 587];

/// Each with its title.
pub fn kinds() -> impl Iterator<Item = (&'static str, &'static str)> {
    essentials::ALL.iter().map(|essentials| (essentials.kind, essentials.title))
}

fn declared(essentials: &Essentials) -> Vec<OptionField> {
    let Ok(kind) = handler::kapacitor::find(essentials.kind) else { return Vec::new() };
    let mut declared = add::declared(essentials.sort, kind);
    declared.retain(|field| !field.is_advanced);
    declared
}

fn is_required(essentials: &Essentials, field: &OptionField) -> bool {
    essentials.field(field.name).is_some_and(|essential| essential.is_required)
}

pub fn fields(kind: &str, typed: &Query) -> Vec<Field> {
    let Some(essentials) = essentials::of(kind) else { return Vec::new() };
    let field =
        |field: &OptionField| Field { is_required: is_required(essentials, field), ..field.field(typed) };
    declared(essentials).iter().map(field).collect()
}

/// A receiver of the routing tree with one integration.
pub fn receiver(name: &str, kind: &str, form: &Query) -> Result<Value, String> {
    let essentials = essentials::of(kind).ok_or("choose a receiver")?;
    let declared = declared(essentials);
    let given = fields::read(&declared, form)?;

    let mut required = declared.iter().filter(|field| is_required(essentials, field));
    if let Some(missing) = required.find(|field| !given.contains_key(field.name)) {
        return Err(format!("{} is required", missing.label));
    }

    let (list, mut settings) = match kind {
        "slack" => ("slack_configs", json!({ "api_url": given["url"] })),
        "pagerduty2" => {
            ("pagerduty_configs", json!({ "routing_key": given["routing-key"], "send_acknowledged": true }))
        }
        "smtp" => ("email_configs", email(&given)),
        "teams" => ("msteamsv2_configs", json!({ "webhook_url": given["channel-url"] })),
        "opsgenie2" => {
            ("opsgenie_configs", json!({ "api_key": given["api-key"], "send_acknowledged": true }))
        }
        "discord" => ("discord_configs", json!({ "webhook_url": given["url"] })),
        "telegram" => {
            let chat: i64 = plain(&given["chat-id"]).parse().map_err(|_| "Chat ID must be a number")?;
            ("telegram_configs", json!({ "bot_token": given["token"], "chat_id": chat }))
        }
        "post" => ("webhook_configs", json!({ "url": given["url"] })),
        _ => return Err(format!("the routing tree has no integration for {kind}")),
    };
    settings["send_resolved"] = true.into();
    Ok(json!({ "name": name, list: [settings] }))
}

fn email(given: &Map<String, Value>) -> Value {
    let port = given.get("port").and_then(Value::as_i64).unwrap_or(SMTP_PORT);
    let recipients: Vec<String> = given["to"].as_array().into_iter().flatten().map(plain).collect();

    // A local relay often has no certificate.
    let is_relay = !SUBMISSION_PORTS.contains(&port) && !given.contains_key("password");
    let mut settings = json!({
        "smarthost": format!("{}:{port}", plain(&given["host"])),
        "from": given["from"],
        "to": recipients.join(", "),
        "require_tls": !is_relay,
    });

    for (field, key) in [("username", "auth_username"), ("password", "auth_password")] {
        if let Some(value) = given.get(field) {
            settings[key] = value.clone();
        }
    }
    settings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_relay_without_a_password_may_lack_tls() {
        let requires_tls = |more: Value| {
            let mut given =
                json!({"host": "mail", "from": "a@b", "to": ["c@d"]}).as_object().unwrap().clone();
            given.extend(more.as_object().unwrap().clone());
            email(&given)["require_tls"] == true
        };

        assert!(!requires_tls(json!({"port": 25})));
        assert!(
            requires_tls(json!({"port": 587})) && requires_tls(json!({"port": 25, "password": "secret"}))
        );
    }

    #[test]
    fn each_kind_makes_a_valid_receiver() {
        for essentials in &essentials::ALL {
            let value = |name: &str| match name {
                "port" | "chat-id" => "587",
                "from" | "to" => "ops@example.com",
                "url" | "channel-url" => "https://example.com/hook",
                _ => "text",
            };
            let field = |name| (format!("option-{name}"), value(name).to_owned());
            let form = Query(essentials.fields.iter().map(|essential| field(essential.name)).collect());
            assert_eq!(fields(essentials.kind, &form).len(), essentials.fields.len(), "{}", essentials.kind);

            let receiver = receiver("ops", essentials.kind, &form).expect("a complete form");
            let (routes, findings) =
                routing::Routes::read(json!({ "route": { "receiver": "ops" }, "receivers": [receiver] }));
            let findings = handler::alertmanager::check(&routes, findings);
            let mut warnings = findings.warnings.iter();
            let has_no_other_warning =
                warnings.all(|warning| warning.message.contains("end date for Opsgenie"));
            assert!(findings.errors.is_empty() && has_no_other_warning, "{findings:?}");
        }
    }
}
