//! Where a handler sends, and the rule that a secret goes only to the host that it was stored for.
//!
//! A handler with an address of its own uses the secrets of its section unless it has its own. If the address has another host
//! than the section, the handler *borrows* them. The API accepts no new handler that does, and no override that makes one do so.
//! Sending checks nothing, so that stored handlers and those of the load directory keep paging.

use crate::kapacitor::find;
use crate::{HandlerKind, KINDS, OptionDef, settings};
use alert_types::HandlerSpec;
use config::Config;
use config::address::Hosts;
use serde_json::Value;

/// The option of `post` that names an `[[httppost]]` section, which replaces its URL.
const ENDPOINT: &str = "endpoint";

/// The addresses that a configuration has for the services of handlers.
pub fn configured_hosts(config: &Config) -> Vec<String> {
    let sections = config.shown();
    let mut all = Vec::new();
    for kind in KINDS {
        let names = sections.get(kind.section).into_iter().flatten().map(|element| element.name.as_str());
        // Sections that the API cannot change are not shown, and none of them is a list.
        for name in names.chain([""]) {
            all.extend(config.hosts(kind.section, name).iter().map(str::to_owned));
        }
    }
    all
}

/// Whether a change of the configuration from `before` to `after` would send a handler's own secret to a new host. The hosts
/// of `file`, the configuration without overrides, are the operator's choice.
pub fn moves_secret(spec: &HandlerSpec, file: &Config, before: &Config, after: &Config) -> bool {
    if !values(spec, OptionDef::is_credential).any(is_filled) {
        return false;
    }

    let new = effective(spec, after);
    let returns_to_file = !new.is_empty() && effective(spec, file).includes(&new);
    !returns_to_file && !effective(spec, before).may_become(&new)
}

/// Whether two definitions of one kind send to the same hosts, whatever the configuration.
pub(crate) fn are_same(spec: &HandlerSpec, other: &HandlerSpec) -> bool {
    own(spec) == own(other) && endpoints(spec).eq(endpoints(other))
}

/// Whether a configuration has any secret that a handler could borrow.
pub fn lends_secrets(config: &Config) -> bool {
    let mut kinds = KINDS.iter().filter(|kind| kind.options.iter().any(|option| option.is_address));
    kinds.any(|kind| configured_secrets(kind, config).next().is_some())
}

/// The secrets of its section that a handler sends to another host than the section's.
pub fn borrowed_secrets(spec: &HandlerSpec, config: &Config) -> Vec<&'static str> {
    let Ok(kind) = find(&spec.kind) else { return Vec::new() };
    let own = own(spec);
    if own.is_empty() || config.hosts(kind.section, "").includes(&own) {
        return Vec::new();
    }

    let has_own = |name: &str| {
        let given: Vec<&Value> = values(spec, |option| option.name == name).collect();
        !given.is_empty() && given.into_iter().all(is_filled)
    };
    configured_secrets(kind, config).filter(|name| !has_own(name)).collect()
}

/// Fails if a handler borrows a secret that none of the `stored` handlers, which it replaces, sends to that host.
pub fn check_borrowing(spec: &HandlerSpec, stored: &[HandlerSpec], config: &Config) -> Result<(), String> {
    let stored = stored.iter().filter(|stored| stored.kind == spec.kind && own(stored).includes(&own(spec)));
    let known: Vec<&str> = stored.flat_map(|stored| borrowed_secrets(stored, config)).collect();
    match borrowed_secrets(spec, config).into_iter().find(|option| !known.contains(option)) {
        Some(option) => Err(format!(
            "the url of the {kind} handler has another host than [{kind}], whose {option} is stored for its own: \
             set the option {option} in the handler, or define it in the load directory",
            kind = spec.kind
        )),
        None => Ok(()),
    }
}

/// The names of a kind's secret options that its section has values for.
fn configured_secrets(kind: &'static HandlerKind, config: &Config) -> impl Iterator<Item = &'static str> {
    let names = kind.options.iter().filter(|option| option.is_credential()).map(|option| option.name);
    names.filter(move |name| is_filled(&settings::value(config, kind.section, name)))
}

/// Explains that a handler's address is one that handlers cannot reach.
pub(crate) fn refused_address(spec: &HandlerSpec) -> Option<String> {
    addresses(spec)
        .find_map(|address| http_client::check_link_local(address).err())
        .map(|why| why.to_string())
}

/// The hosts that a handler sends to with a configuration.
fn effective(spec: &HandlerSpec, config: &Config) -> Hosts {
    let Ok(kind) = find(&spec.kind) else { return Hosts::default() };
    let endpoint = endpoints(spec).last().unwrap_or_default();
    let configured = config.hosts(kind.section, endpoint);
    let own = own(spec);
    let has_endpoint = !endpoint.is_empty() && !configured.is_empty();
    if has_endpoint || own.is_empty() { configured } else { own }
}

/// The address with which a handler replaces that of its section.
pub(crate) fn own_address(spec: &HandlerSpec) -> Option<&str> {
    addresses(spec).find(|address| !address.is_empty())
}

fn own(spec: &HandlerSpec) -> Hosts {
    addresses(spec).collect()
}

fn addresses(spec: &HandlerSpec) -> impl Iterator<Item = &str> {
    values(spec, |option| option.is_address).filter_map(Value::as_str)
}

fn endpoints(spec: &HandlerSpec) -> impl Iterator<Item = &str> {
    values(spec, |option| option.name == ENDPOINT).filter_map(Value::as_str).filter(|name| !name.is_empty())
}

/// The values of some options. A definition may have an option several times, in different spellings.
fn values(spec: &HandlerSpec, is_wanted: impl Fn(&OptionDef) -> bool) -> impl Iterator<Item = &Value> {
    let declared = find(&spec.kind).map_or(&[][..], |kind| kind.options);
    let is_wanted = move |key: &str| declared.iter().any(|option| is_wanted(option) && option.is_named(key));
    spec.options.iter().filter(move |(key, _)| is_wanted(key)).map(|(_, value)| value)
}

fn is_filled(value: &Value) -> bool {
    match value {
        Value::String(text) => !text.is_empty(),
        Value::Object(entries) => !entries.is_empty(),
        _ => false,
    }
}
