//! The events of an alert.

use super::{Audience, EventData, FeedContext, OKS_TRIGGERED, Operator, TRIGGERED, Transition};
use crate::node::Cx;
use crate::nodes::alert::state::AlertState;
use crate::nodes::alert::templates::{EventValues, Subject};
use crate::reasons::NodeError;
use crate::state::States;
use model::{Event, EventState, Inhibitor, Level, Name, Purpose, TagSet, Time, Value};

impl Operator {
    /// Makes the event. Returns false if only the topics get it, or if a template fails, which counts as an
    /// error.
    pub(super) fn fire(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<AlertState>,
        transition: &Transition,
        event_data: EventData<'_>,
        context: &mut FeedContext<'_>,
    ) -> bool {
        let group: Name = cx.group(event_data.group).id().into();
        let inhibits = match transition.audience {
            Audience::TopicsWhileFlapping => {
                states.get(event_data.group).retained(&group).open = false;
                None
            }
            _ => self.update_legacy(cx, states, event_data.group, &group, transition.level),
        };

        if transition.audience != Audience::All && self.topics.is_empty() {
            self.send_inhibitors(cx, &group, inhibits);
            return false;
        }

        let subject = Subject { name: event_data.name, task: cx.task, group: &group, tags: event_data.tags };
        let level = transition.level;
        let time = transition.time;
        let duration = transition.duration;
        let values = EventValues { fields: &event_data.fields, level, time, duration, zone: &cx.env.zone };
        let rendered = self.templates.id(subject, &mut context.scratch).and_then(|id| {
            let (message, details) =
                self.templates.message_and_details(&id, subject, values, &mut context.scratch)?;
            Ok((id, message, details))
        });
        let (id, message, details) = match rendered {
            Ok(rendered) => rendered,
            Err(error) => {
                cx.error(1, NodeError::new("failed to make an alert event", error));
                self.send_inhibitors(cx, &group, inhibits);
                return false;
            }
        };

        let annotations = self.templates.annotations(&id, subject, values);
        let mut fields = event_data.fields;
        for annotation in annotations {
            match annotation {
                Ok(annotation) => annotate(&mut fields, annotation),
                Err(error) => {
                    let node = (cx.stats, cx.name);
                    cx.error_of(
                        node,
                        1,
                        NodeError::new("failed to render an annotation", error),
                        String::new,
                    );
                }
            }
        }

        let notifies_handlers = transition.audience == Audience::All;
        if notifies_handlers {
            cx.stats.count(TRIGGERED, 1);
            cx.stats.count(OKS_TRIGGERED + transition.level as usize, 1);
        }

        let state = EventState { id, message, details, time, duration, level };
        let event = Event {
            identity: cx.next_identity(),
            previous_level: transition.before,
            fields,
            data: vec![event_data.data],
            purpose: if notifies_handlers { Purpose::Alert } else { Purpose::Recover },
            inhibits,
            ..self.event((cx.task, cx.name), (event_data.name, event_data.tags), group, state)
        };
        cx.effects.events.push(event);
        notifies_handlers
    }

    /// An event without an identity, values or a change of the level.
    pub(super) fn event(
        &self,
        (task, node): (&Name, &Name),
        (name, tags): (&Name, &TagSet),
        group: Name,
        state: EventState,
    ) -> Event {
        Event {
            identity: Default::default(),
            topics: self.topics.clone(),
            previous_level: state.level,
            state,
            recoverable: !self.no_recoveries,
            name: name.clone(),
            task: task.clone(),
            group,
            category: self.category.clone(),
            tags: tags.clone(),
            fields: Vec::new(),
            data: Vec::new(),
            node: node.clone(),
            purpose: Purpose::Alert,
            inhibits: None,
            via: Vec::new(),
        }
    }

    /// Sends an event that is no alert, but updates the topics or the inhibited alerts.
    pub(super) fn send_notice(
        &self,
        cx: &mut Cx<'_>,
        purpose: Purpose,
        group: &Name,
        id: String,
        inhibits: Option<Vec<Inhibitor>>,
    ) {
        let event = Event { inhibits, ..self.notice(cx, purpose, group, id) };
        cx.effects.events.push(event);
    }

    /// Asks the topics for the alert of a stopped task, whose last event had this time. The group has continued from it.
    pub(super) fn claim(
        &self,
        cx: &mut Cx<'_>,
        group: &Name,
        id: String,
        time: Time,
        inhibits: Option<Vec<Inhibitor>>,
    ) {
        let mut event = Event { inhibits, ..self.notice(cx, Purpose::Restore, group, id) };
        event.state.time = time;
        cx.effects.events.push(event);
    }

    /// Gives the topics the measurement and the tags of an imported alert, which may never have another event while it fires.
    pub(super) fn identify(&self, cx: &mut Cx<'_>, group: &Name, id: String, (name, tags): (&Name, &TagSet)) {
        let event =
            Event { name: name.clone(), tags: tags.clone(), ..self.notice(cx, Purpose::Restore, group, id) };
        cx.effects.events.push(event);
    }

    fn notice(&self, cx: &mut Cx<'_>, purpose: Purpose, group: &Name, id: String) -> Event {
        let message = String::new();
        let details = String::new();
        Event {
            identity: cx.next_identity(),
            topics: if purpose == Purpose::Restore { self.topics.clone() } else { Vec::new() },
            state: EventState { id, message, details, time: 0, duration: 0, level: Level::Ok },
            previous_level: Level::Ok,
            recoverable: !self.no_recoveries,
            name: "".into(),
            task: cx.task.clone(),
            group: group.clone(),
            category: self.category.clone(),
            tags: TagSet::empty(),
            fields: Vec::new(),
            data: Vec::new(),
            node: cx.name.clone(),
            purpose,
            inhibits: None,
            via: Vec::new(),
        }
    }

    /// Sends what a group inhibits from now on, if that has changed.
    pub(super) fn send_inhibitors(&self, cx: &mut Cx<'_>, group: &Name, inhibits: Option<Vec<Inhibitor>>) {
        if inhibits.is_some() {
            self.send_notice(cx, Purpose::Inhibit, group, String::new(), inhibits);
        }
    }
}

/// Adds an annotation to sorted fields, unless it is empty.
pub(super) fn annotate(fields: &mut Vec<(Name, Value)>, (name, text): (Name, String)) {
    if !text.is_empty() {
        fields.insert(fields.partition_point(|(other, _)| *other < name), (name, Value::str(&text)));
    }
}
