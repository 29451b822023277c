//! The list of handler kinds, and how a definition becomes a handler.
//!
//! To add a kind, with `ntfy` as an example:
//!
//! 1. Declare its [`HandlerKind`] in a new file in `handlers/`, and list that in [`KINDS`]. If an option can name another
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
//! Queueing, retries and failover need no change. For the routing tree, see [`crate::receivers`].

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
mod kafka;
mod log;
mod mqtt;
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

use crate::charts::ChartSource;
use crate::destination::{Destination, Destinations};
use crate::http::{Clients, Endpoints};
use crate::links::Links;
use crate::mail::Mailer;
use crate::message::MessageTemplates;
use crate::options::CheckedOptions;
use crate::service_test::{self, TestOption};
use crate::settings;
use crate::{BuildError, DeliveryError, OptionDef, ServiceProblem};
use alert_types::{Delivery, HandlerSpec};
use arc_swap::ArcSwapOption;
use config::Config;
use pipeline::nodes::alert::handlers::{GlobalHandlers, InlineKind, Method, Property};
use routing::Routes;
use serde_json::Map;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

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
    /// Its section of the configuration, and the name of its service test. Empty for kinds that have neither.
    pub section: &'static str,
    /// The options of its test.
    pub test: &'static [TestOption],
    build: fn(&CheckedOptions<'_>, &Services) -> BuildResult,
}

pub type BuildResult = Result<Arc<dyn ReceiverClient>, BuildError>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// An attempt that takes longer has failed.
    pub timeout: Duration,
    /// Maximum concurrent attempts when there is a backlog.
    pub concurrency_max: usize,
    /// `None` for no limit but the age of the delivery.
    pub attempts_max: Option<u32>,
}

/// An attempt in flight. Dropping it aborts the attempt.
pub type AttemptFuture<'a> = Pin<Box<dyn Future<Output = Result<(), DeliveryError>> + Send + 'a>>;

/// What earlier attempts of a delivery imply for the next one. It is not persisted, and does not hold the idempotency
/// key: each attempt derives that with [`Delivery::key`].
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Retry {
    /// Why the receiver refused the full notification.
    pub refusal: Option<String>,
    /// The recipients that already have it.
    pub reached: Box<[String]>,
}

impl Retry {
    /// The event is the minimal fallback. The handler sends it without markup and optional parts.
    pub fn is_plain(&self) -> bool {
        self.refusal.is_some()
    }
}

/// Sends notifications to one receiver. It is built from a handler's definition or from an integration of the routing
/// tree.
pub trait ReceiverClient: Send + Sync {
    fn limits(&self) -> Limits;

    /// Makes one attempt. If the receiver accepts an idempotency key, send [`Delivery::key`].
    fn deliver<'a>(&'a self, delivery: &'a Delivery, retry: &'a Retry) -> AttemptFuture<'a>;

    /// The receiver whose rate limit applies, if it can have one.
    fn destination(&self) -> Option<&Arc<Destination>> {
        None
    }

    /// Whether a file with one of its secrets has changed, so that it must be built again.
    fn is_outdated(&self) -> bool {
        false
    }

    /// Why no attempt can succeed as the server is configured.
    fn unusable(&self) -> Option<&ServiceProblem> {
        None
    }
}

#[derive(Debug, Default)]
pub struct Services {
    /// The kinds in `-disable-handlers`, which may also list `sideload`.
    pub disabled: BTreeSet<String>,
    pub config: Arc<Config>,
    /// URL of this member's API. Notifications that always have a link use it unless `external-url` is set.
    pub url: String,
    /// Named receivers of `post` (`[[httppost]]`).
    pub endpoints: Endpoints,
    pub clients: Clients,
    pub destinations: Destinations,
    pub messages: MessageTemplates,
    pub charts: ChartSource,
    pub mailer: Mailer,
    pub kafka: kafka::Clusters,
    pub mqtt: mqtt::Brokers,
    /// The server's own files and directories, which no handler may write to.
    pub own_paths: Vec<PathBuf>,
    /// The routing tree, which has the settings of its receivers.
    pub routes: Arc<ArcSwapOption<Routes>>,
}

