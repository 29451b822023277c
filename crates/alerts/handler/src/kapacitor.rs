//! The kinds of handlers that scripts and topics have, as in Kapacitor.
//!
//! To add a kind, with `ntfy` as an example:
//!
//! 1. Declare its [`HandlerKind`] in a new file in `kapacitor/`, and list that in [`KINDS`]. If an option can name another
//!    host, declare it with `url`, and give each secret of the section an option of the same name.
//! 2. For an HTTP service, describe the request with `Web`. For another protocol, implement [`ReceiverClient`].
//! 3. If it has settings, declare their section in the crate `config`: in a file in `tables/`, in the list in `tables.rs`,
//!    and in `tests/defaults.toml`.
//! 4. If it uploads charts, list it in that crate's `CHART_HANDLERS` and in the description of `chart-handlers`.
//! 5. If it writes to people and does not recognize a repeated alert, list it in `MESSAGES` of the crate `ide`.
//! 6. Add it to `tests/services.rs` and to `cases/services.md` of the crate `api`. If it has links or charts, add it to
//!    `tests/links.rs` or `tests/charts.rs`, and to `src/manual.rs`.
//! 7. Pin its payloads in `tools/upgrade/payloads/`.
//! 8. Regenerate the handler reference (`tests/manual.rs`) and `docs/reference/configuration.md`. Mention it in
//!    `docs/compatibility.md` and `docs/manual/operate/runtime-overrides.md`.
//!
//! Queueing, retries and failover need no change. For the routing tree, see [`crate::alertmanager`].

mod alerta;
mod alertmanager;
mod bigpanda;
mod discord;
mod exec;
mod googlechat;
mod hipchat;
mod incidentio;
mod inside;
mod jira;
pub(crate) mod kafka;
mod log;
pub(crate) mod mqtt;
mod ntfy;
mod opsgenie;
mod opsgenie2;
mod pagerduty;
mod pagerduty2;
mod post;
mod pushover;
mod sensu;
mod servicenow;
mod slack;
mod smtp;
mod snmptrap;
mod sns;
mod talk;
mod tcp;
mod teams;
mod telegram;
mod victorops;
mod webex;
mod zenoss;

use crate::client::BuildResult;
use crate::options::CheckedOptions;
use crate::{BuildError, OptionDef, Services, settings};
use config::Config;
use pipeline::nodes::alert::handlers::{GlobalHandlers, InlineKind, Method, Property};
use std::collections::BTreeSet;

/// All kinds, sorted by name.
pub static KINDS: &[&HandlerKind] = &[
    &inside::AGGREGATE,
    &alerta::KIND,
    &alertmanager::KIND,
    &bigpanda::KIND,
    &discord::KIND,
    &inside::ESCALATE,
    &exec::KIND,
    &googlechat::KIND,
    &hipchat::KIND,
    &incidentio::KIND,
    &jira::KIND,
    &kafka::KIND,
    &log::KIND,
    &mqtt::KIND,
    &ntfy::KIND,
    &opsgenie::KIND,
    &opsgenie2::KIND,
    &pagerduty::KIND,
    &pagerduty2::KIND,
    &post::KIND,
    &inside::PUBLISH,
    &pushover::KIND,
    &inside::ROUTE,
    &sensu::KIND,
    &servicenow::KIND,
    &slack::KIND,
    &smtp::KIND,
    &snmptrap::KIND,
    &sns::KIND,
    &talk::KIND,
    &tcp::KIND,
    &teams::KIND,
    &telegram::KIND,
    &victorops::KIND,
    &webex::KIND,
    &zenoss::KIND,
];

/// Describes a kind of handler. Its TICKscript method, option checks, service test and reference page are derived from
/// this.
#[derive(Debug)]
pub struct HandlerKind {
    /// The name in the definition of a topic handler.
    pub name: &'static str,
    /// The name of the options in Kapacitor's errors.
    pub config: &'static str,
    /// For the manual.
    pub about: &'static str,
    /// `None` for kinds that only topics can have.
    pub method: Option<Method>,
    pub options: &'static [OptionDef],
    /// The kind's section of the configuration, and the name of its service test. Empty for kinds that have
    /// neither.
    pub section: &'static str,
    /// The options of its test.
    pub test: &'static [TestOption],
    pub(crate) build: fn(&CheckedOptions<'_>, &Services) -> BuildResult,
}

/// An option of a test: its name, what it sets, and its value unless the user gives another.
pub type TestOption = (&'static str, Target, Start);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// The option of the handler with this name.
    Option(&'static str),
    Id,
    Message,
    Details,
    Level,
    /// Measurement, task and tags, as an object.
    Data,
    /// Clients expect the option, but it changes nothing.
    Nothing,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    Json(&'static str),
    /// The setting with this name in the service's section.
    Setting(&'static str),
}

pub fn find(name: &str) -> Result<&'static HandlerKind, BuildError> {
    KINDS.iter().copied().find(|kind| kind.name == name).ok_or_else(|| {
        let nearest = tick::did_you_mean(name, KINDS.iter().map(|kind| kind.name));
        BuildError::UnknownKind { kind: name.to_owned(), nearest: nearest.map(str::to_owned) }
    })
}

/// The kinds that scripts can open, for the compiler.
pub fn inline_kinds() -> Vec<InlineKind> {
    let inline = |kind: &&'static HandlerKind| {
        let properties = kind.options.iter().flat_map(|option| {
            option.properties.iter().map(|&name| Property { name, option: option.name, set: option.set })
        });
        Some(InlineKind { name: kind.name, method: kind.method.as_ref()?, properties: properties.collect() })
    };
    KINDS.iter().filter_map(inline).collect()
}

/// The handlers that the configuration adds to every alert.
pub fn global(config: &Config) -> GlobalHandlers {
    let global = KINDS.iter().filter(|kind| {
        settings::is_on(config, kind.section, "enabled") && settings::is_on(config, kind.section, "global")
    });
    let kinds: Vec<&HandlerKind> = global.copied().collect();

    GlobalHandlers {
        state_changes_only: kinds
            .iter()
            .any(|kind| settings::is_on(config, kind.section, "state-changes-only")),
        kinds: kinds.iter().map(|kind| kind.name).collect(),
    }
}

/// Returns Kapacitor's error for a task that does not start because a handler of its script cannot be created.
pub fn failed_to_create(kind: &str, why: BuildError) -> String {
    let method = find(kind).ok().and_then(|kind| kind.method.as_ref());
    match method.map_or("", |method| method.failed) {
        "" => format!("failed to create {kind} alert handler: {why}"),
        failed => format!("{failed}: {why}"),
    }
}

/// Parses the value of `-disable-handlers`, kinds separated by commas. Kinds that only Kapacitor has are fine.
///
/// # Errors
/// A kind that looks misspelt. The handlers that it should disable would keep running.
pub fn parse_disabled(list: &str) -> Result<BTreeSet<String>, String> {
    let known = || KINDS.iter().map(|kind| kind.name).chain(["sideload"]);
    let kinds = list.split(',').map(str::trim).filter(|kind| !kind.is_empty());
    kinds
        .map(|kind| match tick::did_you_mean(kind, known()) {
            Some(nearest) if known().all(|known| known != kind) => {
                Err(format!("-disable-handlers: unknown kind {kind:?}; did you mean {nearest:?}?"))
            }
            _ => Ok(kind.to_owned()),
        })
        .collect()
}
