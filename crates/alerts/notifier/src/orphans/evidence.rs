//! Finds the firing alerts that nothing can report any more. In doubt, an alert has a source.

use alert_types::{Handler, Role};
use alerting::AlertKey;
use alerting::record::Origin;
use alerting::scripts::{DELETED, TaskState, task_of_topic};
use alerting::{Alert, Orphan};
use catalog::Catalog;
use model::{Name, TagSet, Time};
use pipeline::Task;
use pipeline::node::ExpiringAlert;
use pipeline::nodes::alert::GROUP_EXPIRED;
use pipeline::reach::{Mismatch, Reach, RecordedAlert};
use shard::definition::Run;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

#[derive(Default)]
pub struct Findings {
    pub candidates: Vec<Candidate>,
    /// Some copies become orphans without another edit, when their originals recover.
    pub has_detached_copies: bool,
}

pub struct Candidate {
    pub orphan: Orphan,
    /// Set for the alert of a Prometheus rule.
    pub rule: Option<RuleAlert>,
    /// Set if the alert has a source unless its group is gone, which only the shards know.
    pub expiry: Option<Expiry>,
}

pub struct RuleAlert {
    /// The name of the rule.
    pub name: Name,
    pub tags: TagSet,
    /// The time of a result that has had the alert.
    pub seen_at: Time,
    pub succession: Succession,
}

/// Whether another rule continues an alert: see [`super::successors`]. Among several rules, the greatest value counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Succession {
    /// The grace period runs.
    None,
    /// A rule with the same name lacks the alert, but the store may have lost its data. The grace period is longer.
    Doubted,
    /// A successor has had the alert, and its latest result lacks it. The alert ends after this `keep_firing_for`.
    Recovered(Duration),
    /// The grace period runs, in which the successor's own alert reaches the topics.
    Firing,
    /// A successor is pending, or may be once it has a result. The grace period has not begun.
    Awaited,
}

pub struct Expiry {
    pub ttl: Duration,
    pub alert: ExpiringAlert,
}

pub struct Evidence<'a> {
    catalog: &'a Catalog,
    /// The alert nodes of the running tasks that have firing alerts.
    nodes: BTreeMap<&'a Name, Vec<Reach<'a>>>,
    handlers: Vec<(&'a Name, &'a Handler)>,
    ttls: &'a BTreeMap<Name, Duration>,
}

/// The handlers that feed other topics, each with its own topic.
pub fn feeding_handlers(catalog: &Catalog) -> impl Iterator<Item = (&Name, &Handler)> {
    let topics = catalog.alerting().topics.iter();
    let handlers =
        topics.flat_map(|(name, topic)| topic.handlers().iter().map(move |handler| (name, handler)));
    handlers.filter(|(_, handler)| !matches!(handler.role, Role::Deliver | Role::Route))
}

/// Whether the `publish` or `escalate` handler that forwarded an alert to a topic is gone, so that no recovery can follow it.
fn is_detached(topic: &str, upstream: &BTreeSet<&str>, alert: &Alert) -> bool {
    let is_its_origin = |name: &&str| **name == *alert.source.topic || task_of_topic(name).is_some();
    !topic.starts_with(DELETED) && !upstream.iter().any(is_its_origin)
}

fn recorded(alert: &Alert) -> RecordedAlert<'_> {
    RecordedAlert {
        id: &alert.state.id,
        measurement: &alert.source.measurement,
        group: &alert.group,
        tags: &alert.tags,
    }
}

