//! Renders the event of a suppressed point on demand.

use super::Operator;
use super::events::annotate;
use crate::node::LatestRequest;
use crate::nodes::alert::memory::Memory;
use crate::nodes::alert::templates::{Happening, Subject};
use model::{Event, EventState};

impl Operator {
    /// `None` if the group has no such point, its alert is not requested, or a template fails.
    pub(super) fn suppressed_event(
        &self,
        group: u32,
        memory: &Memory,
        request: &LatestRequest<'_>,
    ) -> Option<Event> {
        let point = memory.suppressed.as_ref()?;
        let group = || request.groups.get(group).id();
        let subject = Subject { name: &point.name, task: request.task, group: "", tags: &point.tags };
        let scratch = &mut String::new();
        let id =
            point.id.get_or_init(|| self.templates.id(Subject { group: &group(), ..subject }, scratch).ok());
        let id = request.ids.get(id.as_ref()?)?.clone();
        let group = group();
        let subject = Subject { group: &group, ..subject };
        let (level, time, duration) = (memory.level, point.time, memory.duration(point.time));
        let happening = Happening { fields: &point.fields, level, time, duration, zone: request.zone };
        let (message, details) = self.templates.texts(&id, subject, happening, scratch).ok()?;
        let mut fields = point.fields.clone();
        for annotation in self.templates.annotations(&id, subject, happening).into_iter().flatten() {
            annotate(&mut fields, annotation);
        }
        let state = EventState { id, message, details, time, duration, level };
        let event = self.event((request.task, request.node), (&point.name, &point.tags), group.into(), state);
        Some(Event { fields, data: vec![point.data()], ..event })
    }
}
