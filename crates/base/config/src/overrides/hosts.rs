//! Keeps each secret of the configuration with the hosts that it was stored for. A client that may change an address, but
//! not read the secret beside it, could otherwise have the secret sent to itself.

use std::collections::BTreeMap;

use serde_json::Value;

use super::{Options, json, name_of, tables};
use crate::address::Hosts;
use crate::setting::{Field, Table};
use crate::tables::Config;
use crate::url_password;

/// The keys that name the hosts of a section. All secrets of the section count as sent to all of them.
const ADDRESS_KEYS: [&str; 13] = [
    "addr",
    "address",
    "api-servers",
    "brokers",
    "channel-url",
    "host",
    "oauth-token-url",
    "proxy-url",
    "recovery_url",
    "sasl-oauth-token-url",
    "servers",
    "url",
    "urls",
];

/// The keys that say how a section connects to its hosts, each with the values that expose no secret.
const CONNECTION_KEYS: [(&str, &[&str]); 6] = [
    ("insecure-skip-verify", &["false"]),
    ("no-verify", &["false"]),
    ("port", &[]),
    ("scheme", &["https"]),
    ("tls", &["implicit", "starttls"]),
    ("use-ssl", &["true"]),
];

/// The keys of a discovery section that have no influence on its targets.
const TIMING_KEYS: [&str; 3] = ["enabled", "refresh-interval", "timeout"];

/// Names the file that holds a secret.
const TOKEN_FILE: &str = "bearer-token-file";

/// Makes InfluxDB's requests carry a token that this server's own API accepts.
const SHARED_SECRET: &str = "http-shared-secret";

/// One secret string. A map of headers has one for each entry.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Secret {
    section: &'static str,
    element: String,
    option: &'static str,
    value: String,
}

/// A change of the overrides, as the configurations before and after it.
pub(super) struct Transition<'a> {
    /// The configuration without overrides.
    pub file: &'a Config,
    pub before: &'a Config,
    pub after: &'a Config,
    /// The section that the request changes.
    pub section: &'a str,
    /// The options that the request sets, with the placeholders that it has.
    pub given: &'a Options,
}

impl Transition<'_> {
    /// Fails if a secret that the request does not provide would go to a new host.
    pub(super) fn check(&self) -> Result<(), String> {
        let built_in = Config::default().secrets();
        let before = self.before.secrets();

        // The file's InfluxDB servers may get the shared secret even if they do not use it yet.
        let mut file = self.file.clone();
        for influxdb in &mut file.influxdb {
            influxdb.http_shared_secret = true;
        }
        let in_file = file.secrets();

        for (secret, hosts) in self.after.secrets() {
            let previous = before.get(&secret);
            let stays = match in_file.get(&secret) {
                Some(of_file) => {
                    of_file.includes(&hosts) || previous.is_some_and(|previous| previous.includes(&hosts))
                }
                None => previous.is_some_and(|previous| previous.may_become(&hosts)),
            };
            // The path of a token proves nothing about a token that was in use already.
            let is_provided = self.provides(&secret) && (secret.option != TOKEN_FILE || previous.is_none());
            if !stays && !is_provided && !built_in.contains_key(&secret) {
                return Err(self.refusal(&secret));
            }
        }
        Ok(())
    }

    fn provides(&self, secret: &Secret) -> bool {
        let given = self.given.get(secret.option).filter(|_| secret.section == self.section);
        given.is_some_and(|given| strings(given.clone()).contains(&secret.value))
    }

    fn refusal(&self, Secret { section, element, option, .. }: &Secret) -> String {
        if *option == SHARED_SECRET {
            return format!(
                "{option} applies only to the urls that the configuration file has for this InfluxDB"
            );
        }

        if *section == self.section && *option != TOKEN_FILE {
            return format!(
                "the stored {option} must not go to another address: enter the {option} again together with the address"
            );
        }
        format!(
            "the {option} of {section}/{element} must not go to another address: clear it first and set it again \
             afterwards, or make this change in the configuration file"
        )
    }
}