impl<'a> Evidence<'a> {
    /// `ttls` are those of the tasks that end alerts with their groups.
    pub fn new(
        catalog: &'a Catalog,
        tasks: &'a BTreeMap<Name, (Arc<Run>, Arc<Task>)>,
        ttls: &'a BTreeMap<Name, Duration>,
    ) -> Evidence<'a> {
        let current = tasks.iter().filter(|(id, (built, _))| {
            catalog.alerting().topics.has_firing(id)
                && catalog.run(id).is_some_and(|run| run.revision == built.revision)
        });
        let nodes = current.filter_map(|(id, (_, task))| Some((id, Reach::of_nodes(task)?))).collect();
        Evidence { catalog, nodes, handlers: feeding_handlers(catalog).collect(), ttls }
    }

    /// `converted` collects the summaries from before the upgrade that were seen with a source.
    pub fn orphans(&self, converted: &mut BTreeSet<AlertKey>) -> Findings {
        let mut topics: Vec<_> = self
            .catalog
            .alerting()
            .topics
            .iter()
            .map(|(name, topic)| (name, topic, self.upstream(name)))
            .collect();

        // A recovery also ends the alert's copies, which would get two if they came first.
        topics.sort_by_key(|(.., upstream)| upstream.len());
        let mut found = Findings::default();
        for (name, topic, upstream) in topics {
            for (id, alert) in topic.firing() {
                let key = AlertKey { topic: name.clone(), id: id.clone(), task: alert.source.task.clone() };
                let is_converted = alert.revision == 0;
                let mut reason = if alert.source.via.is_empty() {
                    self.judge(name, &upstream, alert)
                } else if self.has_aggregate(&upstream, alert) {
                    if is_converted {
                        converted.insert(key.clone());
                    }
                    None
                } else {
                    (!is_converted || converted.contains(&key))
                        .then_some("its aggregate was changed or deleted")
                };

                if reason.is_none() && !is_converted && is_detached(name, &upstream, alert) {
                    found.has_detached_copies = true;
                    reason = self
                        .has_original_recovered(alert)
                        .then_some("it has ended in a topic that no longer forwards it");
                }

                let expiry = if reason.is_none() { self.expiry(alert) } else { None };
                let rule = alert.source.is_rule().then(|| RuleAlert {
                    name: alert.source.measurement.clone(),
                    tags: alert.tags.clone(),
                    seen_at: alert.state.time,
                    succession: Succession::None,
                });
                let expired = if rule.is_some() { "its rule no longer yields it" } else { GROUP_EXPIRED };
                if let Some(reason) = reason.or(expiry.as_ref().map(|_| expired)) {
                    let orphan = Orphan { key, revision: alert.revision, reason: reason.into() };
                    found.candidates.push(Candidate { orphan, rule, expiry });
                }
            }
        }
        found
    }

    /// The records of an alert in the topics of its node.
    fn originals(&self, alert: &Alert) -> Vec<&'a Alert> {
        let alerting = self.catalog.alerting();
        let source = &alert.source;
        let mut topics = alerting.topics_of(&source.task);
        topics.push(source.topic.clone());
        topics
            .iter()
            .filter_map(|topic| alerting.topics.alert(topic, &alert.state.id, &source.task))
            .collect()
    }

    /// An original that was orphaned or forgotten may still be firing.
    fn has_original_recovered(&self, copy: &Alert) -> bool {
        let originals = self.originals(copy);
        !originals.iter().any(|alert| alert.is_firing())
            && originals.iter().any(|alert| alert.origin != Origin::Orphaned)
    }

    /// `None` unless the alert should end with its group.
    fn expiry(&self, alert: &Alert) -> Option<Expiry> {
        let source = &alert.source;
        // A rule group ends its groups itself, without a TTL.
        let ttl = if source.is_rule() { Duration::ZERO } else { *self.ttls.get(&source.task)? };
        let is_its_node = |node: &&Reach<'_>| {
            let is_its_topic = |topic: &str| {
                topic == &*source.topic || task_of_topic(topic).and(task_of_topic(&source.topic)).is_some()
            };
            node.topics().any(is_its_topic) && node.mismatch(recorded(alert)).is_none()
        };
        let mut nodes = self.nodes.get(&source.task)?.iter().filter(is_its_node).peekable();

        // A converted or imported record may lack its measurement.
        let is_from_node = source.via.is_empty() && !source.measurement.is_empty() && nodes.peek().is_some();
        let recorded =
            || ExpiringAlert { measurement: source.measurement.clone(), group: alert.group.clone() };
        (is_from_node && nodes.all(Reach::resolves_on_expiry)).then(|| Expiry { ttl, alert: recorded() })
    }

    /// A topic, and those whose alerts are published or escalated to it.
    fn upstream(&self, topic: &'a Name) -> BTreeSet<&'a str> {
        let mut found = BTreeSet::from([&**topic]);
        let mut waiting = vec![topic];
        while let Some(target) = waiting.pop() {
            for &(from, handler) in &self.handlers {
                let copies = !matches!(handler.role, Role::Aggregate(_));
                if copies && handler.role.topics().contains(target) && found.insert(from) {
                    waiting.push(from);
                }
            }
        }
        found
    }

    /// Any aggregate counts, because the one that made the summary may have been renamed.
    fn has_aggregate(&self, upstream: &BTreeSet<&str>, summary: &Alert) -> bool {
        self.handlers.iter().any(|&(topic, handler)| {
            let Role::Aggregate(role) = &handler.role else { return false };
            if role.topic != summary.source.topic && !upstream.contains(&*role.topic) {
                return false;
            }
            let name: &str = if role.id.is_empty() { topic } else { &role.id };
            let group = pipeline::group::Group { tags: summary.tags.project(&role.by), name: None };
            format!("{name} {}", group.id()).trim() == summary.state.id
        })
    }

    /// Why the source of a task's alert is gone, if it is.
    fn judge(&self, topic: &str, upstream: &BTreeSet<&str>, alert: &Alert) -> Option<&'static str> {
        let source = &alert.source;
        let nodes = match self.catalog.alerting().scripts.tasks.get(&source.task)? {
            TaskState::Deleted => return Some("its task was deleted"),
            TaskState::Stopped | TaskState::Abandoned => return None,
            TaskState::Running => self.nodes.get(&source.task)?,
        };

        let is_complete = !source.node.is_empty() && !source.measurement.is_empty();
        let is_anonymous = topic.starts_with(DELETED) || task_of_topic(topic) == Some(&*source.task);

        // The source has the name that an anonymous topic had before it was renumbered.
        let is_any_node = !is_complete || task_of_topic(&source.topic).is_some();
        let feeds = |name: &str| {
            upstream.contains(name) || (!is_anonymous && (is_any_node || *name == *source.topic))
        };

        let mut closest = None;
        for node in nodes.iter().filter(|node| node.topics().any(feeds)) {
            if !is_complete {
                return None;
            }
            closest = closest.max(Some(node.mismatch(recorded(alert))?));
        }

        Some(match closest {
            None => "its alert node was deleted or has another topic",
            Some(Mismatch::Id) => "its task no longer yields this alert ID",
            Some(Mismatch::Filter) => "its tags no longer pass the task's filter",
        })
    }
}
