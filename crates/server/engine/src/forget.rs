//! Forgets the groups of retired hosts, so that no deadman reports them again.

use crate::engine::Engine;
use crate::error::TaskError;
use alerting::record::SelectedAlert;
use model::{Name, TagSet};
use pipeline::shard::GroupSelector;

impl Engine {
    /// Forgets the groups of alerts in their tasks, and in all tasks the groups that have all of `tags`, if there are any.
    /// Call it before the alerts are resolved, so that they cannot fire again in between.
    pub async fn forget_groups(&self, alerts: &[SelectedAlert], tags: TagSet) -> Result<(), TaskError> {
        let mut selector = GroupSelector { having: tags, ..GroupSelector::default() };
        for (task, group) in alerts.iter().filter_map(|alert| self.group_of(alert)) {
            selector.exact.entry(task).or_default().insert(group);
        }
        let forgotten = member::forget::forget(&self.host, &*self.membership, selector).await;
        forgotten.map_err(|why| TaskError::Unavailable(why.to_string()))
    }

    /// The task of an alert, and the tags of its group. `None` if no running task reports the alert.
    fn group_of(&self, selected: &SelectedAlert) -> Option<(Name, TagSet)> {
        let catalog = self.catalog();
        let alerts = catalog.alerting().topics.with_id(&selected.topic, &selected.id);
        let alert = alerts.iter().find(|alert| selected.is(alert))?;
        let task = self.host.router.task(&alert.source.task)?;

        // An edit may have renumbered the node since the alert's last event.
        let named = task.names.iter().position(|name| *name == alert.source.node);
        let mut feeding = task.nodes_feeding(&alert.source.topic).peekable();
        let first = feeding.peek().copied();
        let node = feeding.find(|node| Some(*node) == named).or(first).or(named)?;
        let tags = task.operators[node].as_ref()?.by_in.project(&alert.tags);
        Some((task.id.clone(), tags))
    }
}
