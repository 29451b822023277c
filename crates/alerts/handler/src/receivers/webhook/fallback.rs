//! The smaller form of a webhook's notification, for a receiver that has refused the full one.
//!
//! It has one firing alert, which is enough to page. It has all resolved ones, because a receiver that tracks fingerprints
//! may know any of them from an earlier notification.

use super::Post;
use crate::web::{Request, clip};
use serde_json::Value;

const ANNOTATION_CHARS_MAX: usize = 256;

/// `body` is the full notification.
pub(super) fn request(post: Post, mut body: Value) -> Request {
    let Value::Array(alerts) = body["alerts"].take() else { return post.request(&body) };
    let (firing, resolved): (Vec<_>, Vec<_>) =
        alerts.into_iter().partition(|alert| alert["status"] == "firing");

    let truncated = body["truncatedAlerts"].as_u64().unwrap_or_default();
    let total = truncated + (firing.len() + resolved.len()) as u64;

    let mut alerts: Vec<Value> = firing.into_iter().take(1).chain(resolved).collect();
    for alert in &mut alerts {
        shorten_values(&mut alert["annotations"]);
    }
    shorten_values(&mut body["commonAnnotations"]);

    Part { post, body, alerts, total }.request()
}

fn shorten_values(annotations: &mut Value) {
    for value in annotations.as_object_mut().into_iter().flat_map(|annotations| annotations.values_mut()) {
        *value = clip(value.as_str().unwrap_or_default(), ANNOTATION_CHARS_MAX).into();
    }
}

/// Some alerts of a notification.
struct Part {
    post: Post,
    /// The other fields.
    body: Value,
    alerts: Vec<Value>,
    /// The number of alerts in the group.
    total: u64,
}

impl Part {
    /// The receiver's limit is unknown, so a part that it refuses is halved.
    fn request(mut self) -> Request {
        let mut body = self.body.clone();
        body["alerts"] = self.alerts.clone().into();
        body["truncatedAlerts"] = (self.total - self.alerts.len() as u64).into();

        let request = self.post.request(&body);
        if self.alerts.len() <= 1 {
            return request;
        }

        request.or_split(move || {
            let second = self.alerts.split_off(self.alerts.len() / 2);
            let first = std::mem::take(&mut self.alerts);
            vec![self.half(1, first).request(), self.half(2, second).request()]
        })
    }

    /// Each part has its own idempotency key, or the receiver would take it for a retry.
    fn half(&self, number: u8, alerts: Vec<Value>) -> Part {
        let post = Post { key: format!("{}.{number}", self.post.key), ..self.post.clone() };
        Part { post, body: self.body.clone(), alerts, total: self.total }
    }
}
