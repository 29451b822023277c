//! The receivers of a routing tree. For each notification, an integration's settings are rendered into the configuration of
//! one of our handlers, which then sends it. The settings stay in the tree, so that no queued delivery holds a secret.

mod file;
mod kinds;
mod settings;

pub use file::{parse, read, read_with};

use crate::charts::ChartSource;
use crate::destination::Destination;
use crate::handlers::{Attempt, Built, Handler, Handlers, Limits, Retry, Services};
use crate::links::{LABEL, Links};
use crate::message::MessageTemplates;
use crate::overlay::Overlay;
use crate::web::{FAILED, Request, Web, by_status};
use crate::{DeliveryError, Error, Unusable};
use alert::{AlertKey, Delivery, HandlerSpec};
use http_client::Tls;
use kinds::Plan;
use model::{Event, EventState, Level, TagSet};
use routing::templates::Data;
use routing::{Alert, Integration, Notification, Problem, Problems, Routes, Section};
use settings::Settings;
use std::sync::Arc;

/// What [`check`] has found.
#[derive(Debug, Default)]
pub struct Findings {
    pub errors: Vec<Problem>,
    /// Templates that fail for a sample notification, and settings without effect.
    pub warnings: Vec<Problem>,
}

/// Checks the settings of all integrations, without any effect.
pub fn check(routes: &Routes) -> Findings {
    let (errors, mut findings) = (Problems::default(), Findings::default());
    let global = Section::new(&routes.document["global"], vec!["global".to_owned()], &errors);
    kinds::GLOBAL_KEYS.iter().for_each(|key| _ = global.value(key));
    drop(global);
    findings.errors = errors.into_inner();
    let sample = sample();
    for integration in routes.receivers.values().flatten() {
        let (_, found) = plan(routes, integration, &sample, "http://localhost", &Links::default());
        findings.warnings.extend(found.warnings);
        // Those of `global` are found with each integration.
        let new: Vec<Problem> =
            found.errors.into_iter().filter(|one| !findings.errors.contains(one)).collect();
        findings.errors.extend(new);
    }
    findings
}

fn sample() -> Notification {
    let labels = TagSet::new([("alertname", "Sample"), ("severity", "critical")]);
    let alert = Alert {
        labels: labels.clone(),
        annotations: TagSet::empty(),
        level: Level::Critical,
        starts: 0,
        ends: None,
    };
    Notification {
        receiver: "sample".into(),
        key: "{}:{}".to_owned(),
        labels,
        alerts: vec![(AlertKey::default(), alert)],
        time: 0,
        is_kept_open: false,
    }
}

fn plan(
    routes: &Routes,
    integration: &Integration,
    notification: &Notification,
    member_url: &str,
    links: &Links,
) -> (Plan, Findings) {
    let url = links.base().unwrap_or(member_url);
    let data = Data::new(notification, url).with_page_url(links.group(notification).unwrap_or_default());
    let errors = Problems::default();
    let settings = Settings::new(routes, integration, &data, &errors);
    let plan = kinds::plan(&integration.kind, &settings, notification, url);
    let warnings = settings.into_warnings();
    (plan, Findings { errors: errors.into_inner(), warnings })
}

/// The handler of an integration in the current tree.
pub(crate) fn build(spec: &HandlerSpec, services: &Services) -> Built {
    let option = |name: &str| spec.options.get(name).and_then(|value| value.as_str()).unwrap_or_default();
    let found = services.routes.load_full().and_then(|routes| {
        let integrations = routes.receivers.get(option("receiver"))?;
        Some((integrations.iter().find(|one| *one.id == *option("integration"))?.clone(), routes.clone()))
    });
    let Some((integration, routes)) = found else {
        return Ok(Arc::new(Unusable { why: "the routing tree no longer has it".to_owned(), is_off: true }));
    };
    let own =
        Services { config: services.config.clone(), charts: services.charts.clone(), ..Services::default() };
    let sender = Sender { routes, integration, links: services.links(), services: shared(services, own) };
    let (plan, _) = sender.plan(&sample());
    let sample = sender.handler(plan, None)?;
    Ok(Arc::new(Routed { sender, sample }))
}

/// `own` with what all handlers of the server share.
fn shared(services: &Services, own: Services) -> Services {
    Services {
        disabled: services.disabled.clone(),
        url: services.url.clone(),
        clients: services.clients.clone(),
        destinations: services.destinations.clone(),
        ..own
    }
}

struct Sender {
    routes: Arc<Routes>,
    integration: Integration,
    links: Links,
    services: Services,
}

impl Sender {
    fn plan(&self, notification: &Notification) -> (Plan, Findings) {
        let member_url = self.services.url.trim_end_matches("/kapacitor/v1");
        plan(&self.routes, &self.integration, notification, member_url, &self.links)
    }