impl Config {
    /// The hosts that an element of a section sends to. The element of a section that is not a list has an empty name.
    pub fn hosts(&self, section: &str, element: &str) -> Hosts {
        self.element(section, element).map_or_default(|table| self.hosts_of(table))
    }

    fn element(&self, section: &str, name: &str) -> Option<&dyn Table> {
        let (field, setting) = self.sections().find(|(field, _)| field.key == section)?;
        tables(setting.shape()).into_iter().find(|table| name_of(field, *table) == name)
    }

    fn hosts_of(&self, table: &dyn Table) -> Hosts {
        let addresses = options(table).filter(|(field, _)| ADDRESS_KEYS.contains(&field.key));
        let addresses = addresses.flat_map(|(_, value)| strings(value));
        addresses.chain(self.target_rules(table)).collect()
    }

    /// The hosts of a section, and how it connects to them: a secret must not reach another port, or travel less protected.
    fn destination_of(&self, table: &dyn Table) -> Hosts {
        let mut destination = self.hosts_of(table);
        if destination.is_empty() {
            return destination;
        }

        for (field, value) in options(table) {
            let Some((key, safe)) = CONNECTION_KEYS.iter().find(|(key, _)| *key == field.key) else {
                continue;
            };
            let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            if !safe.contains(&value.as_str()) {
                destination.add(&format!("{key}={value}"));
            }
        }
        destination
    }

    /// The targets of a scraper are not known here, so the settings that select them stand in for its hosts.
    fn target_rules(&self, scraper: &dyn Table) -> Vec<String> {
        let text =
            |key: &str| options(scraper).find(|(field, _)| field.key == key)?.1.as_str().map(str::to_owned);
        let (Some(service), Some(id)) = (text("discoverer-service"), text("discoverer-id")) else {
            return Vec::new();
        };
        let Some(discoverer) = self.element(&service, &id) else { return Vec::new() };

        // The slash keeps a rule from being read as a URL.
        let mut rules = vec![format!("{service}/relabel-configs={:?}", text("relabel-configs"))];
        for (field, value) in options(discoverer) {
            if field.redacted || TIMING_KEYS.contains(&field.key) {
                continue;
            }
            let items = value.as_array().map_or(std::slice::from_ref(&value), Vec::as_slice);
            rules.extend(items.iter().map(|item| format!("{service}/{}={item}", field.key)));
        }
        rules
    }

    /// The secrets of the sections that the API may change, with their hosts.
    fn secrets(&self) -> BTreeMap<Secret, Hosts> {
        let mut secrets = BTreeMap::new();
        for (section, setting) in self.sections().filter(|(section, _)| section.overridable) {
            for table in tables(setting.shape()) {
                for (field, value) in options(table) {
                    for value in self.secrets_in(field, value) {
                        let element = name_of(section, table);
                        let secret = Secret { section: section.key, element, option: field.option(), value };
                        secrets.insert(secret, self.destination_of(table));
                    }
                }
            }
        }
        secrets
    }

    fn secrets_in(&self, field: &Field, value: Value) -> Vec<String> {
        match field.key {
            SHARED_SECRET if value == true => strings(self.http.shared_secret.as_str().into()),
            TOKEN_FILE => strings(value),
            // A secret URL is its own address.
            key if field.redacted && !ADDRESS_KEYS.contains(&key) => strings(value),
            _ => Vec::new(),
        }
    }
}

fn options(table: &dyn Table) -> impl Iterator<Item = (&'static Field, Value)> {
    table.fields().iter().zip(table.settings()).map(|(field, setting)| (field, json(setting.shape())))
}

/// The non-empty strings in a value.
fn strings(mut value: Value) -> Vec<String> {
    url_password::strings(&mut value)
        .into_iter()
        .filter(|text| !text.is_empty())
        .map(std::mem::take)
        .collect()
}
