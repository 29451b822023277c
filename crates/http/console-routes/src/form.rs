//! A submitted console form.

use super::Asked;
use api::Server;
use api::operations::Actor;
use console_pages::url::Query;
use std::net::IpAddr;
use std::sync::Arc;

/// A form that somebody has sent.
pub struct Sent {
    pub server: Arc<Server>,
    pub actor: Actor,
    pub asked: Asked,
    pub form: Query,
    pub client: IpAddr,
    pub is_secure: bool,
}

/// Browsers end the lines of a form with `\r\n`. Text that is pasted from a file may begin with a byte order mark.
pub fn lines(text: &str) -> String {
    text.trim_start_matches('\u{feff}').replace("\r\n", "\n")
}

pub fn changed_meanwhile(what: &str) -> String {
    format!(
        "Someone has changed this {what} since you opened it. Your changes are below: save them again to overwrite their version."
    )
}

/// The page that a form names. Others are not ours.
pub fn back(form: &Query) -> &str {
    api::pages::own_page(form.get("back"))
}
