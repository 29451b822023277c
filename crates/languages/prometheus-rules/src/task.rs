//! The task of a rule group. Its script has the group as JSON, in the only argument of `ruleGroup`.

use crate::duration::Duration;
use crate::{Group, Rule, RuleFile, RuleKey, SHADOW_TOPIC, TOPIC};
use serde::{Deserialize, Serialize};

/// A longer name is cut off in the task's ID.
const ID_PART_BYTES_MAX: usize = 200;

const DEFAULT_INTERVAL: i64 = 60_000_000_000;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct GroupTask {
    /// The name of its file, without directories and the extension.
    pub file: String,
    /// See [`RuleFile::store`].
    pub store: String,
    /// See [`RuleFile::shadow`].
    pub shadow: bool,
    pub group: Group,
    /// The store's interval when the file was applied, if the group has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub store_interval: Option<Duration>,
}

impl RuleFile {
    pub fn into_tasks(self, name: &str) -> Vec<GroupTask> {
        let RuleFile { store, shadow, groups } = self;
        let task = |group| GroupTask {
            file: name.to_owned(),
            store: store.clone(),
            shadow,
            group,
            store_interval: None,
        };
        groups.into_iter().map(task).collect()
    }

    /// The file that the tasks of one name have come from. `None` without tasks.
    pub fn of_tasks(tasks: Vec<GroupTask>) -> Option<RuleFile> {
        let first = tasks.first()?;
        let file = RuleFile { store: first.store.clone(), shadow: first.shadow, groups: Vec::new() };
        Some(RuleFile { groups: tasks.into_iter().map(|task| task.group).collect(), ..file })
    }
}

impl GroupTask {
    /// `FILE.GROUP`.
    pub fn id(&self) -> String {
        GroupTask::id_of(&self.file, &self.group.name)
    }

    pub fn id_of(file: &str, group: &str) -> String {
        GroupTask::id_prefix(file) + &id_part(group)
    }

    /// What the IDs of a file's groups begin with.
    pub fn id_prefix(file: &str) -> String {
        format!("{}.", id_part(file))
    }

    pub fn topic(&self) -> &'static str {
        if self.shadow { SHADOW_TOPIC } else { TOPIC }
    }

    /// Gives a group without an interval that of its store, in nanoseconds.
    pub fn inherit_interval(&mut self, interval: i64) {
        if positive(self.group.interval).is_none() {
            self.store_interval = Some(Duration(interval));
        }
    }

    /// In nanoseconds.
    pub fn interval(&self) -> i64 {
        positive(self.group.interval).or(positive(self.store_interval)).unwrap_or(DEFAULT_INTERVAL)
    }

    pub fn script(&self) -> String {
        // Without quotes in it, the JSON is a string literal as it is.
        let json = serde_json::to_string(self).expect("strings always encode").replace('\'', "\\u0027");
        format!("batch\n    |ruleGroup('{json}')\n")
    }

    /// Reads the argument of `ruleGroup`.
    pub fn from_json(json: &str) -> Result<GroupTask, String> {
        serde_json::from_str(json).map_err(|error| format!("invalid rule group: {error}"))
    }

    /// `None` for any other script than that of a rule group.
    pub fn of_script(script: &str) -> Option<GroupTask> {
        GroupTask::from_json(argument(script)?).ok()
    }

    /// Like [`Self::of_script`], without the cost of reading the group.
    pub fn is_script(script: &str) -> bool {
        argument(script).is_some()
    }
}

/// A group, with the key of each of its rules.
pub struct Rules {
    pub task: GroupTask,
    keys: Vec<RuleKey>,
}

impl Rules {
    pub fn new(task: GroupTask) -> Rules {
        Rules { keys: task.group.keys(), task }
    }

    /// In the order of the file.
    pub fn iter(&self) -> impl Iterator<Item = (RuleKey, &Rule)> {
        self.keys.iter().copied().zip(&self.task.group.rules)
    }

    /// `None` if the group no longer has the rule.
    pub fn name(&self, key: RuleKey) -> Option<&str> {
        if key == RuleKey::ALERTS {
            return Some("ALERTS");
        }
        self.iter().find(|(own, _)| *own == key).map(|(_, rule)| rule.name())
    }

    /// In nanoseconds.
    pub fn interval(&self) -> i64 {
        self.task.interval()
    }
}

/// As in Prometheus, an interval of 0 is none.
fn positive(interval: Option<Duration>) -> Option<i64> {
    interval.map(|interval| interval.0).filter(|nanos| *nanos > 0)
}

fn argument(script: &str) -> Option<&str> {
    let call = script.trim().strip_prefix("batch")?.trim_start();
    call.strip_prefix("|ruleGroup('")?.strip_suffix("')")
}

/// Replaces what a task's ID cannot have. A hash then keeps different names apart.
fn id_part(name: &str) -> String {
    let is_allowed = |char: char| char.is_ascii_alphanumeric() || "-._".contains(char);
    if name.chars().all(is_allowed) && name.len() <= ID_PART_BYTES_MAX {
        return name.to_owned();
    }

    let kept = name.chars().take(ID_PART_BYTES_MAX).map(|char| if is_allowed(char) { char } else { '_' });
    let hash = xxhash_rust::xxh3::xxh3_64(name.as_bytes()) as u32;
    format!("{}-{hash:08x}", kept.collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn task(group: &str, summary: &str) -> GroupTask {
        let rule = json!({"alert": "Down", "expr": "up{job='a'} == 0", "annotations": {"summary": summary}});
        let file = json!({"groups": [{"name": group, "rules": [rule]}]});
        serde_json::from_value::<RuleFile>(file).unwrap().into_tasks("hosts").remove(0)
    }

    #[test]
    fn any_text_survives_in_a_script_and_its_formatting() {
        for summary in ["it's", "'''", "C:\\", "\\'", "')|log('", "two\r\nlines", "größe"] {
            let task = task("node", summary);
            let formatted = tick::format(&tick::parse(&task.script()).unwrap());
            assert_eq!(GroupTask::of_script(&formatted), Some(task), "{summary}");
        }
        assert!(!GroupTask::is_script("batch|query('SELECT 1')"));
    }

    #[test]
    fn different_names_have_different_ids() {
        assert_eq!(task("node.rules", "").id(), "hosts.node.rules");

        let [space, slash, plain] = ["a b", "a/b", "a_b"].map(|name| task(name, "").id());
        assert!(space.starts_with("hosts.a_b-") && space != slash && space != plain, "{space}");
        assert!(task(&"ü".repeat(1000), "").id().len() < 512);
    }
}
