//! Finds the values that a template inserted into an event's message.
//!
//! The alert node renders a message once for all handlers, and events store it as a plain string. A handler that needs
//! to escape the values renders the node's template again over the event, and transfers the marks to the message.

use crate::Retry;
use crate::template_data::TemplateData;
use model::{Event, Value};
use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};
use template::{Marked, Origin, Template};

/// From a task ID and a node name to the source of the message template.
type Lookup = dyn Fn(&str, &str) -> Option<String> + Send + Sync;

/// The message templates of the running tasks. Cheap to clone.
#[derive(Clone, Default)]
pub struct MessageTemplates {
    lookup: Arc<OnceLock<Box<Lookup>>>,
    known: Option<Marked>,
}

impl MessageTemplates {
    /// For a handler that sends only this message.
    pub(crate) fn known(message: Marked) -> MessageTemplates {
        MessageTemplates { known: Some(message), ..MessageTemplates::default() }
    }

    /// Only the first call has an effect.
    pub(crate) fn set(&self, lookup: Box<Lookup>) {
        let _ = self.lookup.set(lookup);
    }

    /// The event's message with its values marked.
    pub(crate) fn marked(&self, event: &Event) -> Marked {
        self.known.clone().or_else(|| self.rendered(event)).unwrap_or_else(|| searched(event))
    }

    /// The message for one attempt. In the fallback it has no markup, so all of it counts as a value.
    pub(crate) fn for_attempt(&self, event: &Event, retry: &Retry) -> Marked {
        if retry.is_plain() { Marked::new(Origin::Value, &event.state.message) } else { self.marked(event) }
    }

    /// [`Self::for_attempt`] with the link to the runbook on a line of its own.
    pub(crate) fn with_runbook(&self, event: &Event, retry: &Retry) -> Marked {
        let mut message = self.for_attempt(event, retry);
        if let Some(url) = event.runbook() {
            message.push(Origin::Author, "\nRunbook: ");
            message.push(Origin::Value, url);
        }
        message
    }

    fn rendered(&self, event: &Event) -> Option<Marked> {
        let source = self.lookup.get()?(&event.task, &event.node)?;
        let template = Template::text(&source, "message").ok()?;
        template.render_marked(&TemplateData::for_message(event)).ok()?.transfer(&event.state.message)
    }
}

impl std::fmt::Debug for MessageTemplates {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("MessageTemplates").finish_non_exhaustive()
    }
}

/// Whether the event came from the Alertmanager API or from an `aggregate`. Its details are then plain text.
pub(crate) fn has_no_task(event: &Event) -> bool {
    event.task.is_empty() && event.node.is_empty()
}

/// Whether an `aggregate` made the event.
pub(crate) fn is_summary(event: &Event) -> bool {
    has_no_task(event) && !event.via.is_empty()
}

/// Marks each occurrence of the event's data. This serves events without a task, or whose task has changed or stopped.
fn searched(event: &Event) -> Marked {
    let message = event.state.message.as_str();
    let tag_sets = event.data.iter().map(|row| &row.tags).chain([&event.tags]);
    let mut values: BTreeSet<&str> = tag_sets.flat_map(|tags| tags.iter().map(|(_, value)| value)).collect();
    values.extend([event.state.id.as_str(), &event.name, &event.group]);
    // The fields of a received alert are its annotations, which the author of its rule wrote.
    if !has_no_task(event) {
        values.extend(event.fields.iter().filter_map(|(_, value)| match value {
            Value::Str(text) => Some(&**text),
            _ => None,
        }));
    }
    let mut is_value = vec![false; message.len()];
    // A single character is more likely the author's markup.
    for value in values.into_iter().filter(|value| value.len() > 1) {
        message.match_indices(value).for_each(|(at, _)| is_value[at..at + value.len()].fill(true));
    }
    // The summary of an aggregate lists the IDs of alerts whose data the event does not have.
    let list = [" firing (", " recovered ("].into_iter().filter_map(|word| message.find(word)).min();
    if let Some(start) = list.filter(|_| !event.via.is_empty())
        && let Some(length) = message[start..].rfind(')')
    {
        is_value[start..=start + length].fill(true);
    }
    let (mut marked, mut start) = (Marked::default(), 0);
    for run in is_value.chunk_by(|one, next| one == next) {
        marked.push(if run[0] { Origin::Value } else { Origin::Author }, &message[start..start + run.len()]);
        start += run.len();
    }
    marked
}
