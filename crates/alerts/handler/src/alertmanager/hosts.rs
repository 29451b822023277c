//! Keeps each secret of a routing tree with the hosts that it was stored for. A file may have `(hidden)` in place of a stored
//! secret, and its author, who need not know that secret, could otherwise have it sent anywhere.

use super::INTEGRATIONS;
use config::address::Hosts;
use routing::Problem;
use routing::secrets::{HIDDEN, is_secret};
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;

/// The keys of an integration that name its service.
const ADDRESS_KEYS: [&str; 5] = ["api_url", "app_url", "smarthost", "url", "webhook_url"];

/// The keys, at any depth, that name another server which gets an integration's secrets.
const HELPER_KEYS: [&str; 2] = ["proxy_url", "token_url"];

const HTTP_CONFIG: &str = "http_config";

type Path = Vec<String>;

/// Finds the hidden secrets of the file `given` that would go to a host which they do not go to in `stored`. `restored` is the
/// file with the stored secrets in place of the hidden ones.
pub fn moved_secrets(given: &Value, restored: &Value, stored: &Value) -> Vec<Problem> {
    let mut known = BTreeSet::new();
    for Integration { secrets, hosts, .. } in integrations(stored) {
        for (_, secret) in secrets {
            known.extend(hosts.iter().map(|host| (secret.to_string(), host.to_owned())));
        }
    }

    let has_new_labels = route_labels(&restored["route"]) != route_labels(&stored["route"]);
    let mut moved = BTreeSet::new();
    for Integration { secrets, hosts, has_templated_host } in integrations(restored) {
        for (path, secret) in secrets {
            let was_restored = at(given, &path).is_some_and(is_placeholder) && !is_placeholder(secret);
            let is_known = |host: &str| known.contains(&(secret.to_string(), host.to_owned()));
            let may_move = !hosts.iter().all(is_known) || (has_templated_host && has_new_labels);
            if was_restored && may_move {
                moved.insert(path);
            }
        }
    }

    let message = format!("{HIDDEN} stands for a secret that is stored for another host: provide the secret");
    moved.into_iter().map(|path| Problem { path, message: message.clone() }).collect()
}

/// The `labels` of a route and of those below it.
fn route_labels(route: &Value) -> Vec<&Value> {
    let children = route["routes"].as_array().into_iter().flatten();
    route.get("labels").into_iter().chain(children.flat_map(route_labels)).collect()
}

/// Whether a template begins before the path of an address.
fn has_templated_host(address: &str) -> bool {
    address.split_once("{{").is_some_and(|(literal, _)| literal.matches('/').count() <= 2)
}

fn is_placeholder(value: &Value) -> bool {
    *value == HIDDEN || *value == json!([HIDDEN])
}

fn at<'a>(document: &'a Value, path: &[String]) -> Option<&'a Value> {
    path.iter()
        .try_fold(document, |value, key| value.get(key).or_else(|| value.get(key.parse::<usize>().ok()?)))
}

/// The secrets and hosts of an integration, with those that it inherits from `global`.
#[derive(Default)]
struct Integration<'a> {
    /// The secrets, each with the place at which the file sets it.
    secrets: Vec<(Path, &'a Value)>,
    hosts: Hosts,
    /// The labels of routes may decide where it sends.
    has_templated_host: bool,
}

fn integrations(document: &Value) -> Vec<Integration<'_>> {
    let global = document["global"].as_object();
    let receivers = document["receivers"].as_array().map_or(&[][..], Vec::as_slice);
    let mut all = Vec::new();
    for (kind, _) in INTEGRATIONS {
        // The secret of a service in `global` is stored for its address there, even while no integration uses it.
        let mut unused = Integration::read(kind, None, global);
        unused.secrets.retain(|(path, _)| !path.iter().any(|key| key == HTTP_CONFIG));
        all.push(unused);

        let list = format!("{kind}_configs");
        for (index, receiver) in receivers.iter().enumerate() {
            for (position, own) in receiver[&list].as_array().into_iter().flatten().enumerate() {
                let path =
                    vec!["receivers".to_owned(), index.to_string(), list.clone(), position.to_string()];
                all.push(Integration::read(kind, own.as_object().map(|own| (path, own)), global));
            }
        }
    }
    all
}

