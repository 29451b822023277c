//! Writes the level, the id and more of an event to the data that an alert passes on, as tags or fields.

use crate::edge::{Batch, Run};
use crate::group::Group;
use crate::node::Cx;
use model::{Column, Event, EventState, Kind, Purpose, Rows, TagColumn, TagSet};
use std::sync::Arc;

/// Names of the tags and fields. One that is empty is not written.
#[derive(Clone, Debug, Default)]
pub(super) struct Marks {
    pub level_tag: String,
    pub id_tag: String,
    pub level_field: String,
    pub id_field: String,
    pub message_field: String,
    /// Nanoseconds.
    pub duration_field: String,
}

/// Returns the states of the events that points triggered.
fn states(events: &[Event]) -> impl Iterator<Item = &EventState> {
    events.iter().filter(|event| event.purpose == Purpose::Alert).map(|event| &event.state)
}

impl Marks {
    pub fn tags(&self) -> Vec<String> {
        [&self.level_tag, &self.id_tag].into_iter().filter(|tag| !tag.is_empty()).cloned().collect()
    }

    /// True if anything is written.
    pub fn any(&self) -> bool {
        let fields = [&self.level_field, &self.id_field, &self.message_field, &self.duration_field];
        self.writes_tags() || fields.into_iter().any(|field| !field.is_empty())
    }

    fn writes_tags(&self) -> bool {
        !self.level_tag.is_empty() || !self.id_tag.is_empty()
    }

    fn tag(&self, tags: &TagSet, event: &EventState) -> TagSet {
        let mut tags = tags.clone();
        if !self.level_tag.is_empty() {
            tags = tags.with(&self.level_tag, event.level.name());
        }
        if !self.id_tag.is_empty() {
            tags = tags.with(&self.id_tag, &event.id);
        }
        tags
    }

    /// Writes to each point its event. Events and points are in the same order, from the event `events` on.
    pub fn mark_run(&self, cx: &mut Cx<'_>, run: &mut Run, events: usize) {
        if self.writes_tags() {
            let tags: Vec<TagSet> = states(&cx.effects.events[events..])
                .enumerate()
                .map(|(row, state)| {
                    cx.expect_bytes(0);
                    self.tag(run.rows.tags.get(row, cx.series), state)
                })
                .collect();
            let groups = run.groups.iter().zip(&tags);
            let groups: Vec<u32> = groups.map(|(&group, tags)| cx.regroup_changed(group, tags)).collect();
            run.groups_end = groups.iter().max().map_or(0, |group| group + 1);
            run.groups = Arc::new(groups);
            run.rows.tags = TagColumn::Sets(Arc::new(tags));
        }

        let states: Vec<&EventState> = states(&cx.effects.events[events..]).collect();
        self.mark_fields(cx, &mut run.rows, &states);
    }

    /// Writes the event to a batch and to each of its points. As in Kapacitor, all tags of a batch belong to
    /// its group, so tags that are written here become part of the group.
    pub fn mark_batch(&self, cx: &mut Cx<'_>, batch: &mut Batch, event: &EventState) {
        if self.writes_tags() {
            let rows = 0..batch.rows.len();
            let tags = rows.map(|row| self.tag(batch.rows.tags.get(row, cx.series), event)).collect();
            batch.rows.tags = TagColumn::Sets(Arc::new(tags));
            batch.tags = self.tag(&batch.tags, event);
            let group = Group { tags: batch.tags.clone(), name: cx.group(batch.group).name.clone() };
            batch.group = cx.spaces[cx.space_out].intern(group);
        }

        let states = vec![event; batch.rows.len()];
        self.mark_fields(cx, &mut batch.rows, &states);
    }

    /// If two fields have the same name, the last one here wins, as in Kapacitor.
    fn mark_fields(&self, cx: &Cx<'_>, rows: &mut Rows, events: &[&EventState]) {
        let mut set_string_field = |field: &str, text: fn(&EventState) -> &str| {
            if !field.is_empty() {
                // The event's string is copied to each point of a batch, which can take much memory.
                cx.expect_bytes(events.iter().map(|event| text(event).len()).sum());
                let mut column = Column::of(Kind::Str);
                for event in events.iter() {
                    column.push_str(text(event));
                }
                rows.set_field(field.into(), Arc::new(column));
            }
        };
        set_string_field(&self.level_field, |event| event.level.name());
        set_string_field(&self.message_field, |event| &event.message);
        set_string_field(&self.id_field, |event| &event.id);

        if !self.duration_field.is_empty() {
            let durations: Vec<i64> = events.iter().map(|event| event.duration).collect();
            rows.set_field(self.duration_field.as_str().into(), Arc::new(Column::from(durations)));
        }
    }
}
