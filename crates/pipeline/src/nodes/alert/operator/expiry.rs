//! `.resolveOnExpiry()`: the recoveries of groups whose TTL is over.

use super::{FeedContext, OKS_TRIGGERED, Operator, TRIGGERED};
use crate::node::Cx;
use crate::nodes::alert::memory::Memory;
use crate::nodes::alert::templates::Subject;
use crate::state::States;
use model::{Event, EventState, Level, Purpose, Row};
use std::collections::BTreeSet;

impl Operator {
    pub(super) fn resolve_expired(&self, cx: &mut Cx<'_>, states: &mut States<Memory>, groups: &[u32]) {
        let mut recoveries: Vec<Event> =
            groups.iter().filter_map(|&group| self.end(cx, states, group)).collect();
        if recoveries.is_empty() {
            return;
        }
        // The numbers of groups depend on other tasks.
        recoveries.sort_by(|a, b| a.group.cmp(&b.group));
        // Groups that share an ID send one recovery, when the last of them ends.
        let mut skipped: BTreeSet<String> =
            states.iter().filter_map(|(group, memory)| self.firing_id(cx, group, memory)).collect();
        for event in recoveries {
            if !skipped.insert(event.state.id.clone()) {
                self.tell_inhibitors(cx, &event.group, event.inhibits);
                continue;
            }
            if event.purpose == Purpose::Alert {
                cx.stats.count(TRIGGERED, 1);
                cx.stats.count(OKS_TRIGGERED, 1);
            }
            let identity = cx.next_identity();
            cx.effects.events.push(Event { identity, ..event });
        }
    }

    /// The ID of a group's alert, if the topics have it as firing.
    fn firing_id(&self, cx: &Cx<'_>, group: u32, memory: &Memory) -> Option<String> {
        let is_open = memory.legacy.as_ref().is_some_and(|legacy| legacy.open);
        let (name, tags) = memory.subject().filter(|_| is_open)?;
        let subject = Subject { name, task: cx.task, group: &cx.group(group).id(), tags };
        self.templates.id(subject, &mut String::new()).ok()
    }

    /// Makes a firing group OK, and returns its recovery.
    fn end(&self, cx: &mut Cx<'_>, states: &mut States<Memory>, group: u32) -> Option<Event> {
        let (name, tags) = states.peek(group)?.subject()?.clone();
        // A user may have resolved the alert since its last point.
        let resets = cx.restored.resets(cx.name);
        let mut context = FeedContext { remembered: None, resets, departed: false, scratch: String::new() };
        self.reset(cx, states, group, &name, &tags, &mut context);
        let memory = states.get(group);
        let id = self.firing_id(cx, group, memory)?;
        let previous_level = std::mem::replace(&mut memory.level, Level::Ok);
        let time = memory.last().map_or(cx.now, |last| last.max(cx.now));
        let message = format!("{id} is OK, resolved: its group expired without new points");
        let (details, duration) = (String::new(), memory.duration(time));
        let state = EventState { id, message, details, time, duration, level: Level::Ok };
        let event = self.event((cx.task, cx.name), (&name, &tags), cx.group(group).id().into(), state);
        Some(Event {
            previous_level,
            data: vec![Row { name, tags, columns: Vec::new(), values: Vec::new() }],
            purpose: if self.no_recoveries { Purpose::Recover } else { Purpose::Alert },
            inhibits: self.note(cx, states, group, &event.group, Level::Ok),
            ..event
        })
    }
}
