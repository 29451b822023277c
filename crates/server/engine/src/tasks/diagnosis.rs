//! Explains why a running task cannot notify anyone, and how to fix that. It reads statistics and samples that exist anyway.
//!
//! A rule that waits for a rare event looks like one that cannot fire, so each diagnosis needs evidence of an error.

mod feedback;
mod groups;
mod input;
mod joins;

use super::TaskView;
use crate::engine::Engine;
use alert_types::role::Role;
use catalog::Catalog;
use inspect::samples::{Measurement, Place};
use joins::Suspicion;
use member::task_stats::Ingress;
use model::Name;
use pipeline::Task;
use pipeline::node::needs::Source;
use std::collections::{BTreeMap, BTreeSet};

/// A task with what is known of its input.
struct Evidence<'a> {
    view: &'a TaskView,
    task: &'a Task,
    arrivals: &'a BTreeMap<Place, Measurement>,
}

impl Evidence<'_> {
    /// The messages that a node has sent on, over all members.
    fn emitted(&self, node: usize) -> u64 {
        self.view.stats(self.task, node).emitted.get()
    }

    /// Samples of the measurement that a source names. Empty if none has arrived.
    fn samples<'s>(&'s self, source: &'s Source) -> impl Iterator<Item = &'s Measurement> {
        let read = self.task.inputs().into_iter().filter(|(db, rp)| source.reads_from(db, rp));
        read.filter_map(|(db, rp)| self.arrivals.get(&(db, rp, source.measurement.clone()?)))
    }

    fn sources_above(&self, node: usize) -> Vec<&Source> {
        let above = self.task.graph.above(node);
        self.task
            .sources
            .iter()
            .filter(|source| source.node == node || above.contains(&source.node))
            .collect()
    }
}

/// What the members have seen of the writes, and of the stores of rule groups.
pub struct Writes {
    ingress: Vec<Ingress>,
    arrivals: BTreeMap<Place, Measurement>,
    /// Why a rule fails, by the task of its group.
    rule_failures: BTreeMap<Name, String>,
}

/// The `from` nodes that get no points because they read the wrong place. The task need not run yet.
pub fn misplaced_sources(view: &TaskView, ingress: &[Ingress]) -> Vec<String> {
    let Some(task) = view.built() else { return Vec::new() };
    idle_sources(view, task).filter_map(|source| input::wrong_place(task, source, ingress)).collect()
}

fn idle_sources<'a>(view: &'a TaskView, task: &'a Task) -> impl Iterator<Item = &'a Source> {
    task.sources.iter().filter(|source| !view.executing() || view.stats(task, source.node).emitted.get() == 0)
}

fn executing(view: &TaskView) -> Option<&Task> {
    view.running.as_deref().filter(|_| view.executing())
}

impl Engine {
    /// The [`misplaced_sources`] of a running task. This is cheap for one that gets points.
    pub async fn diagnose_sources(&self, view: &TaskView) -> Vec<String> {
        if executing(view).is_none_or(|task| idle_sources(view, task).next().is_none()) {
            return Vec::new();
        }
        misplaced_sources(view, &self.ingress().await)
    }

    /// Asks the other members once, for any number of calls to [`Self::diagnose_with`].
    pub async fn writes(&self) -> Writes {
        self.writes_for(None).await
    }

    /// With the status of only one task's rule group, if `task` is given.
    async fn writes_for(&self, task: Option<Name>) -> Writes {
        let groups = self.rule_groups(crate::GetRuleGroups { task, with_alerts: false });
        let (ingress, arrivals, groups) = tokio::join!(self.ingress(), self.arrivals(), groups);
        let now = self.options().clock.wall();
        let rule_failures =
            groups.iter().filter_map(|group| Some((group.id.clone(), group.failure(now)?))).collect();
        Writes { ingress, arrivals, rule_failures }
    }

