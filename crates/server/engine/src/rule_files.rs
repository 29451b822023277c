//! Prometheus rule files. The catalog has only the tasks of their groups, each of which names its file.

use crate::engine::Engine;
use crate::error::TaskError;
use crate::tasks::{NewTask, TaskChange};
use catalog::Status;
use effects::prometheus::Stores;
use inspect::rule_groups::GetRuleGroups;
use model::Name;
use pipeline::rule_state::status::{GroupStatus, RuleStatus};
use prometheus_rules::{GroupTask, RuleFile, RuleKey, Rules, duration};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A running rule group.
pub struct GroupView {
    /// The ID of its task.
    pub id: Name,
    pub rules: Arc<Rules>,
    /// `None` if the member that evaluates it has not responded.
    pub status: Option<GroupStatus>,
}

impl GroupView {
    /// `None` until the rule has been evaluated.
    pub fn rule_status(&self, key: RuleKey) -> Option<&RuleStatus> {
        self.status.as_ref()?.rules.get(&key)
    }
}

impl Engine {
    pub fn stores(&self) -> &Stores {
        &self.host.effects.stores
    }

    /// The groups of all files with the IDs of their tasks, including disabled ones.
    pub fn stored_groups(&self) -> Vec<(Name, GroupTask)> {
        self.stored_groups_with_prefix("")
    }

    /// A file, and whether storing it again would change the interval of one of its groups.
    pub fn rule_file(&self, name: &str) -> Option<(RuleFile, bool)> {
        let groups: Vec<_> = self.groups_of_file(name).into_iter().map(|(_, group)| group).collect();
        let is_outdated = groups.iter().any(|group| self.outdated_interval(group).is_some());
        Some((RuleFile::of_tasks(groups)?, is_outdated))
    }

    fn groups_of_file(&self, name: &str) -> Vec<(Name, GroupTask)> {
        let mut groups = self.stored_groups_with_prefix(&GroupTask::id_prefix(name));
        groups.retain(|(_, group)| group.file == name);
        groups
    }

    fn stored_groups_with_prefix(&self, prefix: &str) -> Vec<(Name, GroupTask)> {
        let tasks: Vec<_> =
            self.catalog().tasks().filter(|task| task.id.starts_with(prefix)).cloned().collect();
        tasks.iter().filter_map(|task| Some((task.id.clone(), GroupTask::of_script(&task.script)?))).collect()
    }

    /// Checks a file as a whole, without changing anything.
    pub async fn check_rule_file(&self, name: &str, file: &RuleFile) -> Result<(), TaskError> {
        alert_types::check_new_name(name).map_err(TaskError::invalid)?;
        if name.is_empty() || name.starts_with('.') || name.contains(['/', '\\']) {
            return Err(TaskError::Invalid(format!("{name:?} cannot be the name of a rule file")));
        }
        file.check().map_err(TaskError::Invalid)?;

        for group in file.clone().into_tasks(name) {
            let id = group.id();
            let other = self.catalog().task(&id).map(|task| GroupTask::of_script(&task.script));
            if other.is_some_and(|other| other.is_none_or(|other| other.file != name)) {
                return Err(TaskError::Invalid(format!(
                    "another task has the ID {id}: rename the group or the file"
                )));
            }

            let checked = self.check_task(new_task(id, &group), &BTreeMap::new()).await;
            checked.map_err(|error| match error {
                TaskError::Unavailable(_) => error,
                _ => TaskError::Invalid(format!("group {:?}: {error}", group.group.name)),
            })?;
        }
        Ok(())
    }

    /// Replaces the groups of a file. Rules that are still there keep their alerts, and a disabled group stays disabled.
    pub async fn set_rule_file(&self, name: &str, file: RuleFile) -> Result<(), TaskError> {
        self.check_rule_file(name, &file).await?;
        let mut groups = file.into_tasks(name);
        for group in &mut groups {
            if let Ok(store) = self.stores().find(&group.store) {
                group.inherit_interval(store.evaluation_interval);
            }
        }

        // This comes first, so that a renamed group continues the alerts of its predecessor.
        let ids: BTreeSet<String> = groups.iter().map(GroupTask::id).collect();
        for (id, _) in self.groups_of_file(name).iter().filter(|(id, _)| !ids.contains(&**id)) {
            self.delete_task(id).await?;
        }

        for group in &groups {
            self.set_group(group).await?;
        }
        Ok(())
    }

    pub async fn delete_rule_file(&self, name: &str) -> Result<(), TaskError> {
        for (id, _) in self.groups_of_file(name) {
            self.delete_task(&id).await?;
        }
        Ok(())
    }

    async fn set_group(&self, group: &GroupTask) -> Result<(), TaskError> {
        let id = group.id();
        let Ok(stored) = self.stored_task(&id) else {
            return self.create_task(new_task(id, group)).await.map(drop);
        };
        if stored.script != group.script() {
            self.update_task(&id, TaskChange { script: Some(group.script()), ..TaskChange::default() })
                .await?;
        }

        // An earlier attempt may have stored the script without starting it.
        self.wait_for_runs().await?;
        let is_running =
            self.running(&id).is_some_and(|task| task.rule_group().is_some_and(|rules| rules.task == *group));
        if stored.status == Status::Enabled && !is_running {
            self.reload_task(&id, false).await?;
        }
        Ok(())
    }

    /// Fails if a group cannot run on this server.
    pub(crate) fn check_group(&self, group: &GroupTask) -> Result<(), TaskError> {
        let store = self.stores().find(&group.store).map_err(|why| TaskError::Start(why.into()))?;
        let records = !group.shadow && group.group.rules.iter().any(|rule| !rule.is_alerting());
        if records && !store.is_writable() {
            let why =
                format!("it has recording rules, so the store {:?} needs a remote-write-url", store.name);
            return Err(TaskError::Start(why));
        }
        Ok(())
    }

    /// A warning if a group has the interval of its store, and that has changed since its file was applied.
    pub(crate) fn outdated_interval(&self, group: &GroupTask) -> Option<String> {
        let inherited = duration::format(group.store_interval?.0);
        let configured = duration::format(self.stores().find(&group.store).ok()?.evaluation_interval);
        (inherited != configured).then(|| {
            format!("it runs every {inherited}, although evaluation-interval is {configured}: apply its file again")
        })
    }

    /// The running groups that the request selects, in the order of their IDs.
    pub async fn rule_groups(&self, request: GetRuleGroups) -> Vec<GroupView> {
        // Without quorum, only the isolated engine evaluates them.
        let isolated = self.isolated_engine();
        let engine = isolated.as_deref().unwrap_or(self);

        let tasks = engine.host.router.tasks();
        let wanted = tasks.iter().filter(|task| request.selects(&task.id));
        let running = wanted.filter_map(|task| Some((task.id.clone(), task.rule_group()?.clone())));
        let running: BTreeMap<Name, Arc<Rules>> = running.collect();
        if running.is_empty() {
            return Vec::new();
        }

        let mut statuses = inspect::rule_groups::gather(&engine.host, &*engine.membership, &request).await;
        running.into_iter().map(|(id, rules)| GroupView { status: statuses.remove(&id), id, rules }).collect()
    }
}

fn new_task(id: String, group: &GroupTask) -> NewTask {
    NewTask { id, script: group.script(), status: Status::Enabled, ..NewTask::default() }
}
