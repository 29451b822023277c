//! Finds, saves and loads the traces of a shard's alert nodes. Their keys in a checkpoint are `h` task 0 node group. Releases
//! without traces ignore those keys, and this one ignores a value that it cannot read.

use super::checkpoint::{Error, Sink, Source, number, traces_prefix, with_number};
use super::{RunningTask, Shard};
use crate::traces::AlertTrace;

impl Shard {
    /// The trace of an alert in a topic, if its group is in this shard.
    pub fn trace(&self, topic: &str, id: &str) -> Option<AlertTrace> {
        self.tasks.iter().find_map(|RunningTask { task, traces, .. }| {
            task.nodes_feeding(topic).find_map(|node| {
                let traces = traces.get(node)?.as_ref()?;
                let trace = traces.of_alert(id)?.clone();
                Some(AlertTrace { title: traces.title.clone(), trace })
            })
        })
    }
}

impl RunningTask {
    pub(super) fn save_traces(&mut self, sink: &mut dyn Sink) {
        for (node, traces) in self.traces.iter_mut().enumerate() {
            for (group, trace) in traces.iter_mut().flat_map(|traces| traces.take_changed()) {
                let key = with_number(with_number(traces_prefix(&self.task.id), node as u32), group);
                match trace {
                    Some(trace) => {
                        sink.put(key, postcard::to_vec(trace).expect("plain values always encode"))
                    }
                    None => sink.delete_prefix(key),
                }
            }
        }
    }

    /// Needs the states: a group without one has no alert.
    pub(super) fn load_traces(&mut self, source: &dyn Source) -> Result<(), Error> {
        if self.traces.iter().all(Option::is_none) {
            return Ok(());
        }

        source.scan(&traces_prefix(&self.task.id), &mut |key, value| {
            let node = number(&key[..key.len().saturating_sub(4)])? as usize;
            let group = number(key)?;
            if let (Some(Some(traces)), Some(Some(states))) =
                (self.traces.get_mut(node), self.states.get(node))
            {
                let trace = if states.is_used(group) { postcard::from_bytes(value).ok() } else { None };
                traces.load(group, trace);
            }
            Ok(())
        })
    }
}
