//! Finds the `sideload` node from which an alert node gets a threshold.

use catalog::tables::Table;
use model::{Level, TagSet};
use pipeline::Task;
use pipeline::nodes::sideload::SideloadDefinition;

pub struct LoadedThreshold<'a> {
    pub sideload: &'a SideloadDefinition,
    pub key: &'a str,
    /// `None` if the source is a file or a URL.
    pub table: Option<&'a str>,
}

impl LoadedThreshold<'_> {
    /// `None` if the script alone sets the threshold of this level.
    pub fn of(task: &Task, alert: usize, level: Level) -> Option<LoadedThreshold<'_>> {
        let condition = task.graph.nodes[alert].definition.condition(level)?;
        task.graph.above(alert).into_iter().find_map(|node| {
            let sideload = task.graph.nodes[node].downcast::<SideloadDefinition>()?;
            let key = sideload.numeric_keys().find(|key| condition.contains(&format!("\"{key}\"")))?;
            let need = task.sideloads.iter().find(|need| need.node == task.names[node]);
            Some(LoadedThreshold { sideload, key, table: need.and_then(|need| need.table()) })
        })
    }

    /// The rows in which it is sought for a group, in order. The node also sees the tags that the alert is not grouped by, so it
    /// may look in others.
    pub fn rows(&self, group: &TagSet, table: Option<&Table>) -> Vec<String> {
        let names = table.into_iter().flat_map(Table::keys).map(String::as_str);
        let mut rows = self.sideload.places(names)(group);
        rows.dedup();
        rows
    }
}
