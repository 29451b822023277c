//! Finds the values that a template inserted into an event's message.
//!
//! The alert node renders a message once for all handlers, and events store it as a plain string. A handler that needs
//! to escape the values renders the node's templates again over the event, and transfers the marks to the message.

use crate::Retry;
use crate::template_data::TemplateData;
use crate::trusted::TrustedText;
use model::{Event, Value};
use pipeline::Task;
use pipeline::nodes::alert::Alert;
use std::any::Any;
use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};
use template::{MarkedText, Origin, Template};

/// The templates of an alert node, and the trusted text among their inputs.
#[derive(Clone, Debug)]
pub struct AlertTemplates {
    id: Template,
    message: Template,
    trusted: TrustedText,
}

impl AlertTemplates {
    /// `None` if the task has no alert node of this name.
    pub fn of(task: &Task, node: &str) -> Option<AlertTemplates> {
        let index = task.names.iter().position(|name| &**name == node)?;
        let definition: &dyn Any = &*task.graph.nodes[index].definition;
        let alert = definition.downcast_ref::<Alert>()?;
        Some(AlertTemplates {
            id: Template::text(alert.id_template(), "id").ok()?,
            message: Template::text(alert.message_template(), "message").ok()?,
            trusted: TrustedText::input_of(task, index),
        })
    }

    /// The event's trusted values, its ID and its message, as far as the templates explain them.
    fn origins<'e>(&self, event: &'e Event) -> Origins<'e> {
        let data = TemplateData::for_message(event);
        let trusted = self.trusted.values(event).into_iter();
        let mut given: Vec<_> = trusted.map(|text| (text, MarkedText::new(Origin::Trusted, text))).collect();
        let mut mark = |template: &Template, text: &'e str| {
            let marked = template.render_marked_with(&data, &given).ok()?.transfer(text)?;
            given.push((text, marked.to_inserted()));
            Some(marked)
        };
        let id = mark(&self.id, &event.state.id);
        let message = mark(&self.message, &event.state.message);
        Origins { id, message, given }
    }
}

/// Where the strings of an event came from.
#[derive(Default)]
pub(crate) struct Origins<'e> {
    id: Option<MarkedText>,
    message: Option<MarkedText>,
    /// For [`Template::render_marked_with`].
    pub given: Vec<(&'e str, MarkedText)>,
}

/// From a task ID and a node name to the node's templates.
type Lookup = dyn Fn(&str, &str) -> Option<AlertTemplates> + Send + Sync;

/// The message templates of the running tasks. Cheap to clone.
#[derive(Clone, Default)]
pub struct MessageTemplates {
    lookup: Arc<OnceLock<Box<Lookup>>>,
}

impl MessageTemplates {
    /// Only the first call has an effect.
    pub(crate) fn set(&self, lookup: Box<Lookup>) {
        let _ = self.lookup.set(lookup);
    }

    /// The event's message with its values marked.
    pub(crate) fn marked(&self, event: &Event) -> MarkedText {
        self.origins(event).message.unwrap_or_else(|| searched(event))
    }

    /// The message for one attempt. In the fallback it has no markup, so all of it counts as a value.
    pub(crate) fn for_attempt(&self, event: &Event, retry: &Retry) -> MarkedText {
        if retry.is_plain() {
            MarkedText::new(Origin::Value, &event.state.message)
        } else {
            self.marked(event)
        }
    }

    /// [`Self::for_attempt`] with the link to the runbook on a separate line.
    pub(crate) fn with_runbook(&self, event: &Event, retry: &Retry) -> MarkedText {
        let mut message = self.for_attempt(event, retry);
        if let Some(url) = event.runbook() {
            message.push(Origin::Author, "\nRunbook: ");
            message.push(Origin::Value, url);
        }
        message
    }

    /// The event's ID as a value to insert.
    pub(crate) fn id(&self, event: &Event) -> MarkedText {
        self.origins(event)
            .id
            .map_or_else(|| MarkedText::new(Origin::Value, &event.state.id), |id| id.to_inserted())
    }

    pub(crate) fn origins<'e>(&self, event: &'e Event) -> Origins<'e> {
        let templates = self.lookup.get().and_then(|lookup| lookup(&event.task, &event.node));
        templates.map_or_default(|templates| templates.origins(event))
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
fn searched(event: &Event) -> MarkedText {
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
        for (at, _) in message.match_indices(value) {
            is_value[at..at + value.len()].fill(true);
        }
    }

    // The summary of an aggregate lists the IDs of alerts whose data the event does not have.
    let list = [" firing (", " recovered ("].into_iter().filter_map(|word| message.find(word)).min();
    if !event.via.is_empty()
        && let Some(start) = list
        && let Some(length) = message[start..].rfind(')')
    {
        is_value[start..=start + length].fill(true);
    }

    let mut marked = MarkedText::default();
    let mut start = 0;
    for run in is_value.chunk_by(|previous, next| previous == next) {
        marked.push(if run[0] { Origin::Value } else { Origin::Author }, &message[start..start + run.len()]);
        start += run.len();
    }
    marked
}
