//! `publish`, `aggregate`, `escalate` and `route`: handlers that pass events on. The `alerting` crate carries
//! them out, so that it happens once however many members there are. Only their options are declared here.

use super::HandlerKind;
use crate::client::{AttemptFuture, BuildResult, Limits, ReceiverClient, Retry};
use crate::options::{CheckedOptions, duration, strings, text};
use crate::{DeliveryError, Services};
use alert_types::Delivery;
use std::sync::Arc;
use std::time::Duration;

pub(super) static PUBLISH: HandlerKind = HandlerKind {
    name: alert_types::PUBLISH,
    config: "alert.PublishHandlerConfig",
    about: "Publishes the event to other topics.",
    method: None,
    options: &[strings("topics", &[], "The target topics.")],
    section: "",
    test: &[],
    build,
};

pub(super) static AGGREGATE: HandlerKind = HandlerKind {
    name: alert_types::AGGREGATE,
    config: "alert.AggregateHandlerConfig",
    about: "Groups events and publishes one summary event to another topic.",
    method: None,
    options: &[
        text("id", &[], "ID of the summary event; the name of the source topic if empty."),
        duration("interval", &[], "How long events are collected for each summary."),
        text("topic", &[], "The topic that receives the summary event."),
        text(
            "message",
            &[],
            "A template over `.Level .Summary .Firing .Recovered .Count .Interval .Group .Tags .ID .Details .Time \
             .Duration`; if empty, such as `CRITICAL: 2 firing (cpu db1, cpu db2), 1 recovered (cpu db3)`.",
        ).template(),
        strings("by", &[], "Tags to group by. Each combination of their values gets its own summary event."),
        duration(
            "wait",
            &[],
            "Delay before the first summary. Later ones follow at each `interval`, for all groups together.",
        ),
    ],
    section: "",
    test: &[],
    build,
};

pub(super) static ESCALATE: HandlerKind = HandlerKind {
    name: alert_types::ESCALATE,
    config: "alert.EscalateHandlerConfig",
    about: "Publishes an alert to another topic if it is not acknowledged in time.",
    method: None,
    options: &[
        duration("after", &[], "How long to wait for an acknowledgement."),
        text("topic", &[], "The target topic."),
    ],
    section: "",
    test: &[],
    build,
};

pub(super) static ROUTE: HandlerKind = HandlerKind {
    name: alert_types::ROUTE,
    config: "alert.RouteHandlerConfig",
    about: "Gives the topic's alerts to the [routing tree](../manual/notify/routing-tree.md).",
    method: None,
    options: &[],
    section: "",
    test: &[],
    build,
};

fn build(_: &CheckedOptions<'_>, _: &Services) -> BuildResult {
    Ok(Arc::new(Inside))
}

/// A placeholder for these kinds. It never gets a delivery.
struct Inside;

impl ReceiverClient for Inside {
    fn limits(&self) -> Limits {
        Limits { timeout: Duration::from_secs(1), concurrency_max: 1, attempts_max: Some(1) }
    }

    fn deliver<'a>(&'a self, _: &'a Delivery, _: &'a Retry) -> AttemptFuture<'a> {
        let error = "handlers of this kind make no deliveries; this is a bug in Farad, please report it";
        Box::pin(async move { Err(DeliveryError::permanent("cannot deliver", error)) })
    }
}
