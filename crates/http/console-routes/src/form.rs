//! A submitted console form.

use super::PageRequest;
use api::Server;
use api::operations::Actor;
use console_pages::url::Query;
use std::net::IpAddr;
use std::sync::Arc;

/// A submitted form, with the user and the page that it comes from.
pub struct Submission {
    pub server: Arc<Server>,
    pub actor: Actor,
    pub request: PageRequest,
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

/// The page to return to after a form. Addresses outside of the console are ignored.
pub fn back(form: &Query) -> &str {
    api::pages::own_page(form.get("back"))
}