impl<'a> Integration<'a> {
    fn read(
        kind: &str,
        own: Option<(Path, &'a Map<String, Value>)>,
        global: Option<&'a Map<String, Value>>,
    ) -> Integration<'a> {
        let mut integration = Integration::default();
        let mut addresses = Vec::new();
        let mut add = |list: &str, path: Path, name: &str, value: &'a Value| {
            // Pushover's `url` is a link in the message.
            if ADDRESS_KEYS.contains(&name) && kind != "pushover" {
                addresses.extend(value.as_str().filter(|address| !address.is_empty()));
            }
            integration.visit(list, path, value);
        };

        if let Some((path, own)) = &own {
            for (key, value) in *own {
                add(&format!("{kind}_configs"), child(path, key), key, value);
            }
        }
        for (key, value) in global.into_iter().flatten() {
            if let Some(name) = inherited_as(kind, key, own.as_ref().map(|(_, own)| *own)) {
                add("global", vec!["global".to_owned(), key.clone()], name, value);
            }
        }

        // The name of the kind stands for the address that its service has by default.
        if addresses.is_empty() {
            addresses.push(kind);
        }
        for address in addresses {
            integration.hosts.add(address);
            integration.has_templated_host |= has_templated_host(address);
        }

        if kind == "msteamsv2"
            && let Some(http) = global.and_then(|global| global.get(HTTP_CONFIG))
            && own
                .is_some_and(|(_, own)| own.get(HTTP_CONFIG).is_some_and(|http| http["proxy_url"].is_null()))
        {
            integration.hosts.add(http["proxy_url"].as_str().unwrap_or_default());
        }
        integration
    }

    /// Collects what the setting at `path` has. `list` is the nearest key above it.
    fn visit(&mut self, list: &str, path: Path, value: &'a Value) {
        let key = path.last().cloned().unwrap_or_default();
        if HELPER_KEYS.contains(&key.as_str()) {
            self.hosts.add(value.as_str().unwrap_or_default());
        }

        // A proxy's password goes only to the proxy, and a private key is never sent.
        if key == "proxy_url" || key.ends_with("tls_config") {
            return;
        }

        match value {
            Value::Null => {}
            _ if is_secret(list, &key) => self.secrets.push((path, value)),
            Value::Object(members) => {
                for (name, member) in members {
                    self.visit(&key, child(&path, name), member);
                }
            }
            _ => {}
        }
    }
}

/// The key of an integration for which it uses a key of `global`, if it does. `own` has the integration's settings.
pub(super) fn inherited_as<'k>(
    kind: &str,
    key: &'k str,
    own: Option<&Map<String, Value>>,
) -> Option<&'k str> {
    let is_set =
        |name: &str| own.and_then(|own| own.get(name)).is_some_and(|value| !value.is_null() && *value != "");
    if key == HTTP_CONFIG {
        return (kind != "email" && !is_set(key)).then_some(key);
    }

    let prefix = if kind == "email" { "smtp" } else { kind };
    let name = key.strip_prefix(prefix)?.strip_prefix('_')?;
    let is_replaced = is_set(name) || (key == "slack_app_token" && is_set("api_url"));
    (!is_replaced).then_some(name)
}