impl Services {
    pub(crate) fn links(&self) -> Links {
        Links::new(&self.config)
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
}

#[derive(Debug, Default)]
pub struct Handlers {
    services: Services,
}

/// Builds the handler that tests a service, unless it has none.
fn build_test(handlers: &Handlers, kind: &HandlerKind) -> Result<(), BuildError> {
    match service_test::delivery(handlers.config(), kind.section, &Map::new(), 0) {
        Some(Ok(delivery)) => handlers.build(&delivery.handler).map(drop),
        Some(Err(why)) => Err(BuildError::Invalid(why)),
        None => Ok(()),
    }
}

impl Handlers {
    pub fn new(services: Services) -> Handlers {
        Handlers { services }
    }

    /// `sideload` can be disabled, too: it is a node, but it reads files as `log` writes them.
    pub fn is_disabled(&self, kind: &str) -> bool {
        self.services.disabled.contains(kind)
    }

    pub fn config(&self) -> &Config {
        &self.services.config
    }

    pub(crate) fn services(&self) -> &Services {
        &self.services
    }

    /// Handlers with other services. Connections whose settings are the same stay.
    pub fn with(&self, mut services: Services) -> Handlers {
        let before = &self.services;
        let now = services.config.clone();
        services.destinations = before.destinations.clone();
        services.messages = before.messages.clone();
        services.charts = before.charts.clone();
        services.routes = before.routes.clone();

        if before.config.smtp == now.smtp {
            services.mailer = before.mailer.clone();
        }
        if before.config.kafka == now.kafka {
            services.kafka = before.kafka.clone();
        }
        if before.config.mqtt == now.mqtt {
            services.mqtt = before.mqtt.clone();
        }
        Handlers::new(services)
    }

    /// Fails if a service that was usable `before` cannot be used with its new settings.
    pub fn check(&self, before: &Handlers) -> Result<(), BuildError> {
        let config = self.config();
        let old = before.config();
        if config.kafka != old.kafka {
            kafka::check(&self.services)?;
        }
        if config.mqtt != old.mqtt {
            mqtt::check(&self.services)?;
        }

        let mut worked = KINDS.iter().filter(|kind| build_test(before, kind).is_ok());
        worked.try_for_each(|kind| build_test(self, kind))
    }

    /// The methods of scripts that need no options, because the configuration has all of them.
    pub fn ready_methods(&self) -> Vec<&'static str> {
        let is_ready = |kind: &&&HandlerKind| {
            settings::is_on(self.config(), kind.section, "enabled")
                && self.build(&HandlerSpec::new("ready", kind.name, Map::new())).is_ok()
        };
        KINDS.iter().filter(is_ready).filter_map(|kind| Some(kind.method.as_ref()?.name)).collect()
    }

    /// Checks a definition and builds its handler, without side effects. The definition of a disabled kind is checked
    /// too, because it is still stored.
    pub fn build(&self, spec: &HandlerSpec) -> BuildResult {
        let kind = find(&spec.kind)?;
        let invalid = |error: alert_types::DefinitionError| BuildError::Invalid(error.to_string());
        let mut given = spec.options.clone();

        // These options are for the planner, and the kind would reject them as unknown.
        if kind.method.is_some() {
            let planner_options = [alert_types::REPEAT_INTERVAL, alert_types::CATCH_UP];
            given.retain(|name, _| !planner_options.iter().any(|option| name.eq_ignore_ascii_case(option)));
        }

        let options = CheckedOptions::check(kind.name, kind.config, kind.options, &given)?;
        alert_types::Role::of(spec).map_err(invalid)?;
        alert_types::role::repeat_interval(spec).map_err(invalid)?;
        alert_types::catches_up(spec).map_err(invalid)?;

        let handler = (kind.build)(&options, &self.services)?;
        if self.is_disabled(kind.name) {
            return Err(BuildError::Disabled(kind.name.to_owned()));
        }
        Ok(handler)
    }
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
