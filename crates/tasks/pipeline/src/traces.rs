//! The [`Trace`]s of one alert node in one shard. They are not state: nothing that the pipeline computes depends on them,
//! they have a separate budget, and only those of alerts are saved.

use crate::budget::Budget;
use crate::trace::{Reading, Trace};
use hashbrown::HashMap;
use model::{Level, Name, Time};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The trace of an alert, with what it shows.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AlertTrace {
    /// A field, or an expression.
    pub title: String,
    pub trace: Trace,
}

/// Small, so that the table stays in the cache for the many points that are no samples.
struct Slot {
    /// An earlier point at level OK changes nothing.
    due: Time,
    trace: Box<Trace>,
}

impl Slot {
    fn new(trace: Trace) -> Slot {
        Slot { due: due(&trace), trace: Box::new(trace) }
    }
}

fn due(trace: &Trace) -> Time {
    if trace.is_firing() { Time::MIN } else { trace.next_sample() }
}

pub struct Traces {
    pub(crate) title: String,
    by_group: HashMap<u32, Slot>,
    /// The groups whose traces show an alert, by its id.
    alerts: BTreeMap<Name, u32>,
    /// The groups whose traces must be saved or deleted.
    changed: BTreeSet<u32>,
    budget: Arc<Budget>,
}

impl Traces {
    pub(crate) fn new(title: String, budget: Arc<Budget>) -> Traces {
        Traces { title, by_group: HashMap::new(), alerts: BTreeMap::new(), changed: BTreeSet::new(), budget }
    }

    pub(crate) fn of_alert(&self, id: &str) -> Option<&Trace> {
        Some(&self.by_group.get(self.alerts.get(id)?)?.trace)
    }

    /// True if a point of a group that is now at `level` is worth computing its value.
    #[inline]
    pub(crate) fn wants(&self, group: u32, time: Time, level: Level) -> bool {
        match self.by_group.get(&group) {
            Some(slot) => level != Level::Ok || time >= slot.due,
            None => self.budget.has_trace_capacity(level != Level::Ok),
        }
    }

    /// Call it only if [`Self::wants`].
    pub(crate) fn add(&mut self, group: u32, reading: Reading, id: impl FnOnce() -> Option<Name>) {
        let slot = self.by_group.entry(group).or_insert_with(|| {
            self.budget.count_traces(1);
            Slot::new(Trace::default())
        });
        let trace = &mut slot.trace;
        let before = trace.alert().cloned();
        let was_firing = trace.is_firing();
        let is_sample = trace.add(reading, id);

        slot.due = due(trace);
        let after = trace.alert().cloned();
        if (is_sample && (was_firing || trace.is_firing())) || before != after {
            self.changed.insert(group);
        }

        if before != after {
            self.unlist(before.as_ref(), group);
            self.alerts.extend(after.map(|id| (id, group)));
        }
    }

    pub(crate) fn remove(&mut self, group: u32) {
        let Some(Slot { trace, .. }) = self.by_group.remove(&group) else { return };
        self.budget.count_traces(-1);
        if trace.alert().is_some() {
            self.changed.insert(group);
        }
        self.unlist(trace.alert(), group);
    }

    /// Several groups can have alerts with the same id. The latest one is listed.
    fn unlist(&mut self, id: Option<&Name>, group: u32) {
        if let Some(id) = id.filter(|id| self.alerts.get(*id) == Some(&group)) {
            self.alerts.remove(id);
        }
    }

    /// The traces that have changed since the last call, by group. `None` is one that is no longer saved.
    pub(crate) fn take_changed(&mut self) -> impl Iterator<Item = (u32, Option<&Trace>)> {
        let changed = std::mem::take(&mut self.changed).into_iter();
        let by_group = &self.by_group;
        changed.map(move |group| {
            (group, by_group.get(&group).map(|slot| &*slot.trace).filter(|trace| trace.alert().is_some()))
        })
    }

    /// Makes the next save write everything, because the traces have a new place in the checkpoint.
    pub(crate) fn save_all(&mut self) {
        self.changed = self.alerts.values().copied().collect();
    }

    /// Takes a saved trace. One that is unusable or exceeds the budget is deleted at the next save.
    pub(crate) fn load(&mut self, group: u32, trace: Option<Trace>) {
        let Some(trace) = trace.filter(|_| self.budget.has_trace_capacity(true)) else {
            self.changed.insert(group);
            return;
        };
        self.budget.count_traces(1);
        self.alerts.extend(trace.alert().map(|id| (id.clone(), group)));
        self.by_group.insert(group, Slot::new(trace));
    }
}

impl Drop for Traces {
    fn drop(&mut self) {
        self.budget.count_traces(-(self.by_group.len() as i64));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offer(traces: &mut Traces, group: u32, level: Level) {
        if traces.wants(group, 0, level) {
            let reading = Reading { time: 0, value: 1.0, limits: [None; 3], level };
            traces.add(group, reading, || Some(group.to_string().into()));
        }
    }

    #[test]
    fn alerts_have_reserved_capacity_and_only_they_are_saved() {
        let budget = Arc::new(Budget::new(0, || false, || ()).with_traces(8 * Trace::BYTES as u64));
        let mut traces = Traces::new("v".into(), budget.clone());
        for group in 0..20 {
            offer(&mut traces, group, Level::Ok);
        }
        for group in 20..40 {
            offer(&mut traces, group, Level::Critical);
        }

        assert_eq!(traces.by_group.len(), 8);
        let saved = |traces: &mut Traces| -> Vec<(u32, bool)> {
            traces.take_changed().map(|(group, trace)| (group, trace.is_some())).collect()
        };
        assert_eq!(saved(&mut traces), [(20, true), (21, true)]);

        traces.remove(20);
        traces.remove(0);
        assert_eq!(saved(&mut traces), [(20, false)]);
        assert!(traces.of_alert("20").is_none() && traces.of_alert("21").is_some());

        drop(traces);
        assert!(budget.has_trace_capacity(false));
    }
}
