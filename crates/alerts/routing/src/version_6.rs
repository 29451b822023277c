//! Finds what a member of cluster version 5 would leave out of a routing file, so that it would lose or misdirect notifications.

use crate::{Routes, templates};
use serde_json::Value;
use std::sync::Arc;
use template::{Library, Template};

impl Routes {
    /// Describes a part of this valid file that needs cluster version 6, if it has one.
    pub fn version_6_feature(&self) -> Option<&'static str> {
        if self.has_labels() {
            return Some("the labels of a route");
        }
        if self.intervals.values().flatten().any(|interval| interval.continues_into_next_week()) {
            return Some("weekdays that continue into the next week");
        }

        let old = Arc::new(templates::functions_of_version_5());
        needs_new_functions(&self.document, &old, &self.library)
            .then_some("the template functions of Alertmanager 0.34 and 0.35")
    }
}

fn needs_new_functions(value: &Value, old: &Arc<Library>, new: &Arc<Library>) -> bool {
    match value {
        Value::String(source) => {
            let parses = |library| Template::with_library(source, "", library).is_ok();
            !parses(old) && parses(new)
        }
        Value::Array(items) => items.iter().any(|item| needs_new_functions(item, old, new)),
        Value::Object(members) => members.values().any(|member| needs_new_functions(member, old, new)),
        _ => false,
    }
}
