//! The smaller form of a webhook's notification, for a receiver that has refused the full one.
//!
//! It has the most severe firing alert, which is enough to page. It has all resolved ones, because a receiver that tracks fingerprints
//! may know any of them from an earlier notification.

use super::Post;
use crate::alertmanager::group::Group;
use crate::web::Request;
use http_client::clip;
use serde_json::Value;

const ANNOTATION_CHARS_MAX: usize = 256;

/// `body` is the group's full notification.
pub(super) fn request(post: Post, group: &Group<'_>, mut body: Value) -> Request {
    let Value::Array(listed) = body["alerts"].take() else { return post.request(&body) };
    let is_firing = |alert: &Value| alert["status"] == "firing";
    let worst = group.reduced().json(1)["alerts"][0].take();
    let resolved = listed.into_iter().filter(|alert| !is_firing(alert));
    let total = group.notification.alerts.len() as u64;

    let mut alerts: Vec<Value> = Some(worst).filter(is_firing).into_iter().chain(resolved).collect();
    for alert in &mut alerts {
        shorten_values(&mut alert["annotations"]);
    }
    shorten_values(&mut body["commonAnnotations"]);
    shorten_values(&mut body["routeLabels"]);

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
