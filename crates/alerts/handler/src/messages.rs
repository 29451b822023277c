//! The messages of the services that both handlers and routed receivers notify, and the requests that carry them.
//! `kapacitor/` fills a message from Kapacitor's options, and `alertmanager/` from Alertmanager's keys.

/// Declares a JSON object that omits its empty fields. A field that must be sent even if it is empty is an `Option`.
macro_rules! payload {
    ($(#[$about:meta])* struct $name:ident { $($(#[$attribute:meta])* $field:ident: $type:ty,)* }) => {
        $(#[$about])*
        #[derive(Clone, Debug, Default, serde::Serialize)]
        pub(crate) struct $name {
            $($(#[$attribute])* #[serde(skip_serializing_if = "crate::messages::PayloadField::is_omitted")] pub $field: $type,)*
        }
    };
}
pub(crate) use payload;

pub(crate) mod discord;
pub(crate) mod email;
pub(crate) mod jira;
pub(crate) mod opsgenie;
pub(crate) mod pagerduty;
pub(crate) mod pushover;
pub(crate) mod slack;
pub(crate) mod sns;
pub(crate) mod teams;
pub(crate) mod telegram;
pub(crate) mod victorops;
pub(crate) mod webex;

use serde_json::{Map, Value};

/// A field of a [`payload`].
pub(crate) trait PayloadField {
    fn is_omitted(&self) -> bool;
}

impl PayloadField for String {
    fn is_omitted(&self) -> bool {
        self.is_empty()
    }
}

impl PayloadField for bool {
    fn is_omitted(&self) -> bool {
        !self
    }
}

impl PayloadField for Value {
    fn is_omitted(&self) -> bool {
        self.is_null()
    }
}

impl PayloadField for Map<String, Value> {
    fn is_omitted(&self) -> bool {
        self.is_empty()
    }
}

impl<T> PayloadField for Vec<T> {
    fn is_omitted(&self) -> bool {
        self.is_empty()
    }
}

impl<T> PayloadField for Option<T> {
    fn is_omitted(&self) -> bool {
        self.is_none()
    }
}