    /// The handler may attach the chart of `charted`. It adds no link, because that is up to the templates.
    fn handler(&self, plan: Plan, charted: Option<&AlertKey>) -> Built {
        let Plan { kind, mut config, options, message, overlay, webhook, .. } = plan;
        config.farad.chart_handlers.clone_from(&self.services.config.farad.chart_handlers);
        config.farad.chart_timeout = self.services.config.farad.chart_timeout;
        let own = Services {
            charts: charted
                .map_or_else(ChartSource::default, |key| self.services.charts.of_alert(key.clone())),
            config: Arc::new(config),
            messages: MessageTemplates::known(message),
            mailer: self.services.mailer.clone(),
            overlay,
            ..Services::default()
        };
        let services = shared(&self.services, own);
        match webhook {
            None => Handlers::new(services).build(&HandlerSpec::new(&self.integration.id, kind, options)),
            Some(_) if services.disabled.contains(kind) => Err(Error::Disabled(kind.to_owned())),
            Some((url, body)) => Web {
                table: "webhook",
                enabled: true,
                tls: Tls::default(),
                secrets: vec![url.clone()],
                request: Box::new(move |delivery, _| {
                    Ok(Some(Request::json(&url, &body).header("Idempotency-Key", delivery.key())))
                }),
                refusal: by_status,
            }
            .build(&services),
        }
    }

    /// The handler for a delivery, and the delivery with the rendered texts.
    fn prepare(&self, delivery: &Delivery, retry: &Retry) -> Result<(Arc<dyn Handler>, Delivery), Error> {
        let event = &*delivery.event;
        let group = delivery
            .group
            .as_deref()
            .ok_or_else(|| Error::Invalid("the notification has no group".to_owned()))?;
        let mut notification = group.clone();
        if retry.is_plain() {
            // A receiver may have refused the size of the list. Templates of channels and keys still need the labels.
            let summary =
                Alert::new(event, group.common_labels(), TagSet::new([("summary", &event.state.message)]));
            notification.alerts = vec![(AlertKey::default(), summary)];
        }
        notification.alerts.retain(|(_, alert)| self.integration.send_resolved || alert.ends.is_none());
        notification.add_generator_urls(|key, alert| self.links.routed(key, alert));
        let (mut plan, findings) = self.plan(&notification);
        if delivery.provisional
            && self.integration.kind == "webhook"
            && let Some((_, body)) = &mut plan.webhook
        {
            body["provisional"] = true.into();
        }
        for problem in findings.warnings.iter().filter(|_| plan.has_failed) {
            tracing::warn!(receiver = &*notification.receiver, err = %problem, "a template has failed; sending a plain notification");
        }
        if plan.has_failed || retry.is_plain() {
            let link = self.links.group(&notification).map(|url| format!("\n{LABEL}: {url}"));
            let text = event.state.message.clone() + &link.unwrap_or_default();
            plan.message = template::Marked::new(template::Origin::Value, &text);
            plan.details = crate::markup::text_to_html(&text);
            plan.overlay = Overlay { edits: Vec::new(), ..plan.overlay };
        }
        let (message, details) = (plan.message.text().to_owned(), std::mem::take(&mut plan.details));
        // PagerDuty's first API ignores INFO.
        let level = if plan.kind == "pagerduty" && event.state.level == Level::Info {
            Level::Warning
        } else {
            event.state.level
        };
        let event = Event {
            state: EventState { message, details, level, ..event.state.clone() },
            tags: notification.common_labels(),
            // The details of an event with a node are HTML.
            node: alert::ROUTE.into(),
            ..alert::without_data(event)
        };
        // Opsgenie would replace the receiver's priority with that of a higher level.
        let previous_level = if plan.kind == "opsgenie2" { level } else { delivery.previous_level };
        let handler = self.handler(plan, notification.only_alert())?;
        Ok((handler, Delivery { event: Arc::new(event), previous_level, ..delivery.clone() }))
    }
}

struct Routed {
    sender: Sender,
    /// The handler for a sample notification, which has the limits of all others.
    sample: Arc<dyn Handler>,
}

impl Handler for Routed {
    fn limits(&self) -> Limits {
        // Mail servers limit the connections of a client.
        if self.sender.integration.kind == "email" {
            return self.sample.limits();
        }
        // Groups that share `group_wait` become due together, and a slow receiver must not delay the last one much.
        Limits { concurrency_max: 32, ..self.sample.limits() }
    }

    fn deliver<'a>(&'a self, delivery: &'a Delivery, retry: &'a Retry) -> Attempt<'a> {
        Box::pin(async move {
            // Cluster version 3 may queue a correction for every integration.
            if delivery.event.state.level == Level::Ok && !self.sender.integration.send_resolved {
                return Ok(());
            }
            let (handler, delivery) =
                self.sender.prepare(delivery, retry).map_err(|why| DeliveryError::retryable(FAILED, why))?;
            handler.deliver(&delivery, retry).await
        })
    }

    fn destination(&self) -> Option<&Arc<Destination>> {
        self.sample.destination()
    }

    fn unusable(&self) -> Option<&Unusable> {
        self.sample.unusable()
    }
}
