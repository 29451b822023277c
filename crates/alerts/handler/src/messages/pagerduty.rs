//! PagerDuty: an event of an incident, in either version of its Events API.

use crate::web::{Request, Rules};
use crate::{DeliveryError, FailureCause};
use model::Level;
use serde_json::{Value, json};
use std::time::Duration;

pub(crate) const KEY_CHARS_MAX: usize = 255;
pub(crate) const TEXT_CHARS_MAX: usize = 1024;

/// An event may have 512 KB.
pub(crate) const DETAILS_BYTES_MAX: usize = 480_000;

/// The interval that PagerDuty asks for between retries.
const RATE_LIMIT_PAUSE: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Version {
    One,
    Two,
}

#[derive(Clone, Copy, Debug, Default, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Action {
    #[default]
    Trigger,
    Acknowledge,
    Resolve,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Event {
    /// The service key in version 1.
    pub routing_key: String,
    pub action: Action,
    pub incident_key: String,
    pub payload: Payload,
    pub client: String,
    pub client_url: String,
    pub links: Option<Vec<Link>>,
    pub images: Vec<Image>,
}

payload! {
    /// Version 1 has only the summary and the details.
    struct Payload {
        summary: String,
        source: String,
        severity: String,
        timestamp: Value,
        class: Option<String>,
        component: String,
        group: String,
        custom_details: Value,
    }
}

#[derive(Clone, Debug, Default, serde::Serialize)]
pub(crate) struct Link {
    pub href: String,
    pub text: String,
}

payload! {
    struct Image {
        src: String,
        alt: String,
        href: String,
    }
}

impl Event {
    pub fn request(&self, version: Version, url: &str) -> Request {
        let mut body = match version {
            Version::One => json!({
                "service_key": self.routing_key,
                "event_type": self.action,
                "description": self.payload.summary,
                "incident_key": self.incident_key,
                "client": self.client,
                "client_url": self.client_url,
                "details": self.payload.custom_details,
            }),
            Version::Two => json!({
                "routing_key": self.routing_key,
                "event_action": self.action,
                "dedup_key": self.incident_key,
                "payload": self.payload,
                "client": self.client,
                "client_url": self.client_url,
                "links": self.links,
                "images": (!self.images.is_empty()).then_some(&self.images),
            }),
        };

        if let Some(fields) = body.as_object_mut() {
            fields.retain(|_, value| !value.is_null());
        }
        Request::json(url, &body)
    }
}

/// Version 1 also reports its rate limit with 403.
pub(crate) fn rules(version: Version) -> Rules {
    let revise = move |status: u16, _: &Value, error: &mut DeliveryError| {
        if status == 429 || (status == 403 && version == Version::One) {
            error.retryable = true;
            error.cause = FailureCause::RateLimit;
            error.retry_after.get_or_insert(RATE_LIMIT_PAUSE);
        }
    };
    Rules { revise: Box::new(revise), ..Rules::default() }
}

/// PagerDuty requires a severity in recoveries too.
pub(crate) fn severity(level: Level) -> &'static str {
    match level {
        Level::Ok | Level::Info => "info",
        Level::Warning => "warning",
        Level::Critical => "critical",
    }
}