fn child(path: &[String], key: &str) -> Path {
    [path, &[key.to_owned()]].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stored() -> Value {
        json!({
            "global": {
                "opsgenie_api_key": "global-key",
                "slack_api_url": "https://hooks.example/s3cret",
                "smtp_smarthost": "mail.example:25",
                "smtp_auth_password": "password",
                "http_config": { "proxy_url": "http://me:pw@proxy" },
            },
            "receivers": [{
                "name": "ops",
                "opsgenie_configs": [{}],
                "pagerduty_configs": [{ "routing_key": "key" }],
                "jira_configs": [{
                    "api_url": "https://jira.example/rest",
                    "http_config": { "basic_auth": { "username": "me", "password": "password" } },
                }],
                "webhook_configs": [{
                    "url": "https://hook.example/s3cret",
                    "http_config": { "http_headers": { "X-Key": { "secrets": ["header"] } } },
                }],
            }],
        })
    }

    /// The secrets that are refused after an edit of the exported file. The edit's path starts at the receiver or at `global`.
    fn refused(path: &str, value: Value) -> Vec<String> {
        let mut given = routing::secrets::hidden(&stored());
        let start = if path.starts_with("global") { &mut given } else { &mut given["receivers"][0] };
        *path.split('.').fold(start, |parent, key| match key.parse::<usize>() {
            Ok(index) => &mut parent[index],
            Err(_) => &mut parent[key],
        }) = value;

        let mut restored = given.clone();
        assert_eq!(routing::secrets::restore(&mut restored, &stored()), []);
        let moved = moved_secrets(&given, &restored, &stored()).into_iter();
        moved.filter_map(|problem| problem.path.last().cloned()).collect()
    }

    #[test]
    fn a_hidden_secret_does_not_follow_an_address() {
        let other = json!("https://other.example/");
        for (path, value, expected) in [
            ("pagerduty_configs.0.url", other.clone(), &["routing_key"][..]),
            ("global.pagerduty_url", other.clone(), &["routing_key"]),
            ("jira_configs.0.api_url", other.clone(), &["password"]),
            ("opsgenie_configs.0.api_url", other.clone(), &["opsgenie_api_key"]),
            ("webhook_configs.0.url", other.clone(), &["secrets"]),
            ("webhook_configs.0.http_config.proxy_url", other.clone(), &["secrets", "url"]),
            ("email_configs", json!([{ "smarthost": "other.example:25" }]), &["smtp_auth_password"]),
            ("global.smtp_smarthost", json!("other.example:25"), &["smtp_auth_password"]),
        ] {
            assert_eq!(refused(path, value), expected, "{path}");
        }
    }

    #[test]
    fn a_hidden_secret_follows_neither_a_route_label_nor_an_inherited_proxy() {
        let file = |host: &str, proxy: &str| {
            let http = json!({ "bearer_token": "s3cret" });
            json!({
                "global": { "http_config": { "proxy_url": proxy } },
                "route": { "routes": [{ "labels": { "host": host } }] },
                "receivers": [{
                    "name": "ops",
                    "webhook_configs": [
                        { "url": "https://{{ routeLabels `host` }}/", "http_config": http },
                        { "url": "https://hook.example/{{ routeLabels `host` }}", "http_config": http },
                    ],
                    "msteamsv2_configs": [{ "webhook_url": "https://teams.example/s3cret", "http_config": {} }],
                }],
            })
        };
        let refused = |edited: Value| {
            let moved = moved_secrets(&routing::secrets::hidden(&edited), &edited, &file("a", "http://a"));
            let places = moved.into_iter().filter(|problem| problem.path[0] == "receivers");
            places.map(|problem| problem.path[2..4].join(".")).collect::<BTreeSet<_>>()
        };

        assert!(refused(file("a", "http://a")).is_empty());
        assert_eq!(refused(file("b", "http://a")), ["webhook_configs.0".to_owned()].into());
        assert_eq!(refused(file("a", "http://b")), ["msteamsv2_configs.0".to_owned()].into());
    }

    #[test]
    fn other_edits_keep_hidden_secrets() {
        for (path, value) in [
            ("pagerduty_configs.0.severity", json!("info")),
            ("pagerduty_configs.0", json!({ "url": "https://other.example/", "routing_key": "key" })),
            ("jira_configs.0.api_url", json!("https://jira.example/other")),
            ("opsgenie_configs.0", json!({ "api_url": "https://other.example/", "api_key": "own" })),
            ("webhook_configs.0.url", json!("https://hook.example/rotated")),
            ("email_configs", json!([{ "to": "ann@example.com" }])),
            ("discord_configs", json!([{ "webhook_url": "https://other.example/hook" }])),
            ("slack_configs", json!([{ "channel": "#ops" }])),
        ] {
            assert_eq!(refused(path, value), [""; 0], "{path}");
        }
    }
}