    /// The diagnoses that are cheap enough for a list of all tasks.
    pub fn diagnose_with(&self, view: &TaskView, writes: &Writes) -> Vec<String> {
        let Some(task) = executing(view) else { return Vec::new() };
        let evidence = Evidence { view, task, arrivals: &writes.arrivals };

        let mut found = misplaced_sources(view, &writes.ingress);
        found.extend(writes.rule_failures.get(&task.id).cloned());
        found.extend(input::misspelled_references(&evidence));
        found.extend(groups::absent_tags(&evidence));
        let joins = joins::suspect_joins(&evidence);
        let silent = joins.iter().filter(|join| join.suspicion == Suspicion::Silent);
        found.extend(silent.map(|join| join.warning(&evidence)));
        found.extend(feedback::own_output(task, &self.host.effects.influx.load()));
        found.extend(without_receiver(&self.catalog(), task));
        found
    }

    /// All diagnoses. This asks the other members and the shards.
    pub async fn diagnose(&self, view: &TaskView) -> Vec<String> {
        let Some(task) = executing(view) else { return Vec::new() };
        let writes = self.writes_for(Some(task.id.clone())).await;
        let mut found = self.diagnose_with(view, &writes);

        let evidence = Evidence { view, task, arrivals: &writes.arrivals };
        for join in joins::suspect_joins(&evidence).iter().filter(|join| join.suspicion != Suspicion::Silent)
        {
            let (shown, missing) = self.shown(&task.id, join.node).await;
            if missing.is_empty() && join.is_confirmed_by(&shown) {
                found.push(join.warning(&evidence));
            }
        }

        for node in groups::shared_alerts(task) {
            let (rows, _) = self.shown(&task.id, node).await;
            found.extend(rows.iter().flatten().find_map(|row| groups::conflict(&task.names[node], row)));
        }

        found.extend(self.unread_keys_of(task));
        found
    }
}

/// The alert nodes that neither notify, nor inhibit, nor feed other nodes.
fn without_receiver(catalog: &Catalog, task: &Task) -> Vec<String> {
    if let Some(rules) = task.rule_group() {
        let is_routed = catalog.routes().is_some() || has_receiver(catalog, rules.task.topic());
        let lacks_receiver = !is_routed && !rules.task.shadow && !task.alerts.is_empty();
        let advice = "its rules notify nobody: apply a routing tree with kapacitor routes apply";
        return Vec::from_iter(lacks_receiver.then(|| advice.to_owned()));
    }

    task.alerts.iter().filter_map(|alert| missing_receiver(catalog, task, alert)).collect()
}

fn missing_receiver(catalog: &Catalog, task: &Task, alert: &pipeline::task::AlertTopics) -> Option<String> {
    let node = &task.graph.nodes[task.names.iter().position(|name| **name == *alert.node)?];
    if alert.anonymous.is_some() || !node.children.is_empty() || node.definition.is_known_by_name() {
        return None;
    }

    let name = &alert.node;
    match alert.named.as_deref() {
        None => Some(format!("{name} notifies nobody: give it a handler, or a .topic() that has handlers")),
        Some(topic) if has_receiver(catalog, topic) => None,
        Some(topic) => Some(format!(
            "{name} notifies nobody: no handler of the topic {topic:?} leads to a receiver; add one with kapacitor \
                 define-topic-handler"
        )),
    }
}

fn has_receiver(catalog: &Catalog, topic: &str) -> bool {
    let mut seen = BTreeSet::new();
    let mut waiting = vec![Name::from(topic)];
    while let Some(topic) = waiting.pop() {
        for handler in catalog.topic(&topic).into_iter().flat_map(|topic| topic.handlers()) {
            match &handler.role {
                Role::Route if catalog.routes().is_none() => {}
                role if role.topics().is_empty() => return true,
                role => {
                    for next in role.topics().iter() {
                        if seen.insert(Name::clone(next)) {
                            waiting.push(Name::clone(next));
                        }
                    }
                }
            }
        }
    }
    false
}
