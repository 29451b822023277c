//! Pushover: a notification on phones and desktops, as a form.

use crate::web::{Request, Rules};
use crate::{DeliveryError, FailureCause};
use serde_json::{Value, json};
use std::time::Duration;

pub(crate) const MESSAGE_CHARS_MAX: usize = 1024;
/// Pushover blocks addresses that retry sooner or cause many errors.
const ERROR_PAUSE: Duration = Duration::from_secs(5);
/// 429 means that the monthly quota is used up.
const QUOTA_PAUSE: Duration = Duration::from_mins(5);

payload! {
    struct Message {
        token: Option<String>,
        user: Option<String>,
        message: String,
        priority: String,
        device: String,
        title: String,
        url: String,
        url_title: String,
        sound: String,
        /// In seconds, like the next two.
        retry: String,
        expire: String,
        ttl: String,
        /// `1` enables it, like the next.
        html: String,
        monospace: String,
    }
}

impl Message {
    pub fn request(&self, url: &str) -> Request {
        Request::form(url, &json!(self))
            .or_with_chart(|url, form, png| Some(Request::multipart(url, &form, "attachment", png)))
    }
}

pub(crate) fn rules() -> Rules {
    Rules { serial: true, revise: Box::new(revise), ..Rules::default() }
}

fn revise(status: u16, response: &Value, error: &mut DeliveryError) {
    // The response names the invalid parameter.
    if response.get("token").is_some() || response.get("user").is_some() {
        error.cause = FailureCause::Other;
    }
    error.retry_after = error.retry_after.max(Some(if status == 429 { QUOTA_PAUSE } else { ERROR_PAUSE }));
}
