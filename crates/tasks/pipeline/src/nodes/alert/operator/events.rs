//! The events of an alert.

use super::{About, Audience, FeedContext, OKS_TRIGGERED, Operator, TRIGGERED, Turn};
use crate::node::Cx;
use crate::nodes::alert::memory::Memory;
use crate::nodes::alert::templates::{Happening, Subject};
use crate::state::States;
use model::{Event, EventState, Inhibitor, Level, Name, Purpose, TagSet, Value};

impl Operator {
    /// Makes the event. Returns false if only the topics get it, or if a template fails, which counts as an
    /// error.
    pub(super) fn fire(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<Memory>,
        turn: &Turn,
        about: About<'_>,
        context: &mut FeedContext<'_>,
    ) -> bool {
        let group: Name = cx.group(about.group).id().into();
        let inhibits = match turn.audience {
            Audience::TopicsWhileFlapping => {
                states.get(about.group).legacy(&group).open = false;
                None
            }
            _ => self.note(cx, states, about.group, &group, turn.level),
        };

        if turn.audience != Audience::All && self.topics.is_empty() {
            self.tell_inhibitors(cx, &group, inhibits);
            return false;
        }

        let subject = Subject { name: about.name, task: cx.task, group: &group, tags: about.tags };
        let level = turn.level;
        let time = turn.time;
        let duration = turn.duration;
        let happening = Happening { fields: &about.fields, level, time, duration, zone: &cx.env.zone };
        let rendered = self.templates.id(subject, &mut context.scratch).and_then(|id| {
            let (message, details) = self.templates.texts(&id, subject, happening, &mut context.scratch)?;
            Ok((id, message, details))
        });

        let (id, message, details) = match rendered {
            Ok(texts) => texts,
            Err(error) => {
                cx.error(1, || format!("failed to make an alert event: {error}"));
                self.tell_inhibitors(cx, &group, inhibits);
                return false;
            }
        };
        let annotations = self.templates.annotations(&id, subject, happening);

        let mut fields = about.fields;
        for annotation in annotations {
            match annotation {
                Ok(annotation) => annotate(&mut fields, annotation),
                Err(error) => {
                    let node = (cx.stats, cx.name);
                    cx.error_of(node, 1, format!("failed to render an annotation: {error}"), String::new);
                }
            }
        }

        let told = turn.audience == Audience::All;
        if told {
            cx.stats.count(TRIGGERED, 1);
            cx.stats.count(OKS_TRIGGERED + turn.level as usize, 1);
        }

        let state = EventState { id, message, details, time, duration, level };
        let event = Event {
            identity: cx.next_identity(),
            previous_level: turn.before,
            fields,
            data: vec![about.data],
            purpose: if told { Purpose::Alert } else { Purpose::Recover },
            inhibits,
            ..self.event((cx.task, cx.name), (about.name, about.tags), group, state)
        };
        cx.effects.events.push(event);
        told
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
    pub(super) fn tell(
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
    pub(super) fn tell_inhibitors(&self, cx: &mut Cx<'_>, group: &Name, inhibits: Option<Vec<Inhibitor>>) {
        if inhibits.is_some() {
            self.tell(cx, Purpose::Inhibit, group, String::new(), inhibits);
        }
    }
}

/// Adds an annotation to sorted fields, unless it is empty.
pub(super) fn annotate(fields: &mut Vec<(Name, Value)>, (name, text): (Name, String)) {
    if !text.is_empty() {
        fields.insert(fields.partition_point(|(other, _)| *other < name), (name, Value::str(&text)));
    }
}
