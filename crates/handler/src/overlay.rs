//! What a receiver of the routing tree changes in the request of a web handler.

use http_client::Tls;
use serde_json::Value;
use std::time::Duration;

#[derive(Clone, Debug, Default)]
pub struct Overlay {
    pub(crate) headers: Vec<(String, String)>,
    pub(crate) tls: Option<Tls>,
    pub(crate) timeout: Option<Duration>,
    /// JSON pointers into the body, and their values.
    pub(crate) edits: Vec<(String, Value)>,
    /// The edits that the plain fallback needs too, such as the channel.
    pub(crate) essential: Vec<(String, Value)>,
}

impl Overlay {
    /// Empty values change nothing.
    pub(crate) fn apply(&self, body: &mut Value, is_plain: bool) {
        let edits = self.edits.iter().filter(|_| !is_plain).chain(&self.essential);
        for (pointer, value) in edits.filter(|(_, value)| !value.is_null() && *value != "") {
            let Some((parent, key)) = pointer.rsplit_once('/') else { continue };
            if let Some(Value::Object(members)) = body.pointer_mut(parent) {
                members.insert(key.to_owned(), value.clone());
            }
        }
    }
}
